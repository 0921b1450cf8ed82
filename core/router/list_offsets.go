package router

import "github.com/highwater-log/highwater/core/event"

// listOffsetsWait is a ListOffsets request waiting for its shards.
type listOffsetsWait struct {
	gather
	offsets []event.ListOffsetsPartitionReply
}

// listOffsets sends each lookup to the shard that hosts the partition.
func (f *Router) listOffsets(t event.RequestID, req *event.ListOffsets, out *event.Buf) {
	out.Touch(len(req.Partitions))
	reply := event.NewListOffsetsReply(len(req.Partitions), event.CodeNone)
	parts := make([]*event.ShardListOffsets, f.cfg.Shards)
	for i, p := range req.Partitions {
		at := f.locate(p.Name, p.ID, p.Partition)
		if req.OfReplica {
			at = f.hold(p.Name, p.ID, p.Partition)
		}
		if at.code != event.CodeNone {
			reply.Partitions[i].Code = at.code
			continue
		}
		if parts[at.shard] == nil {
			parts[at.shard] = &event.ShardListOffsets{OfReplica: req.OfReplica}
		}
		m := parts[at.shard]
		m.Index, m.TP, m.Items = append(m.Index, i), append(m.TP, at.tp), append(m.Items, p)
	}
	w := &listOffsetsWait{gather{requestID: t, reply: reply}, reply.Partitions}
	ask(f, w, &w.gather, parts, out)
}

func (w *listOffsetsWait) onListed(f *Router, _ *event.Event, m *event.ShardListedOffsets, out *event.Buf) {
	gathered(f, &w.gather, w.offsets, m.Index, m.Results, out)
}
