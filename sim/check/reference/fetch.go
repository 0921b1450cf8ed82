package reference

import (
	"bytes"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/waiver"
)

// session is the latest fetch session of a connection (KIP-227). Simulated clients send one fetch at a time.
type session struct {
	id, epoch int32
	byID      bool
	parts     []event.FetchPartition
	reported  map[target]event.FetchPartitionReply // never iterated
}

func targetOf(p *event.FetchPartition) target {
	return target{name: p.Name, id: p.ID, partition: p.Partition}
}

// partitionsOf returns all partitions that req covers. s may be nil.
func (s *session) partitionsOf(req *event.Fetch) []event.FetchPartition {
	parts := slices.Clone(req.Partitions)
	if s == nil || req.Session.Step != event.SessionNext {
		return parts
	}
	for _, old := range s.parts {
		changed := slices.ContainsFunc(parts, func(p event.FetchPartition) bool {
			return targetOf(&p) == targetOf(&old)
		})
		if !changed && !slices.ContainsFunc(req.Forgotten, func(f event.FetchForgotten) bool {
			return f.Name == old.Name && f.ID == old.ID && slices.Contains(f.Partitions, old.Partition)
		}) {
			parts = append(parts, old)
		}
	}
	return parts
}

// advanceSession checks the session fields of a response, and returns the session that it belongs to.
func (m *Model) advanceSession(q *request, req *event.Fetch, reply *event.FetchReply) *session {
	s, want := m.node.sessions[q.conn], event.CodeNone
	switch {
	case req.Session.Step != event.SessionNext:
		s = &session{id: reply.Session, byID: req.ByID, reported: map[target]event.FetchPartitionReply{}}
		m.node.sessions[q.conn] = s
	case s == nil || s.id != req.Session.ID || reply.Code == event.CodeFetchSessionIDNotFound: // or evicted
		want = event.CodeFetchSessionIDNotFound
	case s.epoch != req.Session.Epoch:
		want = event.CodeInvalidFetchSessionEpoch
	case s.byID != req.ByID:
		want = event.CodeFetchSessionTopicID
	}
	if reply.Code != want || req.Session.Step == event.SessionNone && reply.Session != 0 {
		m.failf(property.FetchResponse, "Fetch with session %+v got error %s and session %d, expected error %s",
			req.Session, reply.Code, reply.Session, want)
	}
	if want != event.CodeNone || reply.Code != event.CodeNone {
		return nil
	}
	s.parts = q.parts
	s.epoch++
	return s
}

func (m *Model) checkFetch(q *request, req *event.Fetch, reply *event.FetchReply) {
	s := m.advanceSession(q, req, reply)
	if s == nil {
		return
	}
	if req.Throttled { // Its response says nothing about any partition, not even that it is unchanged.
		if len(reply.Partitions) > 0 {
			m.failf(property.FetchResponse, "Fetch over its quota got %d partitions, expected none",
				len(reply.Partitions))
		}
		return
	}
	named := cluster.FetchedPartitions(req, reply)
	f := fetchCheck{q: q, req: req, empty: true}
	for i := range reply.Partitions {
		got := &reply.Partitions[i]
		if !slices.Contains(q.parts, named[i]) {
			m.failf(property.FetchResponse, "Fetch response covers %+v, expected only %+v", named[i], q.parts)
		}
		m.checkHint(q, targetOf(&named[i]), got.Code, got.Leader, reply.Leaders)
		m.checkFetched(&f, &named[i], got)
		s.reported[targetOf(&named[i])] = event.FetchPartitionReply{
			HighWatermark: got.HighWatermark, LastStable: got.LastStable, LogStart: got.LogStart,
		}
	}
	for i := range q.parts {
		if p := &q.parts[i]; !slices.Contains(named, *p) { // an omitted partition is unchanged
			m.checkFetched(&f, p, new(s.reported[targetOf(p)]))
		}
	}
	switch {
	case f.exceptional || len(q.parts) == 0:
	case f.empty && (q.starved || q.mayAbandonRead(m.now)):
		m.cl.Hit("check/fetch-starved")
		m.cl.Exempt(property.FetchResponse, "starved")
	case f.empty && f.hadData:
		m.unless(f.causes...).failf(property.FetchResponse,
			"Fetch of %+v returned nothing, although committed records were available throughout", q.parts)
	case !m.timedOut(q, req.MaxWaitMs) && f.available < int64(min(req.MinBytes, req.MaxBytes)):
		m.failf(property.FetchResponse,
			"Fetch of %+v returned before max_wait_ms with %d bytes available, expected %d", q.parts,
			f.available, min(req.MinBytes, req.MaxBytes))
	}
}

// mayAbandonRead reports whether a read has held up the other partitions of a fetch for so long that the broker may
// respond without it.
func (q *request) mayAbandonRead(now event.Time) bool {
	return q.reading > 0 && len(q.parts) > q.reading && now >= q.readAt+3*event.Second
}

// wasStaleDuring reports whether the router's image has been stale at some time since q arrived.
func (m *Model) wasStaleDuring(q *request) bool { return m.node.workers[m.worker].staleUntil > q.clock }

// mayBeReplaced reports whether the broker could not tell in time that it still leads.
func (m *Model) mayBeReplaced(q *request) bool {
	return m.wasStaleDuring(q) || m.now >= q.arrived+event.MaxConfirmationTime
}

// fetchCheck accumulates what is known of one Fetch response.
type fetchCheck struct {
	q           *request
	req         *event.Fetch
	empty       bool  // no records so far
	hadData     bool  // some partition had records to return all the time
	exceptional bool  // an error, redirect or divergence ended the wait, or a partition is not modelled
	available   int64 // upper bound on the bytes that count toward min_bytes

	causes []waiver.Scope // the losses that would explain an empty response
}

func (m *Model) checkFetched(f *fetchCheck, p *event.FetchPartition, got *event.FetchPartitionReply) {
	at, ordinary, h := targetOf(p), false, m.header
	at.anyReplica = f.req.Rack != "" && f.req.Rack == h.RackOf(int(m.node.id))
	states, ok := m.explain(property.FetchResponse, f.q, at, got.Code, func(r *replicaModel, w window) bool {
		if got.Code == event.CodeNotLeaderOrFollower && w.interrupted() {
			return true
		}
		if got.Code == event.CodeNotLeaderOrFollower && m.mayBeReplaced(f.q) &&
			w.any(func(s *state) bool { return p.Offset > s.End || p.LastFetchedEpoch > s.Epoch }) {
			return true // A leader that may have been replaced cannot know that the position does not exist.
		}
		if !w.any(func(s *state) bool { return s.explainsFetch(p, got, at.anyReplica) }) {
			return false
		}
		if got.Code == event.CodeOffsetNotAvailable && w.last().needsManifest(p.LastFetchedEpoch) {
			m.cl.Hit("check/divergence-awaits-manifest")
		}
		if got.Code != event.CodeNone || got.Diverging {
			return got.Bytes() == 0
		}
		if got.HasPreferred {
			return got.Bytes() == 0 &&
				(at.anyReplica || f.req.Rack != "" && h.RackOf(int(got.Preferred)) == f.req.Rack &&
					w.any(func(s *state) bool { return slices.Contains(s.isr, got.Preferred) }))
		}
		ordinary = !w.interrupted() && w.first().explainsFetch(p, got, at.anyReplica) &&
			(f.req.Rack == "" || at.anyReplica)
		// A follower redirects a deleted offset to the leader, and has nothing to return while there is none.
		awaitsLeader := w.any(func(s *state) bool {
			return s.Role == replica.Follower && s.leader < 0 && p.Offset < s.Start
		})
		// A remote read may wait for the store, and does not wait for min_bytes.
		remote := w.any(func(s *state) bool { return s.Tier.Active && p.Offset < s.Start })
		ordinary = ordinary && !remote
		f.hadData = f.hadData || p.Offset < visibleEnd(w.first()) && !awaitsLeader
		f.causes = append(f.causes, r.scopes()...)
		f.available += w.last().readable(p)
		compacted := w.any(func(s *state) bool { return p.Offset < s.Rewritten })
		return got.LastStable == got.HighWatermark && w.spans(got.HighWatermark, visibleEnd) &&
			w.spans(got.LogStart, logStart) &&
			(compacted || w.any(func(s *state) bool {
				b := r.BranchWith(s.Path.Below(s.HW))
				return s.Log != nil && b != nil && holdsBatches(b.Committed.Below(got.HighWatermark), p, got, f.empty)
			}))
	})
	if !ok {
		summary := *got
		summary.Records = nil
		m.failf(property.FetchResponse,
			"Fetch at offset %d got error %s, %d bytes and high watermark %d, but %s; request %+v, response %+v",
			p.Offset, got.Code, got.Bytes(), got.HighWatermark, states, *p, summary)
	}
	f.empty, f.exceptional = f.empty && got.Bytes() == 0, f.exceptional || !ordinary || !ok
}

// visibleEnd returns the high watermark that consumers see.
func visibleEnd(s *state) int64 {
	if s.Role == replica.Follower {
		return min(s.HW, s.Flushed)
	}
	return s.HW
}

// readable returns the bytes of p that count toward min_bytes.
func (s *state) readable(p *event.FetchPartition) int64 {
	size, _ := s.Path.Below(visibleEnd(s)).From(p.Offset).Measure()
	return min(size, int64(max(p.MaxBytes, 0)))
}

// explainsFetch reports whether s yields the error and the divergence in got.
func (s *state) explainsFetch(p *event.FetchPartition, got *event.FetchPartitionReply, near bool) bool {
	if near && s.Role == replica.Follower && (p.CurrentEpoch < 0 || p.CurrentEpoch == s.Epoch) {
		return got.Code == event.CodeNone && (!got.HasPreferred || got.Preferred == s.leader) ||
			got.Code == event.CodeOffsetNotAvailable && (p.Offset > visibleEnd(s) || s.mayOnlyHaveEmpty(p.Offset)) ||
			got.Code == event.CodeOffsetOutOfRange && p.Offset < s.Start && p.Offset >= got.LogStart // deleted mid-read
	}
	if code := s.leaderCode(p.CurrentEpoch); code != event.CodeNone {
		return got.Code == code
	}
	epoch, end := s.epochEnd(p.LastFetchedEpoch)
	switch {
	case s.needsManifest(p.LastFetchedEpoch) && s.isRemote(p.Offset) && got.Code == event.CodeNone && !got.Diverging &&
		got.Bytes() == 0:
		return true // The fetch ended while it waited for the manifest.
	case s.needsManifest(p.LastFetchedEpoch) && p.Offset >= s.Start && got.Code == event.CodeOffsetNotAvailable:
		return true
	case s.Unconfirmed && p.Offset > s.End && got.Code == event.CodeOffsetNotAvailable:
		return true // Another replica may have that offset.
	case p.Offset < s.Visible || p.LastFetchedEpoch > s.Epoch:
	case p.LastFetchedEpoch >= 0 && (epoch < p.LastFetchedEpoch || end < p.Offset):
		return got.Code == event.CodeNone && got.Diverging && got.DivergingEpoch == epoch && got.DivergingEnd == end
	case p.Offset <= s.End:
		return got.Code == event.CodeNone && !got.Diverging ||
			got.Code == event.CodeOffsetNotAvailable && s.mayOnlyHaveEmpty(p.Offset) ||
			near && got.Code == event.CodeOffsetNotAvailable && p.Offset > s.HW // routed before it became the leader
	}
	return got.Code == event.CodeOffsetOutOfRange
}

// mayOnlyHaveEmpty reports whether compaction may have removed all visible records from offset on, while a later one
// has yet to become visible. That happens to a follower that copies a compacted log, and after its unclean election.
func (s *state) mayOnlyHaveEmpty(offset int64) bool {
	end := visibleEnd(s)
	awaitsMore := end < s.Rewritten || end < s.End || s.Role == replica.Follower
	return offset < end && end <= s.Rewritten && awaitsMore
}

// holdsBatches reports whether got holds the next batches of the log, within the partition's limit. Only the first
// batch of a response may exceed it (KIP-74).
func holdsBatches(committed path, p *event.FetchPartition, got *event.FetchPartitionReply, first bool) bool {
	want, n := committed.From(p.Offset), 0
	for _, piece := range got.Records {
		for ; len(piece) > 0; n++ {
			if n == len(want) || !bytes.HasPrefix(piece, want[n].Header) || len(piece) < want[n].Header.Size() {
				return false
			}
			piece = piece[want[n].Header.Size():]
		}
	}
	return got.Bytes() <= int(max(p.MaxBytes, 0)) || first && n == 1
}

// maxWakeUpDelay is how much later than necessary a fetch may start reading before its consumer notices.
const maxWakeUpDelay = 200 * event.Millisecond

// checkWakeUp checks that a fetch starts reading when its data arrives: in the same turn, or with several workers as
// soon as their messages allow.
func (m *Model) checkWakeUp(q *request) {
	req, ok := q.body.(*event.Fetch)
	if !ok || m.now == q.watched || req.MinBytes > 1 || req.Rack != "" {
		return
	}
	due := m.now // The fetch is late for the records from before this time.
	var gained event.Time
	if len(m.node.workers) > 1 {
		if q.arrivedTrue <= m.cl.PausedUntil(int(m.node.id)) {
			m.cl.Exempt(property.FetchSchedule, "worker-paused")
			return
		}
		// The messages take true time, and the broker's clock may run faster.
		gained = max(m.now-q.arrived-(m.cl.Now()-q.arrivedTrue), 0)
		due -= 4*m.header.MessageDelay + 10*event.Millisecond + gained
	}
	for i := range q.parts {
		p := &q.parts[i]
		r, _ := m.route(m.routerImage(), targetOf(p))
		if r == nil || r.excluded {
			continue
		}
		w := window(r.statesSince(q.clock))
		at := slices.IndexFunc(w, func(s *state) bool { return !s.Damaged && s.readable(p) > 0 })
		if at < 0 || w.interrupted() || p.Offset < w.last().Start {
			continue
		}
		m.cl.Count(property.FetchSchedule)
		name, late := property.FetchSchedule, due-max(w[at].since, q.arrived, q.watched)
		if late > maxWakeUpDelay {
			name = property.FetchResponse
		}
		if late > 0 {
			m.failf(name, "%s: Fetch from offset %d kept waiting for %d us although records were available: %s",
				r, p.Offset, late/event.Microsecond, w.last())
		} else if late+gained > 0 {
			m.cl.Hit("check/fetch-under-fast-clock")
		}
	}
}
