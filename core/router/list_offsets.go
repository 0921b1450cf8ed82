package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// listOffsetsWait is a ListOffsets request waiting for its shards.
type listOffsetsWait struct {
	gather
	offsets []event.ListOffsetsPartitionReply
	led     []event.TP // the partitions for which this broker was asked as the leader
}

// listOffsets sends each lookup to the shard that hosts the partition. As in Kafka, all lookups of a repeated
// partition fail with INVALID_REQUEST.
func (rt *Router) listOffsets(t event.RequestID, req *event.ListOffsets, out *event.Buf) {
	out.Touch(len(req.Partitions))
	reply := event.NewListOffsetsReply(len(req.Partitions), event.CodeNone)
	parts := make([]*event.ShardListOffsets, rt.cfg.Shards)
	var led []event.TP
	var claims []endClaim
	counts := map[partKey]int{}
	for _, p := range req.Partitions {
		counts[partKey{p.Name, p.ID, p.Partition}]++
	}
	for i, p := range req.Partitions {
		if counts[partKey{p.Name, p.ID, p.Partition}] > 1 {
			reply.Partitions[i].Code = event.CodeInvalidRequest
			continue
		}
		at := rt.locate(p.Name, p.ID, p.Partition)
		if req.DebugReplica {
			at = rt.locateReplica(p.Name, p.ID, p.Partition)
		}
		if deleted, ok := rt.locateDeleted(p.Name, p.Partition); ok {
			at = deleted
		}
		if at.code != event.CodeNone {
			reply.Partitions[i].Code = at.code
			continue
		}
		reply.Partitions[i].Code = event.CodeNotLeaderOrFollower // until the shard responds
		if !req.DebugReplica {
			led = append(led, at.tp)
			if p.Timestamp >= 0 || p.Timestamp == event.TimestampLatest || p.Timestamp == event.TimestampMax {
				claims = rt.claimEnd(claims, i, at.tp)
			}
		}
		if parts[at.shard] == nil {
			parts[at.shard] = &event.ShardListOffsets{DebugReplica: req.DebugReplica, ReadCommitted: req.ReadCommitted}
		}
		m := parts[at.shard]
		m.Index, m.TP, m.Items = append(m.Index, i), append(m.TP, at.tp), append(m.Items, p)
	}
	w := &listOffsetsWait{gather{requestID: t, reply: reply, claims: claims}, reply.Partitions, led}
	scatter(rt, w, &w.gather, parts, out)
	if len(led) > 0 {
		rt.awaitReads(t, w)
	}
}

func (w *listOffsetsWait) onListed(rt *Router, _ *event.Event, m *event.ShardListedOffsets, out *event.Buf) {
	w.claims = slices.DeleteFunc(w.claims, func(c endClaim) bool {
		i, found := slices.BinarySearch(m.Index, c.index)
		return found && m.Results[i].Code != event.CodeNone
	})
	collect(rt, &w.gather, w.offsets, m.Index, m.Results, out)
}
