package external

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
)

// Convergence records the replicated partitions once faults have stopped and all replicas have caught up, and
// compares their logs after shutdown (final-replica-agreement).
type Convergence struct {
	logs   []convergedLog
	stable map[namedPartition]bool // partitions still in leader epoch 0; never iterated
}

type convergedLog struct {
	tp     event.TP
	name   string
	inSync []event.NodeID
	start  int64
	end    int64 // high watermark before shutdown; the leader may append more
}

// onHealed records the partitions before shutdown, because shutdown itself moves leadership.
func (c *Convergence) onHealed(cl *cluster.Cluster) {
	c.logs, c.stable = nil, map[namedPartition]bool{}
	for t := range cl.Image(0).Topics() {
		for p := range t.Partitions() {
			tp := event.TP{Topic: t.ID, Partition: p.Number}
			if len(p.Replicas) > 1 && p.Leader != metadata.NoLeader {
				history, start := cl.Ledger().Partition(tp), int64(0)
				// A follower's log start offset can exceed its leader's, if the previous leader began deleting records
				// and only that follower learned of it.
				for _, n := range p.ISR {
					start = max(start, history.On(n).Start)
				}
				if history.On(p.Leader).Start < start {
					cl.Hit("check/follower-starts-above-leader")
				}
				c.logs = append(c.logs, convergedLog{tp, t.Name, p.ISR, start, history.On(p.Leader).HW})
				c.stable[namedPartition{t.Name, p.Number}] = p.LeaderEpoch == 0
			}
		}
	}
}

// storedBatch is a batch in a segment file.
type storedBatch struct {
	base, next int64
	checksum   uint32 // covers the whole batch, except for the offsets of a filler
	filler     bool
}

func storedBatchOf(b record.Batch) storedBatch {
	stored := storedBatch{b.BaseOffset(), b.NextOffset(), record.Checksum(b), b.IsFiller()}
	if stored.filler {
		same := record.Filler(0, 1, b.LeaderEpoch())
		same.SetProducer(-1, b.BaseSequence())
		stored.checksum = record.Checksum(same)
	}
	return stored
}

// from returns b as a replica has it whose log starts at offset. It copies only the rest of a filler.
func (b storedBatch) from(offset int64) storedBatch {
	if b.filler {
		b.base = max(b.base, offset)
	}
	return b
}

// onStopped checks that in-sync replicas have identical batches on disk, from their highest log start offset
// (final-replica-agreement).
func (c *Convergence) onStopped(cl *cluster.Cluster) {
	disks := make([]map[event.TP][]storedBatch, cl.NodeCount()) // never iterated
	for node := range disks {
		disks[node] = readSegments(cl, node)
	}
	for _, l := range c.logs {
		first := l.inSync[0]
		l.start = max(l.start, cl.Rewritten(l.tp)) // compactionChecker covers the compacted part
		for _, other := range l.inSync[1:] {
			cl.Count(property.FinalReplicaAgreement)
			if d := diffBatches(batchesAfter(batchesUpTo(disks[first][l.tp], l.end), l.start),
				batchesAfter(batchesUpTo(disks[other][l.tp], l.end), l.start)); d != "" {
				Report(cl, Violated(property.FinalReplicaAgreement,
					"%s-%d differs between in-sync replicas %d and %d, expected identical logs: %s", l.name,
					l.tp.Partition, first, other, d), cl.CurrentDamage(l.tp))
			}
		}
	}
}

// readSegments returns the batches in a node's segment files, by partition.
func readSegments(cl *cluster.Cluster, node int) map[event.TP][]storedBatch {
	logs := map[event.TP][]storedBatch{}
	for _, info := range cl.Disk(node).Files() {
		f := info.File
		if f.Kind != event.FileSegment || f.Store == event.MetadataManager {
			continue
		}
		data := cluster.SegmentImage(cl.Disk(node), f)
		for b := range record.Batches([][]byte{data}) {
			logs[f.TP()] = append(logs[f.TP()], storedBatchOf(b))
		}
	}
	return logs
}

// batchesAfter returns the batches that end after offset from. It searches backwards, because deleted batches may be
// corrupt and carry arbitrary offsets.
func batchesAfter(log []storedBatch, from int64) []storedBatch {
	i := len(log)
	for i > 0 && (i == len(log) || log[i].base > from) {
		i--
	}
	if i < len(log) && log[i].next <= from {
		i++
	}
	return log[i:]
}

// batchesUpTo returns the batches that end at or before offset end.
func batchesUpTo(log []storedBatch, end int64) []storedBatch {
	for len(log) > 0 && log[len(log)-1].next > end {
		log = log[:len(log)-1]
	}
	return log
}

// diffBatches describes the first difference between two logs from the later of their starts, or returns "". An empty
// log matches any other, since all of its records may have been deleted.
func diffBatches(a, b []storedBatch) string {
	if len(a) == 0 || len(b) == 0 {
		return ""
	}
	from := max(a[0].base, b[0].base)
	a, b = batchesAfter(a, from), batchesAfter(b, from)
	for i := range min(len(a), len(b)) {
		if a[i].from(from) != b[i].from(from) {
			return fmt.Sprintf(
				"the first has batch [%d, %d) with checksum %08x, the second [%d, %d) with checksum %08x",
				a[i].base, a[i].next, a[i].checksum, b[i].base, b[i].next, b[i].checksum)
		}
	}
	if len(a) != len(b) {
		return fmt.Sprintf("from offset %d, the first has %d batches and the second %d", from, len(a), len(b))
	}
	return ""
}

// Hooks returns the hooks that attach c to a cluster.
func (c *Convergence) Hooks() cluster.Hooks {
	return cluster.Hooks{OnHealed: c.onHealed, OnStopped: c.onStopped}
}

type namedPartition struct {
	topic  string
	number int32
}

// KeptFirstLeader reports whether a partition with several replicas was still in leader epoch 0 when the cluster had
// healed.
func (c *Convergence) KeptFirstLeader(topic string, partition int32) bool {
	return c.stable[namedPartition{topic, partition}]
}
