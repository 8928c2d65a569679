package config

import "slices"

// Doubts returns a line for each setting that hardly does what is meant, because others are missing.
func (c *Config) Doubts() (lines []string) {
	all, _ := c.AllListeners() // with an error no node starts
	_, secured := c.HTTP()
	speaks := func(protocol string) bool {
		return slices.ContainsFunc(all, func(l Listener) bool { return l.Protocol == protocol })
	}
	const openTo = "; see --listeners and --listener-security-protocol-map"
	for _, s := range []struct {
		idle bool
		line string
	}{
		{c.FirstUserFile != "" && !slices.ContainsFunc(all, Listener.SASL), "--first-user-file protects nothing: clients need not log in, as no listener speaks SASL_SSL or SASL_PLAINTEXT" + openTo},
		{len(c.Keystore) > 0 && !c.SpeaksTLS(), "--ssl-keystore-location protects nothing: nothing is encrypted, as no listener speaks SSL or SASL_SSL" + openTo},
		{c.ClientAuth != AuthNone && !speaks(ssl) && !secured, "--ssl-client-auth protects nothing: clients need no certificate, as no listener speaks SSL; who logs in by SASL_SSL never does" + openTo},
		{len(c.SuperUsers) > 0 && c.AuthorizerMode() == AuthorizerOff, "--super-users gives nothing: everybody may do everything; see --authorizer"},
		{c.AuthorizerMode() == AuthorizerOn && c.asksNobody(all) && !slices.Contains(c.SuperUsers, "User:ANONYMOUS"), "--authorizer on shuts everybody out: clients have no way to say who they are" + openTo},
	} {
		if s.idle {
			lines = append(lines, s.line)
		}
	}
	return lines
}

// asksNobody reports whether no client can say who it is.
func (c *Config) asksNobody(all []Listener) bool {
	return !slices.ContainsFunc(all, func(l Listener) bool { return l.SASL() || l.Protocol == ssl && c.ClientAuth != AuthNone })
}
