package broker

import (
	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// activeController is the state that a broker keeps while it leads the metadata quorum. It decides requests in
// rounds, one round at a time, and starts a round only when the whole log is committed and applied.
//
//	requests --> queue --> round: decided on a draft image --> appended --> committed, applied --> responses
type activeController struct {
	controller     *controller.Controller
	rejecter       *controller.Controller // for failRequest, since a task may be using controller
	task           taskSlot               // a decision of the open round, or an unfinished one of an earlier epoch
	wall           int64                  // the controller's clock, which stands still during a task
	guard          *acl.Guard             // nil if ACLs are not enforced
	queue          []request
	round          round
	epoch          int32             // quorum epoch that this state belongs to; -1 if not the leader
	sessions       []brokerSession   // sorted by node ID
	nextExpiry     event.Time        // earliest session expiry; 0 before the first check
	graceEnds      event.Time        // when a link report that was ignored begins to count; set with nextExpiry
	checkVoters    bool              // a heartbeat came from a broker whose directory is not a voter
	previous       event.NodeID      // the previous active controller, if known
	shutdowns      []shutdownRequest // brokers whose controlled shutdown starts in the next round
	rebalancer     rebalancer
	links          linkState
	trash          trashExpiry
	healing        healing
	uncleanChecked *metadata.Image // the last image that was searched for unclean elections
	growthChecked  *metadata.Image // the last image that was searched for internal topics with too few replicas
}

// nextDeadline returns when the next round has work that depends on the time. An open round must commit first.
func (ac *activeController) nextDeadline() event.Time {
	switch {
	case ac.round.open || ac.task.isBusy():
		return event.Never
	case ac.nextExpiry == 0:
		return ac.trash.deadline()
	}
	return min(ac.nextExpiry, ac.graceEnds, ac.rebalancer.next, ac.trash.deadline())
}

// request is a request queued at the active controller.
type request struct {
	from      event.NodeID    // the requesting broker
	requestID event.RequestID // ID of the inter-broker request, or of the local request
	origin    event.Machine
	client    *event.Identity // nil for a broker's own request
	body      event.Body
}

// round is a group of decisions that are committed together. At most one round is open, so no decision depends on an
// earlier round that might fail to commit.
type round struct {
	open        bool
	voterChange bool           // the round consists of a single voter change
	waiting     []record.Batch // batches not yet appended
	end         int64          // log end offset after the last appended batch
	responses   []response
	progressAt  event.Time // when it began, made its last decision or last appended a batch

	// While the round makes its decisions (controller_round.go):
	draft        *metadata.Image // includes the records so far; nil afterwards
	stage        roundStage
	paused       bool // it has waited for a task
	fencings     []fencingChange
	diskFailures []*event.BrokerHeartbeat
}

// response is held until its round is committed.
type response struct {
	request
	reply event.ControllerReply
}

// runController starts or advances a round if this broker is the active controller. It reports whether it made
// progress.
func (mm *metadataManager) runController(out *event.Buf) bool {
	d := &mm.active
	epoch, leads := mm.log.Leads()
	if !leads {
		epoch = -1
	}
	epochChanged := epoch != d.epoch
	if mutant.Enabled(mutant.StaleController) {
		epochChanged = false
		if leads {
			d.epoch = epoch
		}
	}
	if epochChanged {
		mm.resetController(epoch, event.CodeRequestTimedOut,
			"the active controller changed before the request was committed; it may still take effect", out)
	}
	d.task.collect(out)
	if !leads {
		return false
	}
	mm.passOnReport()
	switch {
	case d.task.isBusy():
		return false
	case d.round.draft != nil:
		return mm.decideRound(out)
	case d.round.open:
		return mm.commitRound(out)
	case mm.image.Offset()+1 != mm.log.End() || mm.image.Epoch() != epoch:
		return false
	}
	d.round = round{open: true, draft: mm.image, end: mm.log.End(), progressAt: mm.now}
	return mm.decideRound(out)
}

// resetController discards the state of the previous epoch. Requests in the open round fail with code, because their
// outcome is unknown, unless the round is already committed, as when a leader resigns after removing itself from the
// voters.
func (mm *metadataManager) resetController(epoch int32, code event.Code, reason string, out *event.Buf) {
	d := &mm.active
	done := d.round.open && len(d.round.waiting) == 0 && d.round.draft == nil &&
		mm.log.Committed(d.epoch, d.round.end)
	for _, a := range d.round.responses {
		if done {
			mm.respond(&a, d.round.end-1, out)
			continue
		}
		a.reply.Fail(event.Failure{Code: code, Reason: reason})
		mm.respond(&a, -1, out)
	}
	for _, q := range d.queue {
		mm.rejectNotController(&q, out)
	}
	d.queue, d.round, d.sessions, d.epoch, d.nextExpiry, d.checkVoters = nil, round{}, nil, epoch, 0, false
	d.shutdowns, d.rebalancer, d.links, d.trash = nil, rebalancer{}, linkState{}, trashExpiry{}
	d.healing, d.task.then = healing{}, nil
	if mm.phase == registering && !mm.registration.committed {
		mm.registration.next = mm.now
	}
}

// screen returns q with the part of its body that im allows its client, which is nil if there is none.
func (mm *metadataManager) screen(im *metadata.Image, q request, out *event.Buf) (request, acl.Decision) {
	if q.client == nil {
		return q, acl.Decision{}
	}
	d := mm.active.guard.Screen(im, q.client, q.body.(event.Request), out)
	q.body = nil
	if d.Request != nil {
		q.body = d.Request
	}
	return q, d
}

// prepareRequest returns the response to a request that needs the state of the quorum or of the disk. For any other, it
// completes q for decideOnImage and returns nil.
func (mm *metadataManager) prepareRequest(q *request, out *event.Buf) event.ControllerReply {
	if req, ok := q.body.(event.Rejectable); ok && req.Descriptor().NeedsSpace && mm.store.Full() {
		out.Hit("broker/creation-refused-full")
		return req.ErrorReply(event.Failure{
			Code:   event.CodeKafkaStorageError, // retriable (DISK7)
			Reason: "the file system of the data directory is full; nothing was created",
		}).(event.ControllerReply)
	}
	switch req := q.body.(type) {
	case *event.DeleteTopics:
		if q.client != nil {
			named := *req // A task of an earlier epoch may still read req.
			named.Principal = q.client.Principal
			q.body = &named
		}
	case *event.AddVoter, *event.RemoveVoter: // applied by startVoterChange
		return &event.AdminReply{}
	case *event.DescribeQuorum:
		return mm.describeQuorum()
	}
	return nil
}

// decideOnImage decides one request against im. It returns the records to append and the response to send once they are
// committed.
func decideOnImage(
	c *controller.Controller, im *metadata.Image, q *request, out *event.Buf,
) ([]metadata.Record, event.ControllerReply) {
	if req, ok := q.body.(*event.RegisterBroker); ok {
		out.Touch(2 * controller.ScanCost(im)) // for lost replicas, and for partitions that it can lead
		return c.Register(im, req)
	}
	records, reply := c.Decide(im, q.from, q.body)
	if reply == nil {
		invariant.Violated("K-3: no controller handler for %T", q.body)
	}
	return records, reply
}

// noteDecision updates the session of a broker that has tried to register, and reports any other result of
// decideOnImage to the observer.
func (mm *metadataManager) noteDecision(
	im *metadata.Image, q *request, records []metadata.Record, reply event.ControllerReply, out *event.Buf,
) {
	req, registers := q.body.(*event.RegisterBroker)
	if !registers {
		if o, ok := out.Observer.(DecisionObserver); ok {
			o.Decided(im, q.body, records, reply)
		}
		return
	}
	switch s, r := mm.active.session(req.Broker, mm.now), reply.(*event.RegisterBrokerReply); {
	case r.Code == event.CodeNone:
		s.lastSeen, s.contacted, s.gone = mm.now, true, false
		s.unreachable, s.linksCountFrom = nil, mm.now+mm.times.linkGrace
		s.metadata = metadataProgress{}
	case r.Code == event.CodeDuplicateBrokerRegistration && !mm.confirmDuplicate(s, req.Incarnation):
		r.Code = event.CodeBrokerIDNotRegistered
	}
}

// DecisionObserver is an event.Observer that also sees the decisions of the controller.
type DecisionObserver interface {
	// Decided is called when the controller has decided a request that depends only on im. It will append records.
	Decided(im *metadata.Image, request event.Body, records []metadata.Record, reply event.Body)
}

// commitRound appends the open round's remaining batches, and sends its responses once the image includes them all.
func (mm *metadataManager) commitRound(out *event.Buf) bool {
	r := &mm.active.round
	for len(r.waiting) > 0 {
		if !mm.log.Append(r.waiting[0], out) {
			out.Hit("broker/metadata-no-space")
			return mm.resignIfDiskHangs(out)
		}
		r.waiting, r.end = r.waiting[1:], mm.log.End()
		r.progressAt = mm.now
		mm.moreWork = true // If this is the turn's last poll, only another one serves the parked fetches.
	}
	if mm.image.Offset()+1 < r.end {
		return false
	}
	done := *r
	*r = round{}
	for i := range done.responses {
		mm.respond(&done.responses[i], done.end-1, out)
	}
	return true
}

// resignIfDiskHangs lets another voter lead if the open round cannot be appended because the metadata disk hangs, and
// reports whether it did. Until the journal fills up, the other voters commit without this one's disk.
func (mm *metadataManager) resignIfDiskHangs(out *event.Buf) bool {
	if mm.now < mm.resignationTime() {
		return false
	}
	out.Hit("broker/hung-controller-resigns")
	mm.log.Resign(mm.now, out)
	return true
}

// resignationTime returns when resignIfDiskHangs resigns unless the open round makes progress, or Never.
func (mm *metadataManager) resignationTime() event.Time {
	r := &mm.active.round
	if len(r.waiting) == 0 || r.draft != nil || len(mm.log.Voters()) < 3 || mm.store.Full() {
		return event.Never
	}
	return min(r.progressAt, mm.store.StalledSince()) + mm.times.stall
}

// respond sends the response to a request whose last record is at offset (-1 if none or unknown). A remote broker
// gets it immediately; a local router gets it once that offset is published.
func (mm *metadataManager) respond(a *response, offset int64, out *event.Buf) {
	switch _, registration := a.body.(*event.RegisterBroker); {
	case a.from == mm.node && registration:
		mm.onRegistered(asRegistrationReply(a.reply, offset), out)
	case a.from == mm.node:
		mm.held = append(mm.held, heldResponse{
			localRequest: localRequest{from: a.origin, requestID: a.requestID}, reply: a.reply, offset: offset,
		})
	default:
		if r := asRegistrationReply(a.reply, offset); r != nil {
			out.Reply(a.requestID, r)
			return
		}
		out.Reply(a.requestID, &event.Forwarded{Offset: offset, Reply: a.reply})
	}
}

// asRegistrationReply returns reply with its Offset set if it is a registration response, and nil otherwise.
func asRegistrationReply(reply event.Body, offset int64) *event.RegisterBrokerReply {
	r, ok := reply.(*event.RegisterBrokerReply)
	if ok {
		r.Offset = offset
	}
	return r
}

// rejectNotController handles a request that was not processed because this broker is not the active controller.
// Local requests are queued for retry; remote ones get NOT_CONTROLLER.
func (mm *metadataManager) rejectNotController(q *request, out *event.Buf) {
	if q.from == mm.node {
		if q.origin != event.MetadataManager { // registration and eviction have their own retries
			mm.submit(q.origin, q.requestID, q.client, q.body.(event.Request))
		}
		return
	}
	if _, ok := q.body.(*event.RegisterBroker); ok {
		out.Reply(q.requestID, &event.RegisterBrokerReply{Code: event.CodeNotController, Epoch: -1})
		return
	}
	out.Reply(q.requestID, &event.Forwarded{Code: event.CodeNotController, Offset: -1})
}

func (mm *metadataManager) buildBatches(records []metadata.Record) []record.Batch {
	return packRecords(records, mm.wall, mm.maxBatch)
}

// packRecords packs records into as few batches of maxBatch bytes as possible. The records of one request always fit in
// one batch and so commit atomically; only a registration may need more.
func packRecords(records []metadata.Record, wall int64, maxBatch int) []record.Batch {
	var out []record.Batch
	w := record.NewBuilder()
	value := make([]byte, 0, 256)
	for _, r := range records {
		value = metadata.Append(value[:0], r)
		if w.Count() > 0 && w.Size()+len(value)+recordOverhead > maxBatch {
			out = append(out, w.Build())
		}
		w.Add(wall, nil, value)
	}
	if w.Count() > 0 {
		out = append(out, w.Build())
	}
	return out
}

// recordOverhead is the maximum encoded size of a record excluding its value, in bytes.
const recordOverhead = 16
