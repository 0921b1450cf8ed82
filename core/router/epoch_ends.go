package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// epochEndsWait is an OffsetForLeaderEpoch request waiting for its shards.
type epochEndsWait struct {
	gather
	ends []event.EpochEnd
}

// findEpochEnds sends each lookup to the shard that hosts the partition.
func (rt *Router) findEpochEnds(t event.RequestID, req *event.OffsetForLeaderEpoch, out *event.Buf) {
	out.Touch(len(req.Partitions))
	reply := event.NewOffsetForLeaderEpochReply(len(req.Partitions), event.CodeNone)
	parts := make([]*event.ShardFindEpochEnds, rt.cfg.Shards)
	var claims []endClaim
	for i, p := range req.Partitions {
		at := rt.locate(p.Name, event.UUID{}, p.Partition)
		if at.code != event.CodeNone {
			reply.Partitions[i].Code = at.code
			continue
		}
		if p.Epoch >= 0 {
			claims = rt.claimEnd(claims, i, at.tp)
		}
		if parts[at.shard] == nil {
			parts[at.shard] = &event.ShardFindEpochEnds{}
		}
		m := parts[at.shard]
		m.Index, m.TP, m.Items = append(m.Index, i), append(m.TP, at.tp), append(m.Items, p)
	}
	w := &epochEndsWait{gather{requestID: t, reply: reply, claims: claims}, reply.Partitions}
	scatter(rt, w, &w.gather, parts, out)
}

func (w *epochEndsWait) onFound(rt *Router, _ *event.Event, m *event.ShardFoundEpochEnds, out *event.Buf) {
	for i := range m.Results {
		if r := &m.Results[i]; r.Code == event.CodeNone && r.End < 0 {
			r.Code = rt.stale.reviseUnknownPosition(r.Code, out)
		}
	}
	// A consumer has read no record of this leader's epochs that the leader lacks, even if that has been replaced.
	w.claims = slices.DeleteFunc(w.claims, func(c endClaim) bool {
		i, found := slices.BinarySearch(m.Index, c.index)
		return found && (m.Results[i].Code != event.CodeNone || m.Results[i].End >= 0)
	})
	collect(rt, &w.gather, w.ends, m.Index, m.Results, out)
}
