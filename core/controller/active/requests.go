package active

import (
	"slices"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

// Request is a request to the active controller. Its body and client must not change after it is submitted.
type Request struct {
	From   event.NodeID    // the requesting broker
	Origin event.Machine   // the requesting state machine, if From is the local broker
	ID     event.RequestID // the ID of the inter-broker request, or of the local request
	Client *event.Identity // nil for a broker's own request, which needs no authorization
	Body   event.Body

	resumed bool // It has waited for handovers once.
}

// MaxQueued limits the queue of requests, which does not drain while the metadata disk is full or hangs.
const MaxQueued = 4096

// roundSize limits the requests per round.
const roundSize = 64

// Submit queues q for the next round. Unless q is canceled, it leads to one call of Owner.Respond or Owner.Reject,
// possibly before Submit returns. It is rejected if the local broker does not lead, or if MaxQueued requests wait.
func (c *Controller) Submit(in Input, q Request, out *event.Buf) {
	c.setInput(in)
	_, describesQuorum := q.Body.(*event.DescribeQuorum)
	switch {
	case !c.leads() || c.Queued() >= MaxQueued:
		c.owner.Reject(q, out)
	case describesQuorum && !c.epoch.round.voterChange:
		// DescribeQuorum needs no round. It waits only for a voter change, because operators act on the voters in it.
		c.owner.Respond(q, c.describeQuorum(), -1, out)
	case changesVoters(q) && (c.epoch.round.voterChange || slices.ContainsFunc(c.epoch.queue, changesVoters)):
		c.owner.Respond(q, &event.AdminReply{
			Code:   event.CodeRequestTimedOut,
			Reason: "another voter change is in progress; retry after it is committed",
		}, -1, out)
	default:
		c.epoch.queue = append(c.epoch.queue, q)
	}
}

// SubmitRegistration is Submit for the registration of the local broker, which must lead. A full queue does not reject
// it, because the broker has only one at a time.
func (c *Controller) SubmitRegistration(in Input, id event.RequestID, req *event.RegisterBroker) {
	c.setInput(in)
	c.requireLeader("SubmitRegistration")
	c.epoch.queue = append(c.epoch.queue, Request{From: c.node, Origin: event.MetadataManager, ID: id, Body: req})
}

// Queued returns the number of requests that have not been decided.
func (c *Controller) Queued() int { return len(c.epoch.queue) }

// Cancel drops a request of the local broker without a response, unless it has been decided.
func (c *Controller) Cancel(origin event.Machine, id event.RequestID) {
	matches := func(q Request) bool { return q.From == c.node && q.Origin == origin && q.ID == id }
	c.epoch.queue = slices.DeleteFunc(c.epoch.queue, matches)
	c.epoch.parked = slices.DeleteFunc(c.epoch.parked, func(x parkedRequest) bool { return matches(x.request) })
}

// ErrorReply returns a response to q that has failed with f. It decides q only to obtain a response with the right
// items, and discards the records. The local broker need not lead.
func (c *Controller) ErrorReply(in Input, q Request, f event.Failure, out *event.Buf) event.ControllerReply {
	c.setInput(in)
	reply := c.prepareRequest(&q, out)
	if reply == nil {
		var records []metadata.Record
		records, reply = decideOnImage(c.errorDecider, in.Image, q, out)
		c.noteDecision(in.Image, q, records, reply, out)
	}
	reply.Fail(f)
	return reply
}

// decideRequest decides the part of the first queued request that the draft allows, and reports whether there was one.
// The router has screened the request, but its image may predate a revocation. The request stays in the queue until it
// is decided, so that a cancellation or a change of the controller finds it there.
func (c *Controller) decideRequest(out *event.Buf) bool {
	e := &c.epoch
	if len(e.queue) == 0 || changesVoters(e.queue[0]) || c.isRoundFull() {
		return false
	}
	queued, im := e.queue[0], e.round.draft
	allowed, screened := c.screen(im, queued, out)
	if allowed.Body == nil {
		c.holdResponse(screened.Reply.(event.ControllerReply)) // A router forwards only requests that have a rule.
		return true
	}
	reply := c.prepareRequest(&allowed, out)
	if reply == nil {
		reply = c.refuseCopy(im, allowed, out)
	}
	var decided []metadata.Record
	var waiting []event.TP
	finish := func(records []metadata.Record, out *event.Buf) {
		if allowed.Client != nil {
			screened.Finish(reply)
			c.guard.AuditChange(im, allowed.Client, allowed.Body, records, out)
		}
		if len(waiting) > 0 {
			c.park(reply, waiting)
		} else {
			c.holdResponse(reply)
		}
	}
	if reply != nil {
		finish(nil, out)
		return true
	}
	c.decide(decision{
		newPartitions: requestedPartitions(allowed.Body),
		decide: func(im *metadata.Image, notes *event.Buf) (records []metadata.Record) {
			decided, reply = decideOnImage(c.decider, im, allowed, notes)
			records, waiting = planRequest(im, allowed.Body, decided)
			return records
		},
		accept: func(records []metadata.Record, out *event.Buf) bool {
			if len(e.queue) == 0 || e.queue[0] != queued { // The request was canceled during the task.
				return false
			}
			c.noteDecision(im, allowed, decided, reply, out)
			finish(records, out)
			return true
		},
	}, out)
	return true
}

// isRoundFull reports whether the open round takes no more requests. Sessions are checked only between rounds, so a
// round with slow decisions ends early.
func (c *Controller) isRoundFull() bool {
	r := &c.epoch.round
	return len(r.responses) >= roundSize || len(r.responses) > 0 && c.in.Now >= r.progressAt+c.cfg.HeartbeatInterval
}

// holdResponse moves the first queued request to the open round, which sends reply once it is committed.
func (c *Controller) holdResponse(reply event.ControllerReply) {
	e := &c.epoch
	e.round.responses = append(e.round.responses, response{e.queue[0], reply})
	e.queue = slices.Delete(e.queue, 0, 1)
}

// screen returns q with the part of its body that im allows its client, which is nil if there is none.
func (c *Controller) screen(im *metadata.Image, q Request, out *event.Buf) (Request, acl.Decision) {
	if q.Client == nil {
		return q, acl.Decision{}
	}
	screened := c.guard.Screen(im, q.Client, q.Body.(event.Request), out)
	q.Body = screened.Request
	return q, screened
}

// needsSpace reports whether a full disk prevents req. The first group must be able to join even then.
func needsSpace(req event.Rejectable) bool {
	if create, ok := req.(*event.AutoCreate); ok && len(create.Names) == 1 {
		return !metadata.IsCoordinatorTopic(create.Names[0])
	}
	return req.Descriptor().NeedsSpace
}

// prepareRequest returns the response to a request that needs the state of the quorum or of the disk. For any other, it
// completes q for decideOnImage and returns nil.
func (c *Controller) prepareRequest(q *Request, out *event.Buf) event.ControllerReply {
	if req, ok := q.Body.(event.Rejectable); ok && c.in.Local.DiskFull && needsSpace(req) {
		out.Hit("broker/creation-refused-full")
		return req.ErrorReply(event.Failure{
			Code:   event.CodeKafkaStorageError, // Clients retry this error (DISK7).
			Reason: "the file system of the data directory is full; nothing was created",
		}).(event.ControllerReply)
	}
	switch req := q.Body.(type) {
	case *event.DeleteTopics:
		if q.Client != nil {
			named := *req // A task of an earlier epoch may still read req.
			named.Principal = q.Client.Principal
			q.Body = &named
		}
	case *event.AlterPartitionReassignments:
		q.Body = c.markDamagedLeaders(req)
	case *event.AddVoter, *event.RemoveVoter: // Only ErrorReply gets here, because startVoterChange decides these.
		return &event.AdminReply{}
	case *event.DescribeQuorum:
		return c.describeQuorum()
	}
	return nil
}

// decideOnImage decides one request against im. It returns the records to append and the response to send once they are
// committed.
func decideOnImage(
	decider *controller.Controller, im *metadata.Image, q Request, out *event.Buf,
) ([]metadata.Record, event.ControllerReply) {
	if req, ok := q.Body.(*event.RegisterBroker); ok {
		// One scan finds the broker's lost replicas, and another the partitions that it can lead.
		out.Touch(2 * controller.ScanCost(im))
		return decider.Register(im, req)
	}
	records, reply := decider.Decide(im, q.From, q.Body)
	if reply == nil {
		invariant.Violated("AC-4: no controller handler for %T", q.Body)
	}
	return records, reply
}

// noteDecision updates the session of a broker that has tried to register, and reports any other result of
// decideOnImage to the observer.
func (c *Controller) noteDecision(
	im *metadata.Image, q Request, records []metadata.Record, reply event.ControllerReply, out *event.Buf,
) {
	if req, ok := q.Body.(*event.RegisterBroker); ok {
		c.noteRegistration(req, reply.(*event.RegisterBrokerReply))
	} else if o, ok := out.Observer.(DecisionObserver); ok {
		o.Decided(im, q.Body, records, reply)
	}
}

// requestedPartitions returns about how many partitions a request may create.
func requestedPartitions(body event.Body) (n int) {
	switch req := body.(type) {
	case *event.CreateTopics:
		for i := range req.Topics {
			n += max(int(req.Topics[i].Partitions), len(req.Topics[i].Assignment), 1)
		}
	case *event.CreatePartitions:
		for i := range req.Topics {
			n += max(int(req.Topics[i].Count), 0)
		}
	case *event.CreateMirrorTopic:
		n = max(int(req.Partitions), 0)
	}
	return n
}
