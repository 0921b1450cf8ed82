package replication

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// fetcher replicates the partitions that this shard follows from one shard of another broker. It sends the next
// request only once the previous response is durable, so each request is also an acknowledgement. Under heavy load
// it stays one response ahead of the disk instead (see pipeline).
//
//	request: "flushed to 120" --> leader waits for new data --> response: [120, 150)
//	   ^                                                             |
//	   +------ [120, 150) is durable <------ appended to the log <---+
//
// A request lists only the partitions that changed; the leader caches the rest (see session). If a partition changes
// while a request is waiting at the leader, the fetcher sends a second request, which makes the leader respond to the
// first immediately.
type fetcher struct {
	leader        event.NodeID
	address       string
	shard         uint8
	catchUp       bool         // this is a catch-up fetcher
	size          int          // number of partitions
	session       int32        // fetch session ID
	epoch         int32        // session epoch of the next request; 0 starts the session
	inFlight      []uint64     // requests without a response, oldest first
	changed       []*Partition // partitions to list in the next request
	sendChangesAt event.Time   // when to send changes even with a request in flight, or Never
	notBefore     event.Time   // earliest time of the next request
	unflushed     int          // number of partitions with writes that are not yet durable
	lastResponse  event.Time   // time of the last response, or of the fetcher's creation
	readUntil     event.Time   // consumers count as reading its partitions until this time
	pipeline      pipeline
	link          link
	scrubbed      []store.Scrubbed // intact ranges for the leader to compare
}

// followerState is a partition's state within its fetcher.
type followerState struct {
	fetcher          *fetcher           // nil if the partition is not being fetched
	reported         event.ReplicaState // last position sent to the leader
	awaitingResponse bool               // the leader has not yet responded to that position
	changed          bool               // listed in fetcher.changed
	unflushed        bool               // counted in fetcher.unflushed
	retryAt          event.Time         // left out of requests until this time
	matchedIn        int32              // last leader epoch in which the log matched the leader's or was reset
	dataEpoch        int32              // leader epoch of the last position that reported records plus one, or 0
}

// Fetcher limits.
const (
	// fetchMaxWait is how long the leader may delay a response.
	fetchMaxWait = 500 * event.Millisecond
	// fetchBackoff is the pause after an error or a lost response.
	fetchBackoff = 20 * event.Millisecond
	// fetchMaxBytes limits the records in one response.
	fetchMaxBytes = 4 << 20
	// maxFetchesInFlight limits the outstanding requests per fetcher.
	maxFetchesInFlight = 2
)

// addToFetcher attaches p to the fetcher for its current leader, creating one if needed. If p is no longer a
// follower, it is only detached.
func (s *Set) addToFetcher(p *Partition) {
	a := p.replica.Assignment()
	follows := p.replica.Role() == replica.Follower && a.Leader >= 0 && a.LeaderAddress != ""
	p.catchUp = p.catchUp && !p.replica.InSync() || s.throttles.limitsFetching(p)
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
				lastResponse: s.now,
			})
			s.resetSession(s.fetchers[i])
		}
		p.fetcher = s.fetchers[i]
		p.fetcher.size++
	}
	p.retryAt = 0
	s.markPositionChanged(p)
}

// removeFromFetcher detaches p from its fetcher. The leader may still include p in one more response. An empty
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
	// The leader may add this follower to the ISR. So within one epoch, a log that has matched is not reset again, and
	// one that has reported records is not discarded for a repair.
	p.followerState = followerState{matchedIn: p.matchedIn, dataEpoch: p.dataEpoch}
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
			p.awaitingResponse = false
			s.markPositionChanged(p)
		}
	}
}

// resetSession gives f a new fetch session, and forgets its requests in flight. It does not list f's partitions.
func (s *Set) resetSession(f *fetcher) {
	s.lastSessionID = s.lastSessionID%math.MaxInt32 + 1
	f.session = s.lastSessionID
	f.epoch = 0
	f.inFlight = nil
	f.pipeline = pipeline{}
}

// nextSendTime returns when the fetcher may send its next request.
func (f *fetcher) nextSendTime() event.Time {
	switch {
	case f.unflushed > 0 && (!f.pipeline.allowed || len(f.inFlight) > 0),
		f.pipeline.early, len(f.inFlight) == maxFetchesInFlight:
		return event.Never
	case len(f.inFlight) > 0 || f.epoch == 0:
		return max(f.notBefore, f.sendChangesAt)
	}
	return f.notBefore
}

// runFetchers sends a request on every fetcher that is due.
func (s *Set) runFetchers(out *event.Buf) {
	if s.store.State() != store.Ready {
		return
	}
	for _, f := range s.fetchers {
		if s.now >= max(f.nextSendTime(), s.throttles.fetchAt(f)) {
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
		due = min(due, max(f.nextSendTime(), s.throttles.fetchAt(f), s.now))
	}
	return due
}

// sendFetch sends the leader a fetch request with the positions that changed.
func (s *Set) sendFetch(f *fetcher, out *event.Buf) {
	if f.epoch == math.MaxInt32 {
		s.beginSession(f, out)
	}
	positions := s.buildFetchPositions(f, out)
	if len(positions) == 0 && (len(f.inFlight) > 0 || f.epoch == 0) {
		return // There is nothing to add to the request in flight, or to start a session with.
	}
	size := int64(fetchMaxBytes)
	if f.catchUp {
		size = s.throttles.fetchSize(cmp.Or(s.cfg.CatchUpBytes, size))
	}
	size = f.link.onRequest(s.now, size)
	wait := fetchMaxWait
	f.pipeline.allowed = false
	if f.unflushed > 0 {
		out.Hit("shard/fetch-pipelined")
		f.pipeline.early = true
		wait = 0
	}
	s.fetchSeq++
	seq := uint64(event.NewIOID(s.cfg.Machine, s.fetchSeq))
	out.SendRequest(f.leader, f.address, seq, &event.ReplicaFetch{
		Node: s.cfg.Node, BrokerEpoch: s.brokerEpoch, From: s.cfg.Machine.Index, To: f.shard, CatchUp: f.catchUp,
		Session: f.session, Epoch: f.epoch, MaxWait: wait, MaxBytes: int32(size), Partitions: positions,
		Ranges: s.takeRangeChecksums(f), LazyWatermarks: s.cfg.LazyWatermarks && s.now >= f.readUntil,
	})
	f.inFlight = append(f.inFlight, seq)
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
		switch {
		case !ok:
			p.changed = false // It is not fetched again until its assignment changes.
		case wait || s.now < p.retryAt || !s.logCreationDurable(p):
			waiting = append(waiting, p)
			f.sendChangesAt = min(f.sendChangesAt, max(p.retryAt, s.now+event.Millisecond))
		case p.awaitingResponse && p.reported == next:
			p.changed = false
		default:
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

// nextPosition returns what follower p asks its leader for: records, producer state, a repair or a reset. wait is true
// if local I/O must finish first, and ok is false if p must not fetch.
func (s *Set) nextPosition(p *Partition, out *event.Buf) (next event.ReplicaState, wait, ok bool) {
	fetch, ok := p.replica.NextFetch()
	if ok && len(p.stored.Damaged()) > 0 && s.safeToRepair(p) {
		s.repairProducerState(p, out)
	}
	next = fetch.ReplicaState
	next.ProducersCursor = p.Producers().Missing()
	if mutant.Enabled(mutant.FullFollowerSkipsPages) {
		if s.store.Full() {
			next.ProducersCursor = 0
		}
	}

	wait = s.held.isFor(p)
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
	i := slices.IndexFunc(s.fetchers, func(f *fetcher) bool { return slices.Contains(f.inFlight, ev.RequestID.Seq) })
	if i < 0 {
		return // The fetcher was deleted or has started a new session.
	}
	f := s.fetchers[i]
	f.inFlight = slices.DeleteFunc(f.inFlight, func(seq uint64) bool { return seq == ev.RequestID.Seq })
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
	f.pipeline.onResponse(m, f.unflushed == 0, s.cfg.MaxFrame)
	throttled := s.throttles.onFetched(s.now, f, m.Partitions, s.partitions)
	copied := s.stats.CopiedBytes
	out.Touch(len(m.Partitions))
	for i := range m.Partitions {
		a := &m.Partitions[i]
		p := s.partitions[a.TP]
		if p == nil || p.fetcher != f || a.Offset != p.reported.Offset || a.LastEpoch != p.reported.LastEpoch {
			continue // The result is stale, because p has changed fetcher or reported a newer position.
		}
		p.awaitingResponse = false
		switch {
		case s.store.State() != store.Ready:
		case len(p.stored.Damaged()) > 0:
			s.applyRepairResponse(p, a, out)
		case p.needsReset():
			s.applyRequestedReset(p, a, out)
		case p.reported.LogStart < 0: // The damage has ended since p requested its repair.
		case isProducerPage(a):
			s.applyProducerPage(p, m.BrokerEpoch, a, out)
		default:
			s.applyFetchResponse(p, m.BrokerEpoch, a, out)
		}
		s.markPositionChanged(p)
	}
	appended := int64(s.stats.CopiedBytes - copied)
	s.throttles.fetchWindow.adapt(throttled, appended)
	f.link.onResponse(s.now, responseBytes(m), appended)
}

// IsCaughtUp reports whether follower p is in the ISR and has had a response from its leader within Config.Lag.
func (s *Set) IsCaughtUp(p *Partition) bool {
	return p.replica.InSync() && p.fetcher != nil && s.now < p.fetcher.lastResponse+s.cfg.Lag
}
