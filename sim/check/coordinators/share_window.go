package coordinators

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// checkWindow checks what the step did to each offset of a partition.
func (s *shareStep) checkWindow(before, after *share.View) {
	data, isRead := s.ev.Body.(*event.ShardData)
	if isRead && data.Results[0].Code == event.CodeOffsetOutOfRange && endOf(after) < endOf(before) {
		return // the window is cut back to the end of the log
	}
	acks := s.validAcks(before)
	for g := range segments(before, after) {
		if g.before.State == share.Delayed {
			s.checkDelayed(after, &g)
			continue
		}
		if g.before.Holder == "" && g.after.Holder == "" {
			if g.before != g.after && !s.mayChangeUnlocked(after, &g) {
				s.failAt(property.ShareFencing, after, &g, g.first, "without a lock")
			} else if g.before != g.after && g.before.State == share.Available {
				s.checkRead(after, &g, &data.Results[0])
			}
			continue
		}
		for offset := g.first; offset < g.end; offset++ {
			s.checkLocked(after, &g, offset, acks)
		}
	}
}

// endOf returns the first offset of v that has never been delivered or skipped.
func endOf(v *share.View) int64 {
	if n := len(v.Spans); n > 1 {
		return v.Spans[n-2].End
	}
	return v.Start
}

func (s *shareStep) failAt(name property.Name, v *share.View, g *segment, offset int64, why string) {
	s.failf(name, "share group %q: offset %d of %s goes from %v to %v at %d ns, in a step for %s, %s", v.Group,
		offset, v.TP, g.before, g.after, s.now, s.cause(), why)
}

// cause names what the step handles.
func (s *shareStep) cause() string {
	if s.ev.Body == nil {
		return "a timer"
	}
	return pretty.Name(s.ev.Body)
}

// validAcks returns the acknowledgements of the step's request that may take effect in v.
func (s *shareStep) validAcks(v *share.View) []event.Ack {
	if a := s.acknowledged[v.TP]; a != nil && a.valid && s.request.Group == v.Group {
		return a.acks
	}
	return nil
}

// mayChangeUnlocked reports whether the step may make the change of offsets that no member holds.
func (s *shareStep) mayChangeUnlocked(v *share.View, g *segment) bool {
	_, isRead := s.ev.Body.(*event.ShardData)
	switch g.before.State {
	case share.Available:
		acquired := share.SpanView{State: share.Acquired, Deliveries: g.before.Deliveries + 1}
		return isRead && (g.after.State == share.Finished ||
			g.after == acquired && acquired.Deliveries <= s.header.ShareDeliveries())
	case share.Acquired: // the response could not deliver them
		return g.after == share.SpanView{State: share.Available, Deliveries: g.before.Deliveries - 1}
	case share.Rejected, share.Exhausted:
		return g.after.State == share.Finished && s.hasDeadLetters(v, g)
	}
	return false
}

// checkLocked checks an offset that a member holds before or after the step.
func (s *shareStep) checkLocked(v *share.View, g *segment, offset int64, acks []event.Ack) {
	key := lockKey{v.Token, offset}
	if g.before.Holder == "" {
		s.manager.expiries[key] = &lockExpiry{s.now + lockDuration, s.now + lockDuration}
		if g.before.State != share.Acquired || g.before.Deliveries != g.after.Deliveries {
			s.failAt(property.ShareFencing, v, g, offset, "without an acquisition")
		}
		return
	}

	released := share.SpanView{State: share.Available, Deliveries: g.before.Deliveries}
	if released.Deliveries >= s.header.ShareDeliveries() {
		released.State = share.Exhausted
	} else if backoff := s.backoff(v, released.Deliveries); backoff > 0 {
		released.State = share.Delayed
		released.Until = s.now + backoff
	}
	isHolder := func(c *shareSession) bool { return c.group == v.Group && c.member == g.before.Holder }
	unacknowledged, expiry := g.before, s.manager.expiries[key]
	switch {
	case slices.ContainsFunc(s.closed, isHolder):
		unacknowledged = released
	case !s.ev.More && (s.now >= expiry.latest || s.now >= expiry.earliest && g.after != g.before):
		s.cl.Hit("lifetime/share-lock")
		unacknowledged = released
	}

	want := unacknowledged
	if i := slices.IndexFunc(acks, func(a event.Ack) bool { return a.First <= offset && offset <= a.Last }); i >= 0 {
		switch acks[i].Type {
		case event.AckRelease:
			want = released
		case event.AckReject:
			want = share.SpanView{State: share.Rejected, Deliveries: g.before.Deliveries}
		case event.AckRenew:
			expiry.latest = s.now + lockDuration
			s.acknowledged[v.TP].renewed = append(s.acknowledged[v.TP].renewed, expiry)
		default:
			want = share.SpanView{State: share.Finished}
		}
	}
	switch {
	case s.reaches(v, g, want):
	case s.reaches(v, g, unacknowledged): // valid acknowledgements can fail for another reason, such as an ACL
		s.acknowledged[v.TP].ineffective = true
	case want.State == share.Delayed && g.after.Holder == "":
		s.failAt(property.ShareBackoff, v, g, offset, pretty.Sprintf("but should become %v", want))
	default:
		s.failAt(property.ShareLock, v, g, offset, pretty.Sprintf("but should become %v; its lock ends at %v", want,
			*expiry))
	}
}

// reaches reports whether the offsets of g get the status want. Without a dead-letter topic, a failed record is
// finished at once.
func (s *shareStep) reaches(v *share.View, g *segment, want share.SpanView) bool {
	failed := want.State == share.Rejected || want.State == share.Exhausted
	return g.after == want || failed && g.after.State == share.Finished && s.hasDeadLetters(v, g)
}
