package share

import (
	"errors"
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/wire"
)

// state is the progress of an offset. The values up to exhausted are stored.
type state int8

const (
	available state = iota
	finished
	rejected  // by a consumer; awaits its dead letter
	exhausted // reached the delivery limit; awaits its dead letter
	acquired
)

// status is all that is known about an offset. The zero value is one that was never delivered.
type status struct {
	state      state
	deliveries int8
	lock       *lock // if acquired
}

// lock is a session's claim on the offsets of one response or renewal.
type lock struct {
	session *session
	expires event.Time // event.Never until the response is sent
}

func (s status) awaitsDeadLetter() bool { return s.state == rejected || s.state == exhausted }

// heldBy reports whether the offset has been delivered to the session, and is still locked.
func (s status) heldBy(owner *session) bool {
	return s.lock != nil && s.lock.session == owner && s.lock.expires != event.Never
}

// undelivered returns the status that an acquired offset had before.
func (s status) undelivered() status { return status{deliveries: s.deliveries - 1} }

// span is a run of offsets with one status. It starts where its predecessor ends.
type span struct {
	end int64 // exclusive
	status
}

// noEnd is the end of the last span.
const noEnd = math.MaxInt64

// window holds the status of every offset from start, which is the lowest that is not finished. Adjacent spans differ,
// and the last holds the offsets that were never delivered.
type window struct {
	start int64
	spans []span
}

func newWindow(start int64) window { return window{start, []span{{end: noEnd}}} }

// end returns the first offset of the last span.
func (w *window) end() int64 {
	if n := len(w.spans); n > 1 {
		return w.spans[n-2].end
	}
	return w.start
}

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
	i, begin := w.index(from), w.start
	if i > 0 {
		begin = w.spans[i-1].end
	}
	old, j, parts := w.spans[i], i+1, make([]span, 0, 3)
	if old.status == next {
		return
	}
	if from > begin {
		parts = append(parts, span{from, old.status})
	} else if i > 0 && w.spans[i-1].status == next {
		i--
	}
	if to < old.end {
		parts = append(parts, span{to, next}, old)
	} else if w.spans[j].status != next {
		parts = append(parts, span{to, next})
	}
	w.spans = slices.Replace(w.spans, i, j, parts...)
	if w.spans[0].state == finished {
		w.start, w.spans = w.spans[0].end, w.spans[1:]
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

// snapshot encodes each span but the last as its length, a signed varint, followed by a byte each for the state and the
// number of deliveries.
func (w *window) snapshot() event.ShareState {
	saved, out, first := event.ShareState{Start: w.start}, wire.NewWriter(nil), w.start
	for _, s := range w.spans[:len(w.spans)-1] {
		switch s.state {
		case acquired:
			s.status = s.undelivered()
		case finished:
			saved.Finished += s.end - first
		case rejected, exhausted:
			saved.DeadLetters += s.end - first
		}
		out.Varlong(s.end - first)
		out.Int8(int8(s.state))
		out.Int8(s.deliveries)
		first = s.end
	}
	saved.Spans = out.Bytes()
	return saved
}

var errSnapshot = errors.New("malformed snapshot")

func restore(saved *event.ShareState) (window, error) {
	w, r := newWindow(saved.Start), wire.NewReader(saved.Spans)
	for at := w.start; r.Len() > 0; {
		n, s := r.Varlong(), status{state: state(r.Int8()), deliveries: r.Int8()}
		if r.Err() != nil || n <= 0 || n > record.MaxOffset-at || s.state < 0 || s.state > exhausted ||
			s.deliveries < 0 || s.deliveries > maxDeliveries || s.state == finished && s.deliveries != 0 {
			return window{}, errSnapshot
		}
		w.set(at, at+n, s)
		at += n
	}
	return w, nil
}
