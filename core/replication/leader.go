package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// serveFollowers runs at the end of a turn. It responds to the replica fetches that have new data or whose wait has
// expired.
func (s *Set) serveFollowers(out *event.Buf) {
	s.listUpdates()
	// The limits decide once for all sessions of a turn, or the first would starve the others.
	sendThrottled := s.throttles.maySend(s.now)
	for _, f := range s.sessions {
		if len(f.requests) > 0 && s.now >= s.releaseTime(f) {
			f.requeueThrottled()
		}
	}
	for _, f := range s.sessions {
		if len(f.requests) > 0 && s.now >= f.watermarks.deadline() {
			f.releaseWatermarks(out)
		}
		for first := true; s.now >= f.responseTime(); first = false {
			expired := s.now >= f.requests[0].deadline
			s.serveSession(f, first && sendThrottled || s.throttles.maySend(s.now), expired, out)
			s.listUpdates()
		}
	}
}

// listUpdates passes the updated partitions on to the sessions.
func (s *Set) listUpdates() {
	for _, p := range s.updated {
		p.updated = false
		s.notifySessions(p)
	}
	clear(s.updated)
	s.updated = s.updated[:0]
}

// responseTime returns when the oldest request of f gets its response, or Never if none waits.
func (f *session) responseTime() event.Time {
	switch {
	case len(f.requests) == 0:
		return event.Never
	case f.urgent:
		return min(f.requests[0].deadline, f.notBefore)
	}
	return min(f.requests[0].deadline, f.deadline)
}

// releaseTime returns when the throttled partitions of f can be served, or Never if it has none.
func (s *Set) releaseTime(f *session) event.Time {
	switch {
	case len(f.throttled) == 0:
		return event.Never
	case f.awaitsBulk && s.Limiter(event.Sending).IsWaiting(flow.Replica(f.node)):
		return event.Never
	case f.awaitsBulk:
		return s.now
	case len(f.responses) > 0: // The leader throttle is charged when they are sent.
		return event.Never
	}
	return s.throttles.leader.ReadyAt()
}

// replicaFetchDeadline returns the earliest time at which a waiting replica fetch may need a response.
func (s *Set) replicaFetchDeadline() event.Time {
	due := event.Never
	for _, f := range s.sessions {
		if len(f.requests) > 0 {
			due = min(due, f.responseTime(), f.watermarks.deadline(), s.releaseTime(f))
		}
	}
	return max(due, s.now)
}

// pendingReplicaFetch is a response to a follower that is waiting for its store reads.
type pendingReplicaFetch struct {
	heldFetch
	session   *session
	reply     event.ReplicaFetched
	contexts  []readContext // parallel to reply.Partitions
	remaining int           // reads in flight, plus one while reads are still being started
}

// readContext is a partition and its leader epoch at the start of a read. It is zero if a result needs no read.
type readContext struct {
	p     *Partition
	epoch int32
	bulk  int64 // the estimate that was spent as bulk traffic, in bytes
}

// readTarget identifies the partition of a response that a store read belongs to.
type readTarget struct {
	fetch *pendingReplicaFetch
	i     int
}

// readCookieBit is set in the cookies of the store reads that a Set starts.
const readCookieBit = 1 << 63

// serveSession responds to the oldest request of f, up to its MaxBytes. Records are sent before they are durable on
// the leader, so that both disks flush in parallel. Partitions under the leader throttle keep waiting unless
// sendThrottled is set. Unless forced is set, so does a request for which only such partitions have records.
func (s *Set) serveSession(f *session, sendThrottled, forced bool, out *event.Buf) {
	expected := min(len(f.updated), 256) // A long queue may not fit in MaxBytes.
	x := &pendingReplicaFetch{
		heldFetch: f.requests[0], session: f, remaining: 1,
		contexts: make([]readContext, len(f.ready), len(f.ready)+expected),
	}
	x.reply.BrokerEpoch = s.brokerEpoch
	x.reply.Partitions = slices.Grow(f.ready, expected)
	f.ready = nil
	f.readyBytes = 0
	left := s.servePartitions(x, sendThrottled && len(f.responses) == 0, out)
	f.urgent = len(f.updated) > 0
	f.deadline = event.Never
	if len(x.contexts) == 0 && !forced && left > 0 {
		return
	}

	if 0 < left && left < x.maxBytes {
		f.notBefore = s.now + f.spacing
	}
	f.requests = slices.Delete(f.requests, 0, 1)
	f.responses = append(f.responses, x)
	x.finish(s, out)
}

// servePartitions adds updated partitions to x, and returns the bytes that remain. Those that have waited longest go
// first, so none starves.
func (s *Set) servePartitions(x *pendingReplicaFetch, sendThrottled bool, out *event.Buf) (left int64) {
	f := x.session
	left = x.maxBytes
	throttledLeft := s.throttles.allowance(sendThrottled, left)
	bulkLeft := int64(-1) // The leader asks for an allowance only once a partition needs one.

	n := 0
	for ; n < len(f.updated) && left > 0; n++ {
		p := f.updated[n]
		at := p.position(f)
		if at == nil || !at.listed || p.set != s {
			continue // The position has been dropped.
		}
		throttled := s.throttles.limitsSending(p, f.node)
		bulk := f.catchUp && s.isBehind(p, f, at.state.Offset) && p.endFor(&at.state) > at.state.Offset
		limit := left
		if throttled {
			limit = min(limit, throttledLeft)
		}
		if bulk && limit > 0 {
			if bulkLeft < 0 {
				bulkLeft = s.Limiter(event.Sending).Acquire(s.now, flow.Replica(f.node), x.maxBytes)
			}
			limit = min(limit, bulkLeft)
			f.awaitsBulk = f.awaitsBulk || limit == 0
		}
		at.throttled = limit <= 0
		if at.throttled {
			out.Hit("shard/leader-throttled")
			f.throttled = append(f.throttled, p)
			continue
		}

		used := s.servePartition(x, p, at, limit, out)
		left -= used
		if throttled {
			throttledLeft -= used
		}
		if bulk {
			bulkLeft = max(bulkLeft-used, 0)
		}
	}
	f.updated = slices.Delete(f.updated, 0, n)
	return left
}

// patchBytes limits the records sent in response to a repair request. Damage usually spans only a few blocks.
const patchBytes = 64 << 10

// servePartition adds p to the response and returns how much of left it may have used. The follower's position
// was validated on arrival and needs no second check: a leader's log only grows, so the follower's log is still a
// prefix of it.
func (s *Set) servePartition(
	x *pendingReplicaFetch, p *Partition, at *followerPosition, left int64, out *event.Buf,
) int64 {
	at.listed = false
	at.deferred = false
	if at.credit == 0 || at.reading || p.replica.Epoch() != at.state.LeaderEpoch {
		return 0
	}
	f, st, log := x.session, new(at.state), p.Log()
	a := event.ReplicaResponse{
		TP: p.tp, LeaderEpoch: st.LeaderEpoch, Offset: st.Offset, LastEpoch: st.LastEpoch, Stream: st.Stream,
		LogStart: log.Start(), HighWatermark: p.replica.HighWatermark(),
	}
	if isPatchRequest(st) {
		p.describeLogStart(&a)
	} else if st.Offset < log.Start() {
		a.Code = event.CodeOffsetOutOfRange
		a.Producers = s.producerSnapshot(p, log.Start(), s.store.MaxBatch())
	} else {
		a.Behind, a.Complete = s.isBehind(p, f, st.Offset), p.replica.ConfirmsFollower(st)
	}
	redirects := a.Behind && !f.catchUp
	at.onResponse(p, &a, redirects)
	i := len(x.contexts)
	x.reply.Partitions = append(x.reply.Partitions, a)
	x.contexts = append(x.contexts, readContext{})
	if a.Code != event.CodeNone || p.endFor(st) <= st.Offset || redirects {
		return int64(len(a.Producers))
	}
	x.contexts[i] = readContext{p: p, epoch: p.replica.Epoch()}
	x.remaining++
	at.reading = true
	bytes := left
	if isPatchRequest(st) {
		bytes = min(left, patchBytes)
	}
	if mutant.Enabled(mutant.VariantSmallResponses) {
		bytes = 1
	}
	lower, upper := log.SizeBounds(p.stored.Position(st.Offset), p.stored.Position(log.End()))
	if isPatchRequest(st) {
		upper = patchBytes // It may read deleted records too.
	}
	if mutant.Enabled(mutant.BudgetByLowerBound) {
		upper = lower
	}
	read := store.Read{
		TP: p.tp, From: st.Offset, To: log.End(), Bytes: bytes, Whole: true, Beyond: true, Cached: !isPatchRequest(st),
	}
	if a.Behind {
		x.contexts[i].bulk = min(left, upper)
		s.Limiter(event.Sending).Spend(flow.Replica(f.node), min(left, upper))
	}
	s.startRead(read, x, i, out)
	return min(left, upper)
}

// onResponse records what a tells the follower of p, apart from its records.
func (at *followerPosition) onResponse(p *Partition, a *event.ReplicaResponse, redirects bool) {
	if a.Code != event.CodeNone || redirects || !asksForRecords(&at.state) {
		at.credit = 0 // The stream ends.
		return
	}
	at.credit--
	at.epoch = p.replica.Assignment().PartitionEpoch
	at.state.LogStart = a.LogStart
	at.state.HighWatermark = a.HighWatermark
	at.state.Restarted = at.state.Restarted && !a.Complete
}

// advanceStream moves the position of f in p past the records that have been read for a.
func (s *Set) advanceStream(f *session, p *Partition, a *event.ReplicaResponse, out *event.Buf) {
	at := p.position(f)
	if p.set != s || at == nil || !at.reading || at.state.Stream != a.Stream || at.state.Offset != a.Offset {
		return // The follower has asked for something else meanwhile.
	}
	at.reading = false
	if len(a.Records) == 0 || !asksForRecords(&at.state) {
		at.credit = 0
		return
	}
	if at.credit < f.depth-1 {
		out.Hit("shard/responses-overlap")
	}
	for b := range record.Batches(a.Records[len(a.Records)-1:]) {
		at.state.Offset = b.NextOffset()
		at.state.LastEpoch = b.LeaderEpoch()
	}
	a.Behind = a.Behind && s.isBehind(p, f, at.state.Offset)
	s.admission.onSent(p, recordBytes(a), at.state.Offset)
	if at.credit > 0 {
		s.markUpdated(p)
	}
}

// startRead reads the records for partition i of x, now or in a later step.
func (s *Set) startRead(read store.Read, x *pendingReplicaFetch, i int, out *event.Buf) {
	s.readSeq++
	read.Cookie = readCookieBit | s.readSeq
	done, now := s.store.Read(read, out)
	if now {
		x.onRead(s, i, &done, out)
		return
	}
	out.Hit("shard/follower-reads-from-disk")
	s.reads[read.Cookie] = readTarget{x, i}
}

// OnRead takes a result of store.TakeReads if the Set has started that read, and reports whether it has. The store's
// other readers must use cookies below 1<<63.
func (s *Set) OnRead(done *store.ReadDone, out *event.Buf) (taken bool) {
	if done.Cookie&readCookieBit == 0 {
		return false
	}
	target, ok := s.reads[done.Cookie]
	if !ok {
		invariant.Violated("H-22: the store has completed read %d, but no follower is waiting for it", done.Cookie)
	}
	delete(s.reads, done.Cookie)
	target.fetch.onRead(s, target.i, done, out)
	return true
}

// onRead stores the records read for partition i.
func (x *pendingReplicaFetch) onRead(s *Set, i int, done *store.ReadDone, out *event.Buf) {
	a := &x.reply.Partitions[i]
	a.Code = done.Code
	if done.Code == event.CodeNone {
		a.Records = done.Batches
		x.contexts[i].p.describeCompaction(a, s.now)
	}
	if p := x.contexts[i].p; done.Code == event.CodeOffsetOutOfRange && p.Log().Start() > a.LogStart {
		// A deletion has overtaken the read. The follower may reset its log, and then needs the producer state.
		out.Hit("shard/follower-read-overtaken")
		a.LogStart = p.Log().Start()
		a.HasStartEpoch = false
		a.Producers = s.producerSnapshot(p, a.LogStart, s.store.MaxBatch())
	}
	x.countTraffic(s, i)
	s.advanceStream(x.session, x.contexts[i].p, a, out)
	x.reply.Held = append(x.reply.Held, done.Held...)
	x.finish(s, out)
}

// countTraffic accounts for the records of partition i, and corrects what they have spent.
func (x *pendingReplicaFetch) countTraffic(s *Set, i int) {
	a, rc, gain := &x.reply.Partitions[i], &x.contexts[i], int64(0)
	if at := rc.p.position(x.session); at != nil && rc.bulk > 0 {
		gain = at.gain.measure(s.now, recordBytes(a), rc.p.Log().BytesBetween(endOf(a), a.HighWatermark))
		s.Limiter(event.Sending).Spend(flow.Replica(x.session.node), gain-rc.bulk)
	}
	s.Limiter(event.Sending).Count(recordBytes(a), gain)
}

// finish marks one read as done, and sends the complete responses of the session in the order of their requests.
func (x *pendingReplicaFetch) finish(s *Set, out *event.Buf) {
	x.remaining--
	for f := x.session; len(f.responses) > 0 && f.responses[0].remaining == 0; {
		f.responses[0].send(s, out)
		f.responses = slices.Delete(f.responses, 0, 1)
	}
}

// send sends the response. Partitions whose leadership has changed since their read began get an error instead of
// records (REPL13).
func (x *pendingReplicaFetch) send(s *Set, out *event.Buf) {
	x.reply.Waited = s.now - x.arrived
	for i, rc := range x.contexts {
		if a := &x.reply.Partitions[i]; rc.p != nil &&
			(rc.p.set != s || rc.p.replica.Role() != replica.Leader || rc.p.replica.Epoch() != rc.epoch) {
			out.Hit("shard/response-stale-epoch")
			a.Code = event.CodeNotLeaderOrFollower
			a.Records = nil
		}
	}
	s.throttles.onSent(s.now, x)
	pinForFollower(x.reply.Held)
	out.SendMachine(x.from, x.requestID, &x.reply)
}

// pinForFollower records that a response to a follower references the buffers.
func pinForFollower(held []*event.Buffer) {
	for _, b := range held {
		b.FollowerResponses++
	}
}
