package scenario

import (
	"fmt"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Trash configures the trash of deleted topics, and waits until that is within its limits.
type Trash struct{ Base }

// Configure implements Scenario.
func (*Trash) Configure(c *BrokerConfig) {
	if limits := c.Header.Trash; limits != nil {
		c.SetInt(metadata.TrashRetention, limits.RetentionMs)
		c.SetInt(metadata.TrashMaxPartitions, limits.MaxPartitions)
	} else {
		c.SetInt(metadata.TrashRetention, 0)
	}
}

// Pending waits until the trash is within its limits.
func (*Trash) Pending(r *Run) string {
	h := r.Header()
	if h.Trash == nil {
		return ""
	}
	// One controller records the time of a deletion, and another may compare it with its own clock.
	const longestWaitMs = 20_000
	trash := r.Image(0).Trash()
	expires := len(trash) > 0 && h.Trash.RetentionMs+h.ClockSpreadMs() < longestWaitMs &&
		!r.Skips(property.TrashLifetime, waiver.Of(waiver.Clock))
	if expires || countedPartitions(trash) > h.Trash.MaxPartitions {
		return fmt.Sprintf("deleted topic %s is not purged", trash[0].Name)
	}
	return ""
}

// countedPartitions returns how many partitions in the trash count against its limit. The largest topic whose principal
// has deleted no other does not.
func countedPartitions(trash []*metadata.Topic) int64 {
	partitions, largest := int64(0), int64(0)
	deleters := map[uint64]int{} // topics by principal; never iterated
	for _, t := range trash {
		partitions += int64(t.Count())
		deleters[t.Deleter]++
	}
	for _, t := range trash {
		if deleters[t.Deleter] == 1 {
			largest = max(largest, int64(t.Count()))
		}
	}
	return partitions - largest
}
