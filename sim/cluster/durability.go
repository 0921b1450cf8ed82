package cluster

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/disk"
)

// HoldsDurably reports whether a producer's batch at an offset of tp would survive a power loss on a node's own disk,
// or a fault may have taken it from there. With Config.DiskHistory, it is enough that it was durable at some point. A
// batch is stored either contiguously or, after a direct write, in its segment with its unaligned ends in the journal.
func (cl *Cluster) HoldsDurably(node int, tp event.TP, offset int64, b record.Batch) bool {
	n := cl.nodes[node]
	if n.badDiskMayLack(tp) {
		return true
	}
	// The converted forms come first, because a failing search is very slow.
	for _, to := range cl.converter.compressionsOf(b) {
		stored, err := cl.converter.Convert(b, to, math.MaxInt32)
		if err == nil && n.isDurable(tp, offset, stored[stampedBytes:]) {
			return true
		}
	}
	return n.isDurable(tp, offset, b[stampedBytes:])
}

// WasWiped reports whether a node has lost a disk or a shard at some point.
func (cl *Cluster) WasWiped(node int) bool { return cl.nodes[node].wiped }

// isDurable reports whether the node durably holds the batch at an offset of tp, or may have held it until it was
// deleted or a fault corrupted that very range.
func (n *node) isDurable(tp event.TP, offset int64, bytes []byte) bool {
	d := n.ownDisk()
	return d.HoldsInPieces(bytes, event.FileSegment) || n.cl.cfg.DiskHistory && d.EverHeld(bytes) ||
		slices.ContainsFunc(n.corruptions, func(c corruption) bool {
			return c.tp == tp && c.affected.overlaps(offsetRange{offset, offset + 1})
		})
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

// converter serves all brokers of a cluster. It remembers the compressions that they have used.
type converter struct {
	codec *kafka.Converter
	used  map[uint32][]event.Compression // by checksum of the original batch; never iterated
}

// Convert implements shard.Converter.
func (c *converter) Convert(b record.Batch, to event.Compression, limit int) (record.Batch, error) {
	if c.codec == nil {
		c.codec, c.used = kafka.NewConverter(), map[uint32][]event.Compression{}
	}
	if key := record.Checksum(b[stampedBytes:]); !slices.Contains(c.used[key], to) {
		c.used[key] = append(c.used[key], to)
	}
	return c.codec.Convert(b, to, limit)
}

// compressionsOf returns the compressions to which a broker has converted b.
func (c *converter) compressionsOf(b record.Batch) []event.Compression {
	if len(c.used) == 0 {
		return nil
	}
	return c.used[record.Checksum(b[stampedBytes:])]
}
