package replication

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// fetcher replicates the partitions that this shard follows from one shard of another broker. It sends a request once a
// response is durable, so each request is also an acknowledgement. Several of these rounds overlap under heavy load or
// over a long distance; see pipeline.
//
//	request: "flushed to 120" --> leader waits for new data --> response: [120, 150)
//	   ^                                                             |
//	   +------ [120, 150) is durable <------ appended to the log <---+
//
// A request lists only the partitions that changed; the leader caches the rest (see session). If a partition changes
// while enough requests wait at the leader, the fetcher sends one more, which makes the leader respond to the oldest.
type fetcher struct {
	leader        event.NodeID
	address       string
	shard         uint8
	catchUp       bool         // this is a catch-up fetcher
	size          int          // number of partitions
	session       int32        // fetch session ID
	epoch         int32        // session epoch of the next request; 0 starts the session
	changed       []*Partition // partitions to list in the next request
	sendChangesAt event.Time   // when to send changes even with a request in flight, or Never
	notBefore     event.Time   // earliest time of the next request
	unflushed     int          // number of partitions with writes that are not yet durable
	lastResponse  event.Time   // time of the last response, or of the fetcher's creation
	readUntil     event.Time   // consumers count as reading its partitions until this time
	pipeline      pipeline
	heldBytes     int64            // its part of Set.held
	scrubbed      []store.Scrubbed // intact ranges for the leader to compare
}

// followerState is a partition's state within its fetcher.
type followerState struct {
	fetcher          *fetcher           // nil if the partition is not being fetched
	reported         event.ReplicaState // last position sent to the leader
	stream           int32              // responses of any other stream are ignored; 0 if the next report begins one
	streamEnd        int64              // the log end offset after the appended responses of the stream
	held             []heldResponse     // oldest first
	awaitingResponse bool               // the leader has not yet responded to that position
	changed          bool               // listed in fetcher.changed
	unflushed        bool               // counted in fetcher.unflushed
	retryAt          event.Time         // left out of requests until this time
	matchedIn        int32              // last leader epoch in which the log matched the leader's or was reset
	dataEpoch        int32              // leader epoch of the last position that reported records plus one, or 0
	gain             gainMeter
	refused          refusedBatch
}

// Fetcher limits.
const (
	// fetchMaxWait is how long the leader may delay a response.
	fetchMaxWait = 500 * event.Millisecond
	// fetchBackoff is the pause after an error or a lost response.
	fetchBackoff = 20 * event.Millisecond
	// fetchMaxBytes limits the records in one response.
	fetchMaxBytes = flow.MaxSize
	// fetchMinBytes is what a fetcher asks for however many others share Config.FetchMemory.
	fetchMinBytes = 16 << 10
)

// addToFetcher attaches p to the fetcher for its current leader, creating one if needed. If p is no longer a
// follower, it is only detached.
func (s *Set) addToFetcher(p *Partition, catchUp bool) {
	a := p.replica.Assignment()
	follows := p.replica.Role() == replica.Follower && a.Leader >= 0 && a.LeaderAddress != ""
	p.catchUp = catchUp
	matches := func(f *fetcher) bool {
		return f.leader == a.Leader && f.address == a.LeaderAddress && f.shard == a.LeaderShard &&
			f.catchUp == p.catchUp
	}
	if p.fetcher != nil && (!follows || !matches(p.fetcher)) {
		s.removeFromFetcher(p)
	}
	if !follows {
		return
	}
	if p.fetcher == nil {
		i := slices.IndexFunc(s.fetchers, matches)
		if i < 0 {
			i = len(s.fetchers)
			s.fetchers = append(s.fetchers, &fetcher{
				leader: a.Leader, address: a.LeaderAddress, shard: a.LeaderShard, catchUp: p.catchUp,
				lastResponse: s.now, pipeline: pipeline{path: flow.NewPath(s.cfg.FlowUnit)},
			})
			s.resetSession(s.fetchers[i])
		}
		p.fetcher = s.fetchers[i]
		p.fetcher.size++
	}
	p.retryAt = 0
	s.markPositionChanged(p)
}

// removeFromFetcher detaches p from its fetcher. The leader may still include p in a few responses. An empty
// fetcher is deleted, and responses to its requests are ignored.
func (s *Set) removeFromFetcher(p *Partition) {
	f := p.fetcher
	if f == nil {
		return
	}
	if p.changed {
		f.changed = slices.DeleteFunc(f.changed, func(q *Partition) bool { return q == p })
	}
	if p.unflushed {
		f.unflushed--
	}
	s.held.remove(p, len(p.held))
	// The leader may add this follower to the ISR. So within one epoch, a log that has matched is not reset again, and
	// one that has reported records is not discarded for a repair.
	p.followerState = followerState{matchedIn: p.matchedIn, dataEpoch: p.dataEpoch, refused: p.refused}
	f.size--
	if f.size == 0 {
		s.fetchers = slices.DeleteFunc(s.fetchers, func(x *fetcher) bool { return x == f })
	}
}

// markPositionChanged schedules p for the next fetch request. It is skipped there if the leader already has its
// position.
func (s *Set) markPositionChanged(p *Partition) {
	if p.fetcher == nil {
		return
	}
	p.fetcher.sendChangesAt = s.now
	if !p.changed {
		p.changed = true
		p.fetcher.changed = append(p.fetcher.changed, p)
	}
}

// trackUnflushed updates the count that pauses the fetcher while p has writes that are not durable.
func (s *Set) trackUnflushed(p *Partition) {
	unflushed := p.fetcher != nil && !p.stored.Settled()
	switch {
	case unflushed && !p.unflushed:
		p.fetcher.unflushed++
	case !unflushed && p.unflushed:
		p.fetcher.unflushed--
	}
	p.unflushed = unflushed
}

// beginSession starts a new fetch session. It abandons the requests in flight and lists every partition in the next.
func (s *Set) beginSession(f *fetcher, out *event.Buf) {
	s.resetSession(f)
	out.Touch(len(s.partitions))
	for _, p := range s.inOrder() {
		if p.fetcher == f {
			p.endStream()
			s.markPositionChanged(p)
		}
	}
}

// resetSession gives f a new fetch session, and forgets its requests in flight. It does not list f's partitions.
func (s *Set) resetSession(f *fetcher) {
	s.lastSessionID = s.lastSessionID%math.MaxInt32 + 1
	f.session = s.lastSessionID
	f.epoch = 0
	f.pipeline.reset()
}

// nextSendTime returns when f may send its next request.
func (s *Set) nextSendTime(f *fetcher) event.Time {
	pl := &f.pipeline
	if f.unflushed > 0 && !pl.allowed || len(pl.inFlight) >= 2*pl.depth {
		return event.Never
	}
	at := f.notBefore
	if !f.wantsRecords() {
		at = max(at, f.sendChangesAt)
	}
	switch {
	case !f.catchUp:
		return at
	case s.Limiter(event.Receiving).IsWaiting(flow.Replica(f.leader)):
		return event.Never
	}
	return max(at, s.throttles.fetchAt())
}

// wantsRecords reports whether f needs another request in flight even if it has nothing to report.
func (f *fetcher) wantsRecords() bool {
	return f.epoch > 0 && len(f.pipeline.inFlight) < f.pipeline.wanted && !f.awaitsStore()
}

// awaitsStore reports whether f holds so many records for the store that it asks for no more.
func (f *fetcher) awaitsStore() bool { return f.heldBytes >= f.pipeline.path.Size()/2 }

// fetchLimits returns Depth and MaxBytes for the next request of f.
func (s *Set) fetchLimits(f *fetcher) (depth int, size int64) {
	depth, size = f.pipeline.path.Depth(), f.pipeline.path.Size()
	if f.catchUp {
		depth = s.throttles.fetchDepth(depth)
		size = portion(&s.throttles.follower, min(size, cmp.Or(s.cfg.CatchUpBytes, size)))
	}
	if f.awaitsStore() {
		return depth, 0
	}
	return depth, min(size, max(s.cfg.FetchMemory/int64(2*depth*len(s.fetchers)), fetchMinBytes))
}

// runFetchers sends a request on every fetcher that is due.
func (s *Set) runFetchers(out *event.Buf) {
	if s.store.State() != store.Ready {
		return
	}
	for _, f := range s.fetchers {
		for s.now >= s.nextSendTime(f) {
			s.sendFetch(f, out)
		}
	}
}

// fetcherDeadline returns the earliest time at which a fetcher is due.
func (s *Set) fetcherDeadline() event.Time {
	due := event.Never
	if s.store.State() != store.Ready {
		return due
	}
	for _, f := range s.fetchers {
		due = min(due, max(s.nextSendTime(f), s.now))
	}
	return due
}

// sendFetch sends the leader a fetch request with the positions that changed.
func (s *Set) sendFetch(f *fetcher, out *event.Buf) {
	if f.epoch == math.MaxInt32 {
		s.beginSession(f, out)
	}
	depth, size := s.fetchLimits(f)
	if f.catchUp && size > 0 {
		size = s.Limiter(event.Receiving).Acquire(s.now, flow.Replica(f.leader), size)
		if size == 0 {
			out.Hit("shard/fetch-awaits-bandwidth")
			return
		}
	}
	positions := s.buildFetchPositions(f, out)
	if len(positions) == 0 && !f.wantsRecords() {
		return
	}
	wait := fetchMaxWait
	if size == 0 {
		wait = 0 // The request only acknowledges.
	}
	if f.unflushed > 0 {
		out.Hit("shard/fetch-pipelined")
	}
	if f.catchUp {
		s.Limiter(event.Receiving).Spend(flow.Replica(f.leader), size)
	}
	s.fetchSeq++
	seq := uint64(event.NewIOID(s.cfg.Machine, s.fetchSeq))
	out.SendRequest(f.leader, f.address, seq, &event.ReplicaFetch{
		Node: s.cfg.Node, BrokerEpoch: s.brokerEpoch, From: s.cfg.Machine.Index, To: f.shard, CatchUp: f.catchUp,
		Session: f.session, Epoch: f.epoch, MaxWait: wait, MaxBytes: int32(size), Partitions: positions,
		Ranges: s.takeRangeChecksums(f), LazyWatermarks: s.cfg.LazyWatermarks && s.now >= f.readUntil,
		Depth: uint8(depth), RoundTrip: f.pipeline.path.RoundTrip(), Transit: f.pipeline.path.Transit(),
	})
	f.pipeline.onRequest(sentFetch{seq: seq, at: s.now, maxBytes: size}, depth)
	f.epoch++
}

// buildFetchPositions returns the positions of the changed partitions. Partitions that are backing off or waiting for
// the disk stay queued for a later request.
func (s *Set) buildFetchPositions(f *fetcher, out *event.Buf) []event.ReplicaState {
	out.Touch(len(f.changed))
	positions := make([]event.ReplicaState, 0, len(f.changed))
	waiting := f.changed[:0]
	f.sendChangesAt = event.Never
	for _, p := range f.changed {
		next, wait, ok := s.nextPosition(p, out)
		next.Stream = p.stream
		switch {
		case !ok:
			p.changed = false // It is not fetched again until its assignment changes.
		case wait || s.now < p.retryAt || !s.logCreationDurable(p):
			waiting = append(waiting, p)
			f.sendChangesAt = min(f.sendChangesAt, max(p.retryAt, s.now+event.Millisecond))
		case p.awaitingResponse && p.reported == next:
			p.changed = false
		default:
			next.Stream = s.streamFor(p, &next)
			p.reported = next
			p.awaitingResponse = true
			p.changed = false
			positions = append(positions, next)
			p.noteReportedData()
		}
	}
	clear(f.changed[len(waiting):])
	f.changed = waiting
	return positions
}

// streamFor returns the stream in which p reports the position next. It begins a new one unless the responses in flight
// are what p needs.
func (s *Set) streamFor(p *Partition, next *event.ReplicaState) int32 {
	continues := p.stream != 0 && asksForRecords(&p.reported) && asksForRecords(next) &&
		next.LeaderEpoch == p.reported.LeaderEpoch && next.Offset == p.streamEnd
	if !continues {
		s.lastStream = s.lastStream%math.MaxInt32 + 1
		p.stream = s.lastStream
		p.streamEnd = next.Offset
	}
	return p.stream
}

// asksForRecords reports whether st asks for the records after the follower's log, not for a repair or producer state.
func asksForRecords(st *event.ReplicaState) bool { return st.LogStart >= 0 && st.ProducersCursor == 0 }

// endStream makes the follower ignore the responses in flight. Its next report tells the leader where to continue.
func (p *Partition) endStream() {
	p.stream = 0
	p.awaitingResponse = false
}

// nextPosition returns what follower p asks its leader for: records, producer state, a repair or a reset. wait is true
// if local I/O must finish first, and ok is false if p must not fetch.
func (s *Set) nextPosition(p *Partition, out *event.Buf) (next event.ReplicaState, wait, ok bool) {
	awaitsTrim := s.trimToLead(p, out)
	if awaitsTrim {
		return next, true, true
	}
	fetch, ok := p.replica.NextFetch()
	if ok && len(p.stored.Damaged()) > 0 && s.safeToRepair(p) {
		s.repairProducerState(p, out)
	}
	next = fetch.ReplicaState
	next.Space = s.spaceOf(p)
	next.ProducersCursor = p.Producers().Missing()
	if mutant.Enabled(mutant.FullFollowerSkipsPages) {
		if s.store.Full() {
			next.ProducersCursor = 0
		}
	}

	wait = len(p.held) > 0 && p.stream == 0
	switch {
	case len(p.stored.Damaged()) > 0:
		if !ok || !s.safeToRepair(p) {
			return next, wait, false
		}
		next, wait = s.buildRepairRequest(p, &next, out)
		if wait {
			p.retryAt = s.now + fetchBackoff/4 // This can take seconds, because direct writes wait for a checkpoint.
		}
	case p.stored.Repairing():
		p.retryAt = s.now + fetchBackoff
	case p.needsReset():
		next = fullCopyRequest(&next)
	}
	return next, wait, ok
}

// logCreationDurable reports whether the creation or reset of the log of p is durable. Until then its position must
// not be reported, because a power loss would restore the old log.
func (s *Set) logCreationDurable(p *Partition) bool {
	if mutant.Enabled(mutant.ResetReportedEarly) {
		return true
	}
	return s.store.IsCreateDurable(p.stored)
}

// OnFetchResponse handles the response to a fetcher's request, or the failure of that request.
func (s *Set) OnFetchResponse(ev *event.Event, out *event.Buf) {
	i := slices.IndexFunc(s.fetchers, func(f *fetcher) bool { return f.pipeline.indexOf(ev.RequestID.Seq) >= 0 })
	if i < 0 {
		return // The fetcher was deleted or has started a new session.
	}
	f := s.fetchers[i]
	at := f.pipeline.indexOf(ev.RequestID.Seq)
	sent := f.pipeline.inFlight[at]
	f.pipeline.inFlight = slices.Delete(f.pipeline.inFlight, at, at+1)
	m, ok := ev.Body.(*event.ReplicaFetched)
	switch {
	case !ok:
		out.Hit("shard/leader-silent")
		f.notBefore = s.now + fetchBackoff
		s.beginSession(f, out)
		return
	case m.Code != event.CodeNone:
		out.Hit("shard/session-refused")
		s.beginSession(f, out)
		return
	}
	f.lastResponse = s.now
	bytes := responseBytes(m)
	f.pipeline.onResponse(s.now, sent, m, bytes, s.cfg.MaxFrame)
	gain := int64(0)
	if f.catchUp {
		s.throttles.onFetched(s.now, m.Partitions, s.partitions)
		gain = s.measureGain(m)
		s.Limiter(event.Receiving).Spend(flow.Replica(f.leader), gain-sent.maxBytes)
	}
	s.Limiter(event.Receiving).Count(bytes, gain)
	out.Touch(len(m.Partitions))
	for i := range m.Partitions {
		a := &m.Partitions[i]
		if p := s.partitions[a.TP]; p != nil && p.fetcher == f && a.Stream == p.stream {
			s.onPartitionResponse(p, m.BrokerEpoch, a, out)
		}
	}
}

// onPartitionResponse handles the next response in the stream of p.
func (s *Set) onPartitionResponse(p *Partition, leaderBrokerEpoch int64, a *event.ReplicaResponse, out *event.Buf) {
	continues := false
	switch {
	case s.store.State() != store.Ready:
	case len(p.stored.Damaged()) > 0:
		s.applyRepairResponse(p, a, out)
	case len(p.held) > 0:
		continues = a.Code == event.CodeNone && !a.Diverging && s.held.add(p, leaderBrokerEpoch, a, s.cfg.FetchMemory)
	case p.needsReset():
		s.applyRequestedReset(p, a, out)
	case p.reported.LogStart < 0: // The damage has ended since p requested its repair.
	case isProducerPage(a):
		s.applyProducerPage(p, leaderBrokerEpoch, a, out)
	default:
		continues = s.applyOrHold(p, leaderBrokerEpoch, a, out)
	}
	if mutant.Enabled(mutant.StreamNeverRewinds) {
		continues = true
	}
	p.awaitingResponse = false
	if !continues {
		p.endStream()
	}
	s.markPositionChanged(p)
}

// responseBytes returns the size of all records in m.
func responseBytes(m *event.ReplicaFetched) (n int64) {
	for i := range m.Partitions {
		n += recordBytes(&m.Partitions[i])
	}
	return n
}

// IsCaughtUp reports whether follower p is in the ISR and has had a response from its leader within Config.Lag.
func (s *Set) IsCaughtUp(p *Partition) bool {
	return p.replica.InSync() && p.fetcher != nil && s.now < p.fetcher.lastResponse+s.cfg.Lag
}
