package broker

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// localRequest is a controller request from a local router or shard.
type localRequest struct {
	from      event.Machine
	requestID event.RequestID
	client    *event.Identity // nil for the broker's own request
	body      event.Body
	retryAt   event.Time // earliest time of the next attempt
	deadline  event.Time // when the request times out
}

// forwardedRequest is a local request that was sent to a remote controller.
type forwardedRequest struct {
	localRequest
	seq uint64 // sequence number of the Forward request
}

// heldResponse is a committed result that is withheld until the metadata up to offset is published locally (K-3).
type heldResponse struct {
	localRequest
	reply  event.Body
	offset int64
}

// maxHeldResponses limits the held responses, which do not drain while the metadata disk is full or hangs. Further
// requests are retried until they time out.
const maxHeldResponses = 4096

// submit queues a local request for the active controller.
func (mm *metadataManager) submit(from event.Machine, t event.RequestID, client *event.Identity, req event.Request) {
	d := req.Descriptor()
	timeout := min(cmp.Or(d.ControllerTimeout, d.Timeout, event.DefaultTimeout), event.DefaultTimeout)
	mm.pending = append(mm.pending, localRequest{
		from: from, requestID: t, client: client, body: req, deadline: mm.now + timeout,
	})
}

// forwardPending passes each pending request that is due to the local or remote active controller, and fails those
// that have timed out.
func (mm *metadataManager) forwardPending(out *event.Buf) bool {
	if len(mm.pending)+len(mm.forwarded) == 0 {
		return false
	}
	mm.expireForwarded(out)
	_, leads := mm.log.Leads()
	leader := mm.log.Leader().Node
	n := len(mm.pending)
	mm.pending = slices.DeleteFunc(mm.pending, func(j localRequest) bool {
		switch {
		case mm.now >= j.deadline:
			mm.failRequest(j, event.CodeRequestTimedOut,
				"no active controller: a majority of the metadata quorum is unreachable", out)
		case mm.now < j.retryAt || !leads && leader == event.NoNode:
			return false
		case leads && mm.active.Queued() >= active.MaxQueued,
			len(mm.held) >= maxHeldResponses && j.from.Role != event.RoleShard:
			return false
		case leads:
			mm.active.Submit(mm.controllerInput(), active.Request{
				From: mm.node, Origin: j.from, ID: j.requestID, Client: j.client, Body: j.body,
			}, out)
		default:
			out.Hit("broker/forwarded")
			forward := &event.Forward{Broker: mm.node, Client: j.client, Request: j.body}
			mm.forwarded = append(mm.forwarded, forwardedRequest{
				localRequest: j, seq: mm.log.SendRequest(leader, forward, out),
			})
		}
		return true
	})
	return len(mm.pending) < n
}

// expireForwarded fails forwarded requests that have timed out. A hung controller's connection can stay open
// indefinitely, and without this an ISR change sent to it would never be retried.
func (mm *metadataManager) expireForwarded(out *event.Buf) {
	mm.forwarded = slices.DeleteFunc(mm.forwarded, func(e forwardedRequest) bool {
		if mm.now < e.deadline {
			return false
		}
		out.Hit("broker/forward-expired")
		mm.failRequest(e.localRequest, event.CodeRequestTimedOut, reasonNoResponse, out)
		return true
	})
}

// cancelRequest drops a request whose client has disconnected. Retrying it could overwrite a newer change that the
// client has since made through another connection.
func (mm *metadataManager) cancelRequest(origin event.Machine, t event.RequestID, out *event.Buf) {
	matches := func(j *localRequest) bool { return j.from == origin && j.requestID == t }
	n := len(mm.pending) + len(mm.forwarded) + mm.active.Queued()
	mm.pending = slices.DeleteFunc(mm.pending, func(j localRequest) bool { return matches(&j) })
	mm.forwarded = slices.DeleteFunc(mm.forwarded, func(e forwardedRequest) bool { return matches(&e.localRequest) })
	mm.active.Cancel(origin, t)
	if len(mm.pending)+len(mm.forwarded)+mm.active.Queued() < n {
		out.Hit("broker/forward-cancelled")
	}
}

const reasonNoResponse = "the active controller did not respond; the request may still take effect"

// failRequest sends an error response for a request whose outcome may be unknown.
func (mm *metadataManager) failRequest(j localRequest, code event.Code, reason string, out *event.Buf) {
	out.Hit("broker/decision-refused")
	q := active.Request{From: mm.node, Client: j.client, Body: j.body}
	reply := mm.active.ErrorReply(mm.controllerInput(), q, event.Failure{Code: code, Reason: reason}, out)
	out.SendMachine(j.from, j.requestID, reply)
}

// onPeerRequest handles a request from another broker.
func (mm *metadataManager) onPeerRequest(ev *event.Event, out *event.Buf) {
	// A broker that is stopped while its store is opening has no directory ID yet. It must not respond, or the
	// cluster could be bootstrapped with a voter that can never vote.
	if m, ok := ev.Body.(*event.Introduce); ok && mm.phase > opening && !mm.store.Hard().Directory.IsZero() {
		reply := mm.introduce(m.Self.Node, out)
		reply.Padding = probePadding(m)
		mm.describeMetadata(m.Self.Node, reply)
		out.Reply(ev.RequestID, reply)
		return
	}
	if q, ok := ev.Body.(*event.RegisterBroker); ok && q.Broker == mm.node {
		mm.onClaim(ev.RequestID, q, out)
		return
	}
	if mm.log == nil || mm.readOnly || mm.store.State() != store.Ready {
		out.CloseConn(ev.RequestID.Conn, "this broker is starting, stopping or has a failed disk")
		return
	}
	switch q := ev.Body.(type) {
	case *event.Packet:
		p := *q
		p.RequestID = ev.RequestID
		mm.log.HandleRequest(mm.now, p, out)
	case *event.RegisterBroker:
		mm.onRegistration(ev.RequestID, q, out)
	case *event.Forward:
		if q.Broker == mm.node { // The response would go to a local state machine that does not expect it.
			out.CloseConn(ev.RequestID.Conn, "the sender has this broker's node.id: give each broker its own")
			return
		}
		mm.active.Submit(mm.controllerInput(), active.Request{
			From: q.Broker, ID: ev.RequestID, Client: q.Client, Body: q.Request,
		}, out)
	case *event.BrokerHeartbeat:
		out.Reply(ev.RequestID, mm.active.OnHeartbeat(mm.controllerInput(), ev.RequestID.Conn, q))
	default:
		invariant.Violated("K-4: unexpected inter-broker request %T", ev.Body)
	}
}

// onPeerResponse handles the response to an inter-broker request. ev.Body is nil if the request failed.
func (mm *metadataManager) onPeerResponse(ev *event.Event, out *event.Buf) {
	if mm.shutdownDeadline > 0 {
		mm.trackReachability(ev)
	}
	if ev.RequestID.Seq == mm.claim.seq {
		mm.claim.seq = 0
	}
	m, introduced := ev.Body.(*event.Introduced)
	if introduced {
		mm.noteOtherClock(m.WallMs, out)
	}
	if (introduced || ev.Body == nil) && (mm.active.OnPingResponse(ev, out) || mm.onProbeResponse(ev) ||
		mm.onSurveyResponse(ev, out) || mm.onClockResponse(ev, out)) {
		return
	}
	if ev.Body == nil {
		mm.onIntroduced(ev.RequestID.Seq, nil, out)
	}
	switch a := ev.Body.(type) {
	case *event.Introduced:
		mm.onIntroduced(ev.RequestID.Seq, a, out)
		return
	case *event.Packet:
		if mm.log != nil && !mm.readOnly && mm.store.State() == store.Ready {
			mm.claimLeadersID(a, out)
			mm.log.HandleResponse(mm.now, ev.RequestID.Seq, *a, out)
		}
		return
	case *event.RegisterBrokerReply:
		mm.onRegistered(a, out)
		return
	case *event.BrokerHeartbeatReply:
		return // fencing is learned from the metadata log
	}
	i := slices.IndexFunc(mm.forwarded, func(e forwardedRequest) bool { return e.seq == ev.RequestID.Seq })
	if i < 0 {
		if ev.Body == nil && mm.log != nil && !mm.readOnly && mm.store.State() == store.Ready {
			mm.log.RequestFailed(mm.now, ev.RequestID.Seq, ev.Status == event.StatusNotFound, out)
		}
		return
	}
	e := mm.forwarded[i]
	mm.forwarded = slices.Delete(mm.forwarded, i, i+1)
	f, ok := ev.Body.(*event.Forwarded)
	// Retry only if the controller certainly did not process the request.
	neverSent := !ok && ev.Status == event.StatusNotFound
	if mutant.Enabled(mutant.ForwardTwice) {
		neverSent = !ok
	}
	switch {
	case neverSent || ok && f.Code == event.CodeNotController:
		e.retryAt = mm.now + mm.times.retry/4
		mm.pending = append(mm.pending, e.localRequest)
	case !ok:
		mm.failRequest(e.localRequest, event.CodeRequestTimedOut, reasonNoResponse, out)
	default:
		mm.held = append(mm.held, heldResponse{localRequest: e.localRequest, reply: f.Reply, offset: f.Offset})
	}
}

// onConnClosed drops the quorum requests of a closed connection and schedules a liveness check of its broker.
func (mm *metadataManager) onConnClosed(c event.ConnID) {
	if mm.log != nil {
		mm.log.DropConnection(c)
	}
	mm.active.OnConnClosed(c)
}
