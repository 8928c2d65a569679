package main

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestCertificatesCommand makes files as an operator would, and reads them as a client does.
func TestCertificatesCommand(t *testing.T) {
	dir, now := filepath.Join(t.TempDir(), "my certificates"), time.Now()
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct{ args, says, fails string }{
		{"", "", "name the hosts"},
		{"host1 --days 0", "", "--days=0: use 1 or more"},
		{"--clients ../alice", "", `"../alice" cannot be the name of a certificate's file`},
		{"host1 host2:9093", "", `"host2:9093" is no host`},
		{"../host1", "", `"../host1" is no host`},
		{"host1,", "", `"" is no host`},
		{"ca", "", `"ca" cannot be the name`},
		{"host1,127.0.0.1 host2 --days 30", "ca.pem: a new CA; keep ca.key away from the nodes", ""},
		{"host1", "", "host1.pem is there: --renew writes a new one in its place"},
		{"--renew host1,localhost", "host1.pem: until ", ""},
		{"--clients alice,smith", "alice,smith.pem: until ", ""},
		{"host3 --days 4000", "", "would outlive its CA"},
	} {
		var out bytes.Buffer
		err := certificatesCommand(append([]string{"--dir", dir}, strings.Fields(test.args)...), &out, now)
		if failed := err != nil; failed != (test.fails != "") || failed && !strings.Contains(err.Error(), test.fails) || !strings.Contains(out.String(), test.says) {
			t.Errorf("%q: %v, %s", test.args, err, out.String())
		}
	}
	roots := x509.NewCertPool()
	text, err := os.ReadFile(filepath.Join(dir, "ca.pem"))
	if err != nil || !roots.AppendCertsFromPEM(text) {
		t.Fatalf("the CA: %v", err)
	}
	for file, host := range map[string]string{"host1.pem": "localhost", "host2.pem": "host2", "alice,smith.pem": ""} {
		text, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(text)
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		usage := x509.ExtKeyUsageServerAuth
		if host == "" {
			usage = x509.ExtKeyUsageClientAuth
			if err := cert.VerifyHostname("alice,smith"); err == nil {
				t.Error("a client's certificate names a host")
			}
		}
		if _, err := cert.Verify(x509.VerifyOptions{Roots: roots, DNSName: host, KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
	for file, mode := range map[string]os.FileMode{"ca.key": 0o600, "host1.pem": 0o600, "ca.pem": 0o644} {
		if info, err := os.Stat(filepath.Join(dir, file)); err != nil || info.Mode() != mode {
			t.Errorf("%s: %v, %v", file, info, err)
		}
	}
}
