package config

import (
	"strings"
	"testing"
)

func TestAuthorizerMode(t *testing.T) {
	const asking, open = "SASL_PLAINTEXT://:9093", "PLAINTEXT://:9092"
	for _, test := range []struct {
		listen, local, authorizer, peerTLS string
		want, refused                      string
	}{
		{listen: open, want: AuthorizerOff},
		{listen: asking, want: AuthorizerOn, peerTLS: PeerTLSOff},
		{listen: asking, refused: "--raft-addr"},
		{listen: asking, authorizer: AuthorizerOff, want: AuthorizerOff},
		{listen: asking + "," + open, refused: "listener PLAINTEXT asks nobody who they are, and SASL_PLAINTEXT does: set --authorizer to on, log or off"},
		{listen: asking, local: "PLAINTEXT://:9192", refused: "listener PLAINTEXT asks nobody"},
		{listen: asking, local: ":9192", peerTLS: PeerTLSOff, want: AuthorizerOn},
		{listen: asking + "," + open, authorizer: AuthorizerLog, want: AuthorizerLog},
		{listen: open, authorizer: AuthorizerOn, peerTLS: PeerTLSOff, want: AuthorizerOn},
	} {
		c := Default()
		c.Listen, c.LocalListen, c.Authorizer, c.PeerTLS = test.listen, test.local, test.authorizer, test.peerTLS
		c.Peers = map[int32]string{1: "host1:1", 2: "host2:1"}
		err := c.validateAuthorizer()
		if test.refused != "" {
			if err == nil || !strings.Contains(err.Error(), test.refused) {
				t.Errorf("%+v: %v", test, err)
			}
		} else if err != nil || c.AuthorizerMode() != test.want {
			t.Errorf("%+v: %s, %v", test, c.AuthorizerMode(), err)
		}
	}
}

func TestSuperUsers(t *testing.T) {
	c := Default()
	v := superUsers(&c.SuperUsers)
	if err := v.Set("User:CN=a,O=b; User:ANONYMOUS;"); err != nil || len(c.SuperUsers) != 2 || v.String() != "User:CN=a,O=b;User:ANONYMOUS" {
		t.Errorf("%q, %v", v.String(), err)
	}
	for _, wrong := range []string{"alice", "User:alice;bob", "User:alice,User:bob", "User:alice, User:bob"} {
		if err := v.Set(wrong); err == nil {
			t.Errorf("%s is taken", wrong)
		}
	}
}
