package share

import (
	"errors"
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/wire"
)

// state is the progress of an offset. The values up to delayed are stored.
type state int8

const (
	available state = iota
	finished
	rejected  // by a consumer; awaits its dead letter
	exhausted // reached the delivery limit; awaits its dead letter
	delayed   // released; awaits the end of its backoff
	acquired
)

// status is all that is known about an offset. The zero value is one that was never delivered.
type status struct {
	state      state
	deliveries int8  // including the current one, if acquired; 0 if finished
	lock       *lock // nil unless acquired
	// until is when a delayed offset becomes available, on the monotonic clock. It is 0 in the other states.
	until event.Time
}

func (s status) awaitsDeadLetter() bool { return s.state == rejected || s.state == exhausted }

// heldBy reports whether the offset has been delivered to the session, and is still locked.
func (s status) heldBy(owner *session) bool {
	return s.lock != nil && s.lock.session == owner && s.lock.delivered()
}

// undelivered returns the status that an acquired offset had before.
func (s status) undelivered() status { return status{state: available, deliveries: s.deliveries - 1} }

// valid reports whether the fields agree with each other (SG-6).
func (s status) valid() bool {
	if s.deliveries < 0 || s.deliveries > maxDeliveries || s.until != 0 && s.state != delayed {
		return false
	}
	switch s.state {
	case delayed:
		return s.lock == nil && s.deliveries > 0
	case acquired:
		return s.lock != nil && s.deliveries > 0
	case finished:
		return s.lock == nil && s.deliveries == 0
	case available, rejected, exhausted:
		return s.lock == nil
	}
	return false
}

// span is a run of offsets with one status. It starts where its predecessor ends.
type span struct {
	end int64 // exclusive
	status
}

// noEnd is the end of the last span.
const noEnd = math.MaxInt64

// window holds the status of every offset from start, which is the lowest that is not finished. Adjacent spans differ,
// and the last holds the offsets that were never delivered (SG-5).
type window struct {
	start int64
	spans []span
}

func newWindow(start int64) window { return window{start: start, spans: []span{{end: noEnd}}} }

// firstOffset returns the offset at which the span with index i starts.
func (w *window) firstOffset(i int) int64 {
	if i == 0 {
		return w.start
	}
	return w.spans[i-1].end
}

// end returns the first offset of the last span.
func (w *window) end() int64 { return w.firstOffset(len(w.spans) - 1) }

// index returns the index of the span that has offset.
func (w *window) index(offset int64) int {
	return sort.Search(len(w.spans), func(i int) bool { return w.spans[i].end > offset })
}

// between yields each span, cut to [from, to), with its first offset. The caller may change the window meanwhile.
func (w *window) between(from, to int64) iter.Seq2[int64, span] {
	return func(yield func(int64, span) bool) {
		for at := max(from, w.start); at < to; {
			s := w.spans[w.index(at)]
			s.end = min(s.end, to)
			if !yield(at, s) {
				return
			}
			at = max(s.end, w.start)
		}
	}
}

func (w *window) all() iter.Seq2[int64, span] { return w.between(0, noEnd) }

// set changes the offsets in [from, to), which must be within one span.
func (w *window) set(from, to int64, next status) {
	i := w.index(from)
	old := w.spans[i]
	if from < w.start || from >= to || to > old.end {
		invariant.Violated("SG-5: offsets [%d, %d) are not within the span [%d, %d)",
			from, to, w.firstOffset(i), old.end)
	}
	if !next.valid() {
		invariant.Violated("SG-6: offset %d gets state %d with %d deliveries, and locked is %t",
			from, next.state, next.deliveries, next.lock != nil)
	}
	if old.status == next {
		return
	}

	// The span is replaced by up to three: what remains before from, the changed offsets, and what remains after to.
	// A span stores only its end, so removing one merges it into its successor.
	replaceFrom := i
	parts := make([]span, 0, 3)
	switch {
	case from > w.firstOffset(i):
		parts = append(parts, span{from, old.status})
	case i > 0 && w.spans[i-1].status == next:
		replaceFrom = i - 1
	}
	switch {
	case to < old.end:
		parts = append(parts, span{to, next}, old)
	case w.spans[i+1].status != next:
		parts = append(parts, span{to, next})
	}
	w.spans = slices.Replace(w.spans, replaceFrom, i+1, parts...)

	if w.spans[0].state == finished {
		w.start = w.spans[0].end
		w.spans = w.spans[1:]
	}
}

// replace applies change to the spans that match, and reports whether any did.
func (w *window) replace(match func(status) bool, change func(status) status) (changed bool) {
	for first, s := range w.all() {
		if match(s.status) {
			w.set(first, s.end, change(s.status))
			changed = true
		}
	}
	return changed
}

// skip finishes the available offsets in [from, to), which have no records to deliver.
func (w *window) skip(from, to int64) {
	for first, s := range w.between(from, to) {
		if s.state == available {
			w.set(first, s.end, status{state: finished})
		}
	}
}

// truncate forgets the offsets from end.
func (w *window) truncate(end int64) {
	for first, s := range w.between(end, noEnd) {
		w.set(first, s.end, status{})
	}
	w.start = min(w.start, end)
}

// checkSpans verifies the shape of the window in builds with expensive checks.
func (w *window) checkSpans() {
	if invariant.Expensive {
		last := len(w.spans) - 1
		if w.spans[0].state == finished || w.spans[last] != (span{end: noEnd}) {
			invariant.Violated("SG-5: the window from %d has a wrong first or last span: %v", w.start, w.spans)
		}
		for i, s := range w.spans[:last] {
			if s.end <= w.firstOffset(i) || s.status == w.spans[i+1].status {
				invariant.Violated("SG-5: span %d is empty or equals its successor: %v", i, w.spans)
			}
		}
	}
}

// snapshot encodes each span but the last as its length, a signed varint, followed by a byte each for the state and the
// number of deliveries. A delayed span ends with another signed varint, the Unix millisecond at which its delay ends.
func (w *window) snapshot(at clocks) event.ShareState {
	w.checkSpans()
	saved := event.ShareState{Start: w.start}
	out := wire.NewWriter(nil)
	for i, s := range w.spans[:len(w.spans)-1] {
		length := s.end - w.firstOffset(i)
		stored := s.status
		if mutant.Enabled(mutant.ShareBackoffUnsaved) {
			if s.state == delayed {
				stored = status{state: available, deliveries: s.deliveries}
			}
		}
		switch s.state {
		case acquired:
			stored = s.undelivered()
		case finished:
			saved.Finished += length
		case rejected, exhausted:
			saved.DeadLetters += length
		}
		out.Varlong(length)
		out.Int8(int8(stored.state))
		out.Int8(stored.deliveries)
		if stored.state == delayed {
			out.Varlong(at.toWall(stored.until))
		}
	}
	saved.Spans = out.Bytes()
	return saved
}

var errSnapshot = errors.New("malformed snapshot")

// restore decodes a snapshot. It comes from a disk or another broker, so nothing in it is trusted.
func restore(saved *event.ShareState, now clocks) (window, error) {
	w := newWindow(saved.Start)
	in := wire.NewReader(saved.Spans)
	for at := saved.Start; in.Len() > 0; {
		length := in.Varlong()
		stored := status{state: state(in.Int8()), deliveries: in.Int8()}
		if stored.state == delayed {
			stored.until = now.fromWall(in.Varlong())
		}
		validLength := length > 0 && length <= record.MaxOffset-at
		if in.Err() != nil || !validLength || !stored.valid() {
			return window{}, errSnapshot
		}
		w.set(at, at+length, stored)
		at += length
	}
	return w, nil
}

// Lag returns the number of offsets below end that are not finished in saved, or -1 if that is malformed. After an
// unclean election, saved can have finished offsets beyond the end of the log.
func Lag(saved *event.ShareState, end int64) (lag int64) {
	w, err := restore(saved, clocks{})
	if err != nil {
		return -1
	}
	for first, s := range w.between(0, end) {
		if s.state != finished {
			lag += s.end - first
		}
	}
	return lag
}
