package node

import (
	"bytes"
	stdlog "log"
	"log/slog"
	"strings"
	"testing"
)

// TestComplaints: a client that is refused again and again is logged once, and who only looks whether the port is open never.
func TestComplaints(t *testing.T) {
	var out bytes.Buffer
	l := stdlog.New(&complaints{log: slog.New(slog.NewTextHandler(&out, nil))}, "", 0)
	l.Print("http: TLS handshake error from 127.0.0.1:5: EOF")
	if out.Len() > 0 {
		t.Errorf("logged: %s", &out)
	}
	for range 3 {
		l.Print("http: TLS handshake error from 127.0.0.1:5: remote error: tls: bad certificate")
	}
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "level=WARN") || !strings.Contains(got, "bad certificate") {
		t.Errorf("logged: %s", got)
	}
}
