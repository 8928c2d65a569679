package api

import (
	"context"
	"time"

	"lockstep/broker/internal/access"
	"lockstep/broker/internal/controller"
	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/recordbatch"
	"lockstep/broker/internal/shard"
)

// cluster is what the handlers need of the controller.
type cluster interface {
	Topic(name string) *controller.Topic
	TopicByID(id partition.TopicID) *controller.Topic
	Version() uint64 // of the metadata
	Topics() []*controller.Topic
	Deleted(id partition.TopicID) bool
	Brokers() []controller.Broker
	AwaitBrokers(ctx context.Context, within time.Duration) bool
	ClusterID() string
	Level() int // of the cluster: what came with a level may be written from then on
	ControllerID() int32
	ACLs() *access.Rules
	FirstUser() string // who is a super user while no other is named; "" when there is none
	ChangeACLs(ctx context.Context, add, remove []access.ACL) error
	Current() bool
	AwaitCurrent(ctx context.Context)
	Reaching(ctx context.Context) (context.Context, context.CancelFunc)
	CreateTopic(ctx context.Context, s controller.TopicSpec) (*controller.Topic, error)
	DeleteTopics(ctx context.Context, ids []partition.TopicID) []error
	AwaitDeleted(ctx context.Context, id partition.TopicID) error
	Ending(name string) *controller.Topic
	EndingByID(id partition.TopicID) *controller.Topic
	CreatePartitions(ctx context.Context, topic string, total int32, shards []uint32) error
	AlterConfigs(ctx context.Context, topic string, set map[string]*string, replace bool) error
	AllocateProducerID(ctx context.Context) (int64, error)
	Users() map[string]*controller.User
	AlterUsers(ctx context.Context, changes []controller.UserChange) (missing []string, err error)
	Quotas() *access.Quotas
	AlterQuotas(ctx context.Context, changes []access.QuotaChange) error
}

// replica is what they need of this node's replica of a shard.
type replica interface {
	ID() uint32
	Status() shard.Status
	AwaitLeader(ctx context.Context)
	AwaitLivingLeader(ctx context.Context)
	Replicas() []int32
	Followers() []shard.Progress
	Transfer(node int32) error
	FollowerEnd(node int32, k partition.Key) int64
	LogEnd(k partition.Key) int64
	Append(ctx context.Context, r shard.AppendRequest)
	AppendNow(ctx context.Context, r shard.AppendRequest) bool
	ReadIndex(ctx context.Context) error
	Leadership() int
	OpenTransactions(before int64) []partition.OpenTransaction
	AbortStray(ctx context.Context, stray partition.OpenTransaction, number int64, epochBase int32) (aborted bool, err error)
	EndTransaction(ctx context.Context, end shard.TransactionEnd, parts []shard.TransactionPart) error
	DeleteRecords(ctx context.Context, k partition.Key, offset int64) (int64, error)
	Log(k partition.Key) partitionLog
	Watch(w *partition.Watcher)
	Unwatch(w *partition.Watcher)
}

// partitionLog is what they need of this node's replica of a partition.
type partitionLog interface {
	HighWatermark() int64
	LastStable() int64
	LogStart() int64
	Size() int64
	Read(offset int64, maxBytes int, atLeastOne bool) ([]byte, error)
	ReadStable(offset int64, maxBytes int, atLeastOne bool) ([]byte, error)
	Find(offset int64, maxBytes int, atLeastOne bool) (partition.Records, error)
	FindStable(offset int64, maxBytes int, atLeastOne bool) (partition.Records, error)
	Aborted(from, to int64) []partition.Aborted
	InTransaction(b recordbatch.Batch) bool
	ActiveProducers() []partition.ActiveProducer
	EpochEnd(epoch int32) (int32, int64)
	FirstVisible(from int64) (int64, error)
	OffsetForTimestamp(ts, from int64) (recordbatch.Batch, error)
	MaxTimestamp(from int64) (recordbatch.Batch, error)
	Watch(w partition.Waker)
	Unwatch(w partition.Waker)
}
