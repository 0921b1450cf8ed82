package check

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// This file checks what a leader tells clients after it has been replaced without learning of it. It is only for dense
// runs, whose pauses stop whole processes and which have no unclean elections.

// cutOffAckLimit is for how long a leader that is cut off may accept a write and acknowledge it with acks=1
// (docs/concepts/failover.md#a-leader-that-is-cut-off). It counts from the cut, because the controller replaces the
// leader at once if its connections are reset, and only after a timeout otherwise.
const cutOffAckLimit = 3 * event.Second

// replacedChecker's maps are never iterated.
type replacedChecker struct {
	// replacedAt is when a partition's successor began to lead, by the epoch of its predecessor.
	replacedAt map[leaderEpoch]event.Time
	epochs     map[event.TP]int32 // the latest that has had a leader
	requests   []map[event.RequestID]arrival
	cuts       []cutOff // the latest of each node
	silences   []silence
	// noQuorumAt has the latest time at which each node and most other brokers responded, but too few voters. It then
	// acknowledges acks=1 again (docs/operating/fault-model.md#leaders-without-a-controller), so its time starts over.
	noQuorumAt []event.Time
	notedAt    event.Time // when noQuorumAt was last updated
}

// silence is a cut, or a partial one, in which a broker responds to hardly any other.
type silence struct {
	cutOff
	controller event.NodeID // the active controller that still gets its votes, or event.NoNode
}

// cutOff is a time in which a broker has no contact with any other, because of the network or a pause.
type cutOff struct {
	since, until  event.Time
	isolatedUntil event.Time // the part of until that is due to the network
}

// with returns the latest cut after i has begun at now.
func (c cutOff) with(i cluster.Interruption, now event.Time) cutOff {
	switch {
	case i.Restart || i.Partial:
		return c
	case now >= c.until:
		c.since = now
	case i.Paused:
		c.since += i.For // A broker cannot count the time for which it does not run.
	}
	c.until = max(c.until, now+i.For)
	if !i.Paused {
		c.isolatedUntil = max(c.isolatedUntil, now+i.For)
	}
	return c
}

// booted returns the cut after a new process has started at now. A pause has ended with the old one.
func (c cutOff) booted(now event.Time) cutOff {
	c.until = max(min(c.until, now), c.isolatedUntil)
	return c
}

// began returns from when a leader that was replaced at the given time counts as cut off. If no cut explains the
// replacement, as with a slow disk, that is the replacement itself.
func (c cutOff) began(replacedAt event.Time) event.Time {
	if c.until < replacedAt {
		return replacedAt
	}
	return c.since
}

type leaderEpoch struct {
	tp    event.TP
	epoch int32
}

// arrival is the state of the cluster when a request for one partition has arrived.
type arrival struct {
	partition *ledger.Partition
	committed int64 // the end of the committed records
	// cutOffFor is for how long this broker has been cut off, if another leader has taken over from it, or else 0.
	cutOffFor event.Time
	noQuorum  bool
}

func attachReplacedLeaders(r *run) cluster.Hooks {
	c := &replacedChecker{
		replacedAt: map[leaderEpoch]event.Time{}, epochs: map[event.TP]int32{},
		requests: make([]map[event.RequestID]arrival, r.header.NodeCount()),
		cuts:     make([]cutOff, r.header.NodeCount()), silences: make([]silence, r.header.NodeCount()),
		noQuorumAt: make([]event.Time, r.header.NodeCount()),
	}
	return cluster.Hooks{
		OnBoot: func(cl *cluster.Cluster, node int) {
			c.requests[node], c.cuts[node] = nil, c.cuts[node].booted(cl.Now())
			c.silences[node].cutOff = c.silences[node].booted(cl.Now())
			c.noteQuorum(cl, node)
		},
		OnInterrupted: c.onInterrupted, OnChange: c.onChange, OnRequest: c.onRequest, OnReply: c.onReply,
	}
}

func (c *replacedChecker) onInterrupted(cl *cluster.Cluster, node int, i cluster.Interruption) {
	c.noteQuorum(cl, -1)
	c.cuts[node] = c.cuts[node].with(i, cl.Now())
	s := &c.silences[node]
	s.controller = event.NoNode
	if i.KeepsController && s.until <= cl.Now() {
		s.controller = event.NodeID(cl.ActiveController())
	}
	i.Partial = false
	s.cutOff = s.with(i, cl.Now())
}

func (c *replacedChecker) onChange(cl *cluster.Cluster, change ledger.Change) {
	p := change.Replica.Partition
	for ; c.epochs[p.TP] < p.LeaderEpoch; c.epochs[p.TP]++ {
		c.replacedAt[leaderEpoch{p.TP, c.epochs[p.TP]}] = cl.Now()
	}
}

func (c *replacedChecker) onRequest(cl *cluster.Cluster, node int, ev *event.Event) {
	var name string
	var id event.UUID
	var number int32
	switch req := ev.Body.(type) {
	case *event.Produce:
		if req.Acks != 1 || len(req.Partitions) != 1 {
			return
		}
		name, id, number = req.Partitions[0].Name, req.Partitions[0].ID, req.Partitions[0].Partition
	case *event.ListOffsets:
		if len(req.Partitions) != 1 || req.Partitions[0].Timestamp != event.TimestampLatest || req.DebugReplica {
			return
		}
		name, id, number = req.Partitions[0].Name, req.Partitions[0].ID, req.Partitions[0].Partition
	default:
		return
	}
	if cl.Broker(node).Image() == nil {
		return
	}
	topic := external.TopicOn(cl, node, name, id)
	if topic == nil || cl.Ledger().Partition(topic.TP(number)) == nil {
		return
	}
	p := cl.Ledger().Partition(topic.TP(number))
	a := arrival{partition: p, committed: p.BranchAt(p.LeaderEpoch).Committed.End()}
	a.noQuorum = lacksQuorum(cl, runningNodes(cl))
	c.noteQuorum(cl, -1)
	if at, replaced := c.replacedAt[leaderEpoch{p.TP, p.On(event.NodeID(node)).Epoch}]; replaced {
		a.cutOffFor = cl.Now() - max(c.cuts[node].began(at), c.noQuorumAt[node])
	}
	put(&c.requests[node], ev.RequestID, a)
}

// noteQuorum updates noQuorumAt. The node booting, unless that is -1, has been stopped until now.
func (c *replacedChecker) noteQuorum(cl *cluster.Cluster, booting int) {
	running := slices.DeleteFunc(runningNodes(cl), func(node event.NodeID) bool { return int(node) == booting })
	for _, s := range c.silences { // No hook reports the end of one.
		if c.notedAt <= s.until && s.until < cl.Now() {
			c.noteQuorumAt(cl, s.until, running)
		}
	}
	c.noteQuorumAt(cl, cl.Now(), running)
	c.notedAt = cl.Now()
}

// noteQuorumAt updates noQuorumAt for a time since which no silence has begun.
func (c *replacedChecker) noteQuorumAt(cl *cluster.Cluster, at event.Time, running []event.NodeID) {
	responding := slices.DeleteFunc(slices.Clone(running), func(node event.NodeID) bool {
		return c.silences[node].until >= at
	})
	voting := slices.DeleteFunc(slices.Clone(running), func(node event.NodeID) bool {
		return !slices.Contains(responding, node) && !slices.Contains(responding, c.silences[node].controller)
	})
	if len(responding) >= quorum.Majority(cl.NodeCount()) && lacksQuorum(cl, voting) {
		for _, node := range responding {
			c.noQuorumAt[node] = max(c.noQuorumAt[node], at)
		}
	}
}

func runningNodes(cl *cluster.Cluster) (running []event.NodeID) {
	for node := range cl.NodeCount() {
		if cl.Status(node).Listening {
			running = append(running, event.NodeID(node))
		}
	}
	return running
}

// lacksQuorum reports whether the running brokers include no majority of the voters that one of them knows. Leaders
// then serve the ends that they know.
func lacksQuorum(cl *cluster.Cluster, running []event.NodeID) bool {
	return slices.ContainsFunc(running, func(node event.NodeID) bool {
		if !cl.Status(int(node)).Ready {
			return false
		}
		log, _ := cl.Broker(int(node)).Quorum()
		votes := 0
		for _, v := range log.Voters() {
			if slices.Contains(running, v.Node) {
				votes++
			}
		}
		return votes < quorum.Majority(len(log.Voters()))
	})
}

func (c *replacedChecker) onReply(cl *cluster.Cluster, node int, id event.RequestID, _, reply event.Body) {
	a, known := c.requests[node][id]
	delete(c.requests[node], id)
	if !known {
		return
	}
	switch reply := reply.(type) {
	case *event.ListOffsetsReply:
		got := &reply.Partitions[0]
		if got.Code == event.CodeNone && got.Offset < a.committed && !a.noQuorum && !lacksQuorum(cl, runningNodes(cl)) {
			cl.Failf(property.AppendOrder, "%s: broker %d reports the latest offset %d, but the records below %d were "+
				"committed before the request", a.partition, node, got.Offset, a.committed)
		}
	case *event.ProduceReply:
		got, own := &reply.Partitions[0], a.partition.On(event.NodeID(node))
		if got.Code == event.CodeNone && a.cutOffFor > cutOffAckLimit && own.Epoch < a.partition.LeaderEpoch &&
			got.BaseOffset >= own.HW {
			cl.Failf(property.LostRecord, "%s: broker %d acknowledges offset %d with acks=1, although another leader "+
				"has taken over, and it was cut off %d ms before the request", a.partition, node, got.BaseOffset,
				a.cutOffFor/event.Millisecond)
		}
	}
}
