package config

import (
	"fmt"
	"time"
)

// Config is everything a node can be told. Default returns the values with
// which one node starts with no configuration at all; the zero value is not
// usable.
type Config struct {
	NodeID  int32  // 1 to 2^31-1
	DataDir string // created when missing; locked while the node runs
	Rack    string // "" for none; clients name theirs by client.rack

	// Lists of listeners as Kafka's users write them. Listeners and LocalListeners read them.
	Listen          string // host:port or NAME://host:port,… of the listeners for ordinary clients
	LocalListen     string // the same of the local-read listeners; "" for none
	Advertised      string // what clients are told; "" is derived from Listen
	AdvertisedLocal string // the same for LocalListen
	Protocols       string // NAME:PROTOCOL,… for listeners whose names are no protocols

	MaxConnectionsPerIP int // of clients; 0: any number

	Keystore   []string // PEM files with the node's key and certificates
	Truststore []string // PEM files with the CAs that it trusts
	ClientAuth string   // AuthNone, AuthRequested or AuthRequired, of listeners that speak TLS
	// PrincipalRules make names of clients' certificates: certs.ParseRules.
	PrincipalRules string

	Mechanisms []string // SASL mechanisms that clients may log in by, in capitals
	// TokenKeys, TokenIssuer and TokenAudience are for OAUTHBEARER: where the keys are, and what tokens must say.
	TokenKeys, TokenIssuer, TokenAudience string

	FirstUserFile string   // name:password of the user that a new cluster gets; "" for none
	MaxReauthMS   int64    // how long a login holds, in milliseconds; 0: as long as the connection
	Authorizer    string   // AuthorizerOff, AuthorizerLog or AuthorizerOn; "": as AuthorizerMode says
	SuperUsers    []string // they may do everything, as in User:alice; none: the cluster's first user
	AllowEveryone bool     // everybody may do what no ACL is about

	RaftListen string // host:port peers dial
	HTTPListen string // host:port of health, metrics and replica state, perhaps after https://; "" for none
	Pprof      bool   // profiles on HTTPListen too: whoever reaches it can make the node work

	Peers map[int32]string // node id → Raft address as this node dials it; includes the node itself; empty: a cluster of one
	// PeerTLS says whether nodes speak TLS with each other: PeerTLSOff, PeerTLSAllow or PeerTLSRequired; "": off, and nobody has chosen that.
	PeerTLS   string
	PeerNames map[int32]string // node id → the host that its certificate is for, where Peers has another
	Relay     bool             // go through a third node to one that cannot be reached directly, and carry such connections of others

	Shards            int           // Raft groups; fixed when the cluster forms
	FetchFromFollower bool          // false: only leaders serve
	FsyncAlways       bool          // fsync before acknowledging; false leaves it to the page cache
	Lease             time.Duration // a follower that has not heard its leader for longer is cut off; a node unheard for longer is dead
	CutOffEmpty       bool          // a follower that is cut off answers readers who want more with nothing instead of sending them away
	LagMaxTime        time.Duration // a follower behind for longer is lagging, and readers are sent away from it
	LagMaxEntries     uint64        // or behind by more Raft entries
	ReadConsistency   string        // Committed or Linearizable, where neither topic nor listener says which
	// ListenerConsistency is what reads on a listener ("normal", "local")
	// guarantee at least; absent: no more than their topics do.
	ListenerConsistency map[string]string

	SegmentBytes   int64         // size of the files of a shard's log, and how much is written between snapshots
	DiskReserve    int64         // bytes of the disk that records leave free; 0: as LeftFree says
	RetentionMS    int64         // of topics that do not say: how old records get, in milliseconds; -1: any age
	RetentionBytes int64         // the same: how many bytes of records a partition keeps; -1: all
	RetentionCheck time.Duration // how often records that are too old or too many are looked for, and segments freed

	CompactionMemory int64 // bytes that the keys of a partition may take while it is compacted
	DamageCheck      int64 // bytes of the logs' files that are read again in a second, to find what the disk has damaged; 0: none

	OffsetsRetention          time.Duration // how long committed offsets are kept that no group uses; 0: for ever
	TransactionalIDExpiration time.Duration // how long transactional ids are known that no producer uses
	ProducerIDExpiration      time.Duration // how long idempotent producers are known that write nothing

	LevelDelay time.Duration // how long all nodes must have supported a higher cluster level before it rises
	LevelMax   int           // the highest level that this node says it supports; 0: the highest it knows

	DefaultPartitions int32 // of topics that ask for none
	AutoCreateTopics  bool
	MaxMessageBytes   int32 // largest record batch
	MaxRequestBytes   int32 // largest request frame
	Memory            int64 // bytes that the process may use, as FitMemory was told; 0: unknown
	RequestMemory     int64 // bytes that the large requests of all clients may take together; 0: see FitMemory

	Log string // "info" or "info,shard=debug"
}

// What reads guarantee.
const (
	Committed    = "committed"    // everything read is committed, but it may not be the newest
	Linearizable = "linearizable" // a read sees every write that was acknowledged before it began
)

// LeftFree returns how many bytes of the disk records leave free. By default that is a small log
// file for each shard and one more, and room for snapshots.
func (c *Config) LeftFree() int64 {
	const snapshots = 4 << 20
	if c.DiskReserve > 0 {
		return c.DiskReserve
	}
	return snapshots + int64(c.Shards+1)*c.SegmentBytes/8
}

// Whether clients must have a certificate, in Kafka's words.
const (
	AuthNone      = "none"
	AuthRequested = "requested"
	AuthRequired  = "required"
)

// Whether nodes speak TLS with each other.
const (
	PeerTLSOff      = "off"
	PeerTLSAllow    = "allow" // with those that do
	PeerTLSRequired = "required"
)

// Default returns the configuration of a single node: what Sections says.
func Default() *Config {
	c := defaults
	return &c
}

// defaults has no maps that could be shared.
var defaults = func() (c Config) {
	for s := range Settings() {
		if err := s.value(&c).Set(s.Default); err != nil {
			panic(fmt.Sprintf("default of --%s: %v", s.Flag, err))
		}
	}
	c.Peers, c.PeerNames = nil, nil
	return c
}()
