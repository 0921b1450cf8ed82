package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// purgeDelay is how long a leader keeps expired tombstones after a follower has fetched from the clean part of its
// log. Otherwise a copy that takes longer than delete.retention.ms could have to start again forever.
const purgeDelay = 30 * event.Second

// describeCompaction adds the compaction state of p to a response whose records have just been read.
func (p *Partition) describeCompaction(a *event.ReplicaResponse, now event.Time) {
	c := p.Log().Compaction()
	if a.Offset < c.Rewritten {
		a.Compaction = c.Compaction
	}
	if a.Offset < c.Clean {
		p.purgeAt = now + purgeDelay
	}
}

// shortenFiller makes the first batch start at offset end, if it is a filler that spans that offset. Replicas compact
// independently, so a follower's log can end inside a run of batches that the leader has removed. An empty log
// can also start inside a filler.
func shortenFiller(batches []record.Batch, end int64, out *event.Buf) {
	if len(batches) == 0 {
		return
	}
	if b := batches[0]; b.IsFiller() && b.BaseOffset() < end && end < b.NextOffset() {
		out.Hit("shard/filler-shortened")
		batches[0] = record.Filler(end, b.NextOffset(), b.LeaderEpoch())
		batches[0].SetProducer(-1, b.BaseSequence()) // A mirror keeps the source's leader epoch there.
	}
}

// followCompaction prepares follower p for the records of resp, and reports whether they may be appended. A follower
// that has missed tombstones or markers discards its log instead. It cannot be in the ISR or ELR, whose members have
// every committed record.
func (s *Set) followCompaction(p *Partition, resp *event.ReplicaResponse, out *event.Buf) bool {
	l := p.Log()
	missed := l.MissesTombstones(resp.Compaction)
	if mutant.Enabled(mutant.CompactMissesTombstones) {
		missed = false
	}
	mayMissMarkers := l.MayMissMarkers(resp.Compaction, p.sourceEpoch == resp.LeaderEpoch+1)
	if mayMissMarkers && (p.Producers().OpenCount() > 0 || p.stored.Rebuilding() && p.Producers().Transactional()) {
		missed = true
	}
	switch {
	case missed:
		start := max(resp.LogStart, l.Start())
		reset := s.resetLog(p, start, s.producerSnapshot(p, start, s.store.MaxBatch()), out)
		if reset {
			out.Hit("shard/tombstones-missed")
			s.stats.CompactionResets++
		}
		return false
	case l.Inherited(resp.Compaction) == l.Compaction().Compaction:
	case s.store.AppendCapacity() <= 0, s.store.Full() && (!s.IsEssential(p) || !s.store.HasRecoverySpace()):
		p.retryAt = s.now + fetchBackoff
		return false
	default:
		s.store.Rewriter().Inherit(p.stored, resp.Compaction, out)
	}
	p.sourceEpoch = resp.LeaderEpoch + 1
	return true
}
