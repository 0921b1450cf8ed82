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
	mm.readClocks(out)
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
	q.Features = append(q.Features, mm.starts())
	q.RolledBack = mm.rolledBack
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

// onRegistration handles the registration of another process.
func (mm *metadataManager) onRegistration(id event.RequestID, req *event.RegisterBroker, out *event.Buf) {
	if req.Refused {
		mm.active.NoteDuplicate(mm.controllerInput(), req)
		out.Reply(id, &event.RegisterBrokerReply{Code: event.CodeNotController, Epoch: -1}) // The sender ignores it.
		return
	}
	mm.active.Submit(mm.controllerInput(), active.Request{From: req.Broker, ID: id, Body: req}, out)
}

// onRegistered handles a registration response, which may belong to a much earlier attempt.
func (mm *metadataManager) onRegistered(a *event.RegisterBrokerReply, out *event.Buf) {
	r := &mm.registration
	switch {
	case a.Code == event.CodeDuplicateBrokerRegistration && mm.phase < serving && !r.committed:
		mm.haltAsDuplicate(a, out)
	case mm.phase != registering || r.committed || a.Code == event.CodeNotController:
	case a.Code == event.CodeBrokerIDNotRegistered: // The controller does not know yet if the ID's holder has exited.
		r.next = mm.now + mm.times.retry/4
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
