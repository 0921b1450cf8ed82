package external

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// durability checks that every acknowledged batch is durable before the response is sent (durable-before-ack): on the
// leader and, for acks=all, on min.insync.replicas disks.
//
// It leaves out a batch below the response's log start offset, which may have been deleted before a retry or during a
// long wait. A response for several partitions also waits for the slowest, while the others may be trimmed or deleted,
// and a paused leader can act on the reports of followers that have since discarded their logs. That is why a plan that
// deletes data sets cluster.Config.DiskHistory.
type durability struct {
	minISR func(topic string) int
	lowest map[event.TP]int // the lowest min.insync.replicas so far, if minISR is nil; never iterated
}

// Durability returns the hooks of that check. minISR returns the lowest min.insync.replicas that a topic has at any
// time. If it is nil, the clients may change the config and delete records at will: the check then uses the lowest
// value that it has seen, and leaves out the batches that the leader has deleted.
func Durability(minISR func(topic string) int) cluster.Hooks {
	c := &durability{minISR: minISR, lowest: map[event.TP]int{}}
	return cluster.Hooks{OnReply: c.onReply}
}

func (c *durability) onReply(cl *cluster.Cluster, node int, _ event.RequestID, request, reply event.Body) {
	req, ok := request.(*event.Produce)
	resp, isProduce := reply.(*event.ProduceReply)
	if !ok || !isProduce || req.Acks == 0 {
		return
	}
	for i := range min(len(req.Partitions), len(resp.Partitions)) {
		if ack := &resp.Partitions[i]; ack.Code == event.CodeNone {
			c.checkAck(cl, node, &req.Partitions[i], ack.BaseOffset, ack.LogStart, req.Acks)
		}
	}
}

func (c *durability) checkAck(
	cl *cluster.Cluster, node int, p *event.ProducePartition, offset, start int64, acks int16,
) {
	im := cl.Broker(node).Image()
	topic := TopicOn(cl, node, p.Name, p.ID)
	// A deleted topic may be named by its ID.
	name, tp := cmp.Or(p.Name, p.ID.String()), event.TP{Topic: p.ID, Partition: p.Partition}
	if topic != nil {
		name, tp = topic.Name, topic.TP(p.Partition)
	}
	// A compacted batch was committed, and a retry may be acknowledged by replicas that never held its records.
	// Remote storage begins at the log start offset, which may lie inside the batch.
	if offset+int64(record.Batch(p.Batch).Count()) <= start || offset < cl.Rewritten(tp) ||
		c.minISR == nil && hasDeleted(cl, node, tp, offset) ||
		isUploaded(im, tp, max(offset, start)) && hasDeleted(cl, node, tp, max(offset, start)) {
		cl.Exempt(property.DurableBeforeAck, "records-removed")
		return
	}
	cl.Count(property.DurableBeforeAck)
	holds := func(id event.NodeID) bool { return cl.HoldsDurably(int(id), tp, offset, p.Batch) }
	if !holds(event.NodeID(node)) {
		Report(cl, Violated(property.DurableBeforeAck, "broker %d: the batch for %s-%d at offset %d was acknowledged "+
			"before it was durable, so a power loss could lose it", node, name, p.Partition, offset),
			cl.Ledger().History(tp).Damage().On(event.NodeID(node)))
	}
	if acks != -1 || topic == nil || topic.Partition(p.Partition) == nil {
		return
	}
	part := topic.Partition(p.Partition)
	want := c.minCopies(im, topic, part)
	wiped := func(id event.NodeID) bool { return cl.WasWiped(int(id)) || cl.WasRolledBack(int(id)) }
	if got := countCopies(event.NodeID(node), part, cl.NodeCount(), want, holds, wiped); got < want {
		Report(cl, Violated(property.DurableBeforeAck, "broker %d: the batch for %s-%d at offset %d was acknowledged "+
			"with acks=all while durable on %d replicas, expected at least %d", node, name, p.Partition, offset, got,
			want), cl.Ledger().History(tp).Damage())
	}
}

// minCopies returns on how many disks a batch of p must be durable. A client may raise min.insync.replicas between the
// commit of a batch and the response.
func (c *durability) minCopies(im *metadata.Image, t *metadata.Topic, p *metadata.Partition) int {
	if c.minISR != nil {
		return min(c.minISR(t.Name), len(p.Replicas)-len(p.Adding))
	}
	tp, current := t.TP(p.Number), im.MinISR().Of(t, p)
	c.lowest[tp] = min(current, cmp.Or(c.lowest[tp], current))
	return c.lowest[tp]
}

// countCopies counts the nodes that hold a batch which leader has acknowledged, until it has enough. A replica whose
// disk was wiped or rolled back counts, since it may have held the batch.
func countCopies(
	leader event.NodeID, p *metadata.Partition, nodes, enough int, holds, wiped func(event.NodeID) bool,
) int {
	copies, replicas := 1, slices.Concat(p.ISR, p.Replicas) // ISR first: most likely to have the batch
	for i, id := range replicas {
		if copies < enough && id != leader && !slices.Contains(replicas[:i], id) && (wiped(id) || holds(id)) {
			copies++
		}
	}
	// While the response waited for another partition, a reassignment may have replaced a replica that held the batch,
	// or a new topic with other replicas may have taken the name.
	for id := range event.NodeID(nodes) {
		if copies < enough && id != leader && !slices.Contains(p.Replicas, id) && holds(id) {
			copies++
		}
	}
	return copies
}

// isUploaded reports whether the upload of the batch at offset is committed in im. A retry of it can reach a new
// replica that never had it on disk. Package check covers the copy in the object store.
func isUploaded(im *metadata.Image, tp event.TP, offset int64) bool {
	_, p := im.StoredPartition(tp)
	return p != nil && p.Tier.Start <= offset && offset < p.Tier.End
}

// hasDeleted reports whether a node no longer has to store an offset of tp.
func hasDeleted(cl *cluster.Cluster, node int, tp event.TP, offset int64) bool {
	held, ok := cl.Replica(event.NodeID(node), tp)
	return !ok || offset < held.Log.Start()
}
