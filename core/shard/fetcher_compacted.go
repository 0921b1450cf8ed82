package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
)

// compactionState is a partition's volatile state for log compaction.
type compactionState struct {
	rollAt      event.Time // earliest time of the next roll for max.compaction.lag.ms
	purgeAt     event.Time // tombstones stay until this time, because a follower is copying the log
	eraseAt     event.Time // when to erase the batches below the log start offset; 0 if none are known
	sourceEpoch int32      // follower: leader epoch of the last fetched records plus one, or 0
}

// purgeDelay is how long a leader keeps expired tombstones after a follower has fetched from the clean part of its
// log. Otherwise a copy that takes longer than delete.retention.ms could have to start again forever.
const purgeDelay = 30 * event.Second

// describeCompaction adds the compaction state of p to a response whose records have just been read.
func (p *partition) describeCompaction(a *event.ReplicaResponse, now event.Time) {
	c := p.log.Log().Compaction()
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
func (s *Shard) followCompaction(p *partition, resp *event.ReplicaResponse, out *event.Buf) bool {
	l := p.log.Log()
	missed := l.MissesTombstones(resp.Compaction)
	if mutant.Enabled(mutant.CompactMissesTombstones) {
		missed = false
	}
	mayMissMarkers := l.MayMissMarkers(resp.Compaction, p.sourceEpoch == resp.LeaderEpoch+1)
	if mayMissMarkers && (p.producers().OpenCount() > 0 || p.log.Rebuilding() && p.producers().Transactional()) {
		missed = true
	}
	switch {
	case missed:
		start := max(resp.LogStart, l.Start())
		if s.resetLog(p, start, s.producerSnapshot(p, start, s.store.MaxBatch()), out) {
			out.Hit("shard/tombstones-missed")
			s.cleaner.stats.Resets++
		}
		return false
	case l.Inherited(resp.Compaction) == l.Compaction().Compaction:
	case s.store.Full() || s.store.AppendCapacity() <= 0:
		p.retryAt = s.now + fetchBackoff
		return false
	default:
		s.store.Rewriter().Inherit(p.log, resp.Compaction, out)
	}
	p.sourceEpoch = resp.LeaderEpoch + 1
	return true
}

// mayEndWithoutRecord reports whether the committed log of p may end in an empty batch. Compaction keeps the last
// record, but an unclean election can choose a replica that has copied only part of a compacted log, and a mirror can
// end its copy in a filler. Consumers and coordinators need that batch to reach the log end offset.
func (p *partition) mayEndWithoutRecord() bool {
	l := p.log.Log()
	return len(p.log.Damaged()) == 0 &&
		(p.replica.Role() == replica.Leader || l.Compaction().Rewritten == l.End() && p.replica.InSync())
}
