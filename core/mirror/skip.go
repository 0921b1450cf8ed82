package mirror

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// skip is the state of a partition that continues after records which the source deleted before they were copied. The
// operator must have allowed that. The earlier records of the copy are then deleted, as they have been at the source.
//
// The missing offsets may include the markers of transactions that are open in the copy, which would block
// read_committed consumers for good. So the partition probes its log again, and starts the gap with an abort marker for
// each. Their records are among the deleted ones, so the outcome does not matter.
type skip struct {
	to   int64                 // the source's log start offset
	open []event.ProducerState // as of the probe
}

// resumeOvertaken continues a partition that has stopped at deleted or compacted offsets, if it may now skip them.
func (p *partition) resumeOvertaken() {
	cause := p.progress.Cause
	lacksCompacted := cause == event.StopCompacted || cause == event.StopHanging
	if p.skipsDeleted && cause == event.StopDeleted || p.skipsCompacted && lacksCompacted {
		p.progress.Cause = ""
	}
}

// beginSkip moves the position of a probed partition past the deleted offsets, if there are any.
func (p *partition) beginSkip(open []event.ProducerState) {
	if p.skip == nil {
		return
	}
	p.skip.open = open
	p.position = p.skip.to
	p.lastEpoch = -1
	p.progress.SafeMs = p.manager.wall // No record stays that an earlier tombstone could apply to.
}

// endSkip queues the abort markers, once the next batch is known to start at offset next. That can be below skip.to,
// because a log can start within a batch. If the markers do not fit, it rewinds the partition.
func (p *partition) endSkip(next int64) {
	if p.skip == nil {
		return
	}
	open := p.skip.open
	p.skip = nil

	gap := next - p.queueEnd
	if gap == 0 {
		return
	}
	if gap < int64(len(open)) {
		reason := fmt.Sprintf("the %d deleted offset(s) from %d leave no room to abort %d open transactions: "+
			"the copy continues once the source has deleted more", gap, p.queueEnd, len(open))
		delay := p.appendBackoff.Next()
		p.retryFromProbe(event.FailNoRoom, event.Failure{Reason: reason}, delay)
		return
	}

	p.progress.Skipped = event.SkippedOffsets{From: p.queueEnd, To: next}
	p.link.skipped += uint64(gap)
	if mutant.Enabled(mutant.MirrorSkipsMarkers) {
		return
	}
	for _, txn := range open {
		marker := record.NewMarker(event.Marker{Producer: txn.Producer}, txn.LastTimestamp)
		marker.Stamp(p.queueEnd, -1)
		p.enqueue(marker)
	}
}
