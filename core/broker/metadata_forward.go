package broker

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// localRequest is a controller request from a local router or shard.
type job struct {
	from      event.Machine
	requestID event.RequestID
	body      event.Body
	next      event.Time // earliest time of the next attempt
	until     event.Time // when the request times out
}

// forwardedRequest is a local request that was sent to a remote controller.
type errand struct {
	job
	seq uint64 // sequence number of the Forward request
}

// heldResponse is a committed result that is withheld until the metadata up to offset is published locally (K-3).
type owed struct {
	job
	says   event.Body
	offset int64
}

// submit queues a local request for the active controller. A request with a zero timeout is still attempted, although
// the router responds to it immediately.
func (h *home) submit(from event.Machine, t event.RequestID, req event.Request) {
	d := req.Descriptor()
	timeout := min(cmp.Or(d.ControllerTimeout, d.Timeout, event.DefaultTimeout), event.DefaultTimeout)
	h.jobs = append(h.jobs, job{from: from, requestID: t, body: req, until: h.now + timeout})
}

// forwardPending passes each pending request that is due to the local or remote active controller, and fails those
// that have timed out.
func (h *home) forward(out *event.Buf) bool {
	h.recall(out)
	_, leads := h.log.Leads()
	leader := h.log.Leader().Node
	n := len(h.jobs)
	h.jobs = slices.DeleteFunc(h.jobs, func(j job) bool {
		switch {
		case h.now >= j.until:
			h.giveUp(j, event.CodeRequestTimedOut, "no controller is active: most of the metadata quorum cannot be reached", out)
		case h.now < j.next || !leads && leader == event.NoNode:
			return false
		case leads:
			h.onRequest(request{from: h.node, front: j.from, requestID: j.requestID, body: j.body}, out)
		default:
			out.Hit("broker/forwarded")
			h.errands = append(h.errands, errand{job: j, seq: h.log.Ask(leader, &event.Forward{Broker: h.node, Request: j.body}, out)})
		}
		return true
	})
	return len(h.jobs) < n
}

// expireForwarded fails forwarded requests that have timed out. A hung controller's connection can stay open
// indefinitely, and without this an ISR change sent to it would never be retried.
func (h *home) recall(out *event.Buf) {
	h.errands = slices.DeleteFunc(h.errands, func(e errand) bool {
		if h.now < e.until {
			return false
		}
		out.Hit("broker/errand-recalled")
		h.giveUp(e.job, event.CodeRequestTimedOut, unanswered, out)
		return true
	})
}

// cancelRequest drops a request whose client has disconnected. Retrying it could overwrite a newer change that the
// client has since made through another connection.
func (h *home) forget(front event.Machine, t event.RequestID, out *event.Buf) {
	left := func(j *job) bool { return j.from == front && j.requestID == t }
	n := len(h.jobs) + len(h.errands) + len(h.desk.queue)
	h.jobs = slices.DeleteFunc(h.jobs, func(j job) bool { return left(&j) })
	h.errands = slices.DeleteFunc(h.errands, func(e errand) bool { return left(&e.job) })
	h.desk.queue = slices.DeleteFunc(h.desk.queue, func(q request) bool { return q.from == h.node && q.front == front && q.requestID == t })
	if len(h.jobs)+len(h.errands)+len(h.desk.queue) < n {
		out.Hit("broker/errand-forgotten")
	}
}

const unanswered = "the active controller did not answer: it may have been done, or not"

// failRequest sends an error response for a request whose outcome may be unknown. It decides the request locally only
// to obtain a response with the right items, and discards the records.
func (h *home) giveUp(j job, code event.Code, reason string, out *event.Buf) {
	out.Hit("broker/decision-refused")
	_, says := h.decideOne(h.image, &request{from: h.node, body: j.body}, out)
	says.Fail(event.Failure{Code: code, Reason: reason})
	out.SendMachine(j.from, j.requestID, says)
}

// onPeerRequest handles a request from another broker.
func (h *home) onQuestion(ev *event.Event, out *event.Buf) {
	// A broker that is stopped while its store is opening has no directory ID yet. It must not respond, or the
	// cluster could be bootstrapped with a voter that can never vote.
	if _, ok := ev.Body.(*event.Introduce); ok && h.phase > opening && !h.store.Hard().Directory.IsZero() {
		out.Reply(ev.RequestID, h.introduce())
		return
	}
	if f, ok := ev.Body.(*event.ReplicaFetch); ok && int(f.To) < h.shards {
		out.SendMachine(event.Machine{Role: event.RoleShard, Index: f.To}, ev.RequestID, f)
		return
	}
	if h.log == nil || h.frozen || h.store.State() != store.Ready {
		out.CloseConn(ev.RequestID.Conn, "this broker is starting, stopping or has a failed disk")
		return
	}
	switch q := ev.Body.(type) {
	case *event.Packet:
		p := *q
		p.RequestID = ev.RequestID
		h.log.Question(h.now, p, out)
	case *event.RegisterBroker:
		h.onRequest(request{from: q.Broker, requestID: ev.RequestID, body: q}, out)
	case *event.Forward:
		h.onRequest(request{from: q.Broker, requestID: ev.RequestID, body: q.Request}, out)
	case *event.BrokerHeartbeat:
		out.Reply(ev.RequestID, h.hear(ev.RequestID.Conn, q))
	default:
		invariant.Violated("K-4: unexpected inter-broker request %T", ev.Body)
	}
}

// onControllerRequest handles a local or remote request addressed to the active controller.
func (h *home) onRequest(q request, out *event.Buf) {
	if _, leads := h.log.Leads(); !leads {
		h.decline(&q, out)
		return
	}
	if _, ok := q.body.(*event.DescribeQuorum); ok { // read-only, so it needs no round
		h.tell(&answer{q, h.describeQuorum()}, -1, out)
		return
	}
	h.ask(q, out)
}

// onPeerResponse handles the response to an inter-broker request. ev.Body is nil if the request failed.
func (h *home) onAnswer(ev *event.Event, out *event.Buf) {
	if h.leaving > 0 {
		h.reach(ev)
	}
	if _, who := ev.Body.(*event.Introduced); (who || ev.Body == nil) && h.onWho(ev, out) {
		return
	}
	if ev.Body == nil {
		h.onIntroduced(ev.RequestID.Seq, nil, out)
	}
	switch a := ev.Body.(type) {
	case *event.Introduced:
		h.onIntroduced(ev.RequestID.Seq, a, out)
		return
	case *event.Packet:
		if h.log != nil && !h.frozen && h.store.State() == store.Ready {
			h.log.Response(h.now, ev.RequestID.Seq, *a, out)
		}
		return
	case *event.RegisterBrokerReply:
		h.onRegistered(a, out)
		return
	case *event.BrokerHeartbeatReply:
		return // fencing is learned from the metadata log
	}
	i := slices.IndexFunc(h.errands, func(e errand) bool { return e.seq == ev.RequestID.Seq })
	if i < 0 {
		if ev.Body == nil && h.log != nil && !h.frozen && h.store.State() == store.Ready {
			h.log.Lost(h.now, ev.RequestID.Seq, ev.Status == event.StatusNotFound, out)
		}
		return
	}
	e := h.errands[i]
	h.errands = slices.Delete(h.errands, i, i+1)
	f, ok := ev.Body.(*event.Forwarded)
	// Retry only if the controller certainly did not process the request.
	neverSent := !ok && ev.Status == event.StatusNotFound
	if mutant.Enabled(mutant.ForwardTwice) {
		neverSent = !ok
	}
	switch {
	case neverSent || ok && f.Code == event.CodeNotController:
		e.next = h.now + h.times.retry/4
		h.jobs = append(h.jobs, e.job)
	case !ok:
		h.giveUp(e.job, event.CodeRequestTimedOut, unanswered, out)
	default:
		h.owed = append(h.owed, owed{job: e.job, says: f.Reply, offset: f.Offset})
	}
}

// onConnClosed drops the quorum requests of a closed connection and schedules a liveness check of its broker.
func (h *home) onClosed(c event.ConnID) {
	if h.log != nil {
		h.log.Forget(c)
	}
	h.desk.missConnection(c)
}
