package broker

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/lifecycle"
)

// registrar asks the active controller to register this incarnation, again and again until it is.
type registrar struct {
	next event.Time // when it asks; Never behind the registration
	told bool       // it is committed,
	upTo int64      // and its last record has this offset
}

// askAgain is the time after which a question about the registration counts as lost.
const askAgain = 500 * event.Millisecond

func (h *home) register() bool {
	h.life.Become(h.now, lifecycle.Registering)
	h.phase = registering
	h.registrar = registrar{next: h.now}
	return true
}

// registered reports whether the registration is applied with everything that belongs to it, and asks for it.
func (h *home) registered(out *event.Buf) bool {
	r := &h.registrar
	if r.told && h.image.Offset() >= r.upTo {
		h.registrar = registrar{next: event.Never}
		h.phase = serving
		h.life.Become(h.now, lifecycle.Running)
		h.pulse.next = h.now
		h.publishAll(out)
		return true
	}
	if r.told || h.now < r.next {
		return false
	}
	r.next = h.now + askAgain
	q := h.life.Registration(h.cluster, h.directories())
	if me := h.image.Broker(h.node); me != nil {
		q.Previous = me.Epoch
	}
	_, leads := h.log.Leads()
	leader := h.log.Leader().Node
	switch {
	case leads:
		h.asked++
		h.desk.queue = append(h.desk.queue, request{from: h.node, front: event.MetadataManager, requestID: event.RequestID{Seq: h.asked}, body: q})
		r.next = event.Never // a desk forgets nothing but with its epoch
	case leader != event.NoNode:
		h.log.Ask(leader, q, out)
	default:
		return false
	}
	return leads
}

// onRegistered takes the word of the active controller, which may have been long on its way.
func (h *home) onRegistered(a *event.RegisterBrokerReply, out *event.Buf) {
	r := &h.registrar
	switch {
	case h.phase != registering || a.Code == event.CodeNotController:
	case a.Code == event.CodeBrokerIDNotRegistered: // another process had this id, and may have been killed just now
		r.next = h.now + askAgain
	case a.Code == event.CodeStaleBrokerEpoch: // an earlier life was registered meanwhile: this one will have heard of it
		r.next = h.now + askAgain
	case a.Code != event.CodeNone:
		h.halt(event.HaltRefused, fmt.Sprintf("the active controller does not register this broker (error %d): %s", a.Code, a.Reason), out)
	default:
		r.told, r.upTo = true, a.Offset
	}
}
