package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"lockstep/broker/internal/api"
	"lockstep/broker/internal/certs"
	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/group"
	"lockstep/broker/internal/metrics"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/rafttransport"
	"lockstep/broker/internal/server"
	"lockstep/broker/internal/shard"
	"lockstep/broker/internal/transaction"
	"lockstep/broker/internal/vfs"
)

// commitTime is how long leadership is kept at a stop while clients are still being
// answered: enough for the commits that they wait for. A client that takes no answers
// holds its connection up for much longer, and writes would stand still.
const commitTime = 200 * time.Millisecond

// failedTime is how long a node that cannot go on may take to end: who waits for a disk that
// does not answer never ends.
const failedTime = 10 * time.Second

// stepDownTime bounds the handing over of leadership at a stop.
const stepDownTime = 2 * time.Second

// Node is a running broker.
type Node struct {
	cfg     *config.Config
	version string
	log     *slog.Logger
	logs    func(component string) *slog.Logger

	lock         *os.File
	reserve      *vfs.Reserve
	certs        *certs.Store // nil where nothing speaks TLS
	mux          *rafttransport.Mux
	shards       []*shard.Shard
	control      *controller.Controller
	groups       []*group.Coordinator
	transactions []*transaction.Coordinator
	api          *api.API
	server       *server.Server
	web          *web // nil without an address for HTTP
	metrics      *metrics.Metrics
	board        *board

	fatal chan error    // a shard cannot go on
	grown chan struct{} // capacity 1: a log has taken another file
}

// Open recovers a node from its data directory and takes its addresses; it
// serves once Run is called. logs gives the logger of a component.
func Open(cfg *config.Config, version string, logs func(component string) *slog.Logger) (*Node, error) {
	n := &Node{
		cfg: cfg, version: version, logs: logs, log: logs("node"),
		metrics: metrics.New(), fatal: make(chan error, 1), grown: make(chan struct{}, 1),
	}
	if err := n.open(); err != nil {
		return nil, errors.Join(err, n.release())
	}
	return n, nil
}

func (n *Node) open() (err error) {
	if n.cfg.SpeaksTLS() {
		if n.certs, err = certs.Open(certs.Files{Key: n.cfg.Keystore, Trust: n.cfg.Truststore, Node: n.cfg.PeerHost(), Hosts: n.cfg.TLSHosts()}, n.logs("certs")); err != nil {
			return err
		}
	}
	if n.lock, err = openDataDir(n.cfg); err != nil {
		return err
	}
	if closed, err := closeToOthers(n.cfg.DataDir); err != nil {
		n.log.Warn("other users of this machine may read the data: give this directory to the user that runs the node", "directory", n.cfg.DataDir, "error", err)
	} else if closed {
		n.log.Info("other users of this machine cannot read the data any more", "directory", n.cfg.DataDir)
	}
	if n.reserve, err = vfs.OpenReserve(vfs.ReserveOptions{
		Dir: n.cfg.DataDir, Bytes: n.cfg.LeftFree(), Next: n.cfg.SegmentBytes, Log: n.log,
	}); err != nil {
		return err
	}
	raftListener, err := listen("raft-addr", "LOCKSTEP_RAFT_ADDR", n.cfg.RaftListen)
	if err != nil {
		return err
	}
	machine := controller.NewMachine()
	var peerTLS *rafttransport.TLS
	if n.cfg.PeersSpeakTLS() {
		names := n.cfg.CertificateNames()
		peerTLS = &rafttransport.TLS{Certs: n.certs, Names: names, Required: n.cfg.PeerTLS == config.PeerTLSRequired}
		if err := n.certs.OwnNames(names[n.cfg.NodeID]); err != nil && len(names) > 1 {
			n.log.Error("other nodes will refuse this one where --peer-tls is required: give it a certificate for its host", "err", err)
		}
	}
	n.mux = rafttransport.New(rafttransport.Config{
		LocalID: n.cfg.NodeID, Listener: raftListener, Peers: n.cfg.Peers, Logger: n.logs("transport"),
		Cluster: machine.ClusterID, Shards: n.cfg.Shards, Level: machine.Level,
		Relay: n.cfg.Relay, TLS: peerTLS,
	})
	if address, secured := n.cfg.HTTP(); address != "" {
		l, err := listen("http-addr", "LOCKSTEP_HTTP_ADDR", address)
		if err != nil {
			return err
		}
		if secured {
			auth := tls.NoClientCert
			if n.cfg.ClientAuth != config.AuthNone { // others log in by password
				auth = tls.RequestClientCert
			}
			l = tls.NewListener(l, n.certs.Server(auth))
		}
		n.web = serveWeb(l, n.log)
	}
	machines, err := n.openShards(machine)
	if err != nil {
		return err
	}
	return n.openAPI(machine, machines)
}

func listen(flag, env, addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("cannot listen on %s: choose another address with --%s or %s: %w", addr, flag, env, err)
	}
	return l, nil
}

// replicas are the ids of all nodes: each has a replica of each shard.
func replicas(c *config.Config) []int32 {
	if len(c.Peers) == 0 {
		return []int32{c.NodeID}
	}
	return slices.Sorted(maps.Keys(c.Peers))
}

// machines are the replicated states of each shard that have coordinators.
type machines struct {
	groups       []*group.Machine
	transactions []*transaction.Machine
}

func (n *Node) openShards(meta *controller.Machine) (machines, error) {
	var m machines
	n.shards = make([]*shard.Shard, n.cfg.Shards)
	var opening errgroup.Group
	opening.SetLimit(4)
	pace, search := &shard.Pace{}, shard.NewSearch(n.cfg.DamageCheck)
	for i := range n.shards {
		m.groups, m.transactions = append(m.groups, group.NewMachine()), append(m.transactions, transaction.NewMachine())
		kinds := map[byte]shard.Machine{shard.KindGroups: m.groups[i], shard.KindTransactions: m.transactions[i]}
		if i == 0 {
			maps.Copy(kinds, meta.Kinds())
		}
		opening.Go(func() (err error) {
			n.shards[i], err = shard.Open(shard.Options{
				ID: uint32(i), Node: n.cfg.NodeID, Replicas: replicas(n.cfg), Dir: filepath.Join(n.cfg.DataDir, shardsDir),
				Sync: n.cfg.FsyncAlways, Mux: n.mux, Machines: kinds, Level: meta.Level,
				SegmentBytes: n.cfg.SegmentBytes, Log: n.logs("shard").With("shard", i), Fatal: n.fail, OnGrowth: n.noteGrowth, Reserve: n.reserve, Pace: pace, Search: search, Lasting: n.lasting,
			})
			return err
		})
	}
	return m, opening.Wait()
}

// fail ends the node because of err; only the first counts.
func (n *Node) fail(err error) {
	select {
	case n.fatal <- err:
	default:
	}
}

func (n *Node) openAPI(meta *controller.Machine, machines machines) error {
	self, err := self(n.cfg)
	if err != nil {
		return err
	}
	n.control = controller.New(controller.Options{
		Self:   self,
		Config: n.cfg, Machine: meta, Shard: n.shards[0], Mux: n.mux, Nodes: len(replicas(n.cfg)), Terms: n.terms, Log: n.logs("controller"),
		End: func(ctx context.Context, shard uint32, topics []partition.TopicID) error {
			return n.shards[shard].EndTopics(ctx, topics)
		},
		Ended: func(shard uint32, topic partition.TopicID) bool { return n.shards[shard].Ended(topic) },
	})
	for i, m := range machines.groups {
		n.groups = append(n.groups, group.NewCoordinator(m, n.shards[i], group.Options{
			Log: n.logs("group"), OffsetsRetention: n.cfg.OffsetsRetention,
			MaxGroupBytes: int(n.cfg.MaxMessageBytes), MaxBytes: n.cfg.GroupMemory() / int64(n.cfg.Shards),
			Deleted: n.control.Deleted,
		}))
		n.transactions = append(n.transactions, transaction.NewCoordinator(machines.transactions[i], n.shards[i], transaction.Options{
			End: func(ctx context.Context, shard uint32, e transaction.End) error {
				return n.api.EndTransaction(ctx, shard, e)
			},
			NewProducerID: func(ctx context.Context) (int64, error) { return n.api.NewProducerID(ctx, uint32(i)) },
			GroupShard:    func(id string) uint32 { return uint32(group.ShardOf(id, n.cfg.Shards)) },
			Expiration:    n.cfg.TransactionalIDExpiration,
			MaxIDs:        int(n.cfg.TransactionalIDs()) / n.cfg.Shards,
			Log:           n.logs("transaction"),
		}))
	}
	n.api = api.New(api.Deps{
		Config: n.cfg, Controller: n.control, Shards: n.shards, Groups: n.groups, Transactions: n.transactions,
		AskTransaction: func(ctx context.Context, node int32, question []byte) ([]byte, error) {
			return n.mux.Call(ctx, node, rafttransport.ServiceTransactions, question)
		},
		Forward: n.forward, Metrics: n.metrics, Log: n.logs("api"),
	})
	n.server = server.New(server.Options{
		API: n.api, Config: n.cfg, Metrics: n.metrics, Log: n.logs("server"), Users: n.control, Certs: n.certs, Quotas: n.control.Quotas, MostConnections: mostConnections(n.cfg),
	})
	n.serveForwarded()
	n.mux.Handle(rafttransport.ServiceTransactions, n.api.ServeTransactions)
	shard.Serve(n.mux, n.shard)
	n.board = newBoard(n)
	n.mux.Handle(rafttransport.ServiceOverview, n.board.answer)
	return n.server.Listen()
}

// connectionMemory is what a connection takes whose consumer waits for records, in bytes, with some
// room. That is 22 KB with 4 partitions each, and 13 KB more with TLS.
const connectionMemory = 40 << 10

// mostConnections is how many clients there may be at once. What else the process opens, it cannot
// do without: logs, also old files of theirs that clients read, peers, and HTTP. By HTTP an
// operator learns that there are too many.
func mostConnections(c *config.Config) int {
	most := math.MaxInt32
	if c.Memory > 0 {
		most = int(min(c.Memory/connectionMemory, math.MaxInt32))
	}
	var files unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &files); err != nil {
		return most
	}
	open := int(min(files.Cur, math.MaxInt32))
	return min(most, max(open/4, min(open/2, open-100-32*c.Shards)))
}

func (n *Node) shard(id uint32) *shard.Shard {
	if id >= uint32(len(n.shards)) {
		return nil
	}
	return n.shards[id]
}

// terms returns the newest Raft term that this node knows of each shard.
func (n *Node) terms() []int32 {
	terms := make([]int32, len(n.shards))
	for i, s := range n.shards {
		terms[i] = s.Status().Epoch
	}
	return terms
}

// Run serves until ctx ends, then stops gracefully. It returns why the node
// stopped otherwise.
func (n *Node) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	under, stopUnder := context.WithCancel(context.WithoutCancel(ctx)) // outlives the listeners
	defer stopUnder()
	var base, front errgroup.Group
	run := func(g *errgroup.Group, ctx context.Context, part func(context.Context) error) {
		g.Go(func() error {
			err := part(ctx)
			if err != nil {
				cancel(err)
			}
			return err
		})
	}
	run(&base, under, n.mux.Run)
	for _, s := range n.shards {
		run(&base, under, s.Run)
	}
	run(&base, under, n.control.Run)
	run(&base, under, n.retain)
	run(&base, under, n.compact)
	run(&base, under, n.forgetProducers)
	run(&base, under, n.watchDisk)
	if n.certs != nil {
		run(&base, under, n.certs.Run)
	}
	for _, g := range n.groups {
		run(&base, under, func(ctx context.Context) error { g.Run(ctx); return nil })
	}
	for _, t := range n.transactions {
		run(&base, under, func(ctx context.Context) error { t.Run(ctx); return nil })
	}
	run(&base, under, n.endStrays)
	run(&front, ctx, n.server.Run)
	run(&front, ctx, n.serveHTTP)
	run(&front, ctx, n.tellReady)
	n.log.Info("started", "node", n.cfg.NodeID, "version", n.version, "clients", n.server.Addr(api.Normal).String())

	var err error
	var enough <-chan time.Time
	select {
	case err = <-n.fatal:
		enough = time.After(failedTime)
		cancel(err)
	case <-ctx.Done():
	}
	ended := make(chan error, 1)
	go func() {
		drained := make(chan struct{})
		go func() { _ = front.Wait(); close(drained) }()
		select {
		case <-drained:
		case <-time.After(commitTime):
		}
		n.stepDown() // also when one shard has failed: the others are sound
		err := front.Wait()
		stopUnder()
		ended <- errors.Join(err, base.Wait(), n.release())
	}()
	select {
	case more := <-ended:
		err = errors.Join(err, more)
		n.log.Info("stopped")
	case <-enough:
		n.log.Error("shutdown timed out; exiting with unfinished work")
	}
	return err
}

// stepDown hands all leadership over.
func (n *Node) stepDown() {
	var done sync.WaitGroup
	for _, s := range n.shards {
		done.Go(s.StepDown)
	}
	finished := make(chan struct{})
	go func() { done.Wait(); close(finished) }()
	select {
	case <-finished:
	case <-time.After(stepDownTime):
	}
}

// release gives back what Open has taken and Run does not close.
func (n *Node) release() error {
	var err error
	if n.mux != nil {
		err = n.mux.Close()
	}
	if n.server != nil {
		n.server.Close()
	}
	if n.web != nil {
		err = errors.Join(err, n.web.close())
	}
	if n.lock != nil {
		err = errors.Join(err, n.lock.Close())
	}
	return err
}

// serveHTTP answers all that is asked over HTTP until ctx ends.
func (n *Node) serveHTTP(ctx context.Context) error {
	if n.web == nil {
		return nil
	}
	n.web.answer(n.handler())
	select {
	case <-n.web.ended:
		return fmt.Errorf("HTTP on %s: %w", n.cfg.HTTPListen, n.web.err)
	case <-ctx.Done():
		return n.web.close()
	}
}
