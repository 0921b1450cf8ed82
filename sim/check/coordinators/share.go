package coordinators

import (
	"iter"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/workload"
)

// shareManager follows the share manager of one worker.
type shareManager struct {
	views    []share.View // after the last step
	sessions []*shareSession
	expiries map[lockKey]*lockExpiry // never iterated
	saved    map[loadKey]*savedState // never iterated
	// The calls that have no response yet. They are never iterated.
	saves   map[event.RequestID]save
	reads   map[event.RequestID]bool
	letters map[event.RequestID][]int64 // the offsets whose dead letters are appended
	loads   map[event.RequestID]string  // the group

	backoffs shareBackoffs
}

// shareSession is a share session as the requests so far imply it.
type shareSession struct {
	group, member string
	conn          event.ConnID
	nextEpoch     int32
	partitions    []event.TP
}

type lockKey struct {
	token  int64
	offset int64
}

// snapshotKey identifies the content of a saved state.
type snapshotKey struct {
	start int64
	spans string
}

// segment is a run of offsets that has one status in each of two views.
type segment struct {
	first, end    int64
	before, after share.SpanView // End is 0
}

// shareStep is one step of a share manager.
type shareStep struct {
	*checker
	manager *shareManager
	ev      *event.Event
	request *event.ShareFetch // nil unless the step serves one in a valid session
	closed  []*shareSession
	// acknowledged has the partitions for which the request has acknowledgements. It is never iterated.
	acknowledged map[event.TP]*acknowledgements
}

// lockExpiry bounds the end of a lock. The bounds differ while it is unknown whether a renewal has succeeded.
type lockExpiry struct{ earliest, latest event.Time }

// acknowledgements is what a request acknowledges in one partition.
type acknowledgements struct {
	acks        []event.Ack
	valid       bool // the sender holds all their offsets
	ineffective bool // some offset did not get its status
	renewed     []*lockExpiry
}

const lockDuration = workload.ShareLockMs * event.Millisecond

func (c *checker) sharesStepped(state *share.Manager, ev *event.Event, effects []event.Effect) {
	m := c.process.managers[ev.To.Index]
	if m == nil {
		m = &shareManager{
			expiries: map[lockKey]*lockExpiry{}, saved: map[loadKey]*savedState{},
			saves: map[event.RequestID]save{}, reads: map[event.RequestID]bool{},
			letters: map[event.RequestID][]int64{}, loads: map[event.RequestID]string{},
		}
		c.process.managers[ev.To.Index] = m
	}
	s := &shareStep{checker: c, manager: m, ev: ev}
	switch body := ev.Body.(type) {
	case *event.CoordinatorCall:
		if req, ok := body.Request.(*event.ShareFetch); ok {
			s.checkSession(req, effects)
		}
	case *event.ImageUpdate:
		m.backoffs.image = body.Image.(*metadata.Image)
	case *event.CancelRequest:
		s.closeSessions(func(session *shareSession) bool { return session.conn == ev.RequestID.Conn })
	}

	views := state.Views()
	for i := range views {
		v := &views[i]
		if before := findView(m.views, v.Group, v.TP); before != nil && before.Token == v.Token {
			s.checkWindow(before, v)
		} else {
			s.checkLoaded(v)
		}
		s.checkDelaysEnded(v)
	}
	for i := range effects {
		s.checkSent(&effects[i], views)
	}
	s.checkSaving(views, effects, !ev.More && !state.HasWork())
	s.checkReadsPastDelays(views, effects)
	m.views = views
	if _, ok := ev.Body.(*event.ShareResult); ok {
		delete(m.letters, ev.RequestID)
		delete(m.loads, ev.RequestID)
	}
}

// checkSent checks a request that the step sends to a shard or a relay.
func (s *shareStep) checkSent(e *event.Effect, views []share.View) {
	switch body := e.Body.(type) {
	case *event.ShardRead:
		if !body.Internal {
			s.checkIsolation(&body.Items[0].Item, views)
		}
	case *event.ShardListOffsets:
		s.checkReset(s.manager.loads[s.ev.RequestID], body.Items[0].Timestamp)
	case *event.ShareOp:
		switch v := findView(views, string(body.GroupID), body.TP); {
		case body.Kind == event.ShareLoad:
			s.manager.loads[e.RequestID] = string(body.GroupID)
		case body.Kind == event.ShareAppend:
			s.checkLetters(e.RequestID, body, views)
		case body.Kind == event.ShareSave && v != nil:
			s.snapshots[snapshotKey{body.State.Start, string(body.State.Spans)}] = stored(v)
			s.saveDelays(&body.State, v)
		}
	}
}

func findView(views []share.View, group string, tp event.TP) *share.View {
	for i := range views {
		if views[i].Group == group && views[i].TP == tp {
			return &views[i]
		}
	}
	return nil
}

func (s *shareStep) closeSessions(match func(*shareSession) bool) {
	for _, session := range s.manager.sessions {
		if match(session) {
			s.closed = append(s.closed, session)
		}
	}
	s.manager.sessions = slices.DeleteFunc(s.manager.sessions, match)
}

// checkSession checks that req is refused exactly if its session or epoch is wrong, and otherwise advances the session.
func (s *shareStep) checkSession(req *event.ShareFetch, effects []event.Effect) {
	got := event.CodeNone
	for i := range effects {
		if result, ok := effects[i].Body.(*event.CoordinatorResult); ok && effects[i].RequestID == s.ev.RequestID {
			got = result.Reply.(*event.ShareFetchReply).Code
		}
	}
	m := s.manager
	isOwn := func(session *shareSession) bool { return session.group == req.Group && session.member == req.Member }
	i, opening := slices.IndexFunc(m.sessions, isOwn), req.Epoch == event.EpochJoin
	want := event.CodeInvalidShareSessionEpoch
	switch {
	case opening && req.AcknowledgeOnly:
	case opening && got != event.CodeInvalidShareSessionEpoch: // the broker may be starting or at a limit
		want = got
	case i < 0 && !opening:
		s.cl.Hit("fencing/share-session")
		want = event.CodeShareSessionNotFound
	case req.Epoch > 0 && req.Epoch < m.sessions[i].nextEpoch:
		s.cl.Hit("fencing/share-session-epoch-older")
	case req.Epoch > 0 && req.Epoch > m.sessions[i].nextEpoch:
		s.cl.Hit("fencing/share-session-epoch-newer")
	case got == event.CodeShareSessionLimitReached:
		want = got
	default:
		want = event.CodeNone
	}
	s.cl.Count(property.ShareFencing)
	if got != want {
		s.failf(property.ShareFencing, "the request of member %s of share group %q with epoch %d got %s, expected %s",
			req.Member, req.Group, req.Epoch, got, want)
	}
	if got != event.CodeNone || want != event.CodeNone {
		return
	}

	if i < 0 {
		i = len(m.sessions)
		m.sessions = append(m.sessions, &shareSession{group: req.Group, member: req.Member})
	}
	m.sessions[i].nextEpoch = req.Epoch%math.MaxInt32 + 1
	if !req.AcknowledgeOnly {
		m.sessions[i].conn = s.ev.RequestID.Conn
	}
	allowed := m.sessions[i].update(req)
	if req.Epoch == event.EpochLeave {
		s.closeSessions(isOwn)
	}
	s.request = req
	s.awaitAcknowledged(req)
	s.awaitDelivery(allowed)
}

// update applies req to the partitions of the session, and returns them.
func (session *shareSession) update(req *event.ShareFetch) []event.TP {
	var list []event.TP
	if req.Epoch != event.EpochJoin {
		list = slices.Clone(session.partitions)
	}
	for i := 0; i < len(req.Partitions) && !req.AcknowledgeOnly; i++ {
		if tp := req.Partitions[i].TP; !slices.Contains(list, tp) {
			list = append(list, tp)
		}
	}
	session.partitions = slices.DeleteFunc(list, func(tp event.TP) bool { return slices.Contains(req.Forgotten, tp) })
	return session.partitions
}

// awaitAcknowledged checks that the acknowledgements of a partition fail unless the sender holds all their offsets.
func (s *shareStep) awaitAcknowledged(req *event.ShareFetch) {
	s.acknowledged = map[event.TP]*acknowledgements{}
	for i := range req.Partitions {
		if p := &req.Partitions[i]; len(p.Acks) > 0 {
			valid := s.mayAcknowledge(findView(s.manager.views, req.Group, p.TP), p.Acks)
			s.acknowledged[p.TP] = &acknowledgements{acks: p.Acks, valid: valid}
		}
	}
	renewedUntil := s.now + lockDuration
	s.await(s.ev, func(reply event.Body) {
		for _, p := range reply.(*event.ShareFetchReply).Partitions {
			a, succeeded := s.acknowledged[p.TP], p.Ack.Code == event.CodeNone
			if a == nil {
				continue
			}
			if succeeded && (!a.valid || a.ineffective) || a.valid && p.Ack.Code == event.CodeInvalidRecordState {
				s.failf(property.ShareFencing, "member %s got %s for its acknowledgements of %s, which were %v",
					req.Member, p.Ack.Code, p.TP, *a)
			}
			for i := 0; succeeded && i < len(a.renewed); i++ {
				a.renewed[i].earliest = max(a.renewed[i].earliest, renewedUntil)
			}
		}
	})
}

// mayAcknowledge reports whether the sender holds all offsets of acks in v, which may be nil. As in Kafka, offsets
// below the start are ignored.
func (s *shareStep) mayAcknowledge(v *share.View, acks []event.Ack) bool {
	renews := slices.ContainsFunc(acks, func(ack event.Ack) bool { return ack.Type == event.AckRenew })
	if v == nil || renews && s.groupConfig(v.Group, metadata.ShareRenew) == "false" {
		return false
	}
	for g := range segments(v, v) {
		for _, ack := range acks {
			switch span := &g.before; {
			case ack.Last < g.first || ack.First >= g.end || span.Holder == s.request.Member:
				continue
			case span.State == share.Finished && ack.Type == event.AckGap:
				continue
			case span.Holder != "":
				s.cl.Hit("fencing/share-lock-of-other")
			case span.State == share.Available && span.Deliveries > 0:
				s.cl.Hit("fencing/share-lock-ended")
			case span.State == share.Available:
				s.cl.Hit("fencing/share-never-delivered")
			case span.State == share.Finished:
				s.cl.Hit("fencing/share-finished")
			}
			return false
		}
	}
	return true
}

// segments yields the offsets from the lower of two starts, divided wherever a status changes.
func segments(before, after *share.View) iter.Seq[segment] {
	return func(yield func(segment) bool) {
		for first := min(before.Start, after.Start); first < math.MaxInt64; {
			g := segment{first: first, before: spanAt(before, first), after: spanAt(after, first)}
			g.end = min(g.before.End, g.after.End)
			g.before.End, g.after.End = 0, 0
			if !yield(g) {
				return
			}
			first = g.end
		}
	}
}

// stored returns the statuses that v has once it is saved and loaded: locks end, and their deliveries do not count.
// Delays are left out, because they end without a save: see checkLoadedDelays.
func stored(v *share.View) (list []segment) {
	for g := range segments(v, v) {
		if g.before.State == share.Acquired {
			g.before = share.SpanView{State: share.Available, Deliveries: g.before.Deliveries - 1}
		}
		if g.before.State == share.Delayed {
			g.before = share.SpanView{State: share.Available, Deliveries: g.before.Deliveries}
		}
		if n := len(list); n > 0 && list[n-1].before == g.before {
			list[n-1].end = g.end
		} else {
			list = append(list, segment{first: g.first, end: g.end, before: g.before})
		}
	}
	return list
}

// checkLoaded checks that a partition continues with the statuses that were saved.
func (s *shareStep) checkLoaded(v *share.View) {
	if found, ok := s.ev.Body.(*event.ShardListedOffsets); ok {
		s.checkStart(v, found)
	}
	result, ok := s.ev.Body.(*event.ShareResult)
	if !ok {
		return
	}
	want := s.snapshots[snapshotKey{result.State.Start, string(result.State.Spans)}]
	if got := stored(v); v.Start != result.State.Start {
		s.failf(property.CoordinatorLoading, "share group %q loads %s with start offset %d, but has saved %d", v.Group,
			v.TP, v.Start, result.State.Start)
	} else if want != nil && !slices.Equal(got, want) {
		s.failf(property.CoordinatorLoading, "share group %q loads %s: %s", v.Group, v.TP, firstDifference(got, want))
	} else {
		s.checkLoadedDelays(&result.State, v)
	}
}

// firstDifference describes the first offset whose status differs in two results of stored.
func firstDifference(got, saved []segment) string {
	if got[0].first != saved[0].first {
		return pretty.Sprintf("the start offset is %d, but was saved as %d", got[0].first, saved[0].first)
	}
	for i := range min(len(got), len(saved)) {
		if a, b := got[i], saved[i]; a.before != b.before || a.first != b.first {
			if a.first < b.first {
				b = saved[i-1]
			} else if b.first < a.first {
				a = got[i-1]
			}
			return pretty.Sprintf("offset %d is %s after %d deliveries, but was saved as %s after %d",
				max(a.first, b.first), a.before.State, a.before.Deliveries, b.before.State, b.before.Deliveries)
		}
	}
	return "the statuses end at different offsets"
}
