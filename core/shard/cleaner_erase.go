package shard

import (
	"encoding/binary"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/compact"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/timer"
)

// beginErasure starts a pass that copies the first segment of p without the batches below the log start offset, and
// reports whether one was due. Otherwise those would stay for as long as the rest of the segment. Each log gets at most
// one such pass per store.Config.EraseAfter, and the logs' turns are spread over that time.
func (c *cleaner) beginErasure(p *partition, now event.Time, wall int64, out *event.Buf) bool {
	if mutant.Enabled(mutant.DeletedBatchesStay) {
		return false
	}
	l := p.Log()
	first := l.Segments()[0]
	if c.eraseAfter == 0 || first.Base >= l.Start() || first.End <= l.Start() {
		p.eraseAt = 0
		return false
	}
	if p.eraseAt == 0 {
		tp := p.TP()
		phase := record.Checksum(binary.BigEndian.AppendUint32(tp.Topic[:], uint32(tp.Partition)))
		p.eraseAt = now + timer.UntilAligned(wall, c.eraseAfter, phase)
	}
	stable := p.lastStable(min(p.Replica().HighWatermark(), l.Flushed()))
	if now < p.eraseAt || l.Rewritten() > stable {
		return false
	}
	if len(l.Segments()) == 1 {
		if c.store.AppendCapacity() > 0 {
			c.store.Rewriter().Roll(p.Stored(), out)
		}
		return false
	}
	if first.End > stable {
		return false
	}
	c.job = &cleaning{
		p: p, log: p.Stored(), generation: l.Generation(), next: l.Start(), scanned: true, copyTo: first.End,
		pass: compact.NewPass(compact.Config{}, compact.Range{}), // It keeps every batch, since its range is empty.
	}
	return true
}

// erases reports whether beginErasure started the pass.
func (job *cleaning) erases() bool { return job.copyTo > 0 }

// needsDeadline reports whether the copies of the records that the pass removes must be erased in time. The
// coordinators supersede their own records all the time, and erasing those would make a shard copy the data of all its
// topics.
func (job *cleaning) needsDeadline() bool {
	a := job.p.Replica().Assignment()
	if a.Name != event.OffsetsTopic && a.Name != event.TransactionsTopic {
		return true
	}
	requested := job.pass.ErasureRequested
	if mutant.Enabled(mutant.DeletedGroupNotErased) {
		requested = false
	}
	return requested || job.erases() || a.Limits.Compaction.MaxLagMs < math.MaxInt64
}

// limit returns the offset below which the segments to replace begin.
func (job *cleaning) limit() int64 { return max(job.pass.End, job.copyTo) }

// endErasure ends a pass after which no whole batch is left below its log start offset.
func (c *cleaner) endErasure(out *event.Buf) {
	c.job.p.eraseAt = 0
	c.endPass(out)
}
