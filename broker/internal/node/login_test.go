package node

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/login"
)

// TestLoginToALonelyNode: a node that was restarted and hears no other one may not know the newest users. It lets the
// super user in, and tells nobody else that the password is wrong, until it has heard the others.
func TestLoginToALonelyNode(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "first")
	if err := os.WriteFile(file, []byte("admin:admin"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := startThree(t, func(cfg *config.Config) {
		cfg.Listen, cfg.LocalListen, cfg.FirstUserFile, cfg.PeerTLS = "SASL_PLAINTEXT://"+cfg.Listen, "", file, config.PeerTLSOff
	})
	c.until("there is a first user", func() bool { return c.nodes[0].control.User("admin") != nil })
	credential, err := login.NewCredential(login.SHA256, "bob")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.nodes[0].control.AlterUsers(t.Context(), []controller.UserChange{{User: "bob", Mechanism: login.SHA256, Credential: &credential}}); err != nil {
		t.Fatal(err)
	}
	for i := range c.stops {
		c.stop(i)
	}
	c.start(0)
	logIn := func(user string) error {
		t.Helper()
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[0].server.Addr(0).String()), kgo.SASL(scram.Auth{User: user, Pass: user}.AsSha256Mechanism()), kgo.RequestRetries(0))
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		_, err = cl.SeedBrokers()[0].Request(ctx, kmsg.NewPtrApiVersionsRequest())
		return err
	}
	if err := logIn("admin"); err != nil {
		t.Errorf("the super user: %v", err)
	}
	for _, user := range []string{"bob", "nobody"} {
		if err := logIn(user); err == nil || errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("%s: %v", user, err)
		}
	}
	c.start(1)
	c.until("the node has heard the others", func() bool { return c.nodes[0].control.Current() })
	if err := logIn("bob"); err != nil {
		t.Errorf("bob: %v", err)
	}
	if err := logIn("nobody"); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("nobody: %v", err)
	}
}
