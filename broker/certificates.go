package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"lockstep/broker/internal/certs/authority"
)

const certificatesUsage = `lockstep certificates makes certificates for nodes and clients, and a CA for them where there is none.

  lockstep certificates host1 host2 host3              host1.pem, host2.pem, host3.pem for nodes; ca.pem and ca.key
  lockstep certificates host1,localhost,127.0.0.1      host1.pem for a node that has several names
  lockstep certificates --clients alice bob            alice.pem and bob.pem for clients

A node uses its file as --ssl-keystore-location, and ca.pem as --ssl-truststore-location. Keep ca.key away
from the nodes: who has it can make certificates.

`

// certificatesCommand does what the arguments behind "certificates" say.
func certificatesCommand(args []string, out io.Writer, now time.Time) error {
	flags := flag.NewFlagSet("lockstep certificates", flag.ContinueOnError)
	dir := flags.String("dir", ".", "where the CA is, and where new files go")
	days := flags.Int("days", 365, "how long certificates are good for")
	clients := flags.Bool("clients", false, "for clients: their names, not those of hosts")
	renew := flags.Bool("renew", false, "write new certificates in the place of old ones; nodes read them again by themselves")
	asked, err := parseMixed(flags, args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		flags.SetOutput(out)
		fmt.Fprint(out, certificatesUsage)
		flags.PrintDefaults()
		return nil
	case err != nil:
		return fmt.Errorf("certificates: %w (see lockstep certificates --help)", err)
	case len(asked) == 0:
		return errors.New("certificates: name the hosts, as in lockstep certificates host1 host2 host3")
	case *days < 1:
		return fmt.Errorf("certificates: --days=%d: use 1 or more", *days)
	}
	files := make([]string, len(asked))
	for i, names := range asked {
		name := names
		if !*clients {
			name, _, _ = strings.Cut(names, ",")
			if err := checkHosts(names); err != nil {
				return fmt.Errorf("certificates: %w", err)
			}
		}
		files[i] = filepath.Join(*dir, name+".pem")
		if name == "" || strings.ContainsAny(name, `/\`) || name+".pem" == authority.CertFile {
			return fmt.Errorf("certificates: %q cannot be the name of a certificate's file", name)
		}
		if _, err := os.Lstat(files[i]); !*renew && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("certificates: %s is there: --renew writes a new one in its place", files[i])
		}
	}
	ca, made, err := authority.Open(*dir, now)
	if err != nil {
		return fmt.Errorf("certificates: %w", err)
	}
	if made {
		fmt.Fprintf(out, "%s: a new CA; keep %s away from the nodes\n", filepath.Join(*dir, authority.CertFile), authority.KeyFile)
	}
	until := now.AddDate(0, 0, *days)
	for i, file := range files {
		if *clients {
			err = ca.Client(file, asked[i], now, until)
		} else {
			err = ca.Node(file, strings.Split(asked[i], ","), now, until)
		}
		if err != nil {
			return fmt.Errorf("certificates: %w", err)
		}
		fmt.Fprintf(out, "%s: until %s\n", file, until.Format(time.DateOnly))
	}
	return nil
}

// checkHosts returns what is wrong with the names of one node, with commas between.
func checkHosts(names string) error {
	for name := range strings.SplitSeq(names, ",") {
		if err := authority.CheckHost(name); err != nil {
			return err
		}
	}
	return nil
}
