package check

import (
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/world"
)

// producerStateChecker checks that each replica's producer state equals a replay of its log. It compares them after
// every recovery, reset and truncation, and whenever the number of producers changes.
//
// A leader epoch and an offset identify a batch. The checker records each batch as its leader appends it, and can
// then reconstruct any replica's log from that replica's epochs, without reading a disk.
type producerStateChecker struct {
	batches   map[batchKey]appendedBatch // never iterated
	logs      map[*log.Log]*observedLog  // never iterated
	committed map[event.TP]int64         // highest high watermark of compacted logs; never iterated
}

type batchKey struct {
	epochKey
	end int64
}

type appendedBatch struct {
	producer.Batch
	at event.Time
}

// observedLog is the state of one replica's log when it was last recorded and compared.
type observedLog struct {
	end, generation int64
	producers       int
}

func (c *producerStateChecker) onStepped(w *world.World, node int) violation {
	// Clients must detect these two mutants (idempotence), and this checker would end the run before they can.
	if mutant.Enabled(mutant.DedupWindow) {
		return violation{}
	}
	if mutant.Enabled(mutant.ProducersUncopied) {
		return violation{}
	}
	if c.logs == nil {
		c.batches, c.logs = map[batchKey]appendedBatch{}, map[*log.Log]*observedLog{}
		c.committed = map[event.TP]int64{}
	}
	for held := range w.Replicas(node) {
		seen := c.logs[held.Log]
		if seen == nil {
			seen = &observedLog{end: held.Log.End(), generation: -1}
			c.logs[held.Log] = seen
		}
		if held.Replica.Role() == replica.Leader {
			c.record(&held, seen.end, w.Now())
		}
		seen.end = held.Log.End()
		table := held.Producers()
		if held.Rebuilding || len(held.Damage) > 0 || c.isCopyingCompacted(&held) ||
			seen.generation == held.Log.Generation() && seen.producers == table.Len() {
			continue
		}
		seen.generation, seen.producers = held.Log.Generation(), table.Len()
		if text := c.compare(&held, expirableBefore(w)); text != "" {
			return violated(property.ProducerState, "%s, partition %s-%d, offsets [%d, %d): %s", w.Process(node),
				held.TP.Topic, held.TP.Partition, held.Log.Start(), held.Log.End(), text)
		}
	}
	return violation{}
}

// isCopyingCompacted reports whether a compacted replica lacks committed batches. These may be the reason that its
// source removed a producer's earlier ones. Such a replica cannot be elected.
func (c *producerStateChecker) isCopyingCompacted(held *shard.ReplicaView) bool {
	if held.Log.Compaction().Rewritten == 0 {
		return false
	}
	c.committed[held.TP] = max(c.committed[held.TP], held.Replica.HighWatermark())
	return held.Log.End() < c.committed[held.TP]
}

// expirableBefore returns the time before which a batch must have been appended for its producer to have expired. It
// allows for the fastest clock in the plan.
func expirableBefore(w *world.World) event.Time {
	ms, ppm := w.Plan().Header.ProducerExpiryMs, int64(0)
	if ms == 0 {
		return 0
	}
	for i := range w.Plan().Faults {
		ppm = max(ppm, w.Plan().Faults[i].PPM)
	}
	return w.Now() - event.Time(ms*1e6/(1e6+ppm))*event.Millisecond
}

// record notes the batches from offset from, which the leader has just appended.
func (c *producerStateChecker) record(held *shard.ReplicaView, from int64, now event.Time) {
	for from < held.Log.End() {
		b := held.Buffered(from)
		if b == nil {
			return
		}
		from = b.NextOffset()
		c.batches[batchKey{epochKey{held.TP, b.LeaderEpoch()}, from}] = appendedBatch{producer.Batch{
			Producer: b.ProducerID(), Epoch: b.ProducerEpoch(), Sequence: b.BaseSequence(), Base: b.BaseOffset(),
			End: from,
		}, now}
	}
}

// replay returns the deduplication windows that the log implies for the offsets after from, which is the log start
// unless some batch was not recorded.
func (c *producerStateChecker) replay(held *shard.ReplicaView) (windows map[int64][]appendedBatch, from int64) {
	var newestFirst []appendedBatch
	from = held.Log.End()
	for _, e := range slices.Backward(held.Log.Epochs()) {
		for from > max(e.Start, held.Log.Start()) {
			b, ok := c.batches[batchKey{epochKey{held.TP, e.Epoch}, from}]
			if !ok {
				return windowsOf(newestFirst), from
			}
			newestFirst, from = append(newestFirst, b), b.Base
		}
	}
	return windowsOf(newestFirst), from
}

func windowsOf(newestFirst []appendedBatch) map[int64][]appendedBatch {
	windows := map[int64][]appendedBatch{}
	for _, b := range slices.Backward(newestFirst) {
		if b.Producer < 0 || b.Sequence < 0 {
			continue
		}
		w := windows[b.Producer]
		if n := len(w) - 1; n >= 0 &&
			(w[n].Epoch != b.Epoch || (w[n].Sequence+int32(w[n].End-w[n].Base))&0x7fffffff != b.Sequence) {
			w = nil
		}
		windows[b.Producer] = append(w[max(len(w)-dedupWindow+1, 0):], b)
	}
	return windows
}

// compare describes the first difference between the producer state and the log, or returns "". A window may lack its
// oldest batches if they were appended before expirable.
func (c *producerStateChecker) compare(held *shard.ReplicaView, expirable event.Time) string {
	windows, from := c.replay(held)
	state := map[int64][]producer.Batch{}
	for b := range held.Producers().Batches() {
		if b.End <= from {
			continue
		}
		if windows[b.Producer] == nil {
			return fmt.Sprintf("producer state has batch %+v, expected only batches that are in the log", b)
		}
		state[b.Producer] = append(state[b.Producer], b)
	}
	for _, id := range slices.Sorted(maps.Keys(windows)) {
		got, want := state[id], windows[id]
		for len(got) > 0 && got[0].End <= held.Log.Compaction().Rewritten && want[0].at < expirable &&
			got[0].Base < want[max(len(want)-len(got), 0)].Base {
			got = got[1:] // compaction removes the last batches of an expired producer, but may keep earlier ones
		}
		for len(want) > len(got) && want[0].at < expirable {
			want = want[1:]
		}
		if !slices.EqualFunc(got, want, func(a producer.Batch, b appendedBatch) bool { return a == b.Batch }) {
			return fmt.Sprintf("producer state has %+v, expected %+v from a replay of the log", got, want)
		}
	}
	return ""
}
