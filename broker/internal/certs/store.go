package certs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// lookEvery is how often the files are read. A file that is just being written counts as wrong only
// when it is found so twice. So a renewal takes at most twice as long.
const lookEvery = 4 * time.Second

// Store has the newest certificates that can be used.
type Store struct {
	files Files
	log   *slog.Logger
	now   func() time.Time

	current atomic.Pointer[material]

	// Of Run.
	wrong    string    // why the files could not be used at the last look
	told     bool      // that was logged
	reminded time.Time // when it was last logged that the certificate ends soon
}

// Open reads the files. Its error names the setting or the file, and says what to do.
func Open(files Files, log *slog.Logger) (*Store, error) {
	m, err := files.read()
	if err == nil {
		err = m.parse(files)
	}
	if err != nil {
		return nil, err
	}
	s := &Store{files: files, log: log, now: time.Now}
	if err := s.outOfDate(m); err != nil {
		log.Error("others will refuse this node's certificate: renew it", "files", files.Key, "err", err)
	}
	s.current.Store(m)
	s.compare(m)
	return s, nil
}

// compare logs which hosts the certificate does not name, although clients look for them there.
func (s *Store) compare(m *material) {
	missing := slices.DeleteFunc(slices.Clone(s.files.Hosts), func(host string) bool { return m.own.Leaf.VerifyHostname(host) == nil })
	if len(missing) > 0 {
		s.log.Warn("clients are told to connect to hosts that the node's certificate does not name, and will refuse it: add them as subjectAltName, or see --advertised-listeners and --advertised-local-listeners",
			"hosts", missing, "certificate", owner(m.own.Leaf))
	}
}

// outOfDate returns an error if the certificate does not hold today.
func (s *Store) outOfDate(m *material) error {
	from, to := m.own.Leaf.NotBefore, m.own.Leaf.NotAfter
	if now := s.now(); now.Before(from) || now.After(to) {
		return fmt.Errorf("the certificate holds from %s to %s", day(from), day(to))
	}
	return nil
}

func day(t time.Time) string { return t.UTC().Format(time.DateOnly) }

// Run takes renewed files over until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.look()
			s.remind()
		case <-ctx.Done():
			return nil
		}
	}
}

// look reads the files, and uses what they hold from here on if it is new and can be used.
func (s *Store) look() {
	old := s.current.Load()
	m, err := s.files.read()
	if err == nil {
		if bytes.Equal(m.key, old.key) && bytes.Equal(m.trust, old.trust) {
			s.wrong = ""
			return
		}
		if err = m.parse(s.files); err == nil {
			err = s.outOfDate(m)
		}
		if err == nil {
			err = s.shutsOut(old, m)
		}
	}
	switch {
	case err == nil:
		s.wrong = ""
		s.current.Store(m)
		s.log.Info("new connections use the renewed certificates", "files", s.files.Key, "until", day(m.own.Leaf.NotAfter))
		s.compare(m)
	case s.wrong != err.Error():
		s.wrong, s.told = err.Error(), false
	case !s.told:
		s.told = true
		s.log.Error(fmt.Sprintf("%v; the old certificates stay in use until %s", err, day(old.own.Leaf.NotAfter)))
	}
}

// shutsOut returns an error if other nodes would refuse the new certificate, and take the old one.
func (s *Store) shutsOut(old, next *material) error {
	if s.files.Node == "" || old.ownNames(s.files.Node) != nil {
		return nil
	}
	if err := next.ownNames(s.files.Node); err != nil {
		return fmt.Errorf("other nodes would refuse this one: %w", err)
	}
	return nil
}

// remind logs once a day that the certificate ends, when no more than a tenth of its time is left. Who renews by a program
// does so sooner.
func (s *Store) remind() {
	own, now := s.current.Load().own.Leaf, s.now()
	if own.NotAfter.Sub(now) < own.NotAfter.Sub(own.NotBefore)/10 && now.Sub(s.reminded) >= 24*time.Hour {
		s.reminded = now
		s.log.Warn("the node's certificate ends soon: renew it", "files", s.files.Key, "until", day(own.NotAfter))
	}
}

// Server returns how a listener for clients speaks TLS. auth is tls.NoClientCert, tls.RequestClientCert or
// tls.RequireAnyClientCert; a client's certificate must come from a trusted CA.
func (s *Store) Server(auth tls.ClientAuthType) *tls.Config {
	c := s.config()
	c.ClientAuth = auth
	c.VerifyConnection = func(state tls.ConnectionState) error {
		if len(state.PeerCertificates) == 0 { // auth judges that
			return nil
		}
		return s.current.Load().trusts(state.PeerCertificates, x509.ExtKeyUsageClientAuth)
	}
	return c
}

// config returns what both ends of all connections have in common.
func (s *Store) config() *tls.Config {
	return &tls.Config{
		MinVersion:                  tls.VersionTLS12,
		DynamicRecordSizingDisabled: true, // connections last, and carry much
		GetCertificate:              func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &s.current.Load().own, nil },
	}
}

// owner returns for whom a certificate is.
func owner(c *x509.Certificate) string {
	names := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		names = append(names, ip.String())
	}
	if len(names) == 0 {
		return cmp.Or(c.Subject.CommonName, c.Subject.String())
	}
	return strings.Join(names, ", ")
}

// Peer returns how nodes speak TLS with each other, as either end. Both show their certificates, and verify judges the other's.
func (s *Store) Peer(verify func(tls.ConnectionState) error) *tls.Config {
	c := s.config()
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &s.current.Load().own, nil }
	c.ClientAuth, c.SessionTicketsDisabled = tls.RequireAnyClientCert, true
	c.InsecureSkipVerify = true // verify does more
	c.VerifyConnection = verify
	return c
}

// Names returns an error unless the other end has a trusted certificate for one of the hosts.
func (s *Store) Names(state tls.ConnectionState, hosts ...string) error {
	return s.current.Load().names(state.PeerCertificates, hosts...)
}

// OwnNames returns why other nodes would refuse this one's certificate, if it should be for host.
func (s *Store) OwnNames(host string) error { return s.current.Load().ownNames(host) }
