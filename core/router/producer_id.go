package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// producerIDs is the unused part of this router's block of producer IDs. Blocks are allocated durably and abandoned
// on restart, so no ID is issued twice.
type producerIDs struct {
	next      int64
	left      int32
	requested bool // a block request is in flight
	waiting   []event.RequestID
}

// idWait is an InitProducerID request waiting for a block.
type idWait struct {
	requestID event.RequestID
}

// initProducerID assigns an ID to an idempotent producer.
func (rt *Router) initProducerID(now event.Time, t event.RequestID, out *event.Buf) {
	if len(rt.ids.waiting) == 0 && rt.ids.left > 0 {
		out.Reply(t, rt.ids.take())
		return
	}
	rt.purgatory.Park(t, now+rt.cfg.IDWait, &idWait{requestID: t})
	rt.ids.waiting = append(rt.ids.waiting, t)
	rt.requestIDBlock(out)
}

func (ids *producerIDs) take() *event.InitProducerIDReply {
	id := ids.next
	ids.next++
	ids.left--
	return &event.InitProducerIDReply{ProducerID: id}
}

// requestIDBlock requests a block unless a request is already in flight.
func (rt *Router) requestIDBlock(out *event.Buf) {
	if rt.ids.requested {
		return
	}
	rt.ids.requested = true
	out.SendMachine(event.MetadataManager, event.RequestID{Seq: 1 << 63}, &event.PIDRequest{})
}

func (rt *Router) onPIDBlock(m *event.PIDBlock, out *event.Buf) {
	rt.ids.requested = false
	if m.Count > 0 {
		rt.ids.next, rt.ids.left = m.First, m.Count
	}
	served := 0
	for _, t := range rt.ids.waiting {
		reply := event.NoProducerID(event.CodeCoordinatorLoadInProgress)
		switch {
		case rt.ids.left > 0:
			reply = rt.ids.take()
		case m.Count > 0: // block exhausted; the remaining requests wait for the next
			rt.ids.waiting = slices.Delete(rt.ids.waiting, 0, served)
			rt.requestIDBlock(out)
			return
		}
		served++
		rt.finish(t, reply, out)
	}
	rt.ids.waiting = rt.ids.waiting[:0]
}

func (w *idWait) expire(rt *Router, out *event.Buf) {
	w.cancel(rt, out)
	out.Reply(w.requestID, event.NoProducerID(event.CodeCoordinatorLoadInProgress))
}

func (w *idWait) cancel(rt *Router, _ *event.Buf) {
	if i := slices.Index(rt.ids.waiting, w.requestID); i >= 0 {
		rt.ids.waiting = slices.Delete(rt.ids.waiting, i, i+1)
	}
}
