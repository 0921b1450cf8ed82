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

// resumeOvertaken continues a partition that has stopped at deleted offsets, if it may now skip them.
func (p *partition) resumeOvertaken() {
	if p.skipsDeleted && p.progress.Overtaken {
		p.stopped, p.progress.Overtaken = "", false
	}
}

// beginSkip moves the position of a probed partition past the deleted offsets, if there are any.
func (p *partition) beginSkip(open []event.ProducerState) {
	if p.skip == nil {
		return
	}
	p.skip.open, p.position, p.epoch = open, p.skip.to, -1
	p.progress.SafeMs = p.link.m.wall // no record stays that an earlier tombstone could apply to
}

// endSkip queues the abort markers, once the next batch is known to start at offset next. That can be below skip.to,
// because a log can start within a batch. If the markers do not fit, it rewinds the partition and returns false.
func (p *partition) endSkip(next int64) bool {
	s, gap := p.skip, next-p.end
	p.skip = nil
	if s == nil || gap == 0 {
		return true
	}
	if gap < int64(len(s.open)) {
		p.failLocally(event.Failure{Reason: fmt.Sprintf("the %d deleted offset(s) from %d leave no room to abort %d "+
			"open transactions: the copy continues once the source has deleted more", gap, p.end, len(s.open))})
		p.appendBackoff.Next()
		return false
	}
	p.progress.Skipped = Range{p.end, next}
	p.link.skipped += uint64(gap)
	if mutant.Enabled(mutant.MirrorSkipsMarkers) {
		return true
	}
	for _, x := range s.open {
		marker := record.NewMarker(event.Marker{Producer: x.Producer}, x.LastTimestamp)
		marker.Stamp(p.end, -1)
		p.enqueue(marker)
	}
	return true
}
