package config

import (
	"strings"
	"testing"
)

// TestDoubts: who forgets to secure the listeners hears of it.
func TestDoubts(t *testing.T) {
	for _, test := range []struct {
		listen, auth, http, want string
	}{
		{"EXTERNAL://:9093", AuthRequired, ":8092", "--first-user-file --ssl-keystore-location --ssl-client-auth --super-users"},
		{"EXTERNAL://:9093", AuthRequired, "https://:8092", "--first-user-file --super-users"},
		{"SSL://:9093", AuthRequired, ":8092", "--first-user-file"},
		{"SASL_SSL://:9093", AuthRequired, ":8092", "--ssl-client-auth"},
		{"SASL_PLAINTEXT://:9093", AuthNone, ":8092", "--ssl-keystore-location"},
		{"SASL_SSL://:9093", AuthNone, ":8092", ""},
	} {
		c := Default()
		c.Listen, c.LocalListen, c.ClientAuth, c.HTTPListen = test.listen, "", test.auth, test.http
		c.FirstUserFile, c.Keystore, c.SuperUsers = "f", []string{"k"}, []string{"User:a"}
		var got []string
		for _, line := range c.Doubts() {
			flag, _, _ := strings.Cut(line, " ")
			got = append(got, flag)
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%+v: %v", test, got)
		}
	}
	for _, test := range []struct {
		listen, auth, supers string
		want                 int
	}{
		{":9092", AuthNone, "", 1},
		{":9092", AuthNone, "User:ANONYMOUS", 0},
		{"SSL://:9092", AuthRequested, "User:alice", 0},
		{":9092,SASL_SSL://:9093", AuthNone, "User:alice", 0},
	} {
		c := Default()
		c.Authorizer, c.Listen, c.ClientAuth = AuthorizerOn, test.listen, test.auth
		if test.supers != "" {
			c.SuperUsers = []string{test.supers}
		}
		if got := c.Doubts(); len(got) != test.want {
			t.Errorf("%+v: %q", test, got)
		}
	}
	if got := Default().Doubts(); got != nil {
		t.Errorf("nothing is set, and %v", got)
	}
}
