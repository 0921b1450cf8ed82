package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// desk is the active controller: what the member that leads the metadata log decides for all brokers. Nothing is decided on what is not
// committed: one round of decisions is under way at a time, and the next one begins when the image has everything that the log has.
//
//	requests --> queue --> round: decided together, on drafts --> appended --> committed, applied --> answers
type desk struct {
	controller *controller.Controller
	queue      []request
	round      round
	epoch      int32          // that the queue and what follows belong to; -1 while this broker decides nothing
	seen       []sighted      // by broker: when it was heard of last
	next       event.Time     // when the next of them may be missing; 0 before anybody has looked
	comeback   bool           // a broker was heard of whose directory has no vote
	before     event.NodeID   // who was the active controller before, as far as this broker knows
	leavers    []event.NodeID // want to stop, and others are to lead first
	tending    tending
}

func (d *desk) due() event.Time {
	if d.next == 0 {
		return event.Never
	}
	if d.round.open {
		return d.next
	}
	return min(d.next, d.tending.next)
}

// request is one that the active controller decides.
type request struct {
	from      event.NodeID    // the broker that asks
	requestID event.RequestID // of its question; of a front's request, where it is this broker
	front     event.Machine
	body      event.Body
}

// round is what is being committed: decisions that were made together, on the image that was committed before them. At
// most one round is open, so that a decision never rests on another one that might not be committed.
type round struct {
	open    bool
	revotes bool           // the voters change in it, and nothing else
	waiting []record.Batch // that the store had no room for yet
	end     int64          // offset behind its last record
	answers []answer
}

// answer is what is told when a round is committed.
type answer struct {
	request
	says event.Body
}

// roundSize is how many requests are decided in one round: no step may be long.
const roundSize = 64

// decide does the work of the active controller, if this broker is it.
func (h *home) decide(out *event.Buf) bool {
	d := &h.desk
	epoch, leads := h.log.Leads()
	if !leads {
		epoch = -1
	}
	if leads && mutant.Enabled(mutant.StaleController) {
		d.epoch = epoch
	}
	if epoch != d.epoch && !mutant.Enabled(mutant.StaleController) {
		h.handOver(epoch, event.CodeRequestTimedOut, "the active controller changed before this was committed: it may have been done, or not", out)
	}
	if !leads {
		return false
	}
	if d.round.open {
		return h.commit(out)
	}
	if h.image.Offset()+1 != h.log.End() || h.image.Epoch() != epoch {
		return false
	}
	draft, r := h.image, round{open: true, end: h.log.End()}
	note := func(records []metadata.Record) {
		draft = controller.Draft(draft, records)
		r.waiting = append(r.waiting, h.batches(records)...)
	}
	for _, change := range h.watch(out) {
		note(d.controller.Fence(draft, change.node, change.fence))
	}
	for _, n := range d.leavers {
		note(d.controller.Dismiss(draft, n))
	}
	d.leavers = nil
	if records := h.tend(draft, out); len(records) > 0 {
		note(records)
	}
	if len(r.waiting) == 0 && h.revote(out) {
		return true
	}
	n := min(len(d.queue), roundSize)
	if i := slices.IndexFunc(d.queue[:n], func(q request) bool { return changesVoters(q.body) }); i >= 0 {
		n = i
	}
	for _, q := range d.queue[:n] {
		records, says := h.decideOne(draft, &q, out)
		note(records)
		r.answers = append(r.answers, answer{q, says})
	}
	if n == 0 && len(r.waiting) == 0 {
		return false
	}
	if len(r.waiting) == 0 && len(h.quorum) > 1 {
		out.Hit("broker/refusals-committed") // what is refused may exist at another leader by now, unless this one still leads
		note([]metadata.Record{&metadata.NoOpRecord{}})
	}
	d.queue = slices.Delete(d.queue, 0, n)
	d.round = r
	return true
}

// handOver ends what was decided in an epoch that is over. Whether its last round will be committed, nobody knows yet; unless it is already: a
// leader that is no voter any more ends its epoch with that.
func (h *home) handOver(epoch int32, code event.Code, reason string, out *event.Buf) {
	d := &h.desk
	done := d.round.open && len(d.round.waiting) == 0 && h.log.Committed(d.epoch, d.round.end)
	for _, a := range d.round.answers {
		if done {
			h.tell(&a, d.round.end-1, out)
			continue
		}
		undo(a.says, code, reason)
		h.tell(&a, -1, out)
	}
	for _, q := range d.queue {
		h.decline(&q, out)
	}
	d.queue, d.round, d.seen, d.epoch, d.next, d.comeback = nil, round{}, nil, epoch, 0, false
	d.leavers, d.tending = nil, tending{}
	if h.phase == registering && !h.registrar.told {
		h.registrar.next = h.now
	}
}

// decideOne decides one request on the image given: its records, and its answer once they are committed.
func (h *home) decideOne(im *metadata.Image, q *request, out *event.Buf) ([]metadata.Record, event.Body) {
	c := h.desk.controller
	if h.store.Full() {
		if refusal := noRoomFor(q.body); refusal != nil {
			out.Hit("broker/creation-refused-full")
			return nil, refusal
		}
	}
	switch req := q.body.(type) {
	case *event.CreateTopics:
		return c.CreateTopics(im, req)
	case *event.DeleteTopics:
		return c.DeleteTopics(im, req)
	case *event.CreatePartitions:
		return c.CreatePartitions(im, req)
	case *event.AlterConfigs:
		return c.AlterConfigs(im, req)
	case *event.AutoCreate:
		return c.AutoCreate(im, req.Names)
	case *event.PIDRequest:
		records, block := c.ProducerIDs(im, q.from)
		return records, &block
	case *event.RegisterBroker:
		records, reply := c.Register(im, req)
		switch s := h.desk.sight(req.Broker, h.now); {
		case reply.Code == event.CodeNone:
			s.at, s.here, s.gone = h.now, true, false
		case reply.Code == event.CodeDuplicateBrokerRegistration && !h.rivals(s, req.Incarnation):
			reply.Code = event.CodeBrokerIDNotRegistered
		}
		return records, reply
	case *event.AlterPartition:
		return c.AlterPartition(im, req)
	case *event.AlterPartitionReassignments:
		return c.AlterPartitionReassignments(im, req)
	case *event.ElectLeaders:
		return c.ElectLeaders(im, req)
	case *event.UpdateFeatures:
		return c.UpdateFeatures(im, req)
	case *event.UnregisterBroker:
		return c.UnregisterBroker(im, req)
	case *event.AddVoter, *event.RemoveVoter: // revote does them
		return nil, &event.Decided{}
	case *event.DescribeQuorum:
		return nil, h.describeQuorum()
	}
	invariant.Violated("K-3: home decides no %T", q.body)
	return nil, nil
}

// commit goes on with the open round: it appends what there was no room for, and answers when the image has all of it.
func (h *home) commit(out *event.Buf) bool {
	r := &h.desk.round
	for len(r.waiting) > 0 {
		if !h.log.Append(r.waiting[0], out) {
			out.Hit("broker/metadata-no-room")
			return false
		}
		r.waiting, r.end = r.waiting[1:], h.log.End()
	}
	if h.image.Offset()+1 < r.end {
		return false
	}
	done := *r
	*r = round{}
	for i := range done.answers {
		h.tell(&done.answers[i], done.end-1, out)
	}
	return true
}

// tell answers a request whose records end at offset: to a front of this broker when the broker shows them, to another broker at once. Offset
// -1: nobody knows.
func (h *home) tell(a *answer, offset int64, out *event.Buf) {
	switch {
	case a.from == h.node && a.front == event.MetadataManager: // its own registration
		h.onRegistered(registeredUpTo(a.says, offset), out)
	case a.from == h.node:
		h.owed = append(h.owed, owed{job: job{from: a.front, requestID: a.requestID}, says: a.says, offset: offset})
	default:
		if r := registeredUpTo(a.says, offset); r != nil {
			out.Reply(a.requestID, r)
			return
		}
		out.Reply(a.requestID, &event.Forwarded{Offset: offset, Reply: a.says})
	}
}

// registeredUpTo is the answer to a registration whose records end at offset; nil for another answer.
func registeredUpTo(says event.Body, offset int64) *event.RegisterBrokerReply {
	r, ok := says.(*event.RegisterBrokerReply)
	if ok {
		r.Offset = offset
	}
	return r
}

// decline says that this broker is not the active controller: nothing was decided.
func (h *home) decline(q *request, out *event.Buf) {
	if q.from == h.node {
		if q.front != event.MetadataManager { // its registration is asked for again
			h.jobs = append(h.jobs, job{from: q.front, requestID: q.requestID, body: q.body, until: h.now + patience(q.body)})
		}
		return
	}
	if _, ok := q.body.(*event.RegisterBroker); ok {
		out.Reply(q.requestID, &event.RegisterBrokerReply{Code: event.CodeNotController, Epoch: -1})
		return
	}
	out.Reply(q.requestID, &event.Forwarded{Code: event.CodeNotController, Offset: -1})
}

// batches packs records into as few batches as hold them. Records that were decided for one request always fit into
// one, so that they are committed together or not at all; only a registration may take more.
func (h *home) batches(records []metadata.Record) []record.Batch {
	var out []record.Batch
	w := record.NewBuilder()
	for _, r := range records {
		value := metadata.Append(nil, r)
		if w.Count() > 0 && w.Size()+len(value)+recordOverhead > h.maxBatch {
			out = append(out, w.Build())
		}
		w.Add(h.wall, nil, value)
	}
	if w.Count() > 0 {
		out = append(out, w.Build())
	}
	return out
}

// recordOverhead is what a record takes in a batch beside its value, at most, in bytes.
const recordOverhead = 16
