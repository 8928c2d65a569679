package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"lockstep/compat/bench/scale"
	"lockstep/compat/internal/cluster"
	"lockstep/compat/internal/raw"
)

// storedRows are what it costs that records have been stored for a while.
func storedRows() []Row {
	return []Row{
		{Name: "fetch-scattered", Class: Defaults, Pairs: 3, Measure: fetchScattered,
			What: fmt.Sprintf("one topic of %d that were written at the same time, in batches of one record of %d bytes, read by a bare reader when the brokers "+
				"have come to rest, after %.0f s at most; cold: with nothing in the page cache; written: brokers' CPU time until then, of all topics",
				scatteredTopics, smallRecord, restWithin.Seconds()),
			Figures: []Figure{{Name: "warm", Unit: "records/s", Goal: ratioAtLeast(1)}, {Name: "cold", Unit: "records/s", Goal: ratioAtLeast(1)},
				{Name: "cpu", Unit: "s/million"}, {Name: "written", Unit: "s/million"}}},
		{Name: "start-full", Class: Defaults, Life: Alone, Pairs: 3, Measure: startFull,
			What:    "one node with 10 GB stored (QUICK=1: 1 GB): from its start after kill -9 to the first acknowledged write",
			Figures: []Figure{{Name: "restart", Unit: "ms", Goal: ratioAtMost(1)}}},
	}
}

// scatteredTopics are written side by side, so that one's batches have those of all others between them where a log is shared.
const scatteredTopics = 100

// fetchScattered reads back a topic of many, at first from the disk.
func fetchScattered(ctx context.Context, s *System) (map[string]float64, error) {
	prefix := fmt.Sprintf("scattered-%d-", topicNumber.Add(1))
	each := s.Bench.Count(10_000, 400)
	written, err := pay(s, func() (float64, float64, error) {
		if err := scatter(ctx, s, prefix, each); err != nil {
			return 0, 0, err
		}
		return float64(each * scatteredTopics), 0, rest(ctx, s)
	})
	if err != nil {
		return nil, err
	}
	topic := prefix + "0"
	leader, _, err := placeOf(ctx, s.Cluster, topic)
	if err != nil {
		return nil, err
	}
	addr := s.Cluster.Direct(leader)
	var cold []float64
	for range 3 {
		if err := forgetPages(s.Cluster); err != nil {
			return nil, err
		}
		took, err := readOnce(ctx, addr, topic, int64(each))
		if err != nil {
			return nil, err
		}
		cold = append(cold, float64(each)/took.Seconds())
	}
	p, err := pay(s, func() (float64, float64, error) {
		read, start := 0, time.Now()
		for end := start.Add(s.Bench.Span(5*time.Second, time.Second)); time.Now().Before(end); read += each {
			if _, err := readOnce(ctx, addr, topic, int64(each)); err != nil {
				return 0, 0, err
			}
		}
		return float64(read), time.Since(start).Seconds(), nil
	})
	return map[string]float64{"cold": median(cold), "warm": p.amount / p.span, "cpu": p.cpu / p.amount * 1e6, "written": written.cpu / written.amount * 1e6}, err
}

const (
	// restWithin is how long brokers may put what was written in order before it is read.
	restWithin = time.Minute
	// restLook is how long they are looked at, and restCPU the share of a processor below which all together are at rest.
	restLook = 5 * time.Second
	restCPU  = 0.1
)

// rest waits until the brokers do hardly anything, or for restWithin.
func rest(ctx context.Context, s *System) error {
	for end := time.Now().Add(restWithin); time.Now().Before(end); {
		p, err := pay(s, func() (float64, float64, error) {
			select {
			case <-ctx.Done():
				return 0, 0, ctx.Err()
			case <-time.After(restLook):
				return 0, restLook.Seconds(), nil
			}
		})
		if err != nil || p.cpu < restCPU*p.span {
			return err
		}
	}
	return nil
}

// scatter makes the topics and writes so many batches of one record to each, in turn.
func scatter(ctx context.Context, s *System, prefix string, each int) error {
	conn, err := raw.Dial(ctx, s.Cluster.Direct(1))
	if err != nil {
		return err
	}
	defer conn.Close()
	for i := range scatteredTopics {
		if err := create(ctx, conn, fmt.Sprint(prefix, i), 1, len(s.Cluster.Members()), nil); err != nil {
			return err
		}
	}
	load := scale.Load{Addrs: map[int32]string{}, RecordBytes: smallRecord, Records: 1, PerRequest: 10, InFlight: 4, Conns: 2}
	for _, n := range s.Cluster.Members() {
		load.Addrs[int32(n)] = s.Cluster.Direct(n)
	}
	err = await(ctx, time.Minute, func() (err error) {
		load.Parts, err = scale.Find(ctx, s.Cluster.Direct(1), prefix)
		if err == nil && (len(load.Parts) != scatteredTopics || slices.ContainsFunc(load.Parts, func(p scale.Part) bool { return p.Leader < 0 })) {
			err = errors.New("not every topic has a leader")
		}
		return err
	})
	if err != nil {
		return err
	}
	_, err = load.Count(ctx, each)
	return err
}

// readOnce reads partition 0 from its beginning up to an offset.
func readOnce(ctx context.Context, addr, topic string, end int64) (time.Duration, error) {
	conn, err := raw.Dial(ctx, addr)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	start := time.Now()
	for next := int64(0); next < end; {
		batches, err := fetchBatches(ctx, conn, topic, next)
		if err != nil {
			return 0, err
		}
		after := behind(batches, next)
		if after == next {
			return 0, fmt.Errorf("fetch: nothing came from offset %d of %d", next, end)
		}
		next = after
	}
	return time.Since(start), nil
}

// forgetPages drops what the page cache has of the nodes' files, so that they are read from the disk.
func forgetPages(c *cluster.Cluster) error {
	syscall.Sync() // pages that are not on the disk would stay
	for _, n := range c.Members() {
		err := filepath.WalkDir(c.DataDir(n), func(path string, d fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) { // nodes remove files while they run
				return nil
			}
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			return forgetFile(path)
		})
		if err != nil {
			return fmt.Errorf("empty the page cache: %w", err)
		}
	}
	return nil
}

// startFull fills a node, kills it, and starts it again.
func startFull(ctx context.Context, s *System) (map[string]float64, error) {
	c, err := s.Prepare(ctx, Shape{Nodes: 1})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if _, err := start(ctx, c, true); err != nil {
		return nil, fmt.Errorf("first start: %w", err)
	}
	if err := c.WaitReady(ctx); err != nil {
		return nil, err
	}
	topic, err := newTopic(ctx, c, partitions)
	if err != nil {
		return nil, err
	}
	if _, err := fill(ctx, c.Bootstrap(), topic, s.Bench.Count(10_000*mb, 1000*mb)); err != nil {
		return nil, err
	}
	if err := c.Kill(ctx, 1); err != nil {
		return nil, err
	}
	syscall.Sync() // what the system still writes would slow the start
	took, err := start(ctx, c, false)
	return map[string]float64{"restart": millis(took)}, err
}
