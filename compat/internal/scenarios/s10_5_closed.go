package scenarios

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"lockstep/compat/drivers/protocol"
	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/scenario"
	"lockstep/compat/internal/secure"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// 10.5: a cluster that is open to everybody is closed by rolling restarts, under readers and writers. Nodes begin to speak TLS with
// each other, and open listeners at which clients log in. Then users get passwords and rights, each client moves, and the open
// listeners go.
//
// Must be seen:
//   - writers and readers go on after each restart, and no record of an idempotent writer fails
//   - nothing acknowledged is lost, doubled or changed
//   - in the end nobody answers who does not log in
func closedUnderLoad() *scenario.Scenario {
	return &scenario.Scenario{ID: "10.5", Title: "an open cluster is closed by rolling restarts under load", Limit: 12 * time.Minute, Faults: true,
		With: func(k clients.Kind) bool { return k.Acks }, RunAll: closeUnderLoad}
}

func closeUnderLoad(ctx context.Context, cells []*scenario.Cell) error {
	ca, err := secure.New(filepath.Join(cells[0].Dir, "certificates"))
	if err != nil {
		return err
	}
	closing, in, err := cells[0].Cluster.Closing(ca, &secure.User{Name: "admin", Password: rand.Text()})
	if err != nil {
		return err
	}
	p, err := newGroupRun(ctx, cells, nil)
	if err != nil {
		return err
	}
	p.write(loadPerSecond)
	done := false
	defer func() {
		if !done {
			p.abandon()
		}
	}()
	for _, stage := range []cluster.Stage{cluster.PeersMayTLS, cluster.BothDoors} {
		if err := p.roll(ctx, closing, stage); err != nil || len(p.members) == 0 {
			return err
		}
	}
	if err := closing.FirstUser(ctx); err != nil {
		return err
	}
	closing.Move()
	inside := raw.WithAccess(ctx, in)
	user := protocol.Access{CA: ca.File(), User: guest, Password: rand.Text()}
	if err := p.admit(inside, user); err != nil {
		return err
	}
	p.each(func(m *member) error { return m.moves(inside, user, p.follower) })
	p.members = slices.DeleteFunc(p.members, func(m *member) bool { return m.c.Failed() })
	if err := p.roll(inside, closing, cluster.Closed); err != nil || len(p.members) == 0 {
		return err
	}
	for _, addr := range closing.OpenAddresses() {
		if serves(ctx, addr) {
			return fmt.Errorf("%s answers a client that has not logged in", addr)
		}
	}
	done = true
	p.finish(inside)
	p.noneFailed()
	return nil
}

// serves tells whether a listener answers whoever connects.
func serves(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn, err := raw.Dial(ctx, addr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// leaveFailed ends the writers of those who have failed. Nobody waits for them again.
func (p *groupRun) leaveFailed(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	p.members = slices.DeleteFunc(p.members, func(m *member) bool {
		if !m.c.Failed() {
			return false
		}
		if err := m.load.Stop(ctx); err != nil {
			m.c.H.Logf("the writer did not end: %v", err)
		}
		return true
	})
}

// roll restarts the nodes one by one, and has everyone go a step forward after each. It ends early when nobody is left.
func (p *groupRun) roll(ctx context.Context, closing *cluster.Closing, to cluster.Stage) error {
	for _, n := range cluster.Nodes() {
		if len(p.members) == 0 {
			return nil
		}
		if err := closing.Go(ctx, n, to); err != nil {
			return err
		}
		when := fmt.Sprintf("after node %d came to stage %d", n, to)
		p.acks(ctx, resumeWithin, when)
		p.read(ctx, resumeWithin, when)
		p.leaveFailed(ctx)
	}
	return nil
}

// admit makes a user who may use the topics of this scenario's cells.
func (p *groupRun) admit(ctx context.Context, user protocol.Access) error {
	may := raw.ACL{Principal: "User:" + user.User, Operation: kmsg.ACLOperationAll, Resource: kmsg.ACLResourceTypeTopic, Name: "compat-10-5", Prefixed: true}
	groups := may
	groups.Resource, groups.Name, groups.Prefixed = kmsg.ACLResourceTypeGroup, "*", false
	return scenario.Every(ctx, time.Second, func() error { // the first user may take a moment
		return p.cluster.AskController(ctx, func(conn *raw.Conn) error {
			return errors.Join(conn.SetUser(ctx, user.User, user.Password), conn.CreateACLs(ctx, may, groups))
		})
	})
}

// moves ends the member's client in good order, and starts another that logs in, which goes on where the first has ended.
func (m *member) moves(ctx context.Context, in protocol.Access, follower int) error {
	if err := m.load.Stop(ctx); err != nil {
		return err
	}
	if failed := m.c.H.Tally(m.load.Handle).Failed; failed > 0 && idempotent(m.writer) {
		return fmt.Errorf("%d records of an idempotent writer failed while the cluster was open", failed)
	}
	if err := m.client.Close(ctx); err != nil {
		return err
	}
	next := m.c.H.Tally(reader).Next // it reads until it is closed
	m.c.LetInBy(in)
	var err error
	if m.client, err = m.c.Start(ctx, m.c.Kind, "inside"); err != nil {
		return err
	}
	before := m.load
	m.writer = m.client
	if m.load, err = m.c.OpenLoad(ctx, m.client, "writer-inside", m.topic); err != nil {
		return err
	}
	m.load.After(before)
	m.load.Start(loadPerSecond)
	o := m.c.FromFollower(m.topic, follower)
	o.Offset = next
	return m.client.OpenConsumer(ctx, reader, o)
}
