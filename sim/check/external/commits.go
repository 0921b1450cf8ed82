package external

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// maxCommits is the number of commits that a commitChecker keeps per group and partition.
const maxCommits = 1024

// commitChecker checks that OffsetFetch never goes back behind an acknowledged OffsetCommit (committed-offsets). It
// accepts offsets that it does not remember, and those of any transaction.
type commitChecker struct {
	retention event.Time
	groups    map[event.GroupID]*groupCommits // never iterated
	names     []string
	arrived   map[request]uint64 // event numbers of pending requests
}

type groupCommits struct {
	deleted    bool                  // a client has asked to delete offsets, or to let them expire early
	partitions map[event.TP][]commit // in arrival order; never iterated
}

type commit struct {
	offset         int64
	arrived, acked uint64 // event numbers; acked is 0 while the outcome is unknown
	at             event.Time
}

func (c *commitChecker) group(id event.GroupID) *groupCommits {
	if c.groups[id] == nil {
		c.groups[id], c.names = &groupCommits{partitions: map[event.TP][]commit{}}, append(c.names, string(id))
	}
	return c.groups[id]
}

func (c *commitChecker) onEvent(cl *cluster.Cluster, node int, ev *event.Event) {
	switch ev.Kind {
	case event.KindRequest:
		c.onRequest(cl, request{node, ev.RequestID}, ev.Body)
	case event.KindStart, event.KindConnClosed:
		maps.DeleteFunc(c.arrived, func(r request, _ uint64) bool {
			return r.node == node && (ev.Kind == event.KindStart || r.id.Conn == ev.RequestID.Conn)
		})
	}
}

func (c *commitChecker) onRequest(cl *cluster.Cluster, r request, body event.Body) {
	switch req := body.(type) {
	case *event.GroupBatch:
		for _, item := range req.Items {
			c.onRequest(cl, r, item)
		}
	case *event.DeleteGroup:
		c.group(req.GroupID).deleted = true
	case *event.OffsetDelete:
		c.group(req.GroupID).deleted = true
	case *event.TxnOffsetCommit: // its outcome stays unknown
		c.onRequest(cl, r, &req.OffsetCommit)
	case *event.OffsetFetch:
		c.arrived[r] = cl.Event()
	case *event.OffsetCommit:
		g := c.group(req.GroupID)
		c.arrived[r], g.deleted = cl.Event(), g.deleted || req.RetentionMs >= 0
		for _, o := range resolveOffsets(cl, r.node, req.Topics) {
			kept := g.partitions[o.tp]
			g.partitions[o.tp] = append(kept[max(0, len(kept)+1-maxCommits):],
				commit{offset: o.Offset, arrived: cl.Event(), at: cl.Now()})
		}
	}
}

func (c *commitChecker) onReply(cl *cluster.Cluster, r request, req, reply event.Body) {
	if arrived, ok := c.arrived[r]; ok {
		delete(c.arrived, r)
		c.check(cl, r.node, arrived, req, reply)
	}
}

func (c *commitChecker) check(cl *cluster.Cluster, node int, arrived uint64, body, reply event.Body) {
	switch req := body.(type) {
	case *event.GroupBatch:
		for i, item := range reply.(*event.GroupBatchReply).Items {
			c.check(cl, node, arrived, req.Items[i], item)
		}
	case *event.OffsetCommit:
		resp := reply.(*event.GroupReply)
		if _, copied := metadata.MirrorOfMember(req.MemberID); copied {
			break // it does not replace a later offset; see property.MirrorOffsets
		}
		for i, o := range resolveOffsets(cl, node, req.Topics) {
			list := c.groups[req.GroupID].partitions[o.tp]
			at := slices.IndexFunc(list, func(x commit) bool { return x.arrived == arrived })
			if at >= 0 && resp.Code == event.CodeNone && resp.Items[i] == event.CodeNone && o.topic != "" {
				list[at].acked = cl.Event()
			}
		}
	case *event.OffsetFetch:
		if g, resp := c.groups[req.GroupID], reply.(*event.OffsetFetchReply); g != nil && !g.deleted {
			for _, o := range resolveOffsets(cl, node, resp.Topics) {
				if last, stale := supersededBy(g.partitions[o.tp], o.Offset, arrived); stale &&
					o.Code == event.CodeNone && cl.Now()-last.at < c.retention {
					tp, _ := cluster.GroupPartition(cl.Image(node), string(req.GroupID))
					Report(cl, Violated(property.CommittedOffsets,
						"%s-%d: broker %d returned offset %d for group %s, expected the acknowledged commit %d",
						o.topic, o.Partition, node, o.Offset, req.GroupID, last.offset),
						cl.Ledger().History(tp).Replacement().Since(last.arrived))
				}
			}
		}
	}
}

// supersededBy returns the last commit that was acknowledged before event number read, and whether it replaced offset.
func supersededBy(list []commit, offset int64, read uint64) (last commit, stale bool) {
	for _, x := range list {
		if x.acked != 0 && x.acked < read {
			last = x
		}
	}
	stale = offset == -1 && last.acked != 0
	for _, x := range list {
		if x.offset != offset {
			continue
		}
		stale = x.acked != 0 && x.acked < last.arrived
		if !stale {
			break
		}
	}
	return last, stale
}

// resolvedOffset is an offset with its partition. topic and tp are zero if the topic is unknown.
type resolvedOffset struct {
	event.PartitionOffset
	topic string
	tp    event.TP
}

func resolveOffsets(cl *cluster.Cluster, node int, topics []event.TopicOffsets) (out []resolvedOffset) {
	for _, named := range topics {
		t := TopicOn(cl, node, named.Name, named.ID)
		for _, p := range named.Partitions {
			o := resolvedOffset{PartitionOffset: p}
			if t != nil {
				o.topic, o.tp = t.Name, event.TP{Topic: t.ID, Partition: p.Partition}
			}
			out = append(out, o)
		}
	}
	return out
}
