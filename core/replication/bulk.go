package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// gainMeter finds the part of a replica's copies that is bulk traffic. That is only what it gains on its leader. It
// would get its partition's growth in the ISR too, and a limit below that growth would keep it behind for ever.
type gainMeter struct {
	leastLag int64      // after the latest gain
	until    event.Time // when leastLag is forgotten
}

// gainMemory limits the growth that a replica can make up for without a limit, after something else has held it back.
const gainMemory = 60 * event.Second

// measure returns how much of a transfer is a gain, given the lag after it. Both are in bytes, or both in offsets.
func (g *gainMeter) measure(now event.Time, transferred, lag int64) (gain int64) {
	if mutant.Enabled(mutant.GrowthCountsAsBulk) {
		g.until = 0
	}
	gain = transferred
	if now < g.until && g.leastLag > 0 {
		gain = min(max(g.leastLag-lag, 0), transferred)
	}
	if gain > 0 {
		*g = gainMeter{leastLag: lag, until: now + gainMemory}
	}
	return gain
}

// endOf returns the offset after the records of a.
func endOf(a *event.ReplicaResponse) int64 {
	end := a.Offset
	for b := range record.Batches(a.Records[max(len(a.Records)-1, 0):]) {
		end = max(end, b.NextOffset())
	}
	return end
}

// measureGain returns the bulk traffic in the response to a catch-up fetch. That includes the growth of the partitions
// if this broker is demoted. Its link may be too slow for them, and the partitions that still need it would starve.
func (s *Set) measureGain(m *event.ReplicaFetched) (gain int64) {
	for i := range m.Partitions {
		a := &m.Partitions[i]
		if p := s.partitions[a.TP]; p == nil || slices.Contains(p.replica.Assignment().Slow, s.cfg.Node) {
			gain += recordBytes(a)
		} else if end := endOf(a); end > a.Offset { // Only the leader knows the lag in bytes.
			gain += flow.MulDiv(recordBytes(a), p.gain.measure(s.now, end-a.Offset, a.HighWatermark-end), end-a.Offset)
		}
	}
	return gain
}
