package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// producerIDs is the unused part of this router's block of producer IDs. Blocks are allocated durably and abandoned
// on restart, so no ID is issued twice.
type producerIDs struct {
	next    int64
	left    int32
	asked   bool // a block request is in flight
	waiting []event.RequestID
}

// idWait is an InitProducerID request waiting for a block.
type idWait struct {
	requestID event.RequestID
}

// initProducerID assigns an ID to an idempotent producer. Transactions are not supported, so a transactional producer
// gets a non-retriable error.
func (f *Router) initProducerID(now event.Time, t event.RequestID, req *event.InitProducerID, out *event.Buf) {
	if req.Transactional {
		out.Reply(t, event.NoProducerID(event.CodeUnsupportedVersion))
		return
	}
	if len(f.ids.waiting) == 0 && f.ids.left > 0 {
		out.Reply(t, f.ids.take())
		return
	}
	f.room.Park(t, now+f.cfg.IDWait, &idWait{requestID: t})
	f.ids.waiting = append(f.ids.waiting, t)
	f.askForIDs(out)
}

func (ids *producerIDs) take() *event.InitProducerIDReply {
	id := ids.next
	ids.next++
	ids.left--
	return &event.InitProducerIDReply{ProducerID: id}
}

// requestIDBlock requests a block unless a request is already in flight.
func (f *Router) askForIDs(out *event.Buf) {
	if f.ids.asked {
		return
	}
	f.ids.asked = true
	out.SendMachine(event.MetadataManager, event.RequestID{Seq: 1 << 63}, &event.PIDRequest{})
}

func (f *Router) onPIDBlock(m *event.PIDBlock, out *event.Buf) {
	f.ids.asked = false
	if m.Count > 0 {
		f.ids.next, f.ids.left = m.First, m.Count
	}
	served := 0
	for _, t := range f.ids.waiting {
		reply := event.NoProducerID(event.CodeCoordinatorLoadInProgress)
		switch {
		case f.ids.left > 0:
			reply = f.ids.take()
		case m.Count > 0: // block exhausted; the remaining requests wait for the next
			f.ids.waiting = slices.Delete(f.ids.waiting, 0, served)
			f.askForIDs(out)
			return
		}
		served++
		f.finish(t, reply, out)
	}
	f.ids.waiting = f.ids.waiting[:0]
}

func (w *idWait) expire(f *Router, out *event.Buf) {
	w.cancel(f, out)
	out.Reply(w.requestID, event.NoProducerID(event.CodeCoordinatorLoadInProgress))
}

func (w *idWait) cancel(f *Router, _ *event.Buf) {
	if i := slices.Index(f.ids.waiting, w.requestID); i >= 0 {
		f.ids.waiting = slices.Delete(f.ids.waiting, i, i+1)
	}
}
