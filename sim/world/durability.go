package world

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/waiver"
)

// checkReply checks that every acknowledged batch is durable before the response is sent (durable-before-ack): on the
// leader and, for acks=all, on min.insync.replicas disks. A batch is stored either contiguously or, after a direct
// write, in its segment with its unaligned ends in the journal.
//
// A batch below the response's log start offset is exempt, since it may have been deleted before a retry or during a
// long wait. A multi-partition response also waits for its slowest partition, while the others may be trimmed or
// deleted. A paused leader can also act on the reports of followers that have since discarded their logs. In such
// plans it is therefore enough that the batch was durable at some point.
func (w *World) checkReply(n *node, t event.RequestID, request, reply event.Body) {
	if w.hooks.OnReply != nil {
		w.hooks.OnReply(w, n.id, t, request, reply)
	}
	req, ok := request.(*event.Produce)
	resp, isProduce := reply.(*event.ProduceReply)
	if !ok || !isProduce || req.Acks == 0 || w.isBenchmark() {
		return
	}
	for i := range resp.Partitions {
		if resp.Partitions[i].Code != event.CodeNone || i >= len(req.Partitions) {
			continue
		}
		w.faults.CountAck(w.event)
		p, a := &req.Partitions[i], &resp.Partitions[i]
		if a.BaseOffset+int64(record.Batch(p.Batch).Count()) <= a.LogStart || w.wasCompacted(n, p, a.BaseOffset) {
			continue
		}
		name, tp := n.resolve(p)
		if (w.IsExternal() || n.isUploaded(tp, a.BaseOffset)) && n.hasDeleted(tp, a.BaseOffset) {
			continue
		}
		if !n.badDiskMayLack(tp) && !n.holdsBatch(tp, a.BaseOffset, p.Batch) {
			w.Report(property.DurableBeforeAck, fmt.Sprintf(
				"broker %d: the batch for %s-%d at offset %d was acknowledged before it was durable, so a power loss "+
					"could lose it", n.id, name, p.Partition, a.BaseOffset), n.scope(waiver.Damage).In(tp))
		}
		if req.Acks == -1 && w.plan.Header.Replicated() {
			w.checkDurableCopies(n, p, a.BaseOffset)
		}
	}
}

// checkDurableCopies checks that an acks=all batch is durable on min.insync.replicas disks.
func (w *World) checkDurableCopies(n *node, p *event.ProducePartition, offset int64) {
	im := n.broker.Image()
	topic := im.TopicNamed(p.Name)
	if !p.ID.IsZero() {
		topic = im.Topic(p.ID)
	}
	if topic == nil || topic.Partition(p.Partition) == nil {
		return // the topic has since been deleted
	}
	part := topic.Partition(p.Partition)
	minCopies := min(w.plan.LowestMinInsync(topic.Name), len(part.Replicas)-len(part.Adding))
	tp := event.TP{Topic: topic.ID, Partition: p.Partition}
	if w.IsExternal() {
		minCopies = w.external.lowestMinISR(tp, im.MinISR().Of(topic, part))
	}
	holds := func(other *node) bool { return other.badDiskMayLack(tp) || other.holdsBatch(tp, offset, p.Batch) }
	copies := w.countDurableCopies(n, part, holds, minCopies)
	if copies < minCopies {
		// While the response waited for another partition, a reassignment may have replaced a replica that held the
		// batch, or a new topic with other replicas may have taken the name.
		for id, other := range w.nodes {
			if other != n && !slices.Contains(part.Replicas, event.NodeID(id)) && holds(other) {
				copies++
			}
		}
	}
	if copies < minCopies {
		w.Report(property.DurableBeforeAck, fmt.Sprintf(
			"broker %d: the batch for %s-%d at offset %d was acknowledged with acks=all while durable on %d replicas, "+
				"expected at least %d", n.id, topic.Name, p.Partition, offset, copies, minCopies),
			waiver.Of(waiver.Damage).In(tp))
	}
}

// resolve returns the topic name and the partition that p refers to. A deleted topic may be named by its ID.
func (n *node) resolve(p *event.ProducePartition) (string, event.TP) {
	im := n.broker.Image()
	if t := cmp.Or(im.Topic(p.ID), im.TopicNamed(p.Name)); t != nil {
		return t.Name, event.TP{Topic: t.ID, Partition: p.Partition}
	}
	return cmp.Or(p.Name, p.ID.String()), event.TP{Topic: p.ID, Partition: p.Partition}
}

// isDurable reports whether the node durably holds the batch at an offset of tp, or may have held it until it was
// deleted or a fault corrupted that very range.
func (n *node) isDurable(tp event.TP, offset int64, bytes []byte) bool {
	d := n.ownDisk()
	return d.HoldsInPieces(bytes, event.FileSegment) || n.w.deletesData && d.EverHeld(bytes) ||
		slices.ContainsFunc(n.corruptions, func(c corruption) bool {
			return c.tp == tp && c.affected.overlaps(offsetRange{offset, offset + 1})
		})
}

// countDurableCopies counts, up to enough, the disks that hold a batch acknowledged by n. Wiped disks count, since
// they may have held it.
func (w *World) countDurableCopies(n *node, p *metadata.Partition, holds func(*node) bool, enough int) int {
	copies, replicas := 1, slices.Concat(p.ISR, p.Replicas) // ISR first: most likely to have the batch
	for i, id := range replicas {
		if copies >= enough {
			break
		}
		if other := w.nodes[id]; other != n && !slices.Contains(replicas[:i], id) &&
			(other.wiped || holds(other)) {
			copies++
		}
	}
	return copies
}

// isUploaded reports whether the upload of the batch at offset is committed. A retry of it can reach a new replica that
// never had it on disk. Package check covers the copy in the object store.
func (n *node) isUploaded(tp event.TP, offset int64) bool {
	_, p := n.w.Image(n.id).StoredPartition(tp)
	return p != nil && p.Tier.Start <= offset && offset < p.Tier.End
}

// ownDisk returns the node's own disk, even while it is swapped into another node.
func (n *node) ownDisk() *disk.Disk {
	if n.swapped != nil {
		return n.swapped.disk
	}
	return n.disk
}

// stampedBytes is the length of the batch prefix that the leader may overwrite. With LogAppendTime it extends through
// the max timestamp.
const stampedBytes = 43
