package scenarios

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"lockstep/compat/drivers/protocol"
	"lockstep/compat/internal/clients"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/history"
	"lockstep/compat/internal/raw"
	"lockstep/compat/internal/records"
	"lockstep/compat/internal/scenario"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// 10.6: every client writes, and then reads from a follower, as a user of its own. One quota limits what the user writes, another
// what each of its client ids reads. A client without quotas does the same beside them.
//
// Must be seen: no client is faster than its quotas allow, and each comes to the end without an error. Answers say how long to wait.
// The one without quotas is soon done, and is never told to wait.
func quotas() *scenario.Scenario {
	return &scenario.Scenario{ID: "10.6", Title: "quotas hold back whom they are for, and nobody else", Limit: 6 * time.Minute, Faults: true, RunAll: underQuotas}
}

const (
	// quotaRate is every quota, in bytes a second.
	quotaRate = 200_000
	// quotaBytes is what each client writes and reads.
	quotaBytes = 25 * quotaRate
	// quotaLeast is the time that it must take. Who was silent may use ten seconds' worth at once.
	// One request, of up to a megabyte, is taken before a client is held back. That leaves ten
	// seconds. Without a quota it takes two or three.
	quotaLeast = 8 * time.Second
	// quotaMost is when a client that is held back must be done, on a busy machine too.
	quotaMost = 90 * time.Second
	// quotaRecord is the size of a record's value.
	quotaRecord = 5000
)

// spender is a client that writes and reads quotaBytes.
type spender struct {
	c       *scenario.Cell
	kind    clients.Kind
	in      protocol.Access
	limited bool
	handle  string // what its handles begin with
	client  clients.Client
	topic   scenario.Topic
	took    time.Duration // to write and to read everything; 0: it has not come to the end
}

func underQuotas(ctx context.Context, cells []*scenario.Cell) error {
	x := cells[0].Cluster
	if err := needsLogins(x); err != nil {
		return err
	}
	free := &spender{c: cells[0], kind: clients.Default(), in: cells[0].Access(), handle: "free-"}
	var all []*spender
	var quotas []raw.Quota
	for _, c := range cells {
		c.LogInAs("quota-"+c.Kind.Name, guest)
		all = append(all, &spender{c: c, kind: c.Kind, in: c.Access(), limited: true})
		quotas = append(quotas, raw.Quota{User: c.Access().User, Write: quotaRate}, raw.Quota{User: c.Access().User, EachClient: true, Read: quotaRate})
	}
	if err := limit(ctx, x, quotas); err != nil {
		return err
	}
	window, err := free.c.OpenWindow(ctx)
	if err != nil {
		return err
	}
	all = append(all, free)
	var wg sync.WaitGroup
	for _, s := range all {
		wg.Go(func() {
			if err := s.spend(ctx); err != nil {
				s.c.Fail(fmt.Errorf("%s: %w", s.in.User, err))
			}
		})
	}
	wg.Wait()
	down := map[cluster.Edge]int64{}
	for _, s := range all {
		if s.took == 0 {
			continue
		}
		down[s.c.FollowerEdge(s.topic.Followers[0])] += quotaBytes
		if s.limited && s.took < free.took {
			return fmt.Errorf("a client without a quota took %v, and %s, which has one, %v", free.took, s.in.User, s.took)
		}
	}
	_, err = free.c.AwaitTraffic(ctx, window, down)
	return err
}

// limit makes users with quotas, who may use the topics of this scenario's cells, and waits until they can log in everywhere.
func limit(ctx context.Context, x *cluster.Cluster, quotas []raw.Quota) error {
	topics := raw.ACL{Principal: "User:*", Operation: kmsg.ACLOperationAll, Resource: kmsg.ACLResourceTypeTopic, Name: "compat-10-6", Prefixed: true}
	groups := topics
	groups.Resource, groups.Name, groups.Prefixed = kmsg.ACLResourceTypeGroup, "*", false
	err := x.AskController(ctx, func(conn *raw.Conn) error {
		errs := []error{conn.SetQuotas(ctx, quotas...), conn.CreateACLs(ctx, topics, groups)}
		for _, q := range quotas {
			if !q.EachClient {
				errs = append(errs, conn.SetUser(ctx, q.User, guest))
			}
		}
		return errors.Join(errs...)
	})
	if err != nil {
		return err
	}
	soon, cancel := context.WithTimeout(ctx, resumeWithin)
	defer cancel()
	for _, n := range cluster.Nodes() {
		for _, q := range quotas {
			if err := scenario.Every(soon, 50*time.Millisecond, func() error {
				conn, err := raw.Dial(raw.As(soon, q.User, guest), x.Direct(n))
				if err == nil {
					conn.Close()
				}
				return err
			}); err != nil {
				return fmt.Errorf("%s cannot log in at node %d: %w", q.User, n, err)
			}
		}
	}
	return nil
}

// spend writes and reads everything, and judges how long that took.
func (s *spender) spend(ctx context.Context) (err error) {
	if s.topic, err = s.c.Topic(ctx, 1, nil); err != nil {
		return err
	}
	if s.client, err = s.c.StartAs(ctx, s.kind, s.handle+s.kind.Name, s.in); err != nil {
		return err
	}
	if s.limited {
		s.c.Result.ClientVersion = s.client.Info().Version
	}
	ctx, cancel := context.WithTimeout(ctx, 2*quotaMost)
	defer cancel()
	wrote, err := s.write(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(s.judge("write", wrote), s.isTold(ctx, s.topic.Leader, "write", s.askToWrite)); err != nil {
		return err
	}
	read, err := s.read(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(s.judge("read", read), s.isTold(ctx, s.topic.Followers[0], "read", s.askToRead)); err != nil {
		return err
	}
	if err := s.client.Close(ctx); err != nil {
		return err
	}
	for _, e := range s.c.H.Events() {
		if e.Kind == history.Notice && e.Name == "error" && (e.Handle == s.handle+reader || e.Handle == s.handle+"writer") {
			return fmt.Errorf("the program was told of an error: %s", e.Error)
		}
	}
	s.took = wrote + read
	_, err = s.c.CompareReplicas(ctx, s.topic, 0, quotaBytes/quotaRecord)
	return err
}

// judge returns what is wrong with the time from the first record to the last.
func (s *spender) judge(what string, took time.Duration) error {
	s.c.H.Logf("%s: to %s %d bytes took %v", s.in.User, what, quotaBytes, took.Round(time.Millisecond))
	switch {
	case s.limited && took < quotaLeast:
		return fmt.Errorf("the quota is not kept: to %s %d bytes took %v, at %d bytes a second", what, quotaBytes, took.Round(time.Millisecond), quotaRate)
	case took > quotaMost:
		return scenario.Latef("to %s %d bytes took %v", what, quotaBytes, took.Round(time.Millisecond))
	}
	return nil
}

// write returns the time in which the log grew, which tools do not tell.
func (s *spender) write(ctx context.Context) (time.Duration, error) {
	rs := records.Large(s.c.Seed, quotaBytes/quotaRecord, quotaRecord, time.Now().UnixMilli())
	if s.kind.Plain {
		for i := range rs {
			rs[i].Value = hex.AppendEncode(nil, rs[i].Value[:quotaRecord/2])
		}
	}
	conn, err := raw.Dial(ctx, s.c.Cluster.Direct(s.topic.Leader))
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	began, ended, grown := time.Now(), time.Time{}, make(chan error, 1)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		grown <- scenario.Every(ctx, 100*time.Millisecond, func() error {
			asked := time.Now()
			end, err := conn.EndOffset(ctx, s.topic.Name, s.topic.Partition)
			if err == nil && end == 0 {
				began = asked
			}
			if ended = time.Now(); err == nil && end < int64(len(rs)) {
				err = fmt.Errorf("%d of %d records were written", end, len(rs))
			}
			return err
		})
	}()
	o := clients.ProducerOptions{Bootstrap: s.c.Cluster.Bootstrap(), Topic: s.topic.Name, Codec: "none", Idempotent: idempotent(s.client)}
	if err := write(ctx, s.client, s.handle+"writer", o, s.topic, 0, rs); err != nil {
		return 0, err
	}
	if x := s.c.H.Tally(s.handle + "writer"); x.Failed > 0 {
		return 0, fmt.Errorf("%d records failed though they only had to wait", x.Failed)
	}
	err = <-grown
	return ended.Sub(began), err
}

// read returns the time from the first record to the last.
func (s *spender) read(ctx context.Context) (time.Duration, error) {
	o := s.c.FromFollower(s.topic, s.topic.Followers[0])
	if err := s.client.OpenConsumer(ctx, s.handle+reader, o); err != nil {
		return 0, err
	}
	if _, err := s.c.ReadToEnd(ctx, s.topic, 0, s.handle+reader); err != nil {
		return 0, err
	}
	var began, ended int64
	for _, e := range s.c.H.Events() {
		if e.Kind == history.Read && e.Handle == s.handle+reader {
			if began == 0 {
				began = e.At
			}
			ended = e.At
		}
	}
	return time.Duration(ended - began), nil
}

// isTold asks a node for all of it once more. Whoever has a quota is told to wait before the end, and nobody else. ask returns how
// many bytes it was about, and the time to wait.
func (s *spender) isTold(ctx context.Context, node int, what string, ask func(context.Context, *raw.Conn) (int, time.Duration, error)) error {
	ctx, cancel := context.WithTimeout(ctx, resumeWithin)
	defer cancel()
	conn, err := raw.Dial(raw.As(ctx, s.in.User, s.in.Password), s.c.Cluster.Direct(node))
	if err != nil {
		return err
	}
	defer conn.Close()
	for sum := 0; sum < quotaBytes; {
		n, wait, err := ask(ctx, conn)
		switch {
		case err != nil:
			return fmt.Errorf("%s more than the quota allows: %w", what, err)
		case wait > 0 && !s.limited:
			return fmt.Errorf("node %d tells a client without a quota to wait for %v", node, wait)
		case wait > 0:
			return nil
		}
		sum += n
	}
	if s.limited {
		return fmt.Errorf("the quota is not told: node %d lets a client %s %d bytes at once", node, what, quotaBytes)
	}
	return nil
}

// askToWrite sends a second's worth to a partition that is not there.
func (s *spender) askToWrite(ctx context.Context, conn *raw.Conn) (int, time.Duration, error) {
	batch, err := raw.Build("none", records.Large(s.c.Seed, 1, quotaRate, time.Now().UnixMilli()))
	if err != nil {
		return 0, 0, err
	}
	got, err := conn.Produce(ctx, raw.Produce{Topic: s.topic.Name, Partition: s.topic.Partition + 1, Acks: -1, Batches: batch})
	if err != nil {
		return 0, 0, err
	}
	return len(batch), got.Throttle, nil
}

// askToRead asks for a second's worth. A follower that is cut off for a moment gives nothing.
func (s *spender) askToRead(ctx context.Context, conn *raw.Conn) (int, time.Duration, error) {
	got, err := conn.Fetch(ctx, raw.Fetch{Topic: s.topic.Name, Partition: s.topic.Partition, MaxBytes: quotaRate})
	if err != nil {
		return 0, 0, err
	}
	return len(got.Body.RecordBatches), got.Throttle, got.Error
}
