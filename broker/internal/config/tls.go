package config

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
)

// SpeaksTLS reports whether the node needs certificates.
func (c *Config) SpeaksTLS() bool {
	all, _ := c.AllListeners() // with an error no node starts
	_, secured := c.HTTP()
	return secured || c.PeersSpeakTLS() || slices.ContainsFunc(all, Listener.TLS)
}

// PeerHost returns the host that other nodes expect in this one's certificate; "" if none looks at it.
func (c *Config) PeerHost() string {
	if !c.PeersSpeakTLS() || len(c.Peers) < 2 {
		return ""
	}
	return c.CertificateNames()[c.NodeID]
}

// TLSHosts returns the hosts that clients are told to connect to by TLS.
func (c *Config) TLSHosts() (hosts []string) {
	all, _ := c.AllListeners() // with an error no node starts
	for _, l := range all {
		if l.TLS() && !slices.Contains(hosts, l.Host) {
			hosts = append(hosts, l.Host)
		}
	}
	return hosts
}

// PeersSpeakTLS reports whether this node speaks TLS with others that do.
func (c *Config) PeersSpeakTLS() bool {
	return c.PeerTLS == PeerTLSAllow || c.PeerTLS == PeerTLSRequired
}

// betweenNodes is Kafka's name for what nodes speak. PLAINTEXT says that some may speak it.
func betweenNodes(c *Config) string {
	if c.PeerTLS == PeerTLSRequired {
		return ssl
	}
	return plaintext
}

const https = "https://"

// HTTP returns the host:port for operators, "" for none, and whether they speak TLS there.
func (c *Config) HTTP() (address string, secured bool) { return strings.CutPrefix(c.HTTPListen, https) }

func (c *Config) validateHTTP() error {
	_, secured := c.HTTP()
	return errorIf(secured && len(c.Keystore) == 0, "--http-addr %s: set --ssl-keystore-location to a PEM file with this node's key and certificate", c.HTTPListen)
}

// validateFiles checks that there are files for listeners that speak TLS.
func (c *Config) validateFiles(all []Listener) error {
	switch {
	case slices.ContainsFunc(all, Listener.TLS) && len(c.Keystore) == 0:
		return errors.New("a listener speaks SSL: set --ssl-keystore-location to a PEM file with this node's key and certificate")
	case slices.ContainsFunc(all, func(l Listener) bool { return l.Protocol == ssl }) && c.ClientAuth != AuthNone && len(c.Truststore) == 0:
		return fmt.Errorf("--ssl-client-auth %s: set --ssl-truststore-location to a PEM file with the CAs of the clients' certificates", c.ClientAuth)
	}
	return nil
}

func (c *Config) validatePeerTLS() error {
	for id := range c.PeerNames {
		if _, ok := c.Peers[id]; !ok {
			return fmt.Errorf("--peer-names: there is no node %d among --peers", id)
		}
	}
	if c.PeersSpeakTLS() && (len(c.Keystore) == 0 || len(c.Truststore) == 0) {
		return fmt.Errorf("--peer-tls %s: set --ssl-keystore-location to a PEM file with this node's key and certificate, and --ssl-truststore-location to one with the CA of all nodes' certificates", c.PeerTLS)
	}
	return nil
}

// CertificateNames returns the host that each node's certificate is for.
func (c *Config) CertificateNames() map[int32]string {
	names := map[int32]string{}
	for id, address := range c.Peers {
		names[id], _, _ = net.SplitHostPort(address) // validatePeers has seen it
	}
	maps.Copy(names, c.PeerNames)
	return names
}
