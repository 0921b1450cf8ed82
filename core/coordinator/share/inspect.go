package share

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// View is a copy of the state of a group in a partition, for the simulator's checkers.
type View struct {
	Group string
	TP    event.TP
	Token int64      // identifies the load
	Start int64      // all lower offsets are finished
	Spans []SpanView // from Start; the last ends at math.MaxInt64
}

// SpanView is a run of offsets with one status. It starts where its predecessor ends.
type SpanView struct {
	End        int64 // exclusive
	State      OffsetState
	Deliveries int        // including the current one; 0 if finished
	Holder     string     // the member that has acquired the offsets and has been sent them, or ""
	Until      event.Time // when Delayed offsets become Available, and otherwise 0
}

// OffsetState is the progress of an offset.
type OffsetState string

// The states of an offset. Rejected and Exhausted offsets await their dead letters.
const (
	Available OffsetState = "available"
	Delayed   OffsetState = "delayed"
	Acquired  OffsetState = "acquired"
	Finished  OffsetState = "finished"
	Rejected  OffsetState = "rejected"
	Exhausted OffsetState = "exhausted"
)

// Views returns the state of every loaded partition.
func (m *Manager) Views() (views []View) {
	for _, name := range slices.Sorted(maps.Keys(m.groups)) {
		for _, p := range m.groups[name].sortedPartitions() {
			if !p.loaded() {
				continue
			}
			views = append(views, View{
				Group: name, TP: p.tp, Token: p.token, Start: p.window.start, Spans: p.window.view(),
			})
		}
	}
	return views
}

// SavedSpans returns the states that a snapshot records, like View.Spans. It returns nil if the snapshot is malformed.
func SavedSpans(saved *event.ShareState) []SpanView {
	w, err := restore(saved, clocks{})
	if err != nil {
		return nil
	}
	return w.view()
}

func (w *window) view() []SpanView {
	names := [...]OffsetState{
		available: Available, acquired: Acquired, finished: Finished, rejected: Rejected, exhausted: Exhausted,
		delayed: Delayed,
	}
	spans := make([]SpanView, len(w.spans))
	for i, s := range w.spans {
		spans[i] = SpanView{End: s.end, State: names[s.state], Deliveries: int(s.deliveries), Until: s.until}
		if s.lock != nil && s.lock.delivered() {
			spans[i].Holder = s.lock.session.member
		}
	}
	return spans
}
