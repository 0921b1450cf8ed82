package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
)

// session is the leader's incremental fetch session with one fetcher of another broker. Follower positions are cached
// on the partitions, so idle partitions cost nothing in requests or responses.
//
//	request 7: "X at 120" --> position cached on X
//	X grows               --> response: X [120, 150); the cached position moves to 150
//	X grows               --> response to request 8, which already waits: X [150, 160)
//	request 9: "X at 150" --> acknowledges; the cached position stays at 160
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

	requests  []heldFetch            // oldest first; at most depth
	responses []*pendingReplicaFetch // wait for their reads or for an earlier response, oldest first
	depth     int                    // see event.ReplicaFetch
	// spacing spreads the responses over a round trip. Otherwise a steady load would use up the requests at once.
	spacing   event.Time
	notBefore event.Time // of the next urgent response
	deadline  event.Time // for updates that are not urgent, or Never
	flushedAt event.Time // when the follower last reported progress, or 0

	ready      []event.ReplicaResponse // results to include in the next response
	readyBytes int                     // producer state in ready
	updated    []*Partition            // partitions with an update for the follower, oldest first
	throttled  []*Partition            // like updated, but waiting for the leader throttle or the limit of bulk traffic
	awaitsBulk bool                    // one of those waits only for the latter
	watermarks lazyWatermarks
	urgent     bool // respond at the end of this turn, or at notBefore
}

// heldFetch is a request that waits for an update.
type heldFetch struct {
	from      event.Machine // state machine that forwards the response
	requestID event.RequestID
	maxBytes  int64
	arrived   event.Time
	deadline  event.Time
}

// followerPosition is the state that a follower has in one partition once it has applied the responses in flight.
type followerPosition struct {
	session   *session
	state     event.ReplicaState
	epoch     int32 // partition epoch at the latest report or response
	credit    int   // responses that may follow before the follower reports again
	reading   bool  // a read for the next response is in flight
	listed    bool  // the partition is in session.updated
	throttled bool  // the partition is listed, but was last found in session.throttled
	deferred  bool  // the partition is in session.watermarks
	gain      gainMeter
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
	f.depth = depthOf(m)
	f.spacing = 0
	if f.depth > 1 {
		f.spacing = m.RoundTrip / event.Time(f.depth)
	}
	f.requests = append(f.requests, heldFetch{
		from: ev.From, requestID: ev.RequestID, maxBytes: int64(m.MaxBytes), arrived: s.now,
		deadline: s.now + max(m.MaxWait, 0),
	})
	for i := range m.Partitions {
		s.applyFollowerPosition(f, &m.Partitions[i], out)
	}
	s.compareRanges(f, m.Ranges, out)
	s.admission.onFetch(s.now, m)
}

func depthOf(m *event.ReplicaFetch) int { return int(min(max(m.Depth, 1), flow.MaxDepth)) }

// resolveSession returns the session that m continues or starts, or nil if m is out of sequence. It first responds to
// the waiting requests that m displaces.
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
	for f != nil && len(f.requests) > 0 && (begins || len(f.requests) >= depthOf(m)) {
		s.serveSession(f, s.throttles.maySend(s.now), true, out)
	}
	if !begins {
		return f
	}
	f = &session{
		node: m.Node, shard: m.From, catchUp: m.CatchUp, brokerEpoch: m.BrokerEpoch, id: m.Session,
		deadline: event.Never,
	}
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
		f.queueResult(st, event.ReplicaResponse{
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
		f.queueResult(st, refusal)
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
	flushed := p.replica.FollowerFlushed(id)
	rollback := p.replica.RollbackOf(id)
	a := p.replica.OnFollowerFetch(replica.FetchState{Node: id, BrokerEpoch: f.brokerEpoch, ReplicaState: *st})
	if result := p.replica.RollbackOf(id); result != rollback {
		if result == replica.LeaderMayBeBehind && st.Offset == p.Log().End() && st.LogStart > p.Log().Start() {
			out.Hit("shard/follower-has-deleted-more")
		}
		s.onRollback(p, id, result, out)
	}
	if p.replica.FollowerFlushed(id) > flushed {
		f.flushedAt = s.now
		s.admission.onFlushed(s.now, p)
	}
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
		if a.Code == event.CodeOffsetOutOfRange || a.Code == event.CodeNone && mayReset {
			if f.readyBytes < fetchMaxBytes {
				a.Producers = s.producerSnapshot(p, a.LogStart, s.store.MaxBatch())
				f.readyBytes += len(a.Producers)
			} else { // The response is full; the follower asks again.
				a.Code = event.CodeOffsetNotAvailable
				a.Diverging = false
			}
		}
		f.queueResult(st, a.ReplicaResponse)
		return
	}
	s.cachePosition(f, p, st)
}

// cachePosition stores a follower's position, unless the responses of its stream have already passed it.
func (s *Set) cachePosition(f *session, p *Partition, st *event.ReplicaState) {
	x := p.position(f)
	if x == nil {
		p.clearPositions(f)
		p.positions = append(p.positions, followerPosition{session: f})
		x = p.position(f)
	}
	continues := st.Stream != 0 && st.Stream == x.state.Stream
	if mutant.Enabled(mutant.ReportRewindsStream) {
		continues = false
	}
	switch {
	case !continues || st.Offset > x.state.Offset:
		x.reading = false
		x.state = *st
	case st.Offset == x.state.Offset: // The follower may not have been able to delete records when it was told to.
		x.state.LogStart = st.LogStart
		x.state.LastEpoch = st.LastEpoch
	}
	x.state.Space = st.Space
	x.epoch = p.replica.Assignment().PartitionEpoch
	x.credit = f.depth
	s.markUpdated(p)
}

// clearPositions drops the positions cached on p by f and by the sessions that f replaced. A position from another
// fetcher of the same broker (normal or catch-up, on any shard) is kept: the leader cannot tell which is newer. Its
// credit limits the unneeded responses, but a fetcher never repeats a dropped position.
func (p *Partition) clearPositions(f *session) {
	p.positions = slices.DeleteFunc(p.positions, func(x followerPosition) bool {
		return x.session.node == f.node && x.session.shard == f.shard && x.session.catchUp == f.catchUp
	})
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

// queueResult adds the result for st to the next response, and makes that response urgent.
func (f *session) queueResult(st *event.ReplicaState, a event.ReplicaResponse) {
	a.Stream = st.Stream
	f.ready = append(f.ready, a)
	f.urgent = true
}

// position returns the position that f has cached on p, or nil. It is valid until positions are added or dropped.
func (p *Partition) position(f *session) *followerPosition {
	for i := range p.positions {
		if p.positions[i].session == f {
			return &p.positions[i]
		}
	}
	return nil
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
		case p.replica.Epoch() != st.LeaderEpoch || x.credit == 0 || x.reading:
			continue
		case p.replica.Assignment().PartitionEpoch != x.epoch || p.endFor(st) > st.Offset || log.Start() > st.LogStart:
			x.session.urgent = x.session.urgent || !x.throttled
		case p.replica.ConfirmsFollower(st):
			x.session.deadline = min(x.session.deadline, s.now+highWatermarkDelay)
		case min(p.replica.HighWatermark(), p.endFor(st)) <= st.HighWatermark:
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

// endFor returns the end of the records that the leader p may send to a follower in state st.
func (p *Partition) endFor(st *event.ReplicaState) int64 {
	if st.Space == event.SpaceNone && !isPatchRequest(st) {
		return st.Offset
	}
	return p.Log().End()
}

// list adds p, in which the follower is at position x, to the partitions of the next response.
func (f *session) list(p *Partition, x *followerPosition) {
	if !x.listed {
		x.listed = true
		f.updated = append(f.updated, p)
	}
}
