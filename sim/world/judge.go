package world

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/disk"
)

// judgeReply holds every acknowledgement to O9: its batch is in the durable image before the answer leaves (with acks=all, in those of as many disks as
// have to be in sync), in one piece or, if it
// went straight to its segment, with its ends in the journal, unless the answer says that the log begins behind it: a repeated
// batch may have been let go, or one that the wait was too long for. An answer that spans partitions waits for the last of them;
// meanwhile a log that may be trimmed or deleted can let go what the answer says of it, and then it counts that the batch was durable.
func (w *World) judgeReply(n *node, t event.RequestID, request, reply event.Body) {
	if w.hooks.OnReply != nil {
		w.hooks.OnReply(w, n.id, t, request, reply)
	}
	asked, ok := request.(*event.Produce)
	answer, isProduce := reply.(*event.ProduceReply)
	if !ok || !isProduce || asked.Acks == 0 || w.Harmed() {
		return
	}
	for i := range answer.Partitions {
		if answer.Partitions[i].Code != event.CodeNone || i >= len(asked.Partitions) {
			continue
		}
		p, a := &asked.Partitions[i], &answer.Partitions[i]
		if a.BaseOffset+int64(record.Batch(p.Batch).Count()) <= a.LogStart {
			continue
		}
		bytes := p.Batch[stamped:]
		if !n.ruined() && !w.held(n.disk, bytes) {
			w.Fail("O9", fmt.Sprintf("%s acknowledges %s/%d at offset %d, and a power cut may lose it",
				t, p.Name, p.Partition, a.BaseOffset))
		}
		if asked.Acks == -1 && w.plan.Header.Replicated() {
			w.judgeCopies(n, t, p, a.BaseOffset)
		}
	}
}

// judgeCopies holds an acknowledgement with acks=all to as many disks as have to be in sync.
func (w *World) judgeCopies(n *node, t event.RequestID, p *event.ProducePartition, offset int64) {
	im := n.broker.Image()
	topic := im.TopicNamed(p.Name)
	if !p.ID.IsZero() {
		topic = im.Topic(p.ID)
	}
	if topic == nil || topic.Partition(p.Partition) == nil {
		return // it was deleted meanwhile
	}
	part := topic.Partition(p.Partition)
	least := min(w.plan.LeastInsync(topic.Name), len(part.Replicas))
	if copies := w.copies(n, part, p.Batch[stamped:], least); copies < least {
		w.Fail("O9", fmt.Sprintf("%s acknowledges %s/%d at offset %d, which %d disks have for good, and %d have to",
			t, topic.Name, p.Partition, offset, copies, least))
	}
}

// held reports whether a disk has bytes of a batch for good, or had them before they could be let go.
func (w *World) held(d *disk.Disk, bytes []byte) bool {
	return d.HoldsInPieces(bytes, event.FileSegment) || w.forgets && d.HeldOnce(bytes) || w.decayed() // and it held them before that
}

// copies counts the disks that have bytes of a batch, which n has and acknowledges, until there are enough. A disk that was taken away may have had them.
func (w *World) copies(n *node, p *metadata.Partition, bytes []byte, enough int) int {
	copies, replicas := 1, slices.Concat(p.ISR, p.Replicas) // those in sync are likely to have it
	for i, id := range replicas {
		if copies >= enough {
			break
		}
		if other := w.nodes[id]; other != n && !slices.Contains(replicas[:i], id) && (other.wiped || other.ruined() || w.held(other.own(), bytes)) {
			copies++
		}
	}
	return copies
}

// own is the node's own disk, wherever it is.
func (n *node) own() *disk.Disk {
	if n.swapped != nil {
		return n.swapped.disk
	}
	return n.disk
}

// stamped is how many bytes at the head of a batch its leader may change: with LogAppendTime, everything up to the largest
// timestamp.
const stamped = 43
