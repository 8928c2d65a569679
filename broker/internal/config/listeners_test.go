package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestListeners reads lists as users of Kafka and of Lockstep type them.
func TestListeners(t *testing.T) {
	for _, test := range []struct{ listen, advertised, want string }{
		{":9092", "", "PLAINTEXT :9092 localhost 9092"},
		{"0.0.0.0:9092", "", "PLAINTEXT 0.0.0.0:9092 localhost 9092"},
		{"[::]:9092", "", "PLAINTEXT [::]:9092 localhost 9092"},
		{"10.1.2.3:9092", "", "PLAINTEXT 10.1.2.3:9092 10.1.2.3 9092"},
		{"0.0.0.0:9092", "broker.example:29092", "PLAINTEXT 0.0.0.0:9092 broker.example 29092"},
		{":9092", "[2001:db8::1]:9092", "PLAINTEXT :9092 2001:db8::1 9092"},
		{":9092", "0.0.0.0:9093", "PLAINTEXT :9092 localhost 9093"},
		{"127.0.0.1:0", "h:1", "PLAINTEXT 127.0.0.1:0 h 1"},
		{"PLAINTEXT://0.0.0.0:9092", "", "PLAINTEXT 0.0.0.0:9092 localhost 9092"},
		{"PLAINTEXT://:9092", "h:1", "PLAINTEXT :9092 h 1"},
		{":9092", "PLAINTEXT://h:1", "PLAINTEXT :9092 h 1"},
		{"EXTERNAL://:9092", "h:1", "EXTERNAL :9092 h 1"},
		{"INTERNAL://:29092,EXTERNAL://:9092", "INTERNAL://node-1:29092,EXTERNAL://localhost:9092", "INTERNAL :29092 node-1 29092, EXTERNAL :9092 localhost 9092"},
		{"INTERNAL://:29092,EXTERNAL://:9092", "EXTERNAL://host1:9092", "INTERNAL :29092 localhost 29092, EXTERNAL :9092 host1 9092"},
		{"external://:9092", "External://h:1", "EXTERNAL :9092 h 1"},
		{":9092,DOCKER://:29092", "h:1,DOCKER://d:2", "PLAINTEXT :9092 h 1, DOCKER :29092 d 2"},
		{` "INTERNAL://:29092", 'EXTERNAL://:9092' ,`, `"EXTERNAL://h:1,"`, "INTERNAL :29092 localhost 29092, EXTERNAL :9092 h 1"},

		{"", "", "error: --listeners is empty"},
		{" , ", "", "error: --listeners is empty"},
		{"here", "", `error: --listeners "here": use host:port`},
		{"::1:9092", "", `error: use host:port, and [host]:port for IPv6`},
		{":9092x", "", `error: the port must be 1 to 65535, not "9092x"`},
		{":65536", "", "error: the port must be"},
		{"PLAINTEXT://:9092/", "", "error: the port must be"},
		{"PLAINTEXT:// h:9092", "", `error: there is no host " h"`},
		{"://:9092", "", `error: the listener's name ""`},
		{"a b://:9092", "", `error: the listener's name "A B"`},
		{":9092,:9093", "", "error: --listeners names PLAINTEXT twice"},
		{":9092", "broker.example", "error: --advertised-listeners \"broker.example\": use host:port"},
		{":9092", "broker.example:0", "error: the port must be"},
		{":9092", "broker.example:65536", "error: the port must be"},
		{":9092", "EXTERNAL://h:1", "error: --advertised-listeners: h:1 is for a listener EXTERNAL, and --listeners has PLAINTEXT: use one of its names, as in PLAINTEXT://h:1"},
		{"A://:1,B://:2", "h:1", "error: h:1 is for a listener PLAINTEXT, and --listeners has A, B: use one of its names, as in A://h:1"},
	} {
		all, err := (&Config{Listen: test.listen, Advertised: test.advertised}).Listeners()
		var got []string
		for _, l := range all {
			got = append(got, fmt.Sprint(l.Name, " ", l.Address, " ", l.Host, " ", l.Port))
		}
		want, fails := strings.CutPrefix(test.want, "error: ")
		if fails && (err == nil || !strings.Contains(err.Error(), want)) || !fails && (err != nil || strings.Join(got, ", ") != want) {
			t.Errorf("%q advertised as %q: %q, %v", test.listen, test.advertised, got, err)
		}
	}
	if none, err := (&Config{AdvertisedLocal: "h:1"}).LocalListeners(); len(none) != 0 || err != nil {
		t.Errorf("no local-read listener: %v, %v", none, err)
	}
}

// TestProtocols: what a listener asks for that is not there is refused at the start.
func TestProtocols(t *testing.T) {
	for _, test := range []struct{ listen, local, protocols, want string }{
		{"PLAINTEXT://:9092", "PLAINTEXT://:9192", "", ""},
		{"EXTERNAL://:9092", "", "EXTERNAL:PLAINTEXT", ""},
		{":9092", "", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL", ""}, // Kafka's own file
		{"EXTERNAL://:9092", "", ` "external : plaintext", `, ""},
		{"SSL://:9092", "", "", "set --ssl-keystore-location to a PEM file"},
		{"PLAINTEXT://:9092", "SSL://:9192", "", "set --ssl-keystore-location"},
		{"SSL://:9092,DOCKER://:29092", "", "", "listener DOCKER has no protocol: add DOCKER:SSL to --listener-security-protocol-map, or DOCKER:PLAINTEXT"},
		{"SASL_PLAINTEXT://:9092", "", "", ""},
		{"SASL-SSL://:9092", "", "", "listener SASL-SSL has no protocol: use one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL, or add SASL-SSL:SASL_SSL"},
		{"TLS://:9092", "", "TLS:PLAINTEXT", ""},
		{"SASL_PLAINTEXT://:9092,DOCKER://:29092", "", "", "listener DOCKER has no protocol: add DOCKER:SASL_PLAINTEXT to --listener-security-protocol-map, or DOCKER:PLAINTEXT"},
		{":9092", "sasl_ssl://:9192", "", "set --ssl-keystore-location"},
		{":9092,EXTERNAL://:9093", "", "EXTERNAL:SASL_SSL", "set --ssl-keystore-location"},
		{":9092", "", "PLAINTEXT:SSL", "set --ssl-keystore-location"},
		{":9092", "", "EXTERNAL", `"EXTERNAL" is not of the form EXTERNAL:PLAINTEXT`},
		{":9092", "", "EXTERNAL:TLS", `"EXTERNAL:TLS" is not of the form`},
		{"A://:9092,B://:9092", "", "", "listeners A and B are both at :9092"},
		{":9092", ":9092", "", "are both at :9092"},
		{":0", "", "", "the port must be 1 to 65535"},
	} {
		c := Default()
		c.Listen, c.LocalListen, c.Protocols = test.listen, test.local, test.protocols
		err := c.Validate()
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%q, local %q, map %q: %v", test.listen, test.local, test.protocols, err)
		}
	}
}

// TestTLSSettings: a plain local-read listener speaks what the first normal one speaks, and nobody is asked for
// certificates that cannot be checked.
func TestTLSSettings(t *testing.T) {
	c := Default()
	c.Listen, c.Keystore = "EXTERNAL://:9093,INTERNAL://:9092", []string{"node.pem"}
	c.Protocols = "EXTERNAL:SSL,INTERNAL:PLAINTEXT"
	c.AdvertisedLocal = "host1:9192"
	all, err := c.AllListeners()
	if err != nil || len(all) != 3 || !all[0].TLS() || all[1].TLS() || !all[2].TLS() || all[2].Name != ssl || all[2].Host != "host1" {
		t.Errorf("%+v, %v", all, err)
	}
	if got := c.TLSHosts(); !slices.Equal(got, []string{"localhost", "host1"}) {
		t.Errorf("clients connect by TLS to %v", got)
	}
	if got, want := Kafka("listener.security.protocol.map")(c), "EXTERNAL:SSL,INTERNAL:PLAINTEXT,SSL:SSL"; got != want {
		t.Errorf("the protocols are %s, not %s", got, want)
	}
	c.ClientAuth, c.Authorizer = AuthRequired, AuthorizerOff
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "set --ssl-truststore-location") {
		t.Errorf("certificates wanted, and no CA: %v", err)
	}
	c.Truststore = []string{"ca.pem"}
	if err := c.Validate(); err != nil {
		t.Error(err)
	}
	c.Protocols, c.Truststore = "EXTERNAL:SASL_SSL,INTERNAL:PLAINTEXT", nil
	if err := c.Validate(); err != nil {
		t.Errorf("who logs in needs no certificate: %v", err)
	}
	for when, want := range map[string]string{"": plaintext, PeerTLSOff: plaintext, PeerTLSAllow: plaintext, PeerTLSRequired: ssl} {
		c.PeerTLS, c.NodeID = when, 2
		c.Peers, c.PeerNames = map[int32]string{1: "host1:1", 2: "proxy:2"}, map[int32]string{2: "host2"}
		if got, secured := c.PeerHost(), c.PeersSpeakTLS(); secured != (got == "host2") {
			t.Errorf("with --peer-tls %q the certificate must be for %q", when, got)
		}
		if got := Kafka("security.inter.broker.protocol")(c); got != want {
			t.Errorf("with --peer-tls %q nodes speak %s, not %s", when, got, want)
		}
	}
}

// TestTokenSettings: who can log in by a token has it checked.
func TestTokenSettings(t *testing.T) {
	for _, test := range []struct{ mechanisms, keys, issuer, audience, want string }{
		{"OAUTHBEARER", "https://i/keys", "i", "a", ""},
		{"OAUTHBEARER", "file:keys.json", "i", "a", ""},
		{"OAUTHBEARER", "", "", "", "set all three"},
		{"OAUTHBEARER,PLAIN", "https://i/keys", "i", "", "set all three"},
		{"PLAIN", "", "i", "", "set all three"},
		{"OAUTHBEARER", "http://i/keys", "i", "a", "use an https: or a file: address"},
	} {
		c := Default()
		c.Mechanisms, c.TokenKeys, c.TokenIssuer, c.TokenAudience = Items(test.mechanisms), test.keys, test.issuer, test.audience
		if err := c.Validate(); test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
