package api

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// internalTopics are those in which Apache Kafka keeps its own state. Here that lies elsewhere. A
// topic of such a name would be empty, and tools that read it would find no groups and no error. So
// clients cannot make one. Those that versions before this rule made are topics like others.
var internalTopics = []string{offsetsTopic, "__transaction_state", "__share_group_state", "__cluster_metadata"}

const offsetsTopic = "__consumer_offsets"

// errOffsetsTopic is what clients are told that ask for the offsets topic. Managed clusters which
// keep it to themselves answer with the same code, and every client reports it at once. After
// UNKNOWN_TOPIC_OR_PARTITION most wait for the topic to appear.
var errOffsetsTopic = fmt.Errorf("committed offsets cannot be read from topic %q here; ask for them with OffsetFetch: %w", offsetsTopic, kerr.TopicAuthorizationFailed)

func internalTopic(name string) bool { return slices.Contains(internalTopics, name) }

// checkNewTopic returns why clients cannot make a topic of this name, if they cannot.
func checkNewTopic(name string) error {
	if internalTopic(name) {
		return fmt.Errorf("topic %q is internal, and cannot be created by clients: %w", name, kerr.InvalidRequest)
	}
	return nil
}
