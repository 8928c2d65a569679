// Package authority is a CA of the operator's own: it makes certificates for nodes and clients.
package authority

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"time"
)

// Names of a CA's files in its directory.
const (
	CertFile = "ca.pem" // what nodes and clients trust
	KeyFile  = "ca.key" // who has it can make certificates
)

const years = 10

// CA makes certificates.
type CA struct {
	cert *x509.Certificate
	key  any
}

// Open reads the CA in dir. Where there is none, it makes one, and says so by made.
func Open(dir string, now time.Time) (ca *CA, made bool, err error) {
	certFile, keyFile := filepath.Join(dir, CertFile), filepath.Join(dir, KeyFile)
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err == nil {
		return &CA{cert: pair.Leaf, key: pair.PrivateKey}, false, nil
	}
	for _, file := range []string{certFile, keyFile} {
		if _, there := os.Stat(file); !errors.Is(there, fs.ErrNotExist) {
			return nil, false, fmt.Errorf("the CA in %s cannot be used: %w", dir, err)
		}
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "lockstep CA"}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(years, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	certs, key, err := sign(template, nil)
	if err == nil {
		err = errors.Join(write(keyFile, key, 0o600), write(certFile, certs, 0o644))
	}
	if err != nil {
		return nil, false, fmt.Errorf("make a CA in %s: %w", dir, err)
	}
	ca, _, err = Open(dir, now)
	return ca, true, err
}

var hostName = regexp.MustCompile(`^(\*\.)?[\w-]+(\.[\w-]+)*$`)

// CheckHost returns an error for what is neither a host's name nor an address.
func CheckHost(name string) error {
	if net.ParseIP(name) == nil && !hostName.MatchString(name) {
		return fmt.Errorf("%q is no host: use names and addresses without ports, as in host1,localhost,127.0.0.1", name)
	}
	return nil
}

// Node writes a file with a new key and its certificate for a node. The names are the hosts and addresses
// that clients and other nodes know it by.
func (ca *CA) Node(file string, names []string, from, until time.Time) error {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: names[0]}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}}
	for _, name := range names {
		if err := CheckHost(name); err != nil {
			return err
		}
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return ca.issue(file, template, from, until)
}

// Client writes such a file for a client. It names no host, so no node greets with it.
func (ca *CA) Client(file, name string, from, until time.Time) error {
	return ca.issue(file, &x509.Certificate{Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, from, until)
}

func (ca *CA) issue(file string, template *x509.Certificate, from, until time.Time) error {
	if until.After(ca.cert.NotAfter) {
		return fmt.Errorf("%s would outlive its CA, which ends on %s: ask for fewer days", file, ca.cert.NotAfter.Format(time.DateOnly))
	}
	template.NotBefore, template.NotAfter = from.Add(-time.Hour), until
	template.KeyUsage = x509.KeyUsageDigitalSignature
	certs, key, err := sign(template, ca)
	if err == nil {
		err = write(file, append(certs, key...), 0o600)
	}
	if err != nil {
		return fmt.Errorf("make %s: %w", file, err)
	}
	return nil
}

// sign returns a certificate with a new key, both as PEM. Without a CA it signs itself.
func sign(template *x509.Certificate, by *CA) (cert, key []byte, err error) {
	own, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	parent, signer := template, any(own)
	if by != nil {
		parent, signer = by.cert, by.key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, own.Public(), signer)
	if err != nil {
		return nil, nil, err
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(own)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), nil
}

// write puts a file in its place as a whole: a node may be reading it.
func write(file string, data []byte, mode fs.FileMode) error {
	temporary, err := os.CreateTemp(filepath.Dir(file), ".new-")
	if err != nil {
		return err
	}
	_, err = temporary.Write(data)
	err = errors.Join(err, temporary.Chmod(mode), temporary.Sync(), temporary.Close())
	if err == nil {
		err = os.Rename(temporary.Name(), file)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temporary.Name()))
	}
	return nil
}
