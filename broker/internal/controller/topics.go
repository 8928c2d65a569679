package controller

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"regexp"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/config"
)

// TopicSpec asks for a topic.
type TopicSpec struct {
	Name              string
	Partitions        int32 // -1: the cluster's default
	ReplicationFactor int16 // -1: default; more than the nodes is refused with kerr.InvalidReplicationFactor
	Configs           map[string]string
	Shards            []uint32 // of each partition, for a cluster of level 2; none: the cluster chooses
	ValidateOnly      bool
}

var topicName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)

// CheckName returns why no topic can have a name, kerr.InvalidTopicException.
func CheckName(name string) error {
	if !topicName.MatchString(name) || name == "." || name == ".." {
		return fmt.Errorf("topic name %q: use 1 to 249 of a-z, A-Z, 0-9, '.', '_' and '-': %w", name, kerr.InvalidTopicException)
	}
	return nil
}

// check returns what is wrong with the request, and fills in defaults. Whether there is a topic of
// the name already is decided where the command is applied. This node may not have heard yet that
// it was deleted.
func (c *Controller) check(s *TopicSpec) error {
	if err := CheckName(s.Name); err != nil {
		return err
	}
	if s.Partitions == -1 {
		s.Partitions = c.Config.DefaultPartitions
	}
	if s.Partitions < 1 || s.Partitions > config.MaxPartitions {
		return fmt.Errorf("%d partitions: use 1 to %d: %w", s.Partitions, config.MaxPartitions, kerr.InvalidPartitions)
	}
	if f := int(s.ReplicationFactor); f != -1 && (f < 1 || f > c.Nodes) {
		return fmt.Errorf("replication factor %d: this cluster has %d nodes: %w", f, c.Nodes, kerr.InvalidReplicationFactor)
	}
	if s.ValidateOnly && c.Machine.now.Load().topics.get(s.Name) != nil {
		return fmt.Errorf("topic %q already exists: %w", s.Name, kerr.TopicAlreadyExists)
	}
	return nil
}

// CreateTopic errors: kerr.TopicAlreadyExists, InvalidTopicException,
// InvalidPartitions, InvalidReplicationFactor, RequestTimedOut; and
// UnknownTopicOrPartition if it was deleted before this node saw it. The topic may
// have more replicas than were asked for: a shard's are the same for all.
func (c *Controller) CreateTopic(ctx context.Context, s TopicSpec) (*Topic, error) {
	if err := c.check(&s); err != nil {
		return nil, err
	}
	cmd := createTopic{Name: s.Name, Partitions: s.Partitions, Shards: uint32(c.Config.Shards), Configs: s.Configs, Most: config.MaxAllPartitions, In: s.Shards}
	if _, err := rand.Read(cmd.ID[:]); err != nil {
		return nil, fmt.Errorf("draw a topic id: %w", err)
	}
	// A UUID of version 4 and never all zeros, which means "none".
	cmd.ID[6], cmd.ID[8] = cmd.ID[6]&0x0f|0x40, cmd.ID[8]&0x3f|0x80
	if s.ValidateOnly {
		return &Topic{Name: s.Name, Shards: make([]uint32, s.Partitions), Configs: s.Configs, Level: c.Level()}, nil
	}
	_, err := c.propose(ctx, command{Create: &cmd})
	// If that was refused, a repeated proposal may have met its own first copy.
	if t := c.TopicByID(cmd.ID); t != nil {
		return t, nil
	}
	if err == nil {
		err = fmt.Errorf("topic %q was deleted as soon as it was created: %w", s.Name, kerr.UnknownTopicOrPartition)
	}
	return nil, err
}

// CreatePartitions raises the number of partitions to total, at most config.MaxPartitions. The new
// ones come into the shards that are named, in a cluster of level 2; if none are, the cluster chooses.
func (c *Controller) CreatePartitions(ctx context.Context, topic string, total int32, shards []uint32) error {
	_, err := c.propose(ctx, command{Partitions: &createPartitions{Topic: topic, Total: total, Shards: uint32(c.Config.Shards), Most: config.MaxAllPartitions, In: shards}})
	if refused := (*refusedError)(nil); errors.As(err, &refused) && refused.again {
		if t := c.Topic(topic); t != nil && len(t.Shards) == int(total) {
			return nil // its own first copy did it
		}
	}
	return err
}

// AlterConfigs sets (value) or resets (nil) topic configs; with replace it resets
// all that are not set.
func (c *Controller) AlterConfigs(ctx context.Context, topic string, set map[string]*string, replace bool) error {
	_, err := c.propose(ctx, command{Configs: &alterConfigs{Topic: topic, Set: set, Replace: replace}})
	return err
}

// newClusterID is 16 random bytes in the form that Kafka's tools show.
func newClusterID() string {
	var id [16]byte
	rand.Read(id[:]) //nolint:errcheck // crypto/rand.Read never fails
	return base64.RawURLEncoding.EncodeToString(id[:])
}
