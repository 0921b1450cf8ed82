package active

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// parkedRequest is a request that waits for the handovers that it has begun. They end within two rebalance intervals.
type parkedRequest struct {
	request Request
	// election is the response to a preferred election, as if all its handovers had succeeded. It is nil for a
	// reassignment, which has had no other effect and is decided again.
	election *event.ElectLeadersReply
	waiting  []event.TP
}

// maxParked limits the parked requests. Further ones begin their handovers, and fail with a retriable error.
const maxParked = 256

// withHandovers returns the records of a planned decision on im, with a handover in place of each election.
func withHandovers(im *metadata.Image, records []metadata.Record) []metadata.Record {
	handovers, rest, _ := controller.PlanHandovers(im, records)
	return append(rest, handovers...)
}

// planRequest returns the records to append in place of those that decide a request, and the partitions for whose
// handovers the request must then wait. A reassignment replaces a leader only by dropping a replica that an earlier
// one has added.
func planRequest(im *metadata.Image, body event.Body, records []metadata.Record) ([]metadata.Record, []event.TP) {
	switch body.(type) {
	case *event.ElectLeaders:
		handovers, rest, waiting := controller.PlanHandovers(im, records)
		return append(rest, handovers...), waiting
	case *event.AlterPartitionReassignments:
		if handovers, _, waiting := controller.PlanHandovers(im, records); len(waiting) > 0 {
			return handovers, waiting
		}
	}
	return records, nil
}

// park makes the first queued request, which has been decided with the given reply, wait for handovers. A type of
// request that can wait must use peer.HandoverLane.
func (c *Controller) park(reply event.ControllerReply, waiting []event.TP) {
	e := &c.epoch
	q := e.queue[0]
	if q.resumed || len(e.parked) == maxParked {
		reply.Fail(event.Failure{
			Code:   event.CodeRequestTimedOut,
			Reason: "a leader is still handing over to its successor; retry the request",
		})
		c.holdResponse(reply)
		return
	}
	election, _ := reply.(*event.ElectLeadersReply)
	e.parked = append(e.parked, parkedRequest{request: q, election: election, waiting: waiting})
	e.queue = slices.Delete(e.queue, 0, 1)
}

// resumeParked continues the requests whose handovers have ended.
func (c *Controller) resumeParked() {
	e := &c.epoch
	im := e.round.draft
	var still []parkedRequest
	for _, x := range e.parked {
		for len(x.waiting) > 0 && !isHandingOver(im, x.waiting[0]) {
			x.waiting = x.waiting[1:]
		}
		switch {
		case len(x.waiting) > 0:
			still = append(still, x)
		case x.election != nil:
			controller.ConfirmElections(im, x.election)
			e.round.responses = append(e.round.responses, response{x.request, x.election})
		default:
			x.request.resumed = true
			e.queue = append(e.queue, x.request)
		}
	}
	e.parked = still
}

func isHandingOver(im *metadata.Image, tp event.TP) bool {
	_, p := im.StoredPartition(tp)
	return p != nil && p.Handover.Pending
}

// failParked ends the parked requests of an epoch that is over. The next controller continues their handovers.
func (c *Controller) failParked(parked []parkedRequest, f event.Failure, out *event.Buf) {
	for _, x := range parked {
		out.Hit("controller/parked-request-failed")
		if x.election == nil {
			c.owner.Reject(x.request, out)
			continue
		}
		x.election.Fail(f)
		c.owner.Respond(x.request, x.election, -1, out)
	}
}
