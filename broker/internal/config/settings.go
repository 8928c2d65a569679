package config

import (
	"iter"
	"strings"
)

// Setting is one thing that a node can be told, by a flag or by a variable. Default, Validate, Kafka's
// DescribeConfigs, --help and docs/settings.md are made of what stands here.
type Setting struct {
	Flag    string // "data-dir" is --data-dir
	Default string // as users write it
	Text    string // what it does, in whole sentences
	More    string // what else docs/settings.md says
	Kafka   []KafkaName
	// EmptyIsNone says that an empty variable turns something off. Others count as not set when empty.
	EmptyIsNone bool

	value func(*Config) Value
	check func(*Config) error // what value cannot know; nil: nothing
}

// Prefix is what all variables begin with.
const Prefix = "LOCKSTEP_"

// Variable returns the name of the setting's environment variable.
func (s *Setting) Variable() string { return VariableOf(s.Flag) }

// VariableOf returns the name of the environment variable that belongs to a flag.
func VariableOf(flag string) string {
	return Prefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Value returns where c keeps the setting.
func (s *Setting) Value(c *Config) Value { return s.value(c) }

// Section is settings of one subject.
type Section struct {
	Title    string
	Settings []Setting
}

// Settings yields all settings.
func Settings() iter.Seq[*Setting] {
	return func(yield func(*Setting) bool) {
		for _, section := range Sections {
			for i := range section.Settings {
				if !yield(&section.Settings[i]) {
					return
				}
			}
		}
	}
}

// Sections are all settings, in the order in which they are shown.
var Sections = []Section{
	{"The node", []Setting{
		{
			Flag: "node-id", Default: "1", Kafka: []KafkaName{{"node.id", asInt, nil}, {"broker.id", asInt, nil}},
			value: func(c *Config) Value { return atLeast(number(&c.NodeID), 1) },
			Text:  "The node's id, unique in the cluster.",
		}, {
			Flag: "data-dir", Default: "lockstep-data", Kafka: []KafkaName{{"log.dirs", asList, nil}, {"log.dir", asList, nil}},
			value: func(c *Config) Value {
				return text("directory", &c.DataDir).refuse(func(s string) error { return errorIf(s == "", "name a directory") })
			},
			Text: "Where the node's data lies. The directory is made when it is missing.",
			More: "It is `/data` in the image. Only the user that runs the node can read it, so backups run as that user.",
		}, {
			Flag: "rack", Default: "", Kafka: []KafkaName{{"broker.rack", asString, nil}},
			value: func(c *Config) Value { return text("place", &c.Rack) },
			Text:  "Where the node stands. Consumers with the same client.rack read from it.",
		}, {
			Flag: "log", Default: "info",
			value: func(c *Config) Value { return text("level", &c.Log) },
			Text:  "How much the node logs: debug, info, warn or error, also by component, as in info,shard=debug.",
		},
	}},
	{"Addresses", []Setting{
		{
			Flag: "listeners", Default: ":9092", Kafka: []KafkaName{{"listeners", asList, listening((*Config).Listeners)}},
			value: func(c *Config) Value { return text("addresses", &c.Listen) },
			check: (*Config).validateListeners,
			Text:  "Where the node listens for clients: host:port, or several with names, as in INTERNAL://:29092,EXTERNAL://:9092.",
		}, {
			Flag: "advertised-listeners", Default: "", Kafka: []KafkaName{{"advertised.listeners", asList, advertised((*Config).Listeners)}},
			value: func(c *Config) Value { return text("addresses", &c.Advertised) },
			Text:  "What clients are told to connect to, by the listeners' names. Without it: the listeners' addresses, with localhost for all interfaces.",
			More:  "Set it when clients are on other machines.",
		}, {
			Flag: "local-listeners", Default: ":9192", EmptyIsNone: true, Kafka: []KafkaName{{"lockstep.local.listeners", asList, listening((*Config).LocalListeners)}},
			value: func(c *Config) Value { return text("addresses", &c.LocalListen) },
			Text:  "Where the node listens for clients without racks, which read from it alone. Written as --listeners; empty for none.",
		}, {
			Flag: "advertised-local-listeners", Default: "", Kafka: []KafkaName{{"lockstep.advertised.local.listeners", asList, advertised((*Config).LocalListeners)}},
			value: func(c *Config) Value { return text("addresses", &c.AdvertisedLocal) },
			Text:  "What clients of --local-listeners are told to connect to. Without it: the listeners' addresses, with localhost for all interfaces.",
		}, {
			Flag: "listener-security-protocol-map", Default: "", Kafka: []KafkaName{{"listener.security.protocol.map", asString, spoken}},
			value: func(c *Config) Value { return text("protocols", &c.Protocols) },
			Text:  "What listeners speak whose names do not say it, as in EXTERNAL:SASL_SSL: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. It may be left out where all speak PLAINTEXT.",
			More:  "See [Security](security.md).",
		}, {
			Flag: "ssl-keystore-location", Default: "", Kafka: []KafkaName{{"ssl.keystore.location", asString, nil}},
			value: func(c *Config) Value { return files(&c.Keystore) },
			Text:  "PEM files with the node's key and its certificates: one, or certificates and key as in node.pem,node.key. They are read again when they change.",
		}, {
			Flag: "ssl-truststore-location", Default: "", Kafka: []KafkaName{{"ssl.truststore.location", asString, nil}},
			value: func(c *Config) Value { return files(&c.Truststore) },
			Text:  "PEM files with the CAs whose certificates the node trusts. They are read again when they change.",
		}, {
			Flag: "ssl-client-auth", Default: AuthNone, Kafka: []KafkaName{{"ssl.client.auth", asString, nil}},
			value: func(c *Config) Value {
				return text("auth", &c.ClientAuth).allow("none, requested or required", func(s string) bool { return s == AuthNone || s == AuthRequested || s == AuthRequired })
			},
			Text: "Whether clients of SSL listeners must have a certificate from a CA in --ssl-truststore-location.",
		}, {
			Flag: "ssl-principal-mapping-rules", Default: "DEFAULT", Kafka: []KafkaName{{"ssl.principal.mapping.rules", asString, nil}},
			value: func(c *Config) Value { return text("rules", &c.PrincipalRules) },
			Text:  "Which users' names stand for clients' certificates: the first that fits of RULE:pattern/name/ and DEFAULT, the whole subject.",
			More:  "See [Certificates](access.md#certificates).",
		}, {
			Flag: "sasl-enabled-mechanisms", Default: scramMechanisms, Kafka: []KafkaName{{"sasl.enabled.mechanisms", asList, nil}},
			value: mechanismsValue,
			Text:  "How clients of SASL_SSL and SASL_PLAINTEXT listeners may log in: SCRAM-SHA-256, SCRAM-SHA-512, PLAIN and OAUTHBEARER.",
			More:  "See [Logins](access.md).",
		}, {
			Flag: "sasl-oauthbearer-jwks-endpoint-url", Default: "", Kafka: []KafkaName{{"sasl.oauthbearer.jwks.endpoint.url", asString, nil}},
			value: func(c *Config) Value { return text("url", &c.TokenKeys) },
			check: (*Config).validateTokens,
			Text:  "Where the issuer of tokens publishes its keys: https:… or file:…",
			More:  "For `OAUTHBEARER` this and the next two are needed. See [Tokens](access.md#tokens).",
		}, {
			Flag: "sasl-oauthbearer-expected-issuer", Default: "", Kafka: []KafkaName{{"sasl.oauthbearer.expected.issuer", asString, nil}},
			value: func(c *Config) Value { return text("issuer", &c.TokenIssuer) },
			Text:  "The issuer (iss) that tokens must name.",
		}, {
			Flag: "sasl-oauthbearer-expected-audience", Default: "", Kafka: []KafkaName{{"sasl.oauthbearer.expected.audience", asList, nil}},
			value: func(c *Config) Value { return text("audience", &c.TokenAudience) },
			Text:  "The audience (aud) that tokens must name.",
		}, {
			Flag: "connections-max-reauth-ms", Default: "0", Kafka: []KafkaName{{"connections.max.reauth.ms", asLong, nil}},
			value: func(c *Config) Value { return atLeast(milliseconds(&c.MaxReauthMS), 0) },
			Text:  "How long a login holds. Then the client logs in again, on the same connection if it can; 0: as long as the connection.",
		}, {
			Flag: "first-user-file", Default: "",
			value: func(c *Config) Value { return text("file", &c.FirstUserFile) },
			Text:  "A file with name:password of the first user. A cluster that never had a user makes it, and no other reads the file.",
		}, {
			Flag: "max-connections-per-ip", Default: "0", Kafka: []KafkaName{{"max.connections.per.ip", asInt, perAddress}},
			value: func(c *Config) Value { return atLeast(number(&c.MaxConnectionsPerIP), 0) },
			Text:  "How many connections clients of one address may have with this node; 0: any number. More are closed at once.",
		}, {
			Flag: "authorizer", Default: "", Kafka: []KafkaName{{"authorizer.class.name", asString, authorizerClass}},
			value: func(c *Config) Value {
				return text("mode", &c.Authorizer).allow("on, log or off", func(s string) bool {
					return s == "" || s == AuthorizerOn || s == AuthorizerLog || s == AuthorizerOff
				})
			},
			check: (*Config).validateAuthorizer,
			Text:  "Whether clients need rights: on; log, which only tells who would be refused; or off. Without it: on if every listener asks clients who they are.",
			More:  "See [Rights](rights.md).",
		}, {
			Flag: "super-users", Default: "", Kafka: []KafkaName{{"super.users", asString, nil}},
			value: func(c *Config) Value { return superUsers(&c.SuperUsers) },
			Text:  "Who may do everything, as in User:alice;User:bob. Without it: the user of --first-user-file.",
		}, {
			Flag: "allow-everyone-if-no-acl-found", Default: "false", Kafka: []KafkaName{{"allow.everyone.if.no.acl.found", asBoolean, nil}},
			value: func(c *Config) Value { return boolean(&c.AllowEveryone) },
			Text:  "Whether everybody may use what no ACL is about.",
		}, {
			Flag: "raft-addr", Default: ":19092",
			value: func(c *Config) Value { return address(&c.RaftListen).refuse(noHostPort) },
			Text:  "Where the node listens for other nodes.",
		}, {
			Flag: "http-addr", Default: ":8092", EmptyIsNone: true,
			value: func(c *Config) Value {
				return address(&c.HTTPListen).refuse(func(s string) error {
					if s == "" {
						return nil
					}
					return noHostPort(strings.TrimPrefix(s, https))
				})
			},
			check: (*Config).validateHTTP,
			Text:  "Where the node serves its state, health and metrics to operators, encrypted if it begins with https://; empty for none.",
			More:  "It has a [page of the whole cluster](monitoring.md). [Operations](operations.md) says who may ask.",
		}, {
			Flag: "pprof", Default: "false",
			value: func(c *Config) Value { return boolean(&c.Pprof) },
			Text:  "Whether --http-addr also serves Go's profiles, at /debug/pprof/.",
		},
	}},
	{"The cluster", []Setting{
		{
			Flag: "peers", Default: "", Kafka: []KafkaName{{"controller.quorum.voters", asList, voters}},
			value: func(c *Config) Value {
				return value[map[int32]string]{kind: "nodes", to: &c.Peers, read: readPeers, show: showPeers}
			},
			check: (*Config).validatePeers,
			Text:  "All nodes of the cluster, as this one dials them: 1@host1:19092,2@host2:19092,3@host3:19092. Without it the node is a cluster of its own.",
			More:  "Which nodes there are is fixed when the cluster forms.",
		}, {
			Flag: "peer-tls", Default: "", Kafka: []KafkaName{{"security.inter.broker.protocol", asString, betweenNodes}},
			value: func(c *Config) Value {
				return text("when", &c.PeerTLS).allow("off, allow or required", func(s string) bool {
					return s == "" || s == PeerTLSOff || s == PeerTLSAllow || s == PeerTLSRequired
				})
			},
			check: (*Config).validatePeerTLS,
			Text:  "Whether nodes speak TLS with each other: off, as without it; allow, with those that do; or required, which also refuses all who have no certificate of a node.",
			More:  "See [Security](security.md#tls-between-nodes).",
		}, {
			Flag: "peer-names", Default: "",
			value: func(c *Config) Value {
				return value[map[int32]string]{kind: "hosts", to: &c.PeerNames, read: readPeerNames, show: showPeerNames}
			},
			Text: "The hosts that nodes' certificates are for, as in 2=host2, where --peers has other ones.",
		}, {
			Flag: "shards", Default: "6",
			value: func(c *Config) Value { return between(number(&c.Shards), 1, maxShards) },
			Text:  "How many Raft groups the cluster has. It is fixed when the cluster forms.",
		}, {
			Flag: "relay", Default: "true",
			value: func(c *Config) Value { return boolean(&c.Relay) },
			Text:  "Whether the node reaches others through a third node when it cannot connect to them, and does the same for others.",
			More:  "The third node carries each byte twice.",
		}, {
			Flag: "lease", Default: "3s", Kafka: []KafkaName{{"broker.session.timeout.ms", asInt, nil}},
			value: func(c *Config) Value { return atLeast(duration(&c.Lease), minLease) },
			Text:  "How long a node may be silent before it counts as dead, and a leader before its follower counts as cut off.",
		}, {
			Flag: "level-delay", Default: "10m",
			value: func(c *Config) Value { return atLeast(duration(&c.LevelDelay), 0) },
			Text:  "How long all nodes must run a new version before the cluster's level rises. From then on no node can go back.",
		}, {
			Flag: "level-max", Default: "0",
			value: func(c *Config) Value { return atLeast(number(&c.LevelMax), 0) },
			Text:  "The highest level that this node supports; 0: the highest that its version knows.",
			More:  "With `1` on one node the whole cluster stays at level 1.",
		},
	}},
	{"Reads", []Setting{
		{
			Flag: "fetch-from-followers", Default: "true", Kafka: []KafkaName{{"replica.selector.class", asString, selector}},
			value: func(c *Config) Value { return boolean(&c.FetchFromFollower) },
			Text:  "Whether followers serve reads. Kafka has a replica selector for that, and none means false.",
			More:  "The local-read listener serves reads on every node all the same.",
		}, {
			Flag: "read-consistency", Default: Committed,
			value: consistencyValue,
			check: (*Config).validateConsistency,
			Text:  "What reads guarantee: committed, or linearizable. Linearizable reads see all that was acknowledged before them.",
			More:  "It can differ by listener, `normal` or `local`, as in `committed,local=linearizable`, and by topic, with `lockstep.read.consistency`.",
		}, {
			Flag: "cut-off-empty", Default: "false",
			value: func(c *Config) Value { return boolean(&c.CutOffEmpty) },
			Text:  "Whether a follower that is cut off answers readers who want more with nothing. Otherwise it sends them to the leader that it last heard.",
		}, {
			Flag: "replica-lag-max", Default: "5s", Kafka: []KafkaName{{"replica.lag.time.max.ms", asLong, nil}},
			value: func(c *Config) Value { return positive(&c.LagMaxTime) },
			Text:  "How long a replica may be behind before it is out of sync, and readers are sent away from it.",
		}, {
			Flag: "replica-lag-max-entries", Default: "10000",
			value: func(c *Config) Value { return number(&c.LagMaxEntries) },
			Text:  "How many Raft entries a replica may be behind before readers are sent away from it.",
		},
	}},
	{"Disk and retention", []Setting{
		{
			Flag: "fsync", Default: "always", Kafka: []KafkaName{{"log.flush.interval.messages", asLong, flushed}},
			value: func(c *Config) Value {
				return value[bool]{kind: "when", to: &c.FsyncAlways, allowed: "always or os", read: readFsync, show: showFsync}
			},
			Text: "When records are on disk: always before they are acknowledged, or when the os writes its page cache, as Kafka does by default.",
		}, {
			Flag: "segment-bytes", Default: "32MiB", Kafka: []KafkaName{{"log.segment.bytes", asInt, nil}},
			value: func(c *Config) Value { return sizes(size(&c.SegmentBytes), minSegmentBytes, maxSegmentBytes) },
			Text:  "How large the files of a shard's log are. A snapshot is taken as often, and disk is freed in such pieces.",
			More:  "Each file is reserved as a whole, so an empty node takes 224 MiB with its reserve. With six busy shards it takes 608 MiB at least.",
		}, {
			Flag: "disk-reserve", Default: "0",
			value: func(c *Config) Value { return atLeast(size(&c.DiskReserve), 0) },
			Text:  "How much of the disk records leave free, so that topics can be deleted on a full one. 0: 4 MiB, and an eighth of a log file for each shard and one more.",
			More:  "As much again lies in a file, for when others fill the disk.",
		}, {
			Flag: "retention-ms", Default: "-1", Kafka: []KafkaName{{"log.retention.ms", asLong, nil}, {"log.retention.minutes", asInt, retentionMinutes}, {"log.retention.hours", asInt, retentionHours}},
			value: func(c *Config) Value { return atLeast(milliseconds(&c.RetentionMS), -1) },
			Text:  "How old records get in topics without a retention.ms of their own; -1: any age.",
		}, {
			Flag: "retention-bytes", Default: "-1", Kafka: []KafkaName{{"log.retention.bytes", asLong, nil}},
			value: func(c *Config) Value { return atLeast(size(&c.RetentionBytes), -1) },
			Text:  "How many bytes of records a partition keeps in topics without a retention.bytes of their own; -1: all.",
		}, {
			Flag: "retention-check", Default: "30s", Kafka: []KafkaName{{"log.retention.check.interval.ms", asLong, nil}},
			value: func(c *Config) Value { return positive(&c.RetentionCheck) },
			Text:  "How often the node looks for records that may go, and for disk that can be freed.",
			More:  "It also looks when a log takes another file. No records go while the leader of shard 0 does not answer.",
		}, {
			Flag: "compaction-memory", Default: "32MiB", Kafka: []KafkaName{{"log.cleaner.dedupe.buffer.size", asLong, nil}},
			value: func(c *Config) Value { return sizes(size(&c.CompactionMemory), 1<<20, 1<<40) },
			Text:  "How much memory the keys of a partition may take while it is compacted: some 30 bytes each. It is a sixteenth of the node's memory at most.",
			More:  "With more keys a partition is compacted in several rounds, and each reads all that came before.",
		}, {
			Flag: "damage-check", Default: "4MiB",
			value: func(c *Config) Value { return atLeast(size(&c.DamageCheck), 0) },
			Text:  "How many bytes of old log files the node reads again in a second, to find what the disk has damaged; 0: none.",
			More:  "It gets damaged records [from other nodes](storage.md#damage).",
		}, {
			Flag: "offsets-retention", Default: "7d", Kafka: []KafkaName{{"offsets.retention.minutes", asInt, nil}},
			value: func(c *Config) Value { return atLeast(duration(&c.OffsetsRetention), 0) },
			Text:  "How long committed offsets are kept of groups without members; 0: for ever.",
		}, {
			Flag: "transactional-id-expiration", Default: "7d", Kafka: []KafkaName{{"transactional.id.expiration.ms", asInt, nil}},
			value: func(c *Config) Value { return positive(&c.TransactionalIDExpiration) },
			Text:  "How long a transactional id is known that no producer uses. Each takes half a KB of memory on every node.",
			More:  "The node that coordinates an id decides, so give all nodes the same value. A producer that is idle for longer has to begin anew.",
		}, {
			Flag: "producer-id-expiration", Default: "24h", Kafka: []KafkaName{{"producer.id.expiration.ms", asInt, nil}},
			value: func(c *Config) Value { return positive(&c.ProducerIDExpiration) },
			Text:  "How long a partition knows a producer that writes nothing to it. A batch that a forgotten producer sends again is stored twice. Each takes some 100 bytes of memory on every node.",
			More:  "The partition's leader decides, so give all nodes the same value. When producers take a sixteenth of the memory, the longest silent ones are forgotten earlier. Below the cluster's [level 4](operations.md#upgrades) it is a day for all.",
		},
	}},
	{"Topics and requests", []Setting{
		{
			Flag: "default-partitions", Default: "1", Kafka: []KafkaName{{"num.partitions", asInt, nil}},
			value: func(c *Config) Value { return between(number(&c.DefaultPartitions), 1, MaxPartitions) },
			Text:  "How many partitions topics have that ask for no number.",
		}, {
			Flag: "auto-create-topics", Default: "true", Kafka: []KafkaName{{"auto.create.topics.enable", asBoolean, nil}},
			value: func(c *Config) Value { return boolean(&c.AutoCreateTopics) },
			Text:  "Whether a topic is created when a client first asks for it.",
		}, {
			Flag: "max-message-bytes", Default: "1048588", Kafka: []KafkaName{{"message.max.bytes", asInt, nil}}, // Kafka's: clients' 1 MiB count without the first 12 bytes
			value: func(c *Config) Value { return sizes(size(&c.MaxMessageBytes), minMessageBytes, maxMessageBytes) },
			Text:  "The largest record batch.",
		}, {
			Flag: "max-request-bytes", Default: "100MiB", Kafka: []KafkaName{{"socket.request.max.bytes", asInt, nil}},
			value: func(c *Config) Value { return size(&c.MaxRequestBytes) },
			check: func(c *Config) error {
				return errorIf(c.MaxRequestBytes < c.MaxMessageBytes, "--max-request-bytes %d: a request must have room for a batch of --max-message-bytes %d", c.MaxRequestBytes, c.MaxMessageBytes)
			},
			Text: "The largest request that writes records, but no more than a quarter of the memory. All others have at most 8 MiB.",
			More: "DescribeConfigs calls the limit of the others `lockstep.request.max.bytes`.",
		}, {
			Flag: "request-memory", Default: "0", Kafka: []KafkaName{{"queued.max.request.bytes", asLong, nil}},
			value: func(c *Config) Value { return atLeast(size(&c.RequestMemory), 0) },
			Text:  "Memory for the requests of all clients together. Requests above 16 KiB wait when it is used up. 0: an eighth of the memory that there is, but no more than one largest request.",
		},
	}},
}
