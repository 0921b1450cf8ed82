package world

import (
	"fmt"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/waiver"
)

// trashFeature configures the trash of deleted topics, and waits until that is within its limits.
type trashFeature struct{ featureDefaults }

func (*trashFeature) configure(c *brokerSetup) {
	if limits := c.header.Trash; limits != nil {
		c.setInt(metadata.TrashRetention, limits.RetentionMs)
		c.setInt(metadata.TrashMaxPartitions, limits.MaxPartitions)
	} else {
		c.setInt(metadata.TrashRetention, 0)
	}
}

func (*trashFeature) pending(w *World) string {
	limits := w.plan.Header.Trash
	if limits == nil {
		return ""
	}
	trash, partitions, largest := w.Image(0).Trash(), int64(0), int64(0)
	deleters := map[uint64]int{} // topics by principal; never iterated
	for _, t := range trash {
		partitions += int64(t.Count())
		deleters[t.Deleter]++
	}
	for _, t := range trash {
		if deleters[t.Deleter] == 1 { // One such topic does not count.
			largest = max(largest, int64(t.Count()))
		}
	}
	// One controller records the time of a deletion, and another may compare it with its own clock.
	const longestWaitMs = 20_000
	expires := len(trash) > 0 && limits.RetentionMs+w.plan.Header.ClockSpreadMs() < longestWaitMs &&
		!w.waivers.Skips("trash-expiry", waiver.Of(waiver.Clock))
	if expires || partitions-largest > limits.MaxPartitions {
		return fmt.Sprintf("deleted topic %s is not purged", trash[0].Name)
	}
	return ""
}
