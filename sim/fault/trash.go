package fault

import (
	"slices"
	"strings"
)

// Trash is the name of the profile in which every run has a trash.
const Trash = "trash"

// Undeleter is the role of a client that writes to topics of its own, and deletes, undeletes and purges them.
const Undeleter = "undeleter"

// UndoPrefix begins the names of the topics, the group and the transactional ID of an Undeleter.
const UndoPrefix = "undo-"

// TrashLimits configures the trash of deleted topics.
type TrashLimits struct {
	RetentionMs   int64 `json:"retention_ms"`   // topic.trash.retention.ms
	MaxPartitions int64 `json:"max_partitions"` // topic.trash.max.partitions
	// SameBatches makes the Undeleter's transactional batches depend only on their producer and sequence number.
	SameBatches bool `json:"same_batches,omitempty"`
}

// TrashDayMs is the default of topic.trash.retention.ms, which no run reaches without a fault of the clock.
const TrashDayMs = 86_400_000

// IsUndoTopic reports whether a topic belongs to an Undeleter. Such a name stands for different topics over time.
func IsUndoTopic(name string) bool { return strings.HasPrefix(name, UndoPrefix) }

// ClockSpreadMs returns the largest difference between the wall clocks of two brokers, before any fault.
func (h *Header) ClockSpreadMs() int64 {
	skews := append([]int64{0}, h.Skews...)
	return slices.Max(skews) - slices.Min(skews)
}
