package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// session is the leader's incremental fetch session with one fetcher of another broker. Follower positions are cached
// on the partitions, so idle partitions cost nothing in requests or responses.
//
//	request 7: "X at 120" --> position cached on X
//	X grows               --> response: X [120, 150); the cached position is dropped
//	request 8             --> lists only the partitions that changed, such as X
//
// A request with the wrong session ID or epoch is either late or follows a lost request. It is rejected without
// effect, and the follower starts a new session.
type session struct {
	node        event.NodeID
	shard       uint8
	catchUp     bool
	brokerEpoch int64 // the follower's broker epoch
	id          int32
	epoch       int32 // session epoch expected in the next request

	request   *event.ReplicaFetch // the waiting request, or nil
	from      event.Machine       // state machine that forwards the response
	requestID event.RequestID
	deadline  event.Time

	ready      []event.ReplicaResponse // results to include in the next response
	readyBytes int                     // producer state in ready
	updated    []*Partition            // partitions with an update for the follower, oldest first
	throttled  []*Partition            // like updated, but waiting for the leader throttle
	watermarks lazyWatermarks
	urgent     bool // respond at the end of this turn
}

// followerPosition is a follower's reported position in one partition, cached until the leader responds to it.
type followerPosition struct {
	session  *session
	state    event.ReplicaState
	epoch    int32 // partition epoch when it was reported
	listed   bool  // the partition is in session.updated
	deferred bool  // the partition is in session.watermarks
}

// OnFetch applies the positions that a follower reports. The response is sent at the end of a turn, once there
// is an update or the wait expires.
func (s *Set) OnFetch(ev *event.Event, m *event.ReplicaFetch, out *event.Buf) {
	out.Touch(len(m.Partitions))
	f := s.resolveSession(m, out)
	if f == nil {
		out.Hit("shard/session-unknown")
		out.SendMachine(ev.From, ev.RequestID, &event.ReplicaFetched{
			Code: event.CodeFetchSessionIDNotFound, BrokerEpoch: s.brokerEpoch,
		})
		return
	}
	f.epoch++
	f.watermarks.allowed = m.LazyWatermarks
	f.request = m
	f.from = ev.From
	f.requestID = ev.RequestID
	f.deadline = s.now + max(m.MaxWait, 0)
	if len(f.updated) > 0 {
		f.deadline = min(f.deadline, s.now+highWatermarkDelay)
	}
	for i := range m.Partitions {
		s.applyFollowerPosition(f, &m.Partitions[i], out)
	}
	s.compareRanges(f, m.Ranges, out)
}

// resolveSession returns the session that m continues or starts, or nil if m is out of sequence. It first responds to
// the session's previous request, if that is still waiting.
func (s *Set) resolveSession(m *event.ReplicaFetch, out *event.Buf) (f *session) {
	i := slices.IndexFunc(s.sessions, func(f *session) bool {
		return f.node == m.Node && f.shard == m.From && f.catchUp == m.CatchUp
	})
	if i >= 0 {
		f = s.sessions[i]
	}
	begins := m.Epoch == 0
	if !begins && (f == nil || f.brokerEpoch != m.BrokerEpoch || f.id != m.Session || f.epoch != m.Epoch) {
		return nil
	}
	if f != nil && f.request != nil {
		s.serveSession(f, s.throttles.maySend(s.now), out)
	}
	if !begins {
		return f
	}
	f = &session{node: m.Node, shard: m.From, catchUp: m.CatchUp, brokerEpoch: m.BrokerEpoch, id: m.Session}
	if i < 0 {
		s.sessions = append(s.sessions, f)
	} else {
		s.sessions[i] = f
	}
	return f
}

// applyFollowerPosition applies a follower's position in one partition. It queues an error or divergence for
// immediate response, and otherwise caches the position.
func (s *Set) applyFollowerPosition(f *session, st *event.ReplicaState, out *event.Buf) {
	p := s.partitions[st.TP]
	if p == nil || p.owner.IsSuspended() {
		f.queueResult(event.ReplicaResponse{
			TP: st.TP, Code: event.CodeNotLeaderOrFollower, LeaderEpoch: st.LeaderEpoch, Offset: st.Offset,
			LastEpoch: st.LastEpoch, HighWatermark: -1,
		})
		return
	}
	if code := checkRepairRequest(p, st); code != event.CodeNone {
		refusal := event.ReplicaResponse{
			TP: st.TP, Code: code, LeaderEpoch: st.LeaderEpoch, Offset: st.Offset, LastEpoch: st.LastEpoch,
			HighWatermark: -1,
		}
		p.describeLogStart(&refusal)
		f.queueResult(refusal)
		return
	}
	if isPatchRequest(st) { // A repair request reports no progress.
		if st.Offset < p.Log().Start() {
			out.Hit("shard/repair-below-log-start")
		}
		s.cachePosition(f, p, st)
		return
	}
	if st.ProducersCursor > 0 {
		f.serveProducerPage(p, st, s.pageBytes(s.store.MaxBatch()))
		return
	}
	before := p.replica.HighWatermark()
	id := p.replica.FollowerID(f.node, f.shard)
	a := p.replica.OnFollowerFetch(replica.FetchState{Node: id, BrokerEpoch: f.brokerEpoch, ReplicaState: *st})
	s.checkHandover(p)
	if p.replica.HighWatermark() > before || p.owner.AwaitsLowWatermark() {
		s.notifyProgress(p, out)
	}
	if a.Code != event.CodeNone || a.Diverging {
		p.clearPositions(f)
		if st.Offset < 0 {
			p.describeLogStart(&a.ReplicaResponse)
		}
		mayReset := a.DivergingEpoch < 0 || p.replica.Assignment().Recovering || id != f.node
		if a.Code == event.CodeOffsetOutOfRange || a.Diverging && mayReset {
			if f.readyBytes < fetchMaxBytes {
				a.Producers = s.producerSnapshot(p, a.LogStart, s.store.MaxBatch())
				f.readyBytes += len(a.Producers)
			} else { // The response is full; the follower asks again.
				a.Code = event.CodeOffsetNotAvailable
				a.Diverging = false
			}
		}
		f.queueResult(a.ReplicaResponse)
		return
	}
	s.throttles.onPosition(followerShard{f.node, f.shard}, st)
	s.cachePosition(f, p, st)
}

// cachePosition stores a follower's position until there is an update for it.
func (s *Set) cachePosition(f *session, p *Partition, st *event.ReplicaState) {
	listed := p.clearPositions(f)
	p.positions = append(p.positions, followerPosition{
		session: f, state: *st, epoch: p.replica.Assignment().PartitionEpoch, listed: listed,
	})
	s.markUpdated(p)
}

// clearPositions drops the positions cached on p by f and by the sessions that f replaced, and reports whether p is
// in f.updated. A position from another fetcher of the same broker (normal or catch-up, on any shard) is kept: the
// leader cannot tell which is newer. An unneeded response is cheap, but a fetcher never repeats a dropped position.
func (p *Partition) clearPositions(f *session) (listed bool) {
	x, _ := p.takePosition(f)
	p.positions = slices.DeleteFunc(p.positions, func(x followerPosition) bool {
		return x.session.node == f.node && x.session.shard == f.shard && x.session.catchUp == f.catchUp
	})
	return x.listed
}

// checkRepairRequest returns an error code if st is a repair request that this replica cannot serve.
func checkRepairRequest(p *Partition, st *event.ReplicaState) event.Code {
	log := p.Log()
	switch {
	case st.Offset < 0 && len(p.stored.Damaged()) > 0:
		return event.CodeKafkaStorageError // The follower would replace its log with a damaged one.
	case !isPatchRequest(st):
		return event.CodeNone
	case p.replica.Role() != replica.Leader || p.replica.Epoch() != st.LeaderEpoch:
		return event.CodeNotLeaderOrFollower
	case st.Offset < log.Segments()[0].Base || st.Offset >= log.End():
		// The lower bound is not log.Start(), because damaged blocks may include deleted records.
		return event.CodeOffsetOutOfRange
	}
	return event.CodeNone
}

// queueResult adds a to the next response and makes that response urgent.
func (f *session) queueResult(a event.ReplicaResponse) {
	f.ready = append(f.ready, a)
	f.urgent = true
}

// takePosition removes and returns the position that f cached on p. ok is false if it was already served, or
// superseded by another session.
func (p *Partition) takePosition(f *session) (x followerPosition, ok bool) {
	i := slices.IndexFunc(p.positions, func(x followerPosition) bool { return x.session == f })
	if i < 0 {
		return followerPosition{}, false
	}
	x = p.positions[i]
	p.positions = slices.Delete(p.positions, i, i+1)
	return x, true
}

// markUpdated schedules p for notifySessions at the end of the turn.
func (s *Set) markUpdated(p *Partition) {
	if !p.updated && len(p.positions) > 0 {
		p.updated = true
		s.updated = append(s.updated, p)
	}
}

// notifySessions adds p to each session whose follower needs an update. A new partition epoch counts as an update,
// because the follower may have to report its position again. Followers in another leader epoch are skipped: they
// learn of the change from metadata and then fetch again.
func (s *Set) notifySessions(p *Partition) {
	log := p.Log()
	for i := range p.positions {
		x := &p.positions[i]
		switch st := &x.state; {
		case p.replica.Epoch() != st.LeaderEpoch:
			continue
		case p.replica.Assignment().PartitionEpoch != x.epoch || log.End() > st.Offset || log.Start() > st.LogStart:
			x.session.urgent = true
		case p.replica.HighWatermark() <= st.HighWatermark:
			continue
		case x.session.watermarks.allowed:
			x.session.watermarks.add(s.now, p, x)
			continue
		default:
			x.session.deadline = min(x.session.deadline, s.now+highWatermarkDelay)
		}
		x.session.list(p, x)
	}
}

// list adds p, in which the follower is at position x, to the partitions of the next response.
func (f *session) list(p *Partition, x *followerPosition) {
	if !x.listed {
		x.listed = true
		f.updated = append(f.updated, p)
	}
}
