package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// reassignWait is an AlterPartitionReassignments request at home.
type reassignWait struct {
	atHome
	req *event.AlterPartitionReassignments
}

// reassign hands the request to home, which answers when the moves have begun and every machine knows of them.
func (f *Router) reassign(now event.Time, t event.RequestID, req *event.AlterPartitionReassignments, out *event.Buf) {
	f.room.Park(t, now+event.Time(max(req.TimeoutMs, 0))*event.Millisecond, &reassignWait{atHome: atHome{t}, req: req})
	out.SendMachine(event.MetadataManager, t, req)
}

func (w *reassignWait) onReply(f *Router, _ *event.Event, m *event.AlterPartitionReassignmentsReply, out *event.Buf) {
	f.finish(w.requestID, m, out)
}

// expire says that the outcome is not known: the partitions may still be moved.
func (w *reassignWait) expire(_ *Router, out *event.Buf) {
	reply := &event.AlterPartitionReassignmentsReply{}
	for i := range w.req.Partitions {
		reply.Partitions = append(reply.Partitions, late(w.req.Partitions[i].PartitionNamed))
	}
	out.Reply(w.requestID, reply)
}

// late is the answer about a partition of which nobody knows what was decided.
func late(q event.PartitionNamed) event.PartitionDecided {
	return event.PartitionDecided{PartitionNamed: q, Code: event.CodeRequestTimedOut, Reason: "It may still be done."}
}

// electWait is an ElectLeaders request at home.
type electWait struct {
	atHome
	req *event.ElectLeaders
}

// electLeaders hands the request to home, which answers when the elections are committed and every machine knows of them.
func (f *Router) electLeaders(now event.Time, t event.RequestID, req *event.ElectLeaders, out *event.Buf) {
	f.room.Park(t, now+event.Time(max(req.TimeoutMs, 0))*event.Millisecond, &electWait{atHome: atHome{t}, req: req})
	out.SendMachine(event.MetadataManager, t, req)
}

func (w *electWait) onReply(f *Router, _ *event.Event, m *event.ElectLeadersReply, out *event.Buf) {
	f.finish(w.requestID, m, out)
}

// expire says that the outcome is not known: others may still lead.
func (w *electWait) expire(_ *Router, out *event.Buf) {
	reply := &event.ElectLeadersReply{}
	if w.req.All {
		reply.Code = event.CodeRequestTimedOut
	}
	for _, q := range w.req.Partitions {
		reply.Partitions = append(reply.Partitions, late(q))
	}
	out.Reply(w.requestID, reply)
}

// listReassignments lists ongoing reassignments. Unknown partitions are omitted.
func (f *Router) listReassignments(req *event.ListPartitionReassignments) *event.ListPartitionReassignmentsReply {
	reply := &event.ListPartitionReassignmentsReply{}
	add := func(topic string, p *metadata.Partition) {
		if p != nil && p.Reassigned() {
			reply.Partitions = append(reply.Partitions, event.MovingPartition{
				PartitionNamed: event.PartitionNamed{Name: topic, Partition: p.Number}, Replicas: p.Replicas, Adding: p.Adding, Removing: p.Removing,
			})
		}
	}
	if req.All {
		for t := range f.image.Topics() {
			for p := range t.Partitions() {
				add(t.Name, p)
			}
		}
		return reply
	}
	for _, q := range req.Partitions {
		if t := f.image.TopicNamed(q.Name); t != nil {
			add(t.Name, t.Partition(q.Partition))
		}
	}
	return reply
}
