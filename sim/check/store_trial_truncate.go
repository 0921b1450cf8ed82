package check

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/disk"
)

// checkTruncation truncates a log of the intact copy, appends the first removed batch again, loses power and recovers.
// Followers rarely truncate across segments, or at a batch that is no longer in memory.
func (t *storeTrial) checkTruncation() string {
	s := t.intact
	if len(s.Partitions()) == 0 {
		return ""
	}
	p := s.Partitions()[t.Below(len(s.Partitions()))]
	b, corruption := t.pickBatch(p)
	if b == nil {
		return corruption
	}
	what := fmt.Sprintf("partition %v, truncated from offset %d to %d: ", p.TP(), p.Log().End(), b.BaseOffset())
	s.Truncate(p, b.BaseOffset(), p.Log().LastEpoch(), &s.out)
	// The rebuild of the producer state reads older segments, and takes the partition offline if one is corrupt.
	admittedOrOffline := func() bool {
		return len(p.Damaged()) > 0 || s.PrepareAppend(s.now, p, len(b), b.MaxTimestamp(), &s.out) == store.Admitted
	}
	if !s.runUntil(admittedOrOffline) {
		return what + "the store accepts no more appends"
	}
	if _, reason := p.Offline(); reason != "" {
		return what + reason
	}
	if b.LeaderEpoch() > p.Log().LastEpoch() {
		s.EpochStart(p, b.LeaderEpoch(), b.BaseOffset(), &s.out)
	}
	s.Append(p, b, &s.out)
	if !s.runUntil(func() bool { return p.Settled() && !p.Rebuilding() }) {
		return what + "the next append or the rebuild of the producer state does not finish"
	}
	steps := t.LogBetween(1, 40)
	s.runUntil(func() bool { steps--; return steps <= 0 })
	s.disk.LosePower(disk.Crash{Seed: t.Next(), InFlight: disk.KeepSome, Data: disk.KeepSome, Meta: disk.KeepSome})
	again := t.open(s.disk)
	got := again.Get(p.TP())
	if again.State() != store.Ready || got == nil {
		return what + "it is not recovered: " + again.Refusal().Text
	}
	// Below the high watermark, a truncation may lose the producer state of deleted batches.
	if text := cmp.Or(diffPartitions(got, p, !t.expires && p.Log().Start() == 0), t.checkSegments(s.disk, got)); text !=
		"" {
		return what + text
	}
	return ""
}

// pickBatch returns a batch in the last three segments of p to which a follower could truncate, or nil. If the chosen
// segment is corrupt, it describes that instead.
func (t *storeTrial) pickBatch(p *store.Partition) (picked record.Batch, corruption string) {
	l := p.Log()
	g := &l.Segments()[max(0, len(l.Segments())-t.Between(1, 3))]
	data := cluster.SegmentImage(t.intact.disk, t.segmentFile(p.TP(), g.Base))
	batches, sum, _ := cluster.ValidBatches(data[:min(len(data), int(g.Size))])
	batches = slices.DeleteFunc(batches, func(b record.Batch) bool {
		return b.BaseOffset() <= max(l.Start(), l.Compaction().Rewritten)
	})
	if len(batches) == 0 || g.Revision > 0 {
		return nil, ""
	}
	if g.Sum != 0 && sum != g.Sum {
		return nil, fmt.Sprintf("partition %v: the valid batches of segment %d have running checksum %x, expected %x",
			p.TP(), g.Base, sum, g.Sum)
	}
	return slices.Clone(batches[t.Below(len(batches))]), ""
}
