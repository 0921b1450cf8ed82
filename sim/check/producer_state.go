package check

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
)

// producerStateChecker checks that each replica's producer state equals a replay of its log. It compares them after
// every recovery, reset and truncation, and whenever the number of producers changes.
type producerStateChecker struct {
	expiryMs int64                           // producer.id.expiration.ms; 0 if no run reaches it
	compared map[*ledger.Replica]comparedLog // never iterated
}

// comparedLog is the state of one replica when it was last compared.
type comparedLog struct {
	log        *log.Log
	generation int64
	producers  int
}

type appendedBatch struct {
	producer.Batch
	at event.Time
}

func (c producerStateChecker) check(cl *cluster.Cluster, r *ledger.Replica, held *shard.ReplicaView) {
	// Clients must detect these two mutants (idempotence), and this checker would end the run before they can.
	if mutant.Enabled(mutant.DedupWindow) {
		return
	}
	if mutant.Enabled(mutant.ProducersUncopied) {
		return
	}
	// A compacted replica may lack the committed batches for which its source removed a producer's earlier ones. Only
	// an unclean election makes such a replica the leader, and those batches are then abandoned.
	copying := r.Rewritten > 0 && r.End < r.Partition.BranchAt(r.Epoch).Committed.End()
	now := comparedLog{r.Log, r.Generation, r.Producers}
	if !r.Known || r.Rebuilding || r.Damaged || copying || c.compared[r] == now {
		return
	}
	cl.Count(property.ProducerState)
	c.compared[r] = now
	abandoned := r.AbandonedProducers(r.Rewritten)
	if text := diffProducers(held, r.Path.From(r.Start), expirableBefore(cl, c.expiryMs), abandoned); text != "" {
		cl.Failf(property.ProducerState, "%s, partition %s, offsets [%d, %d): %s", cl.Process(int(r.Node)), r.Partition,
			r.Start, r.End, text)
	}
}

// expirableBefore returns the time before which a batch must have been appended for its producer to have expired. It
// allows for the fastest clock so far.
func expirableBefore(cl *cluster.Cluster, ms int64) event.Time {
	if ms == 0 {
		return 0
	}
	return cl.Now() - event.Time(ms*1e6/(1e6+cl.MaxDrift()))*event.Millisecond
}

func producerBatch(b *ledger.Batch) producer.Batch {
	h := b.Header
	return producer.Batch{
		Producer: h.ProducerID(), Epoch: h.ProducerEpoch(), Sequence: h.BaseSequence(), Base: b.Base, End: b.Next,
	}
}

// windowsOf returns the deduplication windows that the given batches imply.
func windowsOf(batches ledger.Path) map[int64][]appendedBatch {
	windows := map[int64][]appendedBatch{}
	for _, stored := range batches {
		b := appendedBatch{producerBatch(stored), stored.AppendedAt}
		if b.Producer < 0 || b.Sequence < 0 {
			continue
		}
		w := windows[b.Producer]
		if n := len(w) - 1; n >= 0 && (w[n].Epoch != b.Epoch || nextSequence(w[n].Batch) != b.Sequence) {
			w = nil
		}
		windows[b.Producer] = append(w[max(len(w)-dedupWindow+1, 0):], b)
	}
	return windows
}

// diffProducers describes the first difference between the producer state and the batches of the log, or returns "". A
// window may lack its oldest batches if they were appended before expirable. A producer's batches are compared
// only above its offset in abandoned.
func diffProducers(
	held *shard.ReplicaView, batches ledger.Path, expirable event.Time, abandoned map[int64]int64,
) string {
	rewritten := held.Log.Compaction().Rewritten
	windows := windowsOf(batches)
	state := map[int64][]producer.Batch{}
	for b := range held.Producers().Batches() {
		if b.End <= held.Log.Start() {
			continue
		}
		if windows[b.Producer] == nil {
			return pretty.Sprintf("producer state has batch %+v, expected only batches that are in the log", b)
		}
		state[b.Producer] = append(state[b.Producer], b)
	}
	for _, id := range slices.Sorted(maps.Keys(windows)) {
		got, want := state[id], windows[id]
		got = slices.DeleteFunc(got, func(b producer.Batch) bool { return b.End <= abandoned[id] })
		want = slices.DeleteFunc(want, func(b appendedBatch) bool { return b.End <= abandoned[id] })
		for len(got) > 0 && len(want) > 0 && got[0].Base < want[max(len(want)-len(got), 0)].Base &&
			mayLackSuccessor(got[0], batches.Below(rewritten), expirable) {
			got = got[1:]
		}
		for len(want) > len(got) && want[0].at < expirable {
			want = want[1:]
		}
		if !slices.EqualFunc(got, want, func(a producer.Batch, b appendedBatch) bool { return a == b.Batch }) {
			return pretty.Sprintf("producer state has %+v, expected %+v from a replay of the log", got, want)
		}
	}
	return ""
}

// mayLackSuccessor reports whether compaction may have removed a later batch of the producer of b, which would have
// displaced b from its window. Compaction removes the last batches of an expired producer, but may keep earlier ones.
// The producer can then return with the sequence that follows those.
func mayLackSuccessor(b producer.Batch, compacted ledger.Path, expirable event.Time) bool {
	return slices.ContainsFunc(compacted.From(b.End), func(later *ledger.Batch) bool {
		return later.Header.ProducerID() == b.Producer && later.AppendedAt < expirable
	})
}
