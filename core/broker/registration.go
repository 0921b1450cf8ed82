package broker

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/broker/lifecycle"
	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// registration tracks the attempts to register this incarnation with the active controller.
type registration struct {
	next      event.Time // next attempt; Never once committed
	committed bool
	upTo      int64 // offset of the registration's last record, if committed

	// rival is the latest quorum leader with this broker's ID that a voter has named, and claimAt is when to ask it.
	rival   event.Leader
	claimAt event.Time
}

const registrationRetry = 500 * event.Millisecond

func (mm *metadataManager) beginRegistration() bool {
	mm.lifecycle.TransitionTo(lifecycle.Registering)
	mm.phase = registering
	mm.registration = registration{next: mm.now}
	return true
}

// advanceRegistration sends or retries the registration, and starts serving once all its records are applied. It
// reports whether it made progress.
func (mm *metadataManager) advanceRegistration(out *event.Buf) bool {
	r := &mm.registration
	if r.committed && mm.image.Offset() >= r.upTo && mm.levelDurable() {
		mm.registration = registration{next: event.Never}
		mm.phase = serving
		mm.lifecycle.TransitionTo(lifecycle.Running)
		mm.heartbeats.next = mm.now
		mm.beginPublication(true, out)
		return true
	}
	if r.committed || mm.now < r.next {
		return false
	}
	r.next = mm.now + registrationRetry
	queued := mm.sendRegistration(out)
	if queued {
		r.next = event.Never // the local queue is lost only on an epoch change, which reschedules this
	}
	return queued
}

// sendRegistration sends the registration to the active controller, if one is known. It reports whether that is this
// broker.
func (mm *metadataManager) sendRegistration(out *event.Buf) (queued bool) {
	q := mm.lifecycle.Registration(mm.cluster, mm.directories())
	q.Offline = mm.offlineStores()
	q.Layout = mm.currentLayout()
	if me := mm.image.Broker(mm.node); me != nil {
		q.Previous = me.Epoch
	}
	_, leads := mm.log.Leads()
	leader := mm.log.Leader().Node
	switch {
	case leads:
		mm.requestSeq++
		mm.active.SubmitRegistration(mm.controllerInput(), event.RequestID{Seq: mm.requestSeq}, q)
	case leader != event.NoNode:
		mm.log.SendRequest(leader, q, out)
	}
	return leads
}

// claimLeadersID sends a registration to the quorum's leader if the response p shows that it has this broker's ID. This
// broker could never catch up with it, and would otherwise wait unnoticed until it can take its place. The request has
// no previous epoch, so it can only be refused.
func (mm *metadataManager) claimLeadersID(p *event.Packet, out *event.Buf) {
	reply, ok := p.Message.(event.QuorumFetchReply)
	if !ok || mm.phase != catchingUp || reply.Node != mm.node || p.LeaderAddress == "" {
		return
	}
	switch r := &mm.registration; {
	case r.rival != reply.Leader: // The voters may have yet to notice that this broker's previous process has exited.
		r.rival = reply.Leader
		r.claimAt = mm.now + 3*mm.times.fetch
	case mm.now >= r.claimAt:
		r.claimAt = mm.now + registrationRetry
		mm.requestSeq++
		q := mm.lifecycle.Registration(mm.cluster, []event.UUID{mm.store.Hard().Directory})
		out.SendRequest(mm.node, p.LeaderAddress, mm.requestSeq, q)
	}
}

// onRegistration handles the registration of another process.
func (mm *metadataManager) onRegistration(id event.RequestID, req *event.RegisterBroker, out *event.Buf) {
	q := active.Request{From: req.Broker, ID: id, Body: req}
	if req.Broker == mm.node {
		q.From = event.NoNode // The response must not be taken for this broker's own.
		if mm.phase != serving {
			mm.Reject(q, out)
			return
		}
	}
	mm.active.Submit(mm.controllerInput(), q, out)
}

// onRegistered handles a registration response, which may belong to a much earlier attempt.
func (mm *metadataManager) onRegistered(a *event.RegisterBrokerReply, out *event.Buf) {
	r := &mm.registration
	claimRefused := mm.phase == catchingUp && a.Code == event.CodeDuplicateBrokerRegistration
	switch {
	case mm.phase != registering && !claimRefused || a.Code == event.CodeNotController:
	case a.Code == event.CodeBrokerIDNotRegistered: // the ID's previous holder has not timed out yet
		r.next = mm.now + registrationRetry
	case a.Code == event.CodeStaleBrokerEpoch: // an earlier incarnation registered late; catch up and retry
		r.next = mm.now + registrationRetry
	case a.Code != event.CodeNone:
		mm.halt(event.HaltRefused, fmt.Sprintf(
			"the active controller rejected this broker's registration (%s): %s", a.Code, a.Reason), out)
	default:
		*r = registration{next: event.Never, committed: true, upTo: a.Offset}
	}
}

// registeredAddress returns the inter-broker address that broker n registered, or "".
func (mm *metadataManager) registeredAddress(n event.NodeID) string {
	if mutant.Enabled(mutant.VoterAddressesOnly) {
		return ""
	}
	if b := mm.image.Broker(n); b != nil {
		return b.PeerAddress()
	}
	return ""
}

// awaitsVote reports whether this broker's directory has yet to replace an earlier one as a voter.
func (mm *metadataManager) awaitsVote() bool {
	for _, v := range mm.log.Voters() {
		if v.Node == mm.node {
			return v.VoterID != mm.self().VoterID
		}
	}
	return slices.Contains(mm.log.RejoiningVoters(), mm.node)
}
