package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"lockstep/compat/internal/raw"
)

// Options of a cluster.
type Options struct {
	Target Target
	// Runtime is process, docker or external.
	Runtime string
	// External says where the cluster is, for the runtime of that name.
	External External
	// Direct leaves toxiproxy out: edges are the nodes' own addresses, and Proxies is nil. For measuring, as processes only.
	Direct bool
	// Nodes is how many there are: 0 means Size. Another number goes with Direct only.
	Nodes int
	// Hosts are other places for nodes to run in than this machine's own network. They go with Direct only.
	Hosts map[int]Host
	// Settings are what Reconfigure takes, given to every node from the start.
	Settings map[string]string
	// LogDir is where every node's log goes, as node-N.log; toxiproxy's goes to toxiproxy.log.
	LogDir string
	// Root is the repository's root, below which the binaries lie.
	Root   string
	Logger *slog.Logger
}

// Host is a place that a node runs in: a network namespace, say.
type Host struct {
	// IP is where everybody reaches it, this process included.
	IP string
	// Enter is a command that runs the command that follows it there, in the same process: ip netns exec NAME.
	Enter []string
}

// runtime is how programs come to run. Its methods are called by one goroutine at a time for each node.
type runtime interface {
	// prepare chooses addresses and starts toxiproxy.
	prepare(ctx context.Context) (plan, error)
	// prepareNode makes a node's data directory ready for its first start, where nodes have one that is seen from here.
	prepareNode(n NodePlan) error
	// startNode starts a node that is not running, on the data it had.
	startNode(ctx context.Context, n NodePlan) error
	// kill is SIGKILL, stop is SIGTERM; both return when the node has ended. An exit status that tells of trouble is an error
	// of stop.
	kill(ctx context.Context, node int) error
	stop(ctx context.Context, node int) error
	// wipe empties the data directory of a node that does not run.
	wipe(ctx context.Context, n NodePlan) error
	// files shows look every file in a folder of a node's data directory, and changes a bit of each byte that look names.
	files(ctx context.Context, n NodePlan, folder string, look func(name string, data []byte) (flip []int)) error
	pause(ctx context.Context, node int) error
	resume(ctx context.Context, node int) error
	// able is what of a target's features there is in this runtime, and what the runtime itself has.
	able(Features) Features
	// running is false from the moment a node has ended, by itself or not.
	running(node int) bool
	// pid is the process id of a node's program; 0 where that is not known.
	pid(node int) int
	// close ends everything and removes the data. It may be called at any time, more than once.
	close() error
}

// Cluster is three nodes behind toxiproxy. Safe for concurrent use, but two goroutines must not start and stop the
// same node at once.
type Cluster struct {
	// Proxies is nil where there is no toxiproxy: see Features.
	Proxies *Proxies
	target  Target
	runtime string
	rt      runtime
	given   map[string]string // Options.Settings
	base    map[string]string // the same as a plan's Extra
	plan    plan
	dials   map[Edge]string
	reaches map[Edge]string
	logger  *slog.Logger
	logDir  string // Options.LogDir

	mu       sync.Mutex                // guards the following
	extra    map[int]map[string]string // settings beside the plan's, by node
	programs map[int]Program           // of nodes that do not run the one under test
	up       map[int]bool              // nodes that were started, and not ended since
	died     []error                   // what Died has yet to tell
	doors    map[int]door              // where nodes are asked in place of the plan's listeners, see Closing.Move

	gates  sync.Mutex     // held while proxies are opened and closed; guards closed
	closed map[int][]Edge // proxies of nodes that do not run

	closeOnce sync.Once
	closeErr  error
}

// Start starts everything and waits until the cluster can be used. When it fails, it has cleaned up.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	c, err := Prepare(ctx, o)
	if err != nil {
		return nil, err
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start the cluster (%s): %w", o.Runtime, err), c.Close())
	}
	return c, nil
}

// Prepare does all of Start but starting nodes (and waiting for them): addresses are chosen, toxiproxy runs, and data
// directories are formatted where the target does that. StartNode is then the beginning of a node's life.
func Prepare(ctx context.Context, o Options) (*Cluster, error) {
	c := &Cluster{target: o.Target, runtime: o.Runtime, logger: o.Logger, given: o.Settings, dials: map[Edge]string{}, reaches: map[Edge]string{},
		extra: map[int]map[string]string{}, programs: map[int]Program{}, logDir: o.LogDir, closed: map[int][]Edge{}, up: map[int]bool{}}
	if len(o.Hosts) > 0 && !o.Direct {
		return nil, errors.New("nodes in networks of their own are dialled directly")
	}
	if o.Runtime != "process" && (o.Direct || o.Nodes != 0) {
		return nil, fmt.Errorf("runtime %s always has %d nodes behind toxiproxy", o.Runtime, Size)
	}
	switch o.Runtime {
	case "process":
		c.rt = newProcesses(o)
	case "docker":
		if o.Target.Image() == "" {
			return nil, fmt.Errorf("there is no image of %s: use RUNTIME=process", o.Target.Name())
		}
		c.rt = newContainers(o)
	case "external":
		c.rt = &externals{o: o.External, target: o.Target}
	default:
		return nil, fmt.Errorf("unknown runtime %q (process, docker or external)", o.Runtime)
	}
	if err := os.MkdirAll(o.LogDir, 0o755); err != nil {
		return nil, err
	}
	if err := c.prepare(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("prepare the cluster (%s): %w", o.Runtime, err), c.Close())
	}
	return c, nil
}

func (c *Cluster) prepare(ctx context.Context) error {
	base, err := c.target.Settings(c.given)
	if err != nil {
		return fmt.Errorf("configure %s: %w", c.target.Name(), err)
	}
	c.base = base
	starting, cancel := context.WithTimeout(ctx, prepareWithin)
	defer cancel()
	p, err := c.rt.prepare(starting)
	if err != nil {
		return err
	}
	c.plan = p
	for _, x := range p.proxies {
		c.dials[x.edge], c.reaches[x.edge] = x.dial, x.reach
	}
	if p.api != "" {
		c.Proxies = newProxies(p.api)
	}
	if p.given {
		return nil
	}
	if c.Proxies != nil {
		if err := c.Proxies.populate(p.proxies); err != nil {
			return err
		}
	}
	for _, n := range c.Members() {
		if err := c.rt.prepareNode(c.nodePlan(n)); err != nil {
			return fmt.Errorf("prepare node %d: %w", n, err)
		}
	}
	return nil
}

func (c *Cluster) start(ctx context.Context) error {
	if !c.plan.given {
		if err := c.startAll(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	return c.WaitSettled(ctx)
}

func (c *Cluster) startAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	for _, n := range c.Members() {
		if err := c.StartNode(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

const (
	// prepareWithin is how long it may take until toxiproxy runs, which may have to be compiled first.
	prepareWithin = 5 * time.Minute
	// startWithin is how long nodes may take to start, and then to be usable.
	startWithin = 90 * time.Second
	// restoreWithin is how long Restore may take: nodes end, some are killed after stopWithin, and all start.
	restoreWithin = 3 * time.Minute
)

// Close ends everything. It may be called from a signal handler while the cluster is in use, and more than once.
func (c *Cluster) Close() error {
	c.closeOnce.Do(func() { c.closeErr = c.rt.close() })
	return c.closeErr
}

// Runtime is process, docker or external.
func (c *Cluster) Runtime() string { return c.runtime }

// Features says what scenarios may ask of this target in this runtime.
func (c *Cluster) Features() Features { return c.rt.able(c.target.Features()) }

// Target is what runs.
func (c *Cluster) Target() Target { return c.target }

// Dial is the address to dial for an edge: for clients' edges as a client on this machine dials it.
func (c *Cluster) Dial(e Edge) string {
	for n, d := range c.moved() {
		switch e {
		case ClientEdge(n):
			return d.kafka
		case LocalEdge(n):
			return d.local
		}
	}
	return c.dials[e]
}

// Reach is the address at which the suite itself dials an edge: also one that is made for peers.
func (c *Cluster) Reach(e Edge) string { return c.reaches[e] }

// Links are the edges, and those over which the same nodes talk beside them: a fault of one is to be a fault of both.
func (c *Cluster) Links(edges ...Edge) []Edge {
	out := slices.Clone(edges)
	for _, e := range edges {
		from, to, peers := e.Ends()
		beside := RecordsEdge(from, to)
		if _, there := c.dials[beside]; peers && there && !slices.Contains(out, beside) {
			out = append(out, beside)
		}
	}
	return out
}

// Greeting is what a stranger may send over an edge to see whether it carries.
func (c *Cluster) Greeting(e Edge) raw.Greeting {
	if from, to, peers := e.Ends(); peers {
		return c.target.PeerGreeting(from, to)
	}
	return raw.KafkaGreeting()
}

// Bootstrap is the proxied address of every node's ordinary listener.
func (c *Cluster) Bootstrap() []string {
	var out []string
	for _, n := range c.Members() {
		out = append(out, c.Dial(ClientEdge(n)))
	}
	return out
}

// Members are the node numbers, in order.
func (c *Cluster) Members() []int { return slices.Sorted(maps.Keys(c.plan.nodes)) }

// Direct is a node's ordinary listener, past the proxy: for the suite's own questions, so that proxies carry what
// clients exchange and nothing else.
func (c *Cluster) Direct(node int) string {
	return cmp.Or(c.moved()[node].kafka, c.plan.direct[node].kafka)
}

// DirectLocal is a node's local-read listener, past the proxy.
func (c *Cluster) DirectLocal(node int) string {
	return cmp.Or(c.moved()[node].local, c.plan.direct[node].local)
}

// HTTP is where a node of ours answers HTTP, past every proxy; "" where that is not known.
func (c *Cluster) HTTP(node int) string { return c.plan.direct[node].http }

// DataDir is where a node keeps its data, as the node sees it.
func (c *Cluster) DataDir(node int) string { return c.plan.nodes[node].DataDir }

// PID is the process id of a node that runs as a process, else 0.
func (c *Cluster) PID(node int) int { return c.rt.pid(node) }

// Rack is the rack that a node says it is in.
func (c *Cluster) Rack(node int) string { return c.plan.nodes[node].Rack }
