package broker

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/lifecycle"
)

// registration tracks the attempts to register this incarnation with the active controller.
type registrar struct {
	next event.Time // next attempt; Never once registered
	told bool
	upTo int64 // offset of the registration's last record, if committed
}

const askAgain = 500 * event.Millisecond

func (h *home) register() bool {
	h.life.Become(h.now, lifecycle.Registering)
	h.phase = registering
	h.registrar = registrar{next: h.now}
	return true
}

// advanceRegistration sends or retries the registration, and starts serving once all its records are applied. It
// reports whether it made progress.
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
		r.next = event.Never // the local queue is lost only on an epoch change, which reschedules this
	case leader != event.NoNode:
		h.log.Ask(leader, q, out)
	default:
		return false
	}
	return leads
}

// onRegistered handles a registration response, which may belong to a much earlier attempt.
func (h *home) onRegistered(a *event.RegisterBrokerReply, out *event.Buf) {
	r := &h.registrar
	switch {
	case h.phase != registering || a.Code == event.CodeNotController:
	case a.Code == event.CodeBrokerIDNotRegistered: // the ID's previous holder has not timed out yet
		r.next = h.now + askAgain
	case a.Code == event.CodeStaleBrokerEpoch: // an earlier incarnation registered late; catch up and retry
		r.next = h.now + askAgain
	case a.Code != event.CodeNone:
		h.halt(event.HaltRefused, fmt.Sprintf("the active controller rejected this broker's registration (error %d): %s", a.Code, a.Reason), out)
	default:
		r.told, r.upTo = true, a.Offset
	}
}
