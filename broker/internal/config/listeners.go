package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
)

// Listener is an address at which a node takes clients.
type Listener struct {
	// Name is unique among the node's listeners of one kind. It is in capitals: Kafka does not
	// tell external from EXTERNAL.
	Name string
	// Protocol is what it speaks: one of protocols, where Validate has passed.
	Protocol string
	// Address is the host:port that the node listens on.
	Address string
	// Host and Port are what clients are told to dial. Port is 0 if the system is to choose the
	// port, and nobody has said what clients dial.
	Host string
	Port int32
}

// TLS reports whether clients of the listener speak TLS.
func (l Listener) TLS() bool { return l.Protocol == ssl || l.Protocol == saslSSL }

// SASL reports whether clients of the listener must log in.
func (l Listener) SASL() bool { return l.Protocol == saslPlaintext || l.Protocol == saslSSL }

const (
	plaintext     = "PLAINTEXT"
	ssl           = "SSL"
	saslPlaintext = "SASL_PLAINTEXT"
	saslSSL       = "SASL_SSL"
)

// protocols are Kafka's. Each is also the name of a listener that speaks it.
var protocols = []string{plaintext, ssl, saslPlaintext, saslSSL}

var listenerName = regexp.MustCompile(`^[A-Z0-9._-]{1,249}$`)

// Listeners returns the listeners for ordinary clients, at least one unless there is an error.
func (c *Config) Listeners() ([]Listener, error) {
	all, err := c.readListeners("listeners", c.Listen, c.Advertised, plaintext)
	if err == nil && len(all) == 0 {
		err = errors.New("--listeners is empty: use host:port or NAME://host:port, as in :9092")
	}
	return all, err
}

// LocalListeners returns the local-read listeners; there may be none. A plain host:port speaks what
// the first listener for ordinary clients speaks.
func (c *Config) LocalListeners() ([]Listener, error) {
	if len(Items(c.LocalListen)) == 0 {
		return nil, nil
	}
	normal, err := c.Listeners()
	if err != nil {
		return nil, err
	}
	return c.readListeners("local-listeners", c.LocalListen, c.AdvertisedLocal, cmp.Or(normal[0].Protocol, plaintext))
}

// AllListeners returns those of both kinds.
func (c *Config) AllListeners() ([]Listener, error) {
	normal, err := c.Listeners()
	if err != nil {
		return nil, err
	}
	local, err := c.LocalListeners()
	return slices.Concat(normal, local), err
}

// Items returns the parts of a list with commas. Blanks and quotes around each are dropped, and so
// are empty ones: environment files and YAML leave them there.
func Items(list string) (all []string) {
	for item := range strings.SplitSeq(list, ",") {
		if item = Trim(item); item != "" {
			all = append(all, item)
		}
	}
	return all
}

// Trim drops blanks and quotes around s.
func Trim(s string) string { return strings.Trim(s, " \t\r\n\"'") }

// readListeners reads a setting and the one that says what clients are told instead. A plain host:port gets
// the name plain.
func (c *Config) readListeners(setting, listen, advertised, plain string) ([]Listener, error) {
	all, _, err := readAddresses(setting, listen, plain)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	told, unnamed, err := readAddresses("advertised-"+setting, advertised, plain)
	if err != nil {
		return nil, err
	}
	speaks, err := c.protocolMap()
	if err != nil {
		return nil, err
	}
	for i := range all {
		all[i].Protocol = speaks[all[i].Name]
		if all[i].Protocol == "" && slices.Contains(protocols, all[i].Name) {
			all[i].Protocol = all[i].Name
		}
	}
	for _, t := range told {
		i := slices.IndexFunc(all, func(l Listener) bool { return l.Name == t.Name })
		switch {
		case t.Port == 0:
			return nil, fmt.Errorf("--advertised-%s %s: the port must be 1 to 65535", setting, t.Address)
		case i < 0 && unnamed && len(all) == 1 && len(told) == 1:
			i = 0
		case i < 0:
			return nil, fmt.Errorf("--advertised-%s: %s is for a listener %s, and --%s has %s: use one of its names, as in %s://%s",
				setting, t.Address, t.Name, setting, names(all), all[0].Name, t.Address)
		}
		all[i].Host, all[i].Port = t.Host, t.Port
	}
	return all, nil
}

func names(all []Listener) string {
	var names []string
	for _, l := range all {
		names = append(names, l.Name)
	}
	return strings.Join(names, ", ")
}

// readAddresses reads NAME://host:port,… where a host:port without a name gets the name plain; unnamed
// reports whether there was one.
func readAddresses(setting, list, plain string) (all []Listener, unnamed bool, err error) {
	for _, item := range Items(list) {
		name, address, named := strings.Cut(item, "://")
		if !named {
			name, address, unnamed = plain, item, true
		}
		name = strings.ToUpper(name)
		host, port, err := splitAddress(address)
		switch {
		case !listenerName.MatchString(name):
			return nil, false, fmt.Errorf("--%s %q: the listener's name %q must be of letters, digits and ._-", setting, item, name)
		case err != nil:
			return nil, false, fmt.Errorf("--%s %q: %w", setting, item, err)
		case slices.ContainsFunc(all, func(l Listener) bool { return l.Name == name }):
			return nil, false, fmt.Errorf("--%s names %s twice: give each address a name of its own, as in INTERNAL://:29092,EXTERNAL://:9092", setting, name)
		}
		all = append(all, Listener{Name: name, Address: address, Host: host, Port: port})
	}
	return all, unnamed, nil
}

// splitAddress reads host:port. The host of all interfaces is localhost to clients.
func splitAddress(address string) (host string, port int32, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, fmt.Errorf("use host:port, and [host]:port for IPv6: %w", err)
	}
	if strings.ContainsAny(host, " \t\"'/") {
		return "", 0, fmt.Errorf("use host:port: there is no host %q", host)
	}
	number, err := net.LookupPort("tcp", text)
	if err != nil {
		return "", 0, fmt.Errorf("the port must be 1 to 65535, not %q", text)
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "localhost"
	}
	return host, int32(number), nil
}

// secureName is of a listener that nobody means to be open.
var secureName = regexp.MustCompile(`^(SASL|SSL|TLS)`)

func (c *Config) validateListeners() error {
	all, err := c.AllListeners()
	if err != nil {
		return err
	}
	first := slices.IndexFunc(all, func(l Listener) bool { return l.TLS() || l.SASL() }) // that is secured
	taken := map[string]string{}
	for _, l := range all {
		switch other, twice := taken[l.Address]; {
		case l.Protocol == "" && secureName.MatchString(l.Name):
			return fmt.Errorf("listener %s has no protocol: use one of %s, or add %s:SASL_SSL to --listener-security-protocol-map", l.Name, strings.Join(protocols, ", "), l.Name)
		case l.Protocol == "" && first >= 0:
			return fmt.Errorf("listener %s has no protocol: add %s:%s to --listener-security-protocol-map, or %s:PLAINTEXT", l.Name, l.Name, all[first].Protocol, l.Name)
		case l.Port == 0:
			return fmt.Errorf("listener %s at %s: the port must be 1 to 65535, or clients must be told another one with --advertised-listeners", l.Name, l.Address)
		case twice && !strings.HasSuffix(l.Address, ":0"):
			return fmt.Errorf("listeners %s and %s are both at %s: give each a port of its own (--listeners, --local-listeners)", other, l.Name, l.Address)
		}
		taken[l.Address] = l.Name
	}
	return c.validateFiles(all)
}

// protocolMap reads what listeners speak whose names do not say it. As in Kafka, it may name
// listeners that this node does not have.
func (c *Config) protocolMap() (map[string]string, error) {
	speaks := map[string]string{}
	for _, item := range Items(c.Protocols) {
		name, protocol, ok := strings.Cut(strings.ToUpper(item), ":")
		if name, protocol = Trim(name), Trim(protocol); !ok || name == "" || !slices.Contains(protocols, protocol) {
			return nil, fmt.Errorf("--listener-security-protocol-map: %q is not of the form EXTERNAL:PLAINTEXT", item)
		}
		speaks[name] = protocol
	}
	return speaks, nil
}
