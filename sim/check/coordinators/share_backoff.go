package coordinators

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

const (
	// storedDelayError is how much later a delay may end because a snapshot holds whole milliseconds.
	storedDelayError = 3 * event.Millisecond
	// fewDelays is a number of delayed offsets that is below the limit of every simulated broker.
	fewDelays = 200
)

// shareBackoffs is what the checker needs for the backoffs of one share manager.
type shareBackoffs struct {
	image   *metadata.Image              // the manager's latest
	watches map[event.RequestID]event.TP // the partitions for whose next record it waits
	// fetch is a request to acquire records, if that is the only request or closed session of the turn so far.
	fetch    *event.ShareFetch
	fetchKey callKey
	busy     bool // the turn has had a request or a closed session
}

// savedDelays is the state from which a snapshot was taken, and the clocks at that time.
type savedDelays struct {
	view share.View
	now  event.Time
	wall int64
}

// backoff returns the delay that the configs of v's group prescribe after the given number of deliveries.
func (s *shareStep) backoff(v *share.View, deliveries int) event.Time {
	image := s.manager.backoffs.image
	delay := millis(image.GroupConfig(v.Group, metadata.ShareBackoff, 0))
	limit := millis(image.GroupConfig(v.Group, metadata.ShareMaxBackoff, 0))
	if limit == 0 {
		return delay
	}
	for range deliveries - 1 {
		delay = min(2*delay, limit)
	}
	return min(delay, limit)
}

// checkDelayed checks offsets that were delayed before the step. Only a lower backoff shortens their delay.
func (s *shareStep) checkDelayed(v *share.View, g *segment) {
	want := g.before
	want.Until = min(want.Until, s.now+s.backoff(v, want.Deliveries))
	s.cl.Count(property.ShareBackoff)
	ended := share.SpanView{State: share.Available, Deliveries: want.Deliveries}
	if g.after != want && (g.after != ended || s.now < want.Until) {
		s.failAt(property.ShareBackoff, v, g, g.first, pretty.Sprintf("but its delay ends at %d ns", want.Until))
	}
}

// checkDelaysEnded checks that no delay outlasts the turn in which it is due.
func (s *shareStep) checkDelaysEnded(v *share.View) {
	for _, span := range v.Spans {
		if span.State == share.Delayed && span.Until <= s.now && !s.ev.More {
			s.failf(property.CoordinatorSchedule, "share group %q still delays offset %d of %s at %d ns, after its "+
				"end at %d", v.Group, span.End-1, v.TP, s.now, span.Until)
		}
	}
}

// saveDelays notes that snapshot was taken from v.
func (s *shareStep) saveDelays(snapshot *event.ShareState, v *share.View) {
	s.delays[snapshotKey{snapshot.Start, string(snapshot.Spans)}] = &savedDelays{view: *v, now: s.now, wall: s.wall}
}

// checkLoadedDelays checks that v has the rest of each delay in snapshot, by the wall clocks of the two leaders.
func (s *shareStep) checkLoadedDelays(snapshot *event.ShareState, v *share.View) {
	saved := s.delays[snapshotKey{snapshot.Start, string(snapshot.Spans)}]
	if saved == nil {
		return
	}
	for g := range segments(&saved.view, v) {
		var want, got event.Time
		if g.before.State == share.Delayed {
			left := g.before.Until - saved.now - millis(s.wall-saved.wall)
			want = min(max(left, 0), s.backoff(v, g.before.Deliveries))
		}
		if g.after.State == share.Delayed {
			got = g.after.Until - s.now
		}
		if want > 0 {
			s.cl.Hit("lifetime/share-backoff-loaded")
		}
		// Snapshots with the same bytes may have been taken from delays that differ by less than a millisecond.
		if got < want-event.Millisecond || got > want+storedDelayError {
			s.failf(property.ShareBackoff, "share group %q loads offset %d of %s with a delay of %d ns, expected %d",
				v.Group, g.first, v.TP, got, want)
		}
	}
}

// checkReadsPastDelays checks that a fetch looks for new records if all unfinished ones are delayed. The turn of the
// fetch must then end with a read in flight, or with a wait for the partition's next record.
func (s *shareStep) checkReadsPastDelays(views []share.View, effects []event.Effect) {
	b := &s.manager.backoffs
	b.follow(s, effects)
	if s.ev.More {
		return
	}
	req := b.fetch
	b.fetch = nil
	b.busy = false
	if req == nil || len(s.manager.reads) > 0 || s.header.Share == nil || s.header.Share.Memory > 0 {
		return
	}

	for i := range req.Partitions {
		tp := req.Partitions[i].TP
		v := findView(views, req.Group, tp)
		if v == nil || !onlyDelayed(v) || slices.Contains(req.Forgotten, tp) {
			continue
		}
		s.cl.Hit("lifetime/share-backoff-passed")
		if !b.watching(tp) {
			s.failUnlessRefused(b.fetchKey, v)
		}
	}
}

// follow updates the watches, and the fetch of the turn.
func (b *shareBackoffs) follow(s *shareStep, effects []event.Effect) {
	if b.watches == nil {
		b.watches = map[event.RequestID]event.TP{}
	}
	for i := range effects {
		switch body := effects[i].Body.(type) {
		case *event.ShardWatch:
			b.watches[effects[i].RequestID] = body.Items[0].TP
		case *event.ShardUnwatch:
			delete(b.watches, effects[i].RequestID)
		}
	}

	req := s.request
	if req == nil && len(s.closed) == 0 {
		return
	}
	b.fetch = nil
	if !b.busy && len(s.closed) == 0 && req.MaxRecords > 0 && req.MaxBytes > 0 {
		b.fetch = req
		b.fetchKey = s.call()
	}
	b.busy = true
}

func (b *shareBackoffs) watching(tp event.TP) bool {
	for _, watched := range b.watches { // The result does not depend on the order.
		if watched == tp {
			return true
		}
	}
	return false
}

// onlyDelayed reports whether a few offsets of v are delayed, and no other is in progress.
func onlyDelayed(v *share.View) bool {
	count, first := int64(0), v.Start
	for _, span := range v.Spans[:len(v.Spans)-1] {
		if span.State == share.Delayed {
			count += span.End - first
		} else if span.State != share.Finished {
			return false
		}
		first = span.End
	}
	return count > 0 && count < fewDelays
}

// failUnlessRefused reports that a fetch has not read the partition of v, unless its response has an error for it.
func (s *shareStep) failUnlessRefused(fetch callKey, v *share.View) {
	earlier := s.process.awaited[fetch]
	s.process.awaited[fetch] = func(reply event.Body) {
		earlier(reply)
		for _, p := range reply.(*event.ShareFetchReply).Partitions {
			if p.TP == v.TP && p.Code == event.CodeNone {
				s.failf(property.ShareBackoff,
					"share group %q does not read offset %d of %s while offset %d is delayed",
					v.Group, endOf(v), v.TP, v.Start)
			}
		}
	}
}
