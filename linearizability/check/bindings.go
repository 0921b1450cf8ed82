package check

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// checkBindings collects the offset-value pairs from acknowledgements and reads, and reports contradictions
// (stable-offsets, idempotence).
func (l *partition) checkBindings() {
	for _, op := range l.ops {
		switch op.Kind {
		case history.Produce:
			for _, v := range op.Values {
				l.writer[v] = op
			}
			if op.Acked() {
				l.acked++
				for i, v := range op.Values {
					l.observe(op, op.Offset+int64(i), v)
				}
			}
		case history.Fetch:
			l.read += len(op.Records)
			for _, r := range op.Records {
				l.observe(op, r.Offset, r.Value)
			}
		}
	}
}

// observe records that op saw v at offset.
func (l *partition) observe(op *history.Op, offset int64, v history.Value) {
	if old, ok := l.valueAt[offset]; ok && old != v {
		l.conflict(property.StableOffsets, op, l.firstToSee(offset), "offset %d has two values: %v and %v", offset, old,
			v)
	} else if !ok {
		l.valueAt[offset] = v
	}
	if v == history.Foreign {
		l.violated(property.CommittedReads, op, "offset %d holds a record that no client wrote", offset)
		return
	}
	if old, ok := l.offsetOf[v]; ok && old != offset {
		if w := l.writer[v]; w == nil || w.PID >= 0 || w.Attempts <= 1 {
			l.conflict(property.Idempotence, op, l.firstToSee(old), "%v is at offsets %d and %d", v, old, offset)
		}
	} else if !ok {
		l.offsetOf[v] = offset
	}
}

// checkValues checks that every observed value was sent, was not rejected, and is in its producer's order
// (idempotence).
func (l *partition) checkValues() {
	type producer struct {
		pid   int64
		epoch int16
	}
	last := make(map[producer]history.Value)
	for _, offset := range slices.Sorted(maps.Keys(l.valueAt)) {
		v := l.valueAt[offset]
		if v == history.Foreign {
			continue
		}
		w := l.writer[v]
		if w == nil {
			l.violated(property.CommittedReads, nil, "offset %d holds %v, which was never sent to this log", offset, v)
			continue
		}
		if w.Outcome == history.Fail {
			l.conflict(property.Idempotence, w, l.firstToSee(offset),
				"%v was definitively rejected (%s) but is at offset %d", v, event.Code(w.Code), offset)
		}
		if w.PID < 0 {
			continue
		}
		p := producer{w.PID, w.Epoch}
		if prev, ok := last[p]; ok && prev >= v && prev.Client() == v.Client() {
			l.conflict(property.Idempotence, w, l.writer[prev], "producer %d epoch %d: %v at offset %d comes after %v",
				w.PID, w.Epoch, v, offset, prev)
		}
		last[p] = v
	}
}

// firstToSee returns the first operation whose response shows that offset exists, or nil. It searches the history, so
// it returns nil once no more violations are recorded.
func (l *partition) firstToSee(offset int64) *history.Op {
	if len(l.violations) == maxViolations {
		return nil
	}
	for _, op := range l.ops {
		n := len(op.Records)
		if op.Acked() {
			n = len(op.Values)
		}
		if offset >= op.Offset && offset < op.Offset+int64(n) {
			return op
		}
	}
	return nil
}
