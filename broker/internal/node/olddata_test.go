package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/broker/internal/config"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/node/olddata"
)

// upgraded is a node of this version on data that another has written.
type upgraded struct {
	asker
	cfg           *config.Config
	addr, secured string // where clients log in: secured
	node          *Node
	stop          func()
}

func upgrade(t *testing.T, dir string) *upgraded {
	t.Helper()
	u := &upgraded{cfg: alone(t, dir)}
	u.cfg.SegmentBytes, u.cfg.RetentionCheck = 64<<10, 100*time.Millisecond
	const ages = 100 * 365 * 24 * time.Hour // the test data gets older than any default
	u.cfg.OffsetsRetention, u.cfg.ProducerIDExpiration, u.cfg.TransactionalIDExpiration = 0, ages, ages
	u.addr, u.secured = u.cfg.Listen, freeAddr(t)
	u.cfg.Listen = "PLAINTEXT://" + u.addr + ",SASL_PLAINTEXT://" + u.secured
	u.cfg.Authorizer, u.cfg.SuperUsers = config.AuthorizerLog, []string{"User:ANONYMOUS", "User:" + oldAdmin}
	u.asker = askerOf(t, u.addr)
	t.Cleanup(func() { u.stop() })
	return u
}

// start runs the node, whose cluster may rise to a level.
func (u *upgraded) start(most int) {
	u.t.Helper()
	u.cfg.LevelMax, u.cfg.LevelDelay = most, 0
	u.node, u.stop = runNode(u.t, u.cfg)
	u.awaitReady(u.cfg.HTTPListen)
	for deadline := time.Now().Add(20 * time.Second); u.node.control.Level() != most; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			u.t.Fatalf("the cluster is at level %d, not %d", u.node.control.Level(), most)
		}
	}
}

// check compares what clients learn with what they knew. It leaves out topics named new…, and from level 3 on the batches of compacted
// ones. Until level 3 nobody had asked for the newest record of each key.
func (u *upgraded) check(when string, known []string) {
	u.t.Helper()
	asked := len(linesOf(known, "newest of ")) > 0
	but := func(line string) bool {
		compacted := strings.HasPrefix(line, "compacted-") || strings.HasPrefix(line, "balances-")
		return strings.HasPrefix(strings.TrimPrefix(line, "topic "), "new") && !(asked && strings.HasPrefix(line, "newest of ")) ||
			u.node.control.Level() >= 3 && compacted && strings.Contains(line, " codec ")
	}
	now, known := slices.DeleteFunc(u.facts(), but), slices.DeleteFunc(slices.Clone(known), but)
	for _, diff := range []struct {
		what      string
		all, less []string
	}{{"lost", known, now}, {"new", now, known}} {
		there := map[string]bool{}
		for _, line := range diff.less {
			there[line] = true
		}
		lines := slices.DeleteFunc(slices.Clone(diff.all), func(line string) bool { return there[line] })
		if len(lines) > 0 {
			u.t.Errorf("%s: %d facts are %s, among them:\n%s", when, len(lines), diff.what, strings.Join(lines[:min(5, len(lines))], "\n"))
		}
	}
}

// repeat sends every batch again that the partitions still know of its producer, the newest five of
// each. It fails unless the node answers with the offset of the first copy. The compacted topic has
// records without keys, which are refused by now.
func (u *upgraded) repeat(when string) {
	u.t.Helper()
	again := 0
	for topic, partitions := range map[string]int32{"codecs": 5, "large": 2, "trimmed": 1, "careful": 1, "again": 1} {
		for p := range partitions {
			newest := map[int64]int{}
			all := u.batches(topic, p, u.offset(topic, p, -2), u.offset(topic, p, -1))
			for _, b := range slices.Backward(all) {
				if newest[b.ProducerID()]++; b.ProducerID() < 0 || newest[b.ProducerID()] > 5 {
					continue
				}
				again++
				if base := u.produce(topic, p, slices.Clone(b)); base != b.BaseOffset() {
					u.t.Errorf("%s: %s-%d: the batch at %d was written again, at %d", when, topic, p, b.BaseOffset(), base)
				}
			}
		}
	}
	if again < 30 {
		u.t.Errorf("%s: only %d batches were sent again", when, again)
	}
}

func (u *upgraded) produce(topic string, partition int32, batch []byte) (base int64) {
	u.t.Helper()
	req, rt, rp := kmsg.NewPtrProduceRequest(), kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	rp.Partition, rp.Records = partition, batch
	rt.Topic, rt.TopicID, rt.Partitions = topic, u.topicID(topic), append(rt.Partitions, rp)
	req.Acks, req.TimeoutMillis, req.Topics = -1, 10_000, append(req.Topics, rt)
	found := ask[*kmsg.ProduceResponse](u.asker, req).Topics[0].Partitions[0]
	u.good("produce to "+topic, found.ErrorCode)
	return found.BaseOffset
}

// TestOpensOldData: every build opens what released versions wrote, at their level, and after the cluster has
// risen.
func TestOpensOldData(t *testing.T) {
	t.Parallel()
	for version, level := range map[string]int{"7c5aedd": 1, "2451e7d": 2, "aa30b56": 3} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			opensOldData(t, version, level)
		})
	}
}

func opensOldData(t *testing.T, version string, level int) {
	dir, known := olddata.Unpack(t, "testdata", version)
	u, users := upgrade(t, dir), level >= 3
	for ; level <= controller.HighestLevel; level++ {
		for _, when := range []string{"at", "started again at"} {
			when = fmt.Sprintf("%s level %d", when, level)
			u.start(level)
			u.node.lookAtProducers(t.Context(), &memoryOfProducers{expiration: u.cfg.ProducerIDExpiration}, time.Now()) // as it does after a second
			u.check(when, known)
			u.repeat(when)
			if users {
				u.letsIn(when)
			}
			u.stop()
		}
	}

	// Writing goes on. It brings new segments and snapshots. When what was written goes, the old records are written again.
	u.start(controller.HighestLevel)
	cl, err := kgo.NewClient(kgo.SeedBrokers(u.addr), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	first := func(shard int) uint64 { return u.node.shards[shard].Storage().FirstIndex }
	before := [2]uint64{first(0), first(1)}
	for i := range 600 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: fmt.Sprint("new", i%2), Value: make([]byte, 4000)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	u.check("after more was written", known)
	for i := range 2 {
		u.deleteAll(fmt.Sprint("new", i))
	}
	for deadline := time.Now().Add(20 * time.Second); first(0) == before[0] || first(1) == before[1]; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the logs still begin with entries %d and %d, before with %d", first(0), first(1), before)
		}
	}
	u.check("written again", known)
	u.stop()
	u.start(controller.HighestLevel)
	u.check("written again, and started again", known)
}

// deleteAll deletes all records of a topic with one partition.
func (u *upgraded) deleteAll(name string) {
	u.t.Helper()
	req, topic, p := kmsg.NewPtrDeleteRecordsRequest(), kmsg.NewDeleteRecordsRequestTopic(), kmsg.NewDeleteRecordsRequestTopicPartition()
	p.Offset = -1 // all
	topic.Topic, topic.Partitions = name, append(topic.Partitions, p)
	req.Topics = append(req.Topics, topic)
	u.good("delete the records of "+name, ask[*kmsg.DeleteRecordsResponse](u.asker, req).Topics[0].Partitions[0].ErrorCode)
}
