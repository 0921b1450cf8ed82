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
	leastLag int64      // in offsets, after the latest gain
	until    event.Time // when leastLag is forgotten
}

// gainMemory limits the growth that a replica can make up for without a limit, after something else has held it back.
const gainMemory = 60 * event.Second

// measure returns the bytes of a by which the replica gains. It takes all records to be equally large.
func (g *gainMeter) measure(now event.Time, a *event.ReplicaResponse) int64 {
	if len(a.Records) == 0 {
		return 0
	}
	end := a.Offset + 1
	for b := range record.Batches(a.Records[len(a.Records)-1:]) {
		end = max(end, b.NextOffset())
	}
	if mutant.Enabled(mutant.GrowthCountsAsBulk) {
		g.until = 0
	}
	lag, gained := a.HighWatermark-end, end-a.Offset
	if now < g.until && g.leastLag > 0 {
		gained = min(g.leastLag-lag, gained)
	}
	if gained <= 0 {
		return 0
	}
	*g = gainMeter{leastLag: lag, until: now + gainMemory}
	return flow.MulDiv(recordBytes(a), gained, end-a.Offset)
}

// measureGain returns the bulk traffic in the response to a catch-up fetch. That includes the growth of the partitions
// if this broker is demoted. Its link may be too slow for them, and the partitions that still need it would starve.
func (s *Set) measureGain(m *event.ReplicaFetched) (gain int64) {
	for i := range m.Partitions {
		a := &m.Partitions[i]
		if p := s.partitions[a.TP]; p == nil || slices.Contains(p.replica.Assignment().Slow, s.cfg.Node) {
			gain += recordBytes(a)
		} else {
			gain += p.gain.measure(s.now, a)
		}
	}
	return gain
}
