package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Whether clients need rights.
const (
	AuthorizerOff = "off"
	AuthorizerLog = "log" // the node tells what it would refuse
	AuthorizerOn  = "on"
)

// asks reports whether a listener finds out who each client is.
func (c *Config) asks(l Listener) bool {
	return l.SASL() || l.Protocol == ssl && c.ClientAuth == AuthRequired
}

// AuthorizerMode returns one of AuthorizerOff, AuthorizerLog and AuthorizerOn. Unless somebody has chosen, clients need
// rights where every listener asks who they are.
func (c *Config) AuthorizerMode() string {
	if c.Authorizer != "" {
		return c.Authorizer
	}
	all, _ := c.AllListeners() // with an error no node starts
	if len(all) == 0 || slices.ContainsFunc(all, func(l Listener) bool { return !c.asks(l) }) {
		return AuthorizerOff
	}
	return AuthorizerOn
}

func (c *Config) validateAuthorizer() error {
	all, err := c.AllListeners()
	if err != nil {
		return err
	}
	asks := slices.IndexFunc(all, c.asks)
	open := slices.IndexFunc(all, func(l Listener) bool { return !c.asks(l) })
	switch {
	case c.Authorizer == "" && asks >= 0 && open >= 0:
		return fmt.Errorf("listener %s asks nobody who they are, and %s does: set --authorizer to on, log or off", all[open].Name, all[asks].Name)
	case c.AuthorizerMode() == AuthorizerOn && c.PeerTLS == "" && len(c.Peers) > 1:
		return fmt.Errorf("clients must log in, but whoever reaches --raft-addr %s reads everything: set --peer-tls required, or off to accept that", c.RaftListen)
	}
	return nil
}

var anotherUser = regexp.MustCompile(`,\s*User:`)

// superUsers reads User:a;User:b. Names of certificates have commas.
func superUsers(to *[]string) value[[]string] {
	return value[[]string]{
		kind: "users", to: to,
		read: func(s string) (all []string, err error) {
			for user := range strings.SplitSeq(s, ";") {
				if user = strings.TrimSpace(user); user == "" {
					continue
				}
				// Names have commas, but hardly in front of another user.
				if name, ok := strings.CutPrefix(user, "User:"); !ok || name == "" || anotherUser.MatchString(name) {
					return nil, errors.New("write users as User:alice;User:bob, with semicolons between")
				}
				all = append(all, user)
			}
			return all, nil
		},
		show: func(all []string) string { return strings.Join(all, ";") },
	}
}

// authorizerClass is what Apache Kafka calls an authorizer with these rules.
func authorizerClass(c *Config) string {
	if c.AuthorizerMode() == AuthorizerOff {
		return ""
	}
	return "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
}
