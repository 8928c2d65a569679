package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Files are the paths of PEM files.
type Files struct {
	Key   []string // the node's key, its certificate and those between that and the CA, in one file or several
	Trust []string // certificates of CAs; none: nobody else's certificate is trusted
	Node  string   // not a file either, but the host by which other nodes know this one; "": none asks for its certificate
	Hosts []string // not files, but what clients are told to connect to: the certificate should name them
}

// material is what the files hold.
type material struct {
	key, trust []byte // as read
	own        tls.Certificate
	trusted    *x509.CertPool // never nil: that would be all CAs that the system trusts
}

func (f Files) read() (*material, error) {
	key, err := readPEM("--ssl-keystore-location", "export its key and certificates", f.Key)
	if err != nil {
		return nil, err
	}
	trust, err := readPEM("--ssl-truststore-location", "export its certificates", f.Trust)
	if err != nil {
		return nil, err
	}
	return &material{key: key, trust: trust}, nil
}

// readPEM returns what the files of a setting hold together.
func readPEM(setting, otherwise string, names []string) (all []byte, err error) {
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", setting, err)
		}
		if block, _ := pem.Decode(text); block == nil {
			return nil, fmt.Errorf("%s %s is not PEM: %s as PEM", setting, name, otherwise)
		}
		all = append(append(all, text...), '\n')
	}
	return all, nil
}

// parse makes the certificates ready for use.
func (m *material) parse(f Files) error {
	names := strings.Join(f.Key, ",")
	if bytes.Contains(m.key, []byte("ENCRYPTED")) {
		return fmt.Errorf("%s: the key has a password: store it without one, in a file that only the node's user can read", names)
	}
	own, err := tls.X509KeyPair(m.key, m.key)
	switch {
	case err != nil && strings.Contains(err.Error(), "does not match"):
		return fmt.Errorf("%s: the key does not fit the certificate (the node's own must come before those of CAs)", names)
	case err != nil:
		return fmt.Errorf("%s must hold a key and its certificate, in one file or as certificate.pem,key.pem: %w", names, err)
	}
	m.own, m.trusted = own, x509.NewCertPool()
	if len(f.Trust) > 0 && !m.trusted.AppendCertsFromPEM(m.trust) {
		return fmt.Errorf("%s holds no certificate that can be read: name the certificates of the CAs to trust", strings.Join(f.Trust, ","))
	}
	return nil
}

// verify returns why a chain of certificates is not trusted for any of the usages.
func (m *material) verify(chain []*x509.Certificate, usages ...x509.ExtKeyUsage) error {
	if len(chain) == 0 {
		return errors.New("there is no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range chain[1:] {
		between.AddCert(c)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: m.trusted, Intermediates: between, KeyUsages: usages})
	return err
}

// names returns an error unless a chain begins with a trusted certificate for one of the hosts.
// Public CAs make none any more for clients, so one for servers does as well.
func (m *material) names(chain []*x509.Certificate, hosts ...string) error {
	if err := m.trusts(chain, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth); err != nil {
		return err
	}
	if !slices.ContainsFunc(hosts, func(host string) bool { return chain[0].VerifyHostname(host) == nil }) {
		return fmt.Errorf("its certificate is for %q, and has no subjectAltName %s (see --peer-names)", owner(chain[0]), strings.Join(hosts, " or "))
	}
	return nil
}

func (m *material) trusts(chain []*x509.Certificate, usages ...x509.ExtKeyUsage) error {
	if err := m.verify(chain, usages...); err != nil {
		return fmt.Errorf("the certificate for %q is not trusted (see --ssl-truststore-location): %w", owner(chain[0]), err)
	}
	return nil
}

// ownNames returns why other nodes would refuse the node's own certificate, if it should be for host.
func (m *material) ownNames(host string) error {
	var chain []*x509.Certificate
	for _, der := range m.own.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("read the node's own certificates: %w", err)
		}
		chain = append(chain, c)
	}
	return m.names(chain, host)
}
