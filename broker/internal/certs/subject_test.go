package certs

import (
	"encoding/base64"
	"strings"
	"testing"
)

// TestSubject: the names are what Java 17 makes of the same subjects.
func TestSubject(t *testing.T) {
	for der, want := range map[string]string{
		"MBAxDjAMBgNVBAMMBWFsaWNl": `CN=alice`,
		"MGYxCzAJBgNVBAYTAkRFMRAwDgYDVQQIDAdCYXZhcmlhMQ8wDQYDVQQHDAZNdW5pY2gxFjAUBgNVBAoMDUV4YW1wbGUsIEluYy4xDDAKBgNVBAsMA09wczEOMAwGA1UEAwwFYWxpY2U=": `CN=alice,OU=Ops,O=Example\, Inc.,L=Munich,ST=Bavaria,C=DE`,
		"MFsxEzARBgoJkiaJk/IsZAEZFgNvcmcxFzAVBgoJkiaJk/IsZAEZFgdleGFtcGxlMRUwEwYKCZImiZPyLGQBAQwFYWxpY2UxFDASBgNVBAMMC0FsaWNlIFNtaXRo":                 `CN=Alice Smith,UID=alice,DC=example,DC=org`,
		"MDIxDjAMBgNVBAMMBWFsaWNlMSAwHgYJKoZIhvcNAQkBFhFhbGljZUBleGFtcGxlLm9yZw==":                                                                     `1.2.840.113549.1.9.1=#1611616c696365406578616d706c652e6f7267,CN=alice`,
		"MD4xEjAQBgNVBAkMCU1haW4gU3QgMTELMAkGA1UEBRMCNDIxCzAJBgNVBAwMAkRyMQ4wDAYDVQQDDAVhbGljZQ==":                                                     `CN=alice,2.5.4.12=#0c024472,2.5.4.5=#13023432,STREET=Main St 1`,
		"MC4xCjAIBgNVBAoMAXgxIDAMBgNVBAMMBWFsaWNlMBAGCgmSJomT8ixkAQEMAmFs":                                                                             `CN=alice+UID=al,O=x`,
		"MBoxGDAWBgNVBAMMD1pvw6sgzqltZWdhIOa8og==":                                                                                                     `CN=Zoë Ωmega 漢`,
		"MBsxGTAXBgNVBAMMEGErYj1jPGQ+I2U7ZiJnXGg=":                                                                                                     `CN=a\+b\=c\<d\>\#e\;f\"g\\h`,
		"MBExDzANBgNVBAMeBgBaAG8A6w==":         `CN=\00Z\00o\00` + "\ufffd",
		"MA4xDDAKBgNVBAMUA+l06Q==":             "CN=\ufffdt\ufffd",
		"MBcxFTATBgNVBAMcDAAAAFoAAABvAAAA6w==": `CN=#1c0c0000005a0000006f000000eb`,
		"MAsxCTAHBgNVBAMMAA==":                 `CN=`,
		"MBExDzANBgNVBAMMBiAgdHdvIA==":         `CN=\ \ two\ `,
		"MAwxCjAIBgNVBAMMASA=":                 `CN=\ `,
		"MBAxDjAMBgNVBAMWBWlhNUB4":             `CN=ia5@x`,
		"MA4xDDAKBgNVBAMSAzEyMw==":             `CN=#1203313233`,
	} {
		raw, err := base64.StdEncoding.DecodeString(der)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := subject(raw); got != want || err != nil {
			t.Errorf("%s, %v, want %s", got, err, want)
		}
	}
	if _, err := subject([]byte{0x30, 1}); err == nil {
		t.Error("half a subject")
	}
}

func TestRules(t *testing.T) {
	const alice = `CN=Alice,OU=Ops/Dev,O=Example\, Inc.`
	for _, test := range []struct{ rules, want string }{
		{"DEFAULT", alice},
		{"", ""},
		{"RULE:^CN=([^,]+).*$/$1/,DEFAULT", "Alice"},
		{"RULE:^CN=([^,]+).*$/$1/L", "alice"},
		{" RULE:CN=(.*?),OU=(.*?),.*/$1@$2/U , DEFAULT ", "ALICE@OPS/DEV"},
		{`RULE:CN=(.*?),OU=Ops\/Dev.*/\$1\/$12$3/`, "$1/Alice2$3"},
		{"RULE:Alice/x/,RULE:.*,(O=.*)$/$1/", `O=Example\, Inc.`}, // the whole subject must fit
		{"RULE:CN=bob.*/bob/", ""},
		{"RULE:CN=(?<who>\\w+),.*/${who}-1/", "Alice-1"},
		{"RULE:CN=.*/$1/", `the name has $1, and "CN=.*" has no such part`},
		{"RULE:CN=(.*)/${who}/", "the name has ${who}, and"},
		{`RULE:CN=.*/a\$1$0/`, "a$1" + alice},
		{"RULE:CN=(.*", "is not of the form"},
		{"RULE:CN=(/x/", "missing closing )"},
		{"default", "is not of the form"},
		{"RULE:a/b/X", "is not of the form"},
		{"DEFAULT DEFAULT", "is not of the form"},
	} {
		rules, err := ParseRules(test.rules)
		if err != nil {
			if test.want == "" || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%s: %v", test.rules, err)
			}
			continue
		}
		if got, ok := rules.Name(alice); got != test.want || ok != (test.want != "") {
			t.Errorf("%s: %q, %v, want %q", test.rules, got, ok, test.want)
		}
	}
}
