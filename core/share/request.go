package share

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// commitTimeout is how long a request waits for its snapshots, once it has stopped acquiring.
const commitTimeout = 5 * event.Second

// request is a ShareFetch in progress. It applies its acknowledgements, acquires records from one partition at a time,
// and then waits until the changes are committed. Both kinds of change usually share one snapshot.
type request struct {
	*session
	task
	req     *event.ShareFetch
	respond func(event.Body)
	items   []item // sorted by partition
	lock    *lock

	deadline       event.Time // of acquiring, and then of committing
	committing     bool
	reading        bool
	cursor, reads  int
	records, bytes int64 // acquired so far
	isolated       bool  // has records that must be delivered without others
}

// item is one partition of a request.
type item struct {
	event.ShareFetchResult
	p       *partition // nil if the request cannot use it
	held    []*event.Buffer
	next    int64 // lowest offset that may still be acquired; noEnd for none
	version int64 // the snapshot that the response waits for

	listed, acked, unsaved bool
}

func (m *Manager) serve(req *event.ShareFetch, conn event.ConnID, respond func(event.Body)) {
	s, f := m.session(req, conn)
	if s == nil {
		respond(req.ErrorReply(f))
		return
	}
	r := &request{
		session: s, req: req, respond: respond, lock: &lock{s, event.Never}, deadline: m.now + req.Descriptor().Timeout,
	}
	m.startTask(&r.task, r.advance)
	listed := make(map[event.TP]bool, len(req.Partitions))
	for i := range req.Partitions {
		r.addListed(&req.Partitions[i])
		listed[req.Partitions[i].TP] = true
	}
	for _, tp := range req.Forgotten {
		delete(s.fetched, tp)
	}
	m.resize(&s.size, sessionSize+len(s.name)+len(s.member)+itemSize*len(s.fetched))
	if req.Epoch == event.EpochLeave {
		s.close()
	} else if req.MaxRecords > 0 {
		for _, tp := range slices.SortedFunc(maps.Keys(s.fetched), event.TP.Compare) {
			if !listed[tp] {
				r.addItem(tp)
			}
		}
		s.setFetching(r)
		r.cursor = s.turn
		s.turn++
	}
	slices.SortFunc(r.items, func(a, b item) int { return a.TP.Compare(b.TP) })
}

// addItem adds a partition. The result is valid until the next call.
func (r *request) addItem(tp event.TP) *item {
	r.items = append(r.items, item{ShareFetchResult: event.ShareFetchResult{TP: tp, Leader: event.UnknownLeader()}})
	x := &r.items[len(r.items)-1]
	if r.check(x) && (!r.req.AcknowledgeOnly || r.partitions[tp] != nil) {
		x.p = r.partition(tp)
		x.p.requests = append(x.p.requests, r)
		if !x.p.loaded() {
			r.wake(&x.p.task)
		}
	}
	return x
}

// addListed adds a partition that the request names, and applies its acknowledgements.
func (r *request) addListed(part *event.ShareFetchPartition) {
	x := r.addItem(part.TP)
	loaded := x.p != nil && x.p.loaded()
	x.listed = true
	if !r.req.AcknowledgeOnly && !r.fetched[x.TP] {
		// An operator may have changed the start offset since the last consumer left. A save detects that.
		r.fetched[x.TP], x.unsaved = true, loaded
	}
	switch {
	case len(part.Acks) == 0 && part.Invalid == "":
	case x.Code != event.CodeNone:
		x.Ack.Code = x.Code
	case part.Invalid != "":
		x.Ack = event.Failure{Code: event.CodeInvalidRequest, Reason: part.Invalid}
	case !loaded:
		x.Ack = failure(event.CodeInvalidRecordState, "This leader has not delivered records to the member.")
	default:
		x.Ack = x.p.acknowledge(r.session, part.Acks)
		if x.Ack.Code == event.CodeNone {
			x.acked, x.unsaved = true, true
		}
	}
}

// check reports whether the client may use a partition here, and otherwise sets its error.
func (r *request) check(x *item) bool {
	t := r.image.Topic(x.TP.Topic)
	if t == nil {
		x.Code = event.CodeUnknownTopicID
		return false
	}
	switch p, code := t.Partition(x.TP.Partition), r.guard.CheckShareFetch(r.image, r.req, t.Name, r.out); {
	case code != event.CodeNone:
		x.Code = code
	case p == nil:
		x.Code = event.CodeUnknownTopicOrPartition
	case p.Leader != r.cfg.Node:
		x.Code = event.CodeNotLeaderOrFollower
		if p.Leader >= 0 {
			x.Leader = event.Leader{Node: p.Leader, Epoch: p.LeaderEpoch}
		}
	case x.p != nil && x.p.malformed:
		x.Code = event.CodeKafkaStorageError
	}
	return x.Code == event.CodeNone
}

// advance is the request's task.
func (r *request) advance() event.Time {
	acquiring := !r.committing && r.fetching == r && !r.satisfied()
	if r.reading || acquiring && r.startRead() {
		return event.Never
	}
	pending := false
	for i := range r.items {
		x := &r.items[i]
		if x.unsaved {
			x.version, x.unsaved = x.p.save(), false
			if mutant.Enabled(mutant.ShareRespondsEarly) {
				x.version = 0
			}
		}
		pending = pending || x.p != nil && !x.p.dropped && x.p.committed < x.version
	}
	if acquiring && r.now < r.deadline && r.shouldWait() {
		return r.deadline
	}
	if !r.committing {
		r.committing, r.deadline = true, r.now+commitTimeout
	}
	if pending && r.now < r.deadline {
		return r.deadline
	}
	r.finish()
	return event.Never
}

// shouldWait reports whether to wait for more records. A client that must turn to another leader is told at once.
func (r *request) shouldWait() bool {
	usable, loading := false, false
	for i := range r.items {
		x := &r.items[i]
		if x.Leader.Node >= 0 || x.p != nil && x.p.dropped {
			return false
		}
		if x.Code == event.CodeNone && r.fetched[x.TP] {
			usable, loading = true, loading || !x.p.loaded()
		}
	}
	return usable && (r.bytes < int64(r.req.MinBytes) || loading && r.bytes == 0)
}

// finish responds, without the changes that are not known to be committed (SG-2, SG-3).
func (r *request) finish() {
	reply := &event.ShareFetchReply{LockMs: r.lockMs}
	r.lock.expires = r.now + r.lockDuration()
	if mutant.Enabled(mutant.ShareLockShort) {
		r.lock.expires = r.now + r.lockDuration()/8
	}
	for i := range r.items {
		x := &r.items[i]
		if x.p != nil {
			r.settle(x)
		}
		if x.listed || x.Code != event.CodeNone || len(x.Acquired) > 0 {
			reply.Partitions, reply.Held = append(reply.Partitions, x.ShareFetchResult), append(reply.Held, x.held...)
		}
	}
	if r.fetching == r {
		r.fetching = nil
	}
	r.stopTask(&r.task)
	r.respond(reply)
}

// discardRecords returns the buffers of a request whose session has closed. It cannot deliver them, and may wait for a
// read or a snapshot for longer than the broker runs.
func (r *request) discardRecords() {
	for i := range r.items {
		if x := &r.items[i]; x.p != nil {
			x.p.returnBuffers(x.held)
			x.Records, x.held = nil, nil
		}
	}
}

// settle completes the result of x, and detaches the request from its partition.
func (r *request) settle(x *item) {
	p := x.p
	p.requests, p.usedAt = slices.DeleteFunc(p.requests, func(other *request) bool { return other == r }), r.now
	r.wake(&p.task)
	committed := p.committed >= x.version
	if usable := r.check(x) && committed && !p.dropped && !r.closed; !usable && len(x.Acquired) > 0 {
		r.out.Hit("share/acquisition-undone")
		p.replace(func(s status) bool { return s.lock == r.lock }, status.undelivered)
		p.notify()
		p.returnBuffers(x.held)
		x.Records, x.Acquired, x.held = nil, nil, nil
	}
	switch {
	case !x.acked || committed:
	case p.dropped:
		x.Ack.Code = cmp.Or(x.Code, event.CodeNotLeaderOrFollower)
	default:
		x.Ack = failure(event.CodeRequestTimedOut, "The group's coordinator has not stored the acknowledgements yet.")
	}
}
