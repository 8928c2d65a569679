package controller

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/login"
	"lockstep/broker/internal/rafttransport"
)

// logBuffer keeps what several nodes log.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logBuffer) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text.Reset()
}

// sets gives a user a password for a mechanism.
func sets(t *testing.T, user string, m login.Mechanism) UserChange {
	t.Helper()
	c, err := login.NewCredential(m, user)
	if err != nil {
		t.Fatal(err)
	}
	return UserChange{User: user, Mechanism: m, Credential: &c}
}

// TestUsersCommand applies changes one after the other, and looks at the users after each, also in a snapshot.
func TestUsersCommand(t *testing.T) {
	m := NewMachine()
	alter := func(first bool, changes ...UserChange) command {
		return command{Users: &alterUsers{Changes: changes, First: first, Secret: []byte("secret")}}
	}
	for i, step := range []struct {
		cmd     command
		users   string
		missing string
	}{
		{alter(true, sets(t, "admin", login.SHA256), sets(t, "admin", login.SHA512)), "admin", ""},
		{alter(true, sets(t, "other", login.SHA256)), "admin", ""}, // the file of another node
		{alter(false, sets(t, "alice", login.SHA256), sets(t, "bob", login.SHA512)), "admin alice bob", ""},
		{alter(false, UserChange{User: "alice", Mechanism: login.SHA512}, sets(t, "alice", login.SHA256), UserChange{User: "bob", Mechanism: login.SHA512}), "admin alice", "alice"},
		{alter(false, UserChange{User: "admin", Mechanism: login.SHA512}), "admin alice", ""},
		{alter(false, UserChange{User: "admin", Mechanism: login.SHA256}, UserChange{User: "alice", Mechanism: login.SHA256}), "", ""},
		{alter(true, sets(t, "other", login.SHA256)), "", ""}, // there has been a user
	} {
		out := do(t, m, step.cmd)
		u := m.now.Load().Users
		if got := strings.Join(slices.Sorted(maps.Keys(u.All)), " "); got != step.users || strings.Join(out.Missing, " ") != step.missing || u.First != "admin" {
			t.Errorf("step %d: the users are %s, the first was %s, missing %v", i, got, u.First, out.Missing)
		}
		if again := restored(t, m).now.Load().Users; !reflect.DeepEqual(again, u) {
			t.Errorf("step %d: a snapshot has %+v, want %+v", i, again, u)
		}
	}
	if state, err := NewMachine().Snapshot(); err != nil || strings.Contains(string(state), "Users") {
		t.Errorf("older versions cannot read the snapshot of a cluster without users: %s, %v", state, err)
	}
}

// TestMadeUpCredentials look like those of the users, and are the same on every node and whatever users come.
func TestMadeUpCredentials(t *testing.T) {
	text := login.OfSalted(login.SHA256, []byte("x"), []byte("0123456789abcdefghijklmno"), 8192) // as Kafka's tools make it
	of := func(names ...string) *Controller {
		m := NewMachine()
		for _, name := range names {
			do(t, m, command{Users: &alterUsers{Changes: []UserChange{{User: name, Mechanism: login.SHA256, Credential: &text}}, Secret: []byte(names[0])}})
		}
		return &Controller{Options: Options{Machine: m}}
	}
	a, b, other := of("alice"), of("alice", "bob"), of("bob")
	for _, m := range []login.Mechanism{login.SHA256, login.SHA512, login.Plain} {
		got := a.Credential("nobody", m)
		if !reflect.DeepEqual(got, b.Credential("nobody", m)) || reflect.DeepEqual(got, other.Credential("nobody", m)) || reflect.DeepEqual(got, a.Credential("somebody", m)) {
			t.Errorf("%s: nobody's credential changes, or is everybody's", m)
		}
		if m != login.SHA512 && login.ShapeOf(got, m) != login.ShapeOf(text, m) {
			t.Errorf("%s: it looks like %+v", m, login.ShapeOf(got, m))
		}
	}
	if got := a.Credential("alice", login.SHA512); len(got.StoredKey) != 64 || got.Iterations != login.LeastIterations {
		t.Errorf("a mechanism that nobody has a password for: %+v", login.ShapeOf(got, login.SHA512))
	}
}

// TestUsersOnAllNodes: the first user is made from the file, once. Changes from any node show on all.
func TestUsersOnAllNodes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "first")
	if err := os.WriteFile(file, []byte("\ufeffadmin:a:b\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var log logBuffer
	all := runningWith(t, 3, func(o *Options) { o.Config.FirstUserFile, o.Log = file, slog.New(slog.NewTextHandler(&log, nil)) })
	until := func(what string, ok func(c *Controller) bool) {
		t.Helper()
		for id, c := range all {
			for deadline := time.Now().Add(20 * time.Second); !ok(c); time.Sleep(time.Millisecond) {
				if time.Now().After(deadline) {
					t.Fatalf("node %d: %s in vain", id, what)
				}
			}
		}
	}
	until("waited for the first user", func(c *Controller) bool { return c.User("admin") != nil && c.FirstUser() == "admin" })
	log.Reset()
	if all[1].makeFirstUser(t.Context()); !strings.Contains(log.String(), "--first-user-file is not read") { // as after a restart
		t.Errorf("who has changed the file is told nothing: %s", log.String())
	}
	plain := login.PlainText(func(_ context.Context, user string, m login.Mechanism) (login.Credential, error) {
		return all[2].Credential(user, m), nil
	}, login.NewPasswords())
	if _, in, err := plain.Next(t.Context(), []byte("\x00admin\x00a:b")); !in {
		t.Errorf("the file's password is not the user's: %v", err)
	}
	if missing, err := all[3].AlterUsers(t.Context(), []UserChange{sets(t, "alice", login.SHA256), {User: "gone", Mechanism: login.SHA256}}); err != nil || !slices.Equal(missing, []string{"gone"}) || all[3].User("alice") == nil {
		t.Errorf("missing %v, %v", missing, err)
	}
	changed, ctx := make(chan struct{}, 10), t.Context()
	go all[1].WatchUsers(ctx, func() { changed <- struct{}{} })
	<-changed
	if _, err := all[2].AlterUsers(ctx, []UserChange{{User: "alice", Mechanism: login.SHA256}}); err != nil {
		t.Error(err)
	}
	<-changed
	until("waited for alice to go", func(c *Controller) bool { return c.User("alice") == nil })
}

// TestUsersNeedALevel: what keeps users from being stored is named.
func TestUsersNeedALevel(t *testing.T) {
	all := runningWith(t, 3, func(o *Options) {
		if o.Config.NodeID == 2 {
			o.Config.LevelMax = 2
		}
	})
	_, err := all[1].AlterUsers(t.Context(), []UserChange{sets(t, "alice", login.SHA256)})
	if !errors.Is(err, kerr.UnsupportedVersion) || !strings.Contains(err.Error(), "node 2 does not know users and ACLs yet: upgrade it first") {
		t.Errorf("got %v", err)
	}
	createSome(t, all[1], "t")
	all[2].Mux.Replace(rafttransport.ServiceLevel, func(context.Context, int32, []byte) ([]byte, error) { return []byte(`{"Level":3}`), nil })
	if _, err = all[1].AlterUsers(t.Context(), []UserChange{sets(t, "alice", login.SHA256)}); err == nil || !strings.Contains(err.Error(), "about to rise to level 3") {
		t.Errorf("got %v", err)
	}
}

func TestFirstUserFile(t *testing.T) {
	for text, want := range map[string]string{
		"":               "must hold one line of the form name:password",
		"admin":          "must hold one line",
		"admin:":         "must hold one line",
		":x":             "must hold one line",
		"admin:x\nb:y\n": "must hold one line",
		"a\x01:x":        "must hold one line",
		"ANONYMOUS:x":    "must hold one line",
		"admin:x\r\n":    "",
	} {
		file := filepath.Join(t.TempDir(), "first")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := readFirstUser(file); want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := readFirstUser(filepath.Join(t.TempDir(), "none")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no file: %v", err)
	}
}
