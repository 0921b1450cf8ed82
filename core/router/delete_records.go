package router

import "github.com/highwater-log/highwater/core/event"

// deleteRecordsWait is a DeleteRecords request waiting for its shards, which enforce the timeout.
type deleteRecordsWait struct {
	gather
	deleted []event.DeleteRecordsPartitionReply
	sentTo  []bool // by shard
}

// deleteRecords validates each partition against the image and sends the valid ones to their shards.
func (rt *Router) deleteRecords(now event.Time, t event.RequestID, req *event.DeleteRecords, out *event.Buf) {
	reply, sentTo := event.NewDeleteRecordsReply(len(req.Partitions), event.CodeNone), make([]bool, rt.cfg.Shards)
	parts := make([]*event.ShardDeleteRecords, rt.cfg.Shards)
	deadline := now + req.Descriptor().Timeout
	for i, p := range req.Partitions {
		// A restore sets the log start offsets of its topics. It names no other topic in the same request.
		restoring := rt.image.IsRestoring(p.Name)
		if code := checkRecordDeleter(rt.image, rt.identity(t), p.Name); code != event.CodeNone && !restoring {
			reply.Partitions[i].Code = code
			continue
		}
		at := rt.locate(p.Name, event.UUID{}, p.Partition)
		if at.code != event.CodeNone {
			reply.Partitions[i].Code = at.code
			continue
		}
		if parts[at.shard] == nil {
			parts[at.shard] = &event.ShardDeleteRecords{Deadline: deadline, Mirrored: restoring}
			sentTo[at.shard] = true
		}
		m := parts[at.shard]
		m.Index, m.TP, m.Items = append(m.Index, i), append(m.TP, at.tp), append(m.Items, p)
	}
	w := &deleteRecordsWait{gather{requestID: t, reply: reply}, reply.Partitions, sentTo}
	scatter(rt, w, &w.gather, parts, out)
}

func (w *deleteRecordsWait) onDeleted(rt *Router, _ *event.Event, m *event.ShardDeletedRecords, out *event.Buf) {
	collect(rt, &w.gather, w.deleted, m.Index, m.Results, out)
}

// cancel notifies the shards. Deletions already in the journal still take effect.
func (w *deleteRecordsWait) cancel(rt *Router, out *event.Buf) {
	for s, sent := range w.sentTo {
		if sent {
			out.SendMachine(rt.shard(s), w.requestID, &event.CancelRequest{})
		}
	}
}
