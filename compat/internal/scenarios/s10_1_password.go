package scenarios

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/scenario"
)

// 10.1: beside readers and writers, one more client of each kind tries to read with a wrong password.
//
// Must be seen:
//   - each is told soon that its login failed, and is given nothing
//   - readers and writers go on, and no record of an idempotent writer fails
func wrongPassword() *scenario.Scenario {
	sc := together(faultScenario{id: "10.1", title: "wrong passwords beside readers and writers", limit: 6 * time.Minute,
		noneFails: true, can: needsLogins,
		happen: func(ctx context.Context, p *groupRun) error {
			p.each(func(m *member) error { return m.fails(ctx, p.follower) })
			p.acks(ctx, resumeWithin, "beside wrong passwords")
			p.read(ctx, resumeWithin, "beside wrong passwords")
			return nil
		}})
	sc.With = func(k clients.Kind) bool { return k.Name != "kcat" } // quiet as it has to be here, it does not say why
	return sc
}

// stranger is who has the wrong password.
const stranger = "stranger"

// saysLogin is what clients say of a login that failed.
var saysLogin = regexp.MustCompile(`(?i)authentication failed|SASL_?AUTHENTICATION_?FAILED|SaslAuthenticationFailed|invalid credentials`)

// fails has a client of the member's kind read with a wrong password.
func (m *member) fails(ctx context.Context, follower int) error {
	ctx, cancel := context.WithTimeout(ctx, resumeWithin)
	defer cancel()
	in := m.c.Access()
	in.Password += "?"
	client, err := m.c.StartAs(ctx, m.c.Kind, stranger, in)
	if err != nil {
		return err
	}
	defer client.Kill()
	start := time.Now()
	// Past the proxies: they may drop what comes just before the end of a connection, as Apache Kafka's refusals do.
	o := m.c.FromFollower(m.topic, follower)
	o.Bootstrap = []string{m.c.Cluster.Direct(follower)}
	if m.c.Kind.Local {
		o.Bootstrap = []string{m.c.Cluster.DirectLocal(follower)}
	}
	refused := client.OpenConsumer(ctx, stranger, o)
	err = scenario.Every(ctx, 100*time.Millisecond, func() error {
		if text := m.told(refused); !saysLogin.MatchString(text) {
			return fmt.Errorf("a wrong password: the client says %.500q", text)
		}
		return nil
	})
	if x := m.c.H.Tally(stranger); x.Next > 0 {
		return fmt.Errorf("with a wrong password the client was given records below offset %d", x.Next)
	}
	m.c.H.Logf("a wrong password was told of after %v", time.Since(start).Round(time.Millisecond))
	return err
}

// told is what somebody who looks at the stranger's program learns.
func (m *member) told(refused error) string {
	all := fmt.Sprintln(refused)
	for _, e := range m.c.H.Events() {
		if e.Kind == history.Notice && e.Handle == stranger {
			all += e.Error + "\n"
		}
	}
	// franz-go and kafka-python log it, and go on trying.
	logs, err := filepath.Glob(filepath.Join(m.c.Dir, stranger+"*.log"))
	for _, name := range logs {
		log, err := os.ReadFile(name)
		all += fmt.Sprintln(string(log), err)
	}
	return all + fmt.Sprintln(err)
}
