package router

import "github.com/highwater-log/highwater/core/event"

// producersWait is a DescribeProducers request waiting for its shards.
type producersWait struct {
	gather
	results []event.PartitionProducers
}

// describeProducers sends each partition to the shard that hosts its replica.
func (rt *Router) describeProducers(t event.RequestID, req *event.DescribeProducers, out *event.Buf) {
	out.Touch(len(req.Partitions))
	reply := &event.DescribeProducersReply{Partitions: make([]event.PartitionProducers, len(req.Partitions))}
	parts := make([]*event.ShardDescribeProducers, rt.cfg.Shards)
	for i, p := range req.Partitions {
		at := rt.locateReplica(p.Name, event.UUID{}, p.Partition)
		if at.code != event.CodeNone {
			reply.Partitions[i].Code = at.code
			continue
		}
		if parts[at.shard] == nil {
			parts[at.shard] = &event.ShardDescribeProducers{}
		}
		m := parts[at.shard]
		m.Index, m.TP = append(m.Index, i), append(m.TP, at.tp)
	}
	w := &producersWait{gather{requestID: t, reply: reply}, reply.Partitions}
	scatter(rt, w, &w.gather, parts, out)
}

func (w *producersWait) onDescribed(rt *Router, _ *event.Event, m *event.ShardDescribedProducers, out *event.Buf) {
	collect(rt, &w.gather, w.results, m.Index, m.Results, out)
}
