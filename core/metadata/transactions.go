package metadata

import "github.com/highwater-log/highwater/core/event"

// TransactionsTopic is the internal topic that stores the state of transactional IDs.
const TransactionsTopic = event.TransactionsTopic

// IsCoordinatorTopic reports whether a coordinator stores its state in the named topic.
func IsCoordinatorTopic(name string) bool { return name == OffsetsTopic || name == TransactionsTopic }

// TopicConfigPrefix returns the prefix of the broker configs with which a coordinator's topic is created.
func TopicConfigPrefix(name string) string {
	if name == TransactionsTopic {
		return "transaction.state.log."
	}
	return "offsets.topic."
}
