package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// healed are the partitions with several replicas, when nothing was wrong any more and all of them had everything.
type healed struct {
	logs   []healedLog
	steady map[place]bool // that had one leader all the time, in one life; only looked up
}

type healedLog struct {
	tp     event.TP
	name   string
	inSync []event.NodeID
	start  int64
	end    int64 // what was committed by then: a stop may leave the leader with more
}

// found notes what there is before the nodes are stopped, which moves partitions too.
func (h *healed) found(w *world.World) {
	h.logs, h.steady = nil, map[place]bool{}
	for t := range w.Image(0).Topics() {
		for p := range t.Partitions() {
			tp := event.TP{Topic: t.ID, Partition: p.Number}
			if len(p.Replicas) > 1 && p.Leader != metadata.NoLeader && !w.Harm().LacksLog(tp) {
				held, _ := w.Replica(p.Leader, tp)
				h.logs = append(h.logs, healedLog{tp, t.Name, p.ISR, latestStart(w, tp, p.ISR), held.Replica.HighWatermark()})
				h.steady[place{t.Name, p.Number}] = p.LeaderEpoch == 0
			}
		}
	}
}

// latestStart is from where on all of some replicas have a log. A follower may begin behind its leader: who led before began to delete records, and only the
// follower heard of it.
func latestStart(w *world.World, tp event.TP, nodes []event.NodeID) (start int64) {
	for _, n := range nodes {
		held, _ := w.Replica(n, tp)
		start = max(start, held.Log.Start())
	}
	return start
}

// moved are the partitions of the run's topics that others may have led too. What is not known to be steady may have moved: it was deleted, and what has
// its name now may be another topic, or an operator has sent it around.
func (h *healed) moved(plan *fault.Plan) map[place]bool {
	moved := map[place]bool{}
	for i := range plan.Header.Topics {
		t := &plan.Header.Topics[i]
		sent := slices.ContainsFunc(plan.Ops, func(op fault.Op) bool { return op.Do == workload.DoReassign && op.Topic == i })
		for n := range t.Most() {
			if at := (place{t.Name, n}); (t.Replicas > 1 || sent) && (t.Doomed || !h.steady[at]) {
				moved[at] = true
			}
		}
	}
	return moved
}

// stored is one batch on a disk.
type stored struct {
	base, next int64
	sum        uint32 // of all of its bytes
}

// stopped compares the logs of nodes that have stopped, batch by batch: those that were in sync are the same, from where all of them begin (O17).
func (h *healed) stopped(w *world.World) finding {
	disks := make([]map[event.TP][]stored, w.Plan().Header.NodeCount()) // only looked up
	for node := range disks {
		disks[node] = batches(w, node)
	}
	for _, l := range h.logs {
		first := l.inSync[0]
		for _, other := range l.inSync[1:] {
			if d := unlike(behind(upTo(disks[first][l.tp], l.end), l.start), behind(upTo(disks[other][l.tp], l.end), l.start)); d != "" {
				return finding{"O17", fmt.Sprintf("%s-%d is not the same at nodes %d and %d, which were in sync: %s", l.name, l.tp.Partition, first, other, d)}
			}
		}
	}
	return finding{}
}

// batches are what the segments of a node hold, by partition.
func batches(w *world.World, node int) map[event.TP][]stored {
	logs := map[event.TP][]stored{}
	for _, info := range w.Disk(node).Files() {
		f := info.File
		if f.Kind != event.FileSegment || f.Store == event.MetadataManager {
			continue
		}
		data, _ := w.Disk(node).Image(f)
		for len(data) > 0 {
			b, rest, err := record.Parse(data)
			if err != nil {
				break
			}
			data = rest
			logs[f.TP()] = append(logs[f.TP()], stored{b.BaseOffset(), b.NextOffset(), record.Checksum(b)})
		}
	}
	return logs
}

// behind is the part of a log that ends behind an offset. It is looked for from the end: what was deleted may have rotted, and say that it lies anywhere.
func behind(log []stored, from int64) []stored {
	i := len(log)
	for i > 0 && (i == len(log) || log[i].base > from) {
		i--
	}
	if i < len(log) && log[i].next <= from {
		i++
	}
	return log[i:]
}

// upTo is the part of a log that ends at an offset.
func upTo(log []stored, end int64) []stored {
	for len(log) > 0 && log[len(log)-1].next > end {
		log = log[:len(log)-1]
	}
	return log
}

// unlike names the first difference of two logs, from where both begin: "" if there is none. One that was let go wholly is like any other.
func unlike(a, b []stored) string {
	if len(a) == 0 || len(b) == 0 {
		return ""
	}
	from := max(a[0].base, b[0].base)
	a, b = behind(a, from), behind(b, from)
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Sprintf("[%d, %d) with checksum %08x, and [%d, %d) with %08x", a[i].base, a[i].next, a[i].sum, b[i].base, b[i].next, b[i].sum)
		}
	}
	if len(a) != len(b) {
		return fmt.Sprintf("from offset %d on one has %d batches, the other one %d", from, len(a), len(b))
	}
	return ""
}
