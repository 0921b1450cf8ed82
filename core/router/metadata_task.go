package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// metadataTasks builds the Metadata responses that have too many partitions for one step (ADR 0124). It runs one task
// at a time, so that many clients cannot keep all processors from the workers.
type metadataTasks struct {
	running *describeWait   // belongs to the task in flight; nil if there is none
	queue   []*describeWait // the others in the purgatory, oldest first
}

// describeWait is a Metadata request whose response lacks its partitions so far.
type describeWait struct {
	requestID event.RequestID
	image     *metadata.Image
	reply     *event.MetadataReply
	// unreachable holds the registered brokers that lack the client's listener. It is never iterated.
	unreachable map[event.NodeID]bool
}

// expire is never called, because the wait has no deadline.
func (*describeWait) expire(*Router, *event.Buf) {}

func (w *describeWait) cancel(rt *Router, _ *event.Buf) {
	rt.describing.queue = slices.DeleteFunc(rt.describing.queue, func(other *describeWait) bool { return other == w })
}

// describePartitions completes the response. A leader that lacks the client's listener is replaced with an error,
// because clients expect every leader to be in the response's broker list.
func (w *describeWait) describePartitions(out *event.Buf) {
	for i := range w.reply.Topics {
		described := &w.reply.Topics[i]
		if described.Code != event.CodeNone {
			continue
		}
		t := w.image.StoredTopic(described.ID)
		out.Touch(int(t.Count()))
		described.Partitions = make([]event.MetadataPartition, 0, t.Count())
		for p := range t.Partitions() {
			r := describePartition(w.image, t, p)
			if w.unreachable[p.Leader] {
				r.Code, r.Leader.Node = event.CodeListenerNotFound, metadata.NoLeader
			}
			described.Partitions = append(described.Partitions, r)
		}
	}
}

// respond adds the partitions to reply, of which there are the given number, and sends it.
func (m *metadataTasks) respond(
	rt *Router, t event.RequestID, reply *event.MetadataReply, partitions int, out *event.Buf,
) {
	w := &describeWait{requestID: t, image: rt.image, reply: reply, unreachable: rt.unreachableBrokers(t, reply)}
	if limit := rt.cfg.PartitionsPerStep; limit == 0 || partitions <= limit {
		w.describePartitions(out)
		out.Reply(t, reply)
		return
	}
	rt.purgatory.Park(t, event.Never, w)
	m.queue = append(m.queue, w)
	m.startNext(rt, out)
}

func (m *metadataTasks) startNext(rt *Router, out *event.Buf) {
	if m.running != nil || len(m.queue) == 0 {
		return
	}
	out.Hit("router/metadata-in-task")
	m.running = m.queue[0]
	m.queue = slices.Delete(m.queue, 0, 1)
	out.RunTask(&event.Task{Owner: rt.cfg.Machine, Work: m.running.describePartitions})
}

func (m *metadataTasks) onTaskReturned(rt *Router, out *event.Buf) {
	w := m.running
	m.running = nil
	if _, parked := rt.purgatory.Payload(w.requestID); parked {
		rt.finish(w.requestID, w.reply, out)
	}
	m.startNext(rt, out)
}
