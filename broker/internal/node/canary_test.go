package node

import (
	"bytes"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/login"
)

// shown is all that a cluster tells anybody: logs, pages and answers.
type shown struct {
	mu  sync.Mutex
	all bytes.Buffer
}

func (s *shown) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all.Write(p)
}

// forms are how a secret may be written down.
func forms(secret []byte) [][]byte {
	return [][]byte{secret, []byte(base64.StdEncoding.EncodeToString(secret)), []byte(base64.RawURLEncoding.EncodeToString(secret)), []byte(hex.EncodeToString(secret))}
}

// salted returns what a client makes of its password, and the key by which it proves to know it (RFC 5802).
func salted(t *testing.T, password string, c login.Credential) (salted, key []byte) {
	t.Helper()
	salted, err := pbkdf2.Key(sha256.New, password, c.Salt, c.Iterations, sha256.Size)
	if err != nil {
		t.Fatal(err)
	}
	h := hmac.New(sha256.New, salted)
	h.Write([]byte("Client Key"))
	return salted, h.Sum(nil)
}

// TestNoPasswordIsKept runs a cluster whose clients log in, and looks for their passwords in all that it logs, shows
// and stores. What passwords are checked by is stored, and never shown.
func TestNoPasswordIsKept(t *testing.T) {
	t.Parallel()
	const first, second, wrong = "canary-of-admin", "canary-of-bob", "canary-that-is-wrong"
	told, file := &shown{}, filepath.Join(t.TempDir(), "first")
	if err := os.WriteFile(file, []byte("admin:"+first), 0o600); err != nil {
		t.Fatal(err)
	}
	logs := func(string) *slog.Logger {
		return slog.New(slog.NewTextHandler(told, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	c := startLogged(t, logs, func(cfg *config.Config) {
		cfg.Listen, cfg.LocalListen = "SASL_PLAINTEXT://"+cfg.Listen, ""
		cfg.Mechanisms, cfg.FirstUserFile, cfg.PeerTLS, cfg.SegmentBytes = []string{"SCRAM-SHA-256", "PLAIN"}, file, config.PeerTLSOff, 1<<20
	})
	c.until("all nodes know the first user", func() bool {
		return c.nodes[0].control.User("admin") != nil && c.nodes[1].control.User("admin") != nil && c.nodes[2].control.User("admin") != nil
	})
	client := func(node int, by sasl.Mechanism) *kgo.Client {
		t.Helper()
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.nodes[node].server.Addr(0).String()), kgo.SASL(by), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	admin := client(0, scram.Auth{User: "admin", Pass: first}.AsSha256Mechanism())
	if err := admin.ProduceSync(t.Context(), &kgo.Record{Value: []byte("canary-that-is-stored")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	bob := login.Credential{Iterations: 4096, Salt: []byte("salt of bob")}
	upsert := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
	upsert.Name, upsert.Mechanism, upsert.Iterations, upsert.Salt = "bob", 1, int32(bob.Iterations), bob.Salt
	upsert.SaltedPassword, _ = salted(t, second, bob)
	alter := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	alter.Upsertions = append(alter.Upsertions, upsert)
	broker := kmsg.NewDescribeConfigsRequestResource()
	broker.ResourceType, broker.ResourceName = kmsg.ConfigResourceTypeBroker, "1"
	configs := kmsg.NewPtrDescribeConfigsRequest()
	configs.Resources = append(configs.Resources, broker)
	for _, ask := range []kmsg.Request{alter, configs, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()} {
		answer, err := admin.Request(t.Context(), ask)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(told, "%+v %q\n", answer, answer.AppendTo(nil))
	}
	for node := range c.nodes {
		c.until("every node knows bob", func() bool { return c.nodes[node].control.User("bob") != nil })
		if err := client(node, plain.Auth{User: "bob", Pass: second}.AsMechanism()).Ping(t.Context()); err != nil {
			t.Error(err)
		}
		for _, by := range []sasl.Mechanism{plain.Auth{User: "bob", Pass: wrong}.AsMechanism(), scram.Auth{User: "nobody", Pass: wrong}.AsSha256Mechanism()} {
			if err := client(node, by).Ping(t.Context()); err == nil {
				t.Error("a wrong password fits")
			} else {
				fmt.Fprintln(told, err)
			}
		}
		for _, page := range []string{"/", "/metrics", "/replicas", "/cluster", "/health/ready"} {
			resp, err := http.Get("http://" + c.cfgs[node].HTTPListen + page)
			if err != nil {
				t.Fatal(err)
			}
			if n, err := io.Copy(told, resp.Body); err != nil || n == 0 || resp.StatusCode != http.StatusOK {
				t.Errorf("%s: %s, %d bytes, %v", page, resp.Status, n, err)
			}
			resp.Body.Close()
		}
	}
	never := append(append(forms([]byte(first)), forms([]byte(second))...), forms([]byte(wrong))...)
	var checked [][]byte
	for user, password := range map[string]string{"admin": first, "bob": second} {
		credential := c.nodes[0].control.User(user).Credentials[login.SHA256]
		salted, key := salted(t, password, credential)
		never = append(append(never, forms(salted)...), forms(key)...)
		checked = append(append(append(checked, forms(credential.StoredKey)...), forms(credential.ServerKey)...), forms(credential.Salt)...)
	}
	for i := range c.stops {
		c.stop(i)
	}
	for _, secret := range append(checked, never...) {
		if bytes.Contains(told.all.Bytes(), secret) {
			t.Errorf("%q is in what the cluster logs or shows", secret)
		}
	}
	if !bytes.Contains(told.all.Bytes(), []byte("the password of user")) || !bytes.Contains(told.all.Bytes(), []byte("iterations")) && !bytes.Contains(told.all.Bytes(), []byte("Iterations")) {
		t.Error("logs or answers are missing from what was looked at")
	}
	for _, cfg := range c.cfgs {
		record, key := false, false
		err := filepath.WalkDir(cfg.DataDir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			data, err := os.ReadFile(path)
			for _, secret := range never {
				if bytes.Contains(data, secret) {
					t.Errorf("%s has %q", path, secret)
				}
			}
			record = record || bytes.Contains(data, []byte("canary-that-is-stored"))
			key = key || bytes.Contains(data, checked[1])
			return err
		})
		if err != nil || !record || !key {
			t.Errorf("%s: %v; a record is found: %v, and a credential: %v", cfg.DataDir, err, record, key)
		}
	}
}
