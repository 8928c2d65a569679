package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/broker/internal/partition"
	"lockstep/broker/internal/shard"
)

// command is one change; exactly one field is set. Commands are rare, so they
// are JSON: whoever reads a log can read them.
type command struct {
	Form       *formCluster      `json:",omitempty"`
	Register   *Broker           `json:",omitempty"`
	Create     *createTopic      `json:",omitempty"`
	Delete     *deleteTopic      `json:",omitempty"`
	Mark       *markTopics       `json:",omitempty"`
	Remove     *removeTopics     `json:",omitempty"`
	Partitions *createPartitions `json:",omitempty"`
	Configs    *alterConfigs     `json:",omitempty"`
	Producers  *allocateIDs      `json:",omitempty"`
	Users      *alterUsers       `json:",omitempty"` // from accessLevel on
	Quotas     *alterQuotas      `json:",omitempty"` // the same
	ACLs       *changeACLs       `json:",omitempty"` // from accessLevel on
}

type formCluster struct{ ID string }

type createTopic struct {
	Name       string
	ID         partition.TopicID
	Partitions int32
	Shards     uint32 // number of shards in the cluster
	Most       int    `json:",omitempty"` // partitions that the cluster may have then; 0: any number
	Configs    map[string]string
	In         []uint32 `json:",omitempty"` // the shard of each partition; none: one after the other. From level 2 on
	Terms      []int32  `json:",omitempty"` // of each shard, as the proposer knows them; see epochs.go
}

type deleteTopic struct{ ID partition.TopicID }

type createPartitions struct {
	Topic  string
	Total  int32
	Shards uint32
	Most   int      `json:",omitempty"` // see createTopic
	In     []uint32 `json:",omitempty"` // the same, of the new partitions
	Terms  []int32  `json:",omitempty"` // the same
}

type alterConfigs struct {
	Topic   string
	Set     map[string]*string // nil: back to the default
	Replace bool               `json:",omitempty"` // all others too
}

type allocateIDs struct{ Count int64 }

// apply changes s, which is a fresh copy whose maps are still the old ones.
func (c *command) apply(s *state) outcome {
	switch {
	case c.outdated(s):
		return outcome{Again: true}
	case c.Form != nil:
		if s.ClusterID == "" {
			s.ClusterID = c.Form.ID
		}
	case c.Register != nil:
		s.Brokers = maps.Clone(s.Brokers)
		s.Brokers[c.Register.ID] = *c.Register
	case c.Create != nil:
		return c.Create.apply(s)
	case c.Delete != nil:
		t := s.byID.get(c.Delete.ID)
		if t == nil {
			return refuse(kerr.UnknownTopicID, "there is no topic with id %s", c.Delete.ID)
		}
		s.delete(t)
	case c.Mark != nil:
		return c.Mark.apply(s)
	case c.Remove != nil:
		return c.Remove.apply(s)
	case c.Partitions != nil:
		return c.Partitions.apply(s)
	case c.Configs != nil:
		return c.Configs.apply(s)
	case c.ACLs != nil:
		return c.ACLs.apply(s)
	case c.Producers != nil:
		first := s.NextProducer
		s.NextProducer += c.Producers.Count
		return outcome{Value: first}
	case c.Users != nil:
		return c.Users.apply(s)
	case c.Quotas != nil:
		return c.Quotas.apply(s)
	}
	return outcome{}
}

// decodeCommand returns shard.ErrUnreadable for a command that this version does not know.
func decodeCommand(data []byte) (c command, err error) {
	if err = shard.DecodeKnown(data, &c); err == nil && c == (command{}) {
		err = fmt.Errorf("%w: empty command for the cluster's metadata", shard.ErrUnreadable)
	}
	return c, err
}

func (c *createTopic) apply(s *state) outcome {
	if t := s.topics.get(c.Name); t != nil && t.Ending {
		return refuse(kerr.TopicAlreadyExists, "topic %q is being deleted: its name is free when that is done", c.Name)
	} else if t != nil {
		return refuse(kerr.TopicAlreadyExists, "topic %q already exists", c.Name)
	}
	if s.deleted.get(c.ID) { // a second copy of the proposal; what is written to such a topic is dropped
		return refuse(kerr.UnknownTopicOrPartition, "topic %q was deleted as soon as it was created", c.Name)
	}
	if out, full := s.full(c.Partitions, c.Most); full {
		return out
	}
	t := &Topic{Name: c.Name, ID: c.ID, Configs: c.Configs, Level: s.Level}
	s.place(t, c.Partitions, c.Shards, c.In, c.Terms)
	s.withTopic(t)
	return outcome{}
}

// full is the refusal of so many partitions more, if there is no room for them. The limit
// is the command's: a log means the same to every version that reads it.
func (s *state) full(more int32, most int) (outcome, bool) {
	if most == 0 || s.partitions+int(more) <= most {
		return outcome{}, false
	}
	return refuse(kerr.InvalidPartitions, "%d partitions more are too many: the cluster has %d of at most %d", more, s.partitions, most), true
}

// place adds partitions to t in the shards that are named, or going round all.
func (s *state) place(t *Topic, partitions int32, shards uint32, in []uint32, terms []int32) {
	for int32(len(t.Shards)) < partitions {
		if len(in) > 0 {
			t.Shards, in = append(t.Shards, in[0]), in[1:]
		} else {
			t.Shards = append(t.Shards, s.NextShard%shards)
			s.NextShard++
		}
		s.addBase(t, terms)
	}
}

func (c *createPartitions) apply(s *state) outcome {
	t := s.topics.get(c.Topic)
	switch {
	case t == nil || t.Ending:
		return refuse(kerr.UnknownTopicOrPartition, "there is no topic %q", c.Topic)
	case int(c.Total) <= len(t.Shards):
		return refuse(kerr.InvalidPartitions, "topic %q has %d partitions already; a number can only be raised", c.Topic, len(t.Shards))
	case len(c.In) > 0 && len(c.In) != int(c.Total)-len(t.Shards):
		return refuse(kerr.InvalidReplicaAssignment, "topic %q has got other partitions meanwhile, and has %d", c.Topic, len(t.Shards))
	}
	if out, full := s.full(c.Total-int32(len(t.Shards)), c.Most); full {
		return out
	}
	grown := *t
	grown.Shards, grown.Bases = slices.Clone(t.Shards), slices.Clone(t.Bases)
	s.place(&grown, c.Total, c.Shards, c.In, c.Terms)
	s.withTopic(&grown)
	return outcome{}
}

func (c *alterConfigs) apply(s *state) outcome {
	t := s.topics.get(c.Topic)
	if t == nil || t.Ending {
		return refuse(kerr.UnknownTopicOrPartition, "there is no topic %q", c.Topic)
	}
	altered := *t
	altered.Configs = map[string]string{}
	if !c.Replace {
		maps.Copy(altered.Configs, t.Configs)
	}
	for name, value := range c.Set {
		if value == nil {
			delete(altered.Configs, name)
		} else {
			altered.Configs[name] = *value
		}
	}
	s.withTopic(&altered)
	return outcome{}
}
