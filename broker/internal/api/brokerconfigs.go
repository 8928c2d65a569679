package api

import (
	"fmt"
	"sort"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/group"
	"lockstep/broker/internal/transaction"
)

// brokerConfig is a setting of a node by Kafka's name for it. None can be changed while the node runs.
type brokerConfig struct {
	name  string
	kind  kmsg.ConfigType
	value func(c *config.Config) string
	doc   string
}

func integer[N int | int16 | int32 | int64](n N) string { return strconv.FormatInt(int64(n), 10) }

func milliseconds(d time.Duration) string { return integer(d.Milliseconds()) }

// brokerConfigs are those of Kafka 4.3's settings that have a true value here, by name, and
// Lockstep's own. Kafka's thread pools, purgatories and snapshots of metadata, for instance,
// have no counterpart. What a node can be told stands in config.Sections, and here what it cannot.
var brokerConfigs = withSettings([]brokerConfig{
	{"auto.leader.rebalance.enable", kmsg.ConfigTypeBoolean, fixed("true"), "A leader that is not the preferred one hands over to it."},
	{"connections.max.idle.ms", kmsg.ConfigTypeLong, fixed("-1"), "Idle connections are kept."},
	{"default.replication.factor", kmsg.ConfigTypeInt, func(c *config.Config) string { return integer(replicas(c)) }, "Every partition has a replica on every node."},
	{"delete.topic.enable", kmsg.ConfigTypeBoolean, fixed("true"), "Topics can be deleted."},
	{"fetch.max.bytes", kmsg.ConfigTypeInt, fixed(integer(maxFetchBytes)), "The most that an answer to a Fetch has, in bytes, beyond its first batch."},
	{"group.coordinator.rebalance.protocols", kmsg.ConfigTypeList, fixed(classicType), "The protocols of groups that are served."},
	{"group.initial.rebalance.delay.ms", kmsg.ConfigTypeInt, fixed(milliseconds(group.DefaultInitialDelay)), "How long a new group waits for more members."},
	{"group.max.session.timeout.ms", kmsg.ConfigTypeInt, fixed(milliseconds(group.MaxSessionTimeout)), "The longest session timeout of a group's member."},
	{"group.max.size", kmsg.ConfigTypeInt, fixed(integer(group.MaxMembers)), "The most members that a group has."},
	{"group.min.session.timeout.ms", kmsg.ConfigTypeInt, fixed(milliseconds(group.MinSessionTimeout)), "The shortest session timeout of a group's member."},
	{"log.cleaner.enable", kmsg.ConfigTypeBoolean, fixed("true"), "Topics with cleanup.policy=compact are compacted."},
	{"max.incremental.fetch.session.cache.slots", kmsg.ConfigTypeInt, fixed(integer(maxSessions)), "How many fetch sessions a node remembers."},
	{"offset.metadata.max.bytes", kmsg.ConfigTypeInt, fixed(integer(group.MaxOffsetMetadata)), "The longest metadata that is kept with a committed offset."},
	{"offsets.retention.check.interval.ms", kmsg.ConfigTypeLong, fixed(milliseconds(group.ExpireEvery)), "How often committed offsets that may go are looked for."},
	{"process.roles", kmsg.ConfigTypeList, fixed("broker,controller"), "Every node is both."},
	{"remote.log.storage.system.enable", kmsg.ConfigTypeBoolean, fixed("false"), "There is no tiered storage."},
	{"transaction.max.timeout.ms", kmsg.ConfigTypeInt, fixed(milliseconds(transaction.DefaultMaxTimeout)), "The longest time-out of a transaction that a producer may ask for."},
	{"lockstep.group.max.bytes", kmsg.ConfigTypeInt, func(c *config.Config) string { return integer(c.MaxMessageBytes) }, "The largest consumer group, in bytes, with its members' subscriptions and assignments. The SyncGroup of a larger one gets UNKNOWN_SERVER_ERROR."},
	{"lockstep.groups.max.bytes", kmsg.ConfigTypeLong, func(c *config.Config) string { return integer(c.GroupMemory()) }, "Memory for all consumer groups with their offsets, in bytes, about. When it is used up, no new group and no offset of another partition is taken. 0: no limit."},
	{otherRequestsConfig, kmsg.ConfigTypeInt, func(c *config.Config) string { return integer(min(c.MaxRequestBytes, config.MaxOtherRequestBytes)) }, "The largest request that writes no records, in bytes. The connection of a larger one is closed."},
})

// otherRequestsConfig is Lockstep's own: Kafka has one limit for all requests.
const otherRequestsConfig = "lockstep.request.max.bytes"

// withSettings adds what a node is told, and the settings that topics follow which have none of their own.
func withSettings(own []brokerConfig) []brokerConfig {
	ofTopics := map[string]bool{}
	for _, t := range topicConfigs {
		if t.broker != "" {
			own, ofTopics[t.broker] = append(own, brokerConfig{t.broker, t.kind, t.initial, fmt.Sprintf("For topics without a %s of their own. %s", t.name, t.doc)}), true
		}
	}
	for s := range config.Settings() {
		for _, k := range s.Kafka {
			if !ofTopics[k.Name] {
				own = append(own, brokerConfig{k.Name, k.Type, func(c *config.Config) string { return s.InKafka(k, c) }, s.Text})
			}
		}
	}
	sort.Slice(own, func(i, j int) bool { return own[i].name < own[j].name })
	return own
}
