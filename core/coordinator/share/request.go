package share

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// commitTimeout returns how long a request waits for its snapshots, once it has stopped acquiring. With a stale image
// the leader or the coordinator may have been replaced, and the router can redirect a client only between its fetches.
func (m *Manager) commitTimeout() event.Time {
	if m.stale {
		return event.Second
	}
	return 5 * event.Second
}

// request is a ShareFetch in progress. It applies its acknowledgements, acquires records from one partition at a time,
// and then waits until the changes are committed. Both kinds of change usually share one snapshot.
type request struct {
	manager *Manager
	group   *group
	session *session
	task    task

	body    *event.ShareFetch
	respond func(event.Body)
	items   []item // sorted by partition
	lock    *lock  // shared by all offsets that the request acquires
	reasons acl.ReasonBudget

	committing bool       // the request has stopped acquiring
	deadline   event.Time // when it stops waiting for more records
	stoppedAt  event.Time // when it stopped acquiring
	readTime   event.Time // the total duration of its reads
	overdue    bool       // it starts no further read; see maxReadTime
	throttled  bool       // the client's quota allows no further records

	reading  bool  // a read is in flight
	cursor   int   // modulo len(items), the item that is read next
	reads    int   // number of completed reads
	records  int64 // number of acquired records
	bytes    int64 // size of their batches
	isolated bool  // the request has records that must be delivered without others
}

// item is one partition of a request.
type item struct {
	result    event.ShareFetchResult
	partition *partition      // nil if the request cannot use it
	held      []*event.Buffer // the shard's buffers that result.Records points into
	next      int64           // lowest offset that may still be acquired; noEnd for none

	listed  bool  // the response names the partition even without records or an error
	acked   bool  // its acknowledgements have been applied
	unsaved bool  // the request has yet to ask for a snapshot with its latest changes
	version int64 // the snapshot that the response waits for
}

// serve starts a request. respond is called exactly once, in this step only if the session is refused.
func (m *Manager) serve(body *event.ShareFetch, conn event.ConnID, respond func(event.Body)) {
	s := m.findSession(body)
	if refusal := m.checkSession(s, body); refusal.Code != event.CodeNone {
		respond(body.ErrorReply(refusal))
		return
	}
	if s == nil {
		s = m.newSession(body)
	}
	s.accept(body, conn)

	r := &request{
		manager:  m,
		group:    s.group,
		session:  s,
		body:     body,
		respond:  respond,
		lock:     &lock{session: s, expires: event.Never},
		deadline: m.now + body.Descriptor().Timeout,
	}
	m.startTask(&r.task, r.advance)
	for i := range body.Partitions {
		r.addListed(&body.Partitions[i])
	}
	for _, tp := range body.Forgotten {
		delete(s.partitions, tp)
	}
	s.recharge()

	switch {
	case body.Epoch == event.EpochLeave:
		s.close()
	case body.MaxRecords > 0 && body.MaxBytes > 0: // As in Kafka, either limit at 0 acquires nothing.
		r.addUnlisted()
		s.setFetch(r)
		r.cursor = s.rotation
		s.rotation++
	}
	slices.SortFunc(r.items, func(a, b item) int { return a.result.TP.Compare(b.result.TP) })
}

// addListed adds a partition that the request names, and applies its acknowledgements.
func (r *request) addListed(listed *event.ShareFetchPartition) {
	it := r.addItem(listed.TP)
	// Kafka 4.4.0 leaves a partition out if the request has room for records but not for their bytes.
	it.listed = r.body.MaxRecords == 0 || r.body.MaxBytes > 0 || len(listed.Acks) > 0 || listed.Invalid != ""

	if !r.body.AcknowledgeOnly && !r.session.partitions[listed.TP] {
		r.session.partitions[listed.TP] = true
		// An operator may have changed the start offset since the last consumer left. A save detects that.
		it.unsaved = it.loaded()
	}
	if len(listed.Acks) > 0 || listed.Invalid != "" {
		r.acknowledge(it, listed)
	}
}

// addUnlisted adds the partitions of the session that the request does not name.
func (r *request) addUnlisted() {
	listed := make(map[event.TP]bool, len(r.body.Partitions))
	for i := range r.body.Partitions {
		listed[r.body.Partitions[i].TP] = true
	}
	for _, tp := range slices.SortedFunc(maps.Keys(r.session.partitions), event.TP.Compare) {
		if !listed[tp] {
			r.addItem(tp)
		}
	}
}

// addItem adds a partition, and attaches the request to its state. The result is valid until the next call.
func (r *request) addItem(tp event.TP) *item {
	r.items = append(r.items, item{result: event.ShareFetchResult{TP: tp, Leader: event.UnknownLeader()}})
	it := &r.items[len(r.items)-1]

	r.setAccessError(it)
	if it.failed() {
		return it
	}
	if r.body.AcknowledgeOnly && r.group.partitions[tp] == nil {
		return it // The member holds no lock here, so loading the state would not help.
	}

	p := r.group.openPartition(tp)
	it.partition = p
	p.requests = append(p.requests, r)
	if !p.loaded() {
		r.manager.wake(&p.task)
	}
	return it
}

func (it *item) failed() bool { return it.result.Code != event.CodeNone }

func (it *item) loaded() bool { return it.partition != nil && it.partition.loaded() }

func (it *item) dropped() bool { return it.partition != nil && it.partition.dropped }

// setAccessError sets the error of it if the client may not use the partition on this broker now.
func (r *request) setAccessError(it *item) {
	m, result := r.manager, &it.result
	topic := m.image.Topic(result.TP.Topic)
	if topic == nil {
		result.Code = event.CodeUnknownTopicID
		return
	}

	denial := m.guard.CheckShareFetch(m.image, r.body, topic.ID, &r.reasons, m.out)
	assignment := topic.Partition(result.TP.Partition)
	switch {
	case denial.Code != event.CodeNone:
		result.Code, result.Reason = denial.Code, denial.Reason
	case assignment == nil:
		result.Code = event.CodeUnknownTopicOrPartition
	case assignment.Leader != m.cfg.Node:
		result.Code = event.CodeNotLeaderOrFollower
		if assignment.Leader >= 0 {
			result.Leader = event.Leader{Node: assignment.Leader, Epoch: assignment.LeaderEpoch}
		}
	case it.partition != nil && it.partition.malformed:
		result.Code = event.CodeKafkaStorageError
	}
}

// acknowledge applies the acknowledgements of one partition, or sets their error.
func (r *request) acknowledge(it *item, listed *event.ShareFetchPartition) {
	switch {
	case it.failed():
		it.result.Ack.Code = it.result.Code
	case listed.Invalid != "":
		it.result.Ack = event.Failure{Code: event.CodeInvalidRequest, Reason: listed.Invalid}
	case !it.loaded():
		it.result.Ack = failure(event.CodeInvalidRecordState, "This leader has not delivered records to the member. "+
			"Locks end when the leader changes, and their records are delivered again.")
	default:
		it.result.Ack = it.partition.checkAcks(r.session, listed.Acks)
	}
	if it.result.Ack.Code != event.CodeNone {
		return
	}
	it.partition.applyAcks(r.session, listed.Acks)
	it.acked = true
	it.unsaved = true
}

// advance is the request's task. It returns the time at which it must run again.
func (r *request) advance() event.Time {
	now := r.manager.now
	if r.reading {
		return event.Never
	}
	acquiring := !r.committing && r.isLatestFetch() && !r.satisfied()
	if acquiring {
		r.startRead()
		if r.reading {
			return event.Never
		}
	}

	// Nothing can be read now, so the changes are saved while the request waits for more records.
	r.saveChanges()
	if acquiring && now < r.deadline && r.wantsMoreRecords() {
		return r.deadline
	}
	if acquiring && r.hasWokenPartition() {
		// A lock or a delay that ends in this turn can make records available, so the request runs again afterwards.
		r.manager.wake(&r.task)
		return event.Never
	}

	if !r.committing {
		r.committing = true
		r.stoppedAt = now
	}
	if end := r.stoppedAt + r.manager.commitTimeout(); now < end && r.awaitsSnapshot() {
		return end
	}
	r.finish()
	return event.Never
}

func (r *request) isLatestFetch() bool { return r.session.fetch == r }

// hasWokenPartition reports whether the task of one of the request's partitions has yet to run in this turn.
func (r *request) hasWokenPartition() bool {
	for i := range r.items {
		if p := r.items[i].partition; p != nil && p.task.woken {
			return true
		}
	}
	return false
}

// saveChanges asks for a snapshot of each partition that the request has changed since it last asked.
func (r *request) saveChanges() {
	for i := range r.items {
		it := &r.items[i]
		if !it.unsaved {
			continue
		}
		it.unsaved = false
		it.version = it.partition.requestSave()
		if mutant.Enabled(mutant.ShareRespondsEarly) {
			it.version = 0
		}
	}
}

// awaitsSnapshot reports whether a snapshot with changes of the request is not committed yet, but still may be.
func (r *request) awaitsSnapshot() bool {
	for i := range r.items {
		it := &r.items[i]
		if p := it.partition; p != nil && !p.dropped && p.committed < it.version {
			return true
		}
	}
	return false
}

// wantsMoreRecords reports whether waiting could improve the response.
func (r *request) wantsMoreRecords() bool {
	anyFetchable, anyLoading := false, false
	for i := range r.items {
		it := &r.items[i]
		if it.result.Leader.Node >= 0 || it.dropped() {
			return false // A client that must turn to another leader, or ask again, is told at once.
		}
		if r.fetchesFrom(it) {
			anyFetchable = true
			anyLoading = anyLoading || !it.loaded()
		}
	}
	belowMinBytes := r.bytes < int64(r.body.MinBytes)
	awaitsLoad := anyLoading && r.bytes == 0
	return anyFetchable && (belowMinBytes || awaitsLoad)
}

// fetchesFrom reports whether the partition of it has no error and is still in the session.
func (r *request) fetchesFrom(it *item) bool {
	return !it.failed() && r.session.partitions[it.result.TP]
}

// finish responds, without the changes that are not known to be committed (SG-2, SG-3).
func (r *request) finish() {
	m, config := r.manager, &r.group.config
	if m.stopped(&r.task) || r.reading {
		invariant.Violated("SG-1: the request of member %s responds twice, or during a read (%t)",
			r.session.member, r.reading)
	}

	r.lock.expires = m.now + config.lockDuration()
	if mutant.Enabled(mutant.ShareLockShort) {
		r.lock.expires = m.now + config.lockDuration()/8
	}

	reply := &event.ShareFetchReply{LockMs: config.lockMs}
	for i := range r.items {
		it := &r.items[i]
		if it.partition != nil {
			it.partition.detach(r)
			r.completeResult(it)
		}
		if it.listed || it.failed() || len(it.result.Acquired) > 0 {
			reply.Partitions = append(reply.Partitions, it.result)
			reply.Held = append(reply.Held, it.held...)
		}
	}

	if r.isLatestFetch() {
		r.session.fetch = nil
	}
	m.stopTask(&r.task)
	r.respond(reply)
}

// completeResult removes from the result of it what the response must not promise.
func (r *request) completeResult(it *item) {
	p := it.partition
	if it.unsaved || it.version > p.sent+1 {
		invariant.Violated("SG-2: no snapshot of %s has the changes of a response: unsaved %t, version %d, sent %d",
			p.tp, it.unsaved, it.version, p.sent)
	}
	committed := p.committed >= it.version

	r.setAccessError(it) // The leader or the ACLs may have changed while the request waited.
	deliverable := committed && !it.failed() && !p.dropped && !r.session.closed
	if !deliverable && len(it.result.Acquired) > 0 {
		r.undoAcquisition(it)
	}

	if !it.acked || committed {
		return
	}
	if p.dropped {
		it.result.Ack.Code = cmp.Or(it.result.Code, event.CodeNotLeaderOrFollower)
	} else {
		it.result.Ack = failure(event.CodeRequestTimedOut, "The group's coordinator has not stored the "+
			"acknowledgements within %d ms. If it never does, the records are delivered again.",
			int64(r.manager.commitTimeout()/event.Millisecond))
	}
}

// undoAcquisition makes the records of it available again, without counting a delivery.
func (r *request) undoAcquisition(it *item) {
	r.manager.out.Hit("share/acquisition-undone")
	p := it.partition
	p.window.replace(func(s status) bool { return s.lock == r.lock }, status.undelivered)
	p.wakeAll()
	it.discardRecords()
	it.result.Acquired = nil
}

// discardRecords returns the buffers of a request whose session has closed. It cannot deliver them, and may wait for a
// read or a snapshot for longer than the broker runs.
func (r *request) discardRecords() {
	for i := range r.items {
		if it := &r.items[i]; it.partition != nil {
			it.discardRecords()
		}
	}
}

func (it *item) discardRecords() {
	it.partition.returnBuffers(it.held)
	it.held = nil
	it.result.Records = nil
}
