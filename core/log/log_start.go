package log

import (
	"slices"

	"github.com/highwater-log/highwater/core/invariant"
)

// AdvanceStart raises the log start offset to start and returns the base offsets of the removed segments. A lower
// start is ignored.
func (l *Log) AdvanceStart(start int64) (removed []int64) {
	if start <= l.start {
		return nil
	}
	if start > l.flushed {
		invariant.Violated("L-1: advancing log start offset to %d, beyond flushed end %d", start, l.flushed)
	}
	l.start = start
	l.advanceEpochs(start)
	return l.RemoveBelowStart()
}

// RemoveBelowStart removes the sealed segments entirely below the log start offset and returns their base offsets.
func (l *Log) RemoveBelowStart() (removed []int64) {
	n := 0
	for n < len(l.segments)-1 && l.segments[n].End <= l.start {
		removed = append(removed, l.segments[n].Base)
		n++
	}
	if n > 0 {
		l.segments = slices.Clone(l.segments[n:])
	}
	return removed
}
