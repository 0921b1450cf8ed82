package broker

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Each start raises the incarnation of every shard, and the broker registers the highest one. A broker that starts with
// the registered stores, but without a higher incarnation, runs on a snapshot from before its last start. The
// controller then treats it like one that has lost its disk. A snapshot from the last run passes this check, and is
// found when the replicas compare their logs (core/replica/rollback.go).

// startsFeature carries the incarnation in a registration. Kafka's schema has no field for it.
const startsFeature = "highwater.starts"

// starts returns the highest incarnation of the shards. The count ends at the highest level that a feature can have.
func (mm *metadataManager) starts() event.Feature {
	highest := uint64(0)
	for _, ready := range mm.ready {
		highest = max(highest, ready.Incarnation)
	}
	return event.Feature{Name: startsFeature, Max: int16(min(highest, math.MaxInt16))}
}

// isRolledBack reports whether the stores are older than the broker's latest registration.
func (mm *metadataManager) isRolledBack() bool {
	if mutant.Enabled(mutant.EarlierRunTrusted) {
		return false
	}
	me, starts := mm.image.Broker(mm.node), mm.starts()
	isMissing := func(ready *event.ShardReady) bool { return ready.Incarnation == 0 }
	if me == nil || starts.Max == math.MaxInt16 || slices.ContainsFunc(mm.ready, isMissing) ||
		!slices.Equal(me.Directories, mm.directories()) {
		return false
	}
	return slices.ContainsFunc(me.Features, func(f event.Feature) bool {
		return f.Name == startsFeature && starts.Max <= f.Max
	})
}
