package check

import (
	"cmp"
	"encoding/hex"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	direct "github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/world"
)

// txnChecker derives each partition's transactions from its committed batches, and compares every replica's last
// stable offset and every read_committed response with them (stable-offset-response, stable-offset-state). Its maps are
// never iterated.
type txnChecker struct {
	batches  map[batchKey]record.Batch // headers of everything that leaders appended
	logs     map[event.TP]*txnLog
	replicas map[*log.Log]txnProgress
	internal []event.TP // partitions of the coordinators
}

// txnProgress is the state of a replica when it was last checked.
type txnProgress struct{ end, highWatermark, stable int64 }

// txnLog is the committed part of a partition.
type txnLog struct {
	end  int64
	txns []*loggedTxn         // by first offset
	open map[int64]*loggedTxn // by producer
}

type loggedTxn struct {
	batches []record.Batch
	marker  int64 // math.MaxInt64 until it is committed
}

func newTxnChecker() *txnChecker {
	return &txnChecker{
		batches: map[batchKey]record.Batch{}, logs: map[event.TP]*txnLog{}, replicas: map[*log.Log]txnProgress{},
	}
}

func mayHaveLost(w *world.World, tp event.TP) bool {
	return w.Damage().Affects(tp) || w.UncleanElected(tp)
}

func (c *txnChecker) onStepped(w *world.World, node int) violation {
	for held := range w.Replicas(node) {
		hw, before := held.Replica.HighWatermark(), c.replicas[held.Log]
		now := txnProgress{held.Log.End(), hw, held.Producers().LastStable(hw)}
		if c.logs[held.TP] == nil {
			c.logs[held.TP] = &txnLog{open: map[int64]*loggedTxn{}}
			if metadata.IsCoordinatorTopic(held.Replica.Assignment().Name) {
				c.internal = append(c.internal, held.TP)
			}
		}
		if held.Rebuilding || len(held.Damage) > 0 {
			now.stable = -1
		}
		if now == before {
			continue
		}
		c.replicas[held.Log] = now
		if held.Replica.Role() == replica.Leader {
			c.record(&held, before.end)
		}
		if start := held.Log.Start(); now.stable >= 0 && !leftToClients() {
			if v := c.checkStable(w, held.TP, max(now.stable, start), start, hw); v.text != "" {
				return violated(property.StableOffsetState, "%s on node %d: %s", held.Replica.Role(), node, v.text)
			}
		}
	}
	return violation{}
}

// leftToClients reports whether a mutant is enabled that clients must detect, and the check of the replicas' state
// would end the run before they can.
func leftToClients() bool {
	if mutant.Enabled(mutant.TxnStableBeforeCommit) {
		return true
	}
	if mutant.Enabled(mutant.TxnOpenUnsaved) {
		return true
	}
	return false
}

// record notes the batches that a leader has appended from offset from, and those that it has committed.
func (c *txnChecker) record(held *shard.ReplicaView, from int64) {
	for b := held.Buffered(held.Log.End() - 1); b != nil && b.NextOffset() > from &&
		b.LeaderEpoch() == held.Replica.Epoch(); b = held.Buffered(b.BaseOffset() - 1) {
		c.batches[batchKey{epochKey{held.TP, b.LeaderEpoch()}, b.NextOffset()}] = slices.Clone(b[:record.HeaderSize])
	}
	l, end := c.logs[held.TP], held.Replica.HighWatermark()
	var committed []record.Batch
	for _, e := range slices.Backward(held.Log.Epochs()) {
		for end > max(e.Start, l.end) {
			b := c.batches[batchKey{epochKey{held.TP, e.Epoch}, end}]
			if b == nil {
				return
			}
			committed, end = append(committed, b), b.BaseOffset()
		}
	}
	if end != l.end {
		return // deleted during resharding, which is not observed
	}
	for _, b := range slices.Backward(committed) {
		l.add(b)
	}
}

func (l *txnLog) add(b record.Batch) {
	switch id := b.ProducerID(); {
	case b.Control() && l.open[id] != nil:
		l.open[id].marker = b.BaseOffset()
		delete(l.open, id)
	case b.Transactional() && !b.Control():
		if l.open[id] == nil {
			l.open[id] = &loggedTxn{marker: math.MaxInt64}
			l.txns = append(l.txns, l.open[id])
		}
		l.open[id].batches = append(l.open[id].batches, b)
	}
	l.end = b.NextOffset()
}

// checkStable checks a last stable offset of a log with the given start and high watermark. It must not pass a
// remaining batch whose marker is uncommitted, nor stop before the first transaction that is open at hw.
func (c *txnChecker) checkStable(w *world.World, tp event.TP, stable, start, hw int64) violation {
	l := c.logs[tp]
	if l == nil || hw > l.end || start > hw || mayHaveLost(w, tp) {
		return violation{}
	}
	low, high := hw, hw
	for _, x := range l.txns {
		if x.marker >= hw {
			low = min(low, x.batches[0].BaseOffset())
		}
		for _, b := range x.batches {
			if x.marker > l.end && b.NextOffset() > start {
				high = min(high, max(b.BaseOffset(), start))
			}
		}
	}
	if stable < low || stable > high {
		return violated(property.StableOffsetResponse,
			"%s has last stable offset %d with log start offset %d and high watermark %d, expected %d to %d", tp,
			stable, start, hw, low, high)
	}
	return violation{}
}

func (c *txnChecker) onReply(w *world.World, node int, _ event.RequestID, request, reply event.Body) {
	resolve := func(name string, partition int32) event.TP {
		return event.TP{Topic: w.Image(node).TopicNamed(name).ID, Partition: partition}
	}
	switch req := request.(type) {
	case *event.Fetch:
		resp := reply.(*event.FetchReply)
		about := resp.Named
		if about == nil {
			about = req.Partitions
		}
		for i, got := range resp.Partitions {
			t := topicOn(w, node, about[i].Name, about[i].ID)
			if t != nil && req.ReadCommitted && got.Code == event.CodeNone && !got.HasPreferred {
				for b := range record.Batches(got.Records) {
					got.LastStable = max(got.LastStable, b.NextOffset())
				}
				tp := event.TP{Topic: t.ID, Partition: about[i].Partition}
				report(w, c.checkStable(w, tp, got.LastStable, got.LogStart, got.HighWatermark))
			}
		}
	case *event.ListOffsets:
		for i, got := range reply.(*event.ListOffsetsReply).Partitions {
			if p := &req.Partitions[i]; req.ReadCommitted && got.Code == event.CodeNone {
				if got.Batch != nil {
					got.Offset = record.Batch(got.Batch).NextOffset()
				}
				if held, ok := w.Replica(event.NodeID(node), resolve(p.Name, p.Partition)); ok {
					report(w, c.checkStable(w, held.TP, got.Offset, held.Log.Start(), got.Offset))
				}
			}
		}
	}
}

// onEnd checks the history. A lost marker or coordinator record can leave a transaction hanging or give it the outcome
// of the next one. Reads of a partition with an unclean election are therefore excused, as are all reads if a
// coordinator lost data. A damaged partition may stop early, but what it serves must be right.
func (c *txnChecker) onEnd(w *world.World, r *world.Result) {
	if w.MayHaveLostData() {
		r.Excuse(world.ExcuseDamaged)
	}
	if slices.ContainsFunc(c.internal, func(tp event.TP) bool { return mayHaveLost(w, tp) }) {
		r.Excuse(world.ExcuseAllDamaged)
		return
	}
	var ops []*history.Op
	var stuck violation
	for _, op := range r.History {
		if op.Kind != history.Transaction && op.Kind != history.ReadCommitted {
			continue
		}
		if op.Kind == history.ReadCommitted && op.Final && w.MayHaveLostData() || r.HaltReason != "" {
			op = new(*op)
			op.Final = false
		}
		if op.Kind == history.Transaction || !wasElectedUncleanly(w, op) {
			ops = append(ops, op)
		}
		if !w.MayHaveLostData() {
			stuck = cmp.Or(stuck, checkProgress(op))
		}
	}
	report(w, stuck)
	if stuck.text == "" {
		for _, v := range direct.Check(ops, direct.Options{}).Violations {
			report(w, violation{v.Invariant, v.Detail()})
		}
	}
}

func wasElectedUncleanly(w *world.World, op *history.Op) bool {
	tp := event.TP{Partition: op.Partition}
	_, err := hex.Decode(tp.Topic[:], []byte(op.TopicID))
	return err == nil && w.UncleanElected(tp)
}

// checkProgress checks that the final reader found no hanging transaction, and that no leader forgot the sequence of a
// transaction (idempotence).
func checkProgress(op *history.Op) violation {
	switch code := event.Code(op.Code); {
	case code == event.CodeOutOfOrderSequence:
		return violated(property.Idempotence, "a batch in sequence got OUT_OF_ORDER_SEQUENCE_NUMBER: %+v", *op)
	case !op.Final || code == event.CodeNone || code == event.CodeOffsetOutOfRange:
		return violation{}
	case op.Kind == history.Transaction:
		return violated(property.HangingTransaction, "transactional ID %q still gets %s after its timeout",
			op.Key, code)
	case code == event.CodeUnstableOffsetCommit:
		return violated(property.HangingTransaction,
			"%s/%d has a hanging transaction at offset %d, below high watermark %d", op.Topic, op.Partition, op.Offset,
			op.HighWatermark)
	}
	return violated(property.LostRecord, "%s/%d: the final read stopped at offset %d with error %s", op.Topic,
		op.Partition, op.Offset, event.Code(op.Code))
}

func attachTransactions(*run) world.Hooks {
	c := newTxnChecker()
	return world.Hooks{
		OnStepped: func(w *world.World, node int) { report(w, c.onStepped(w, node)) },
		OnReply:   c.onReply,
		OnEnd:     c.onEnd,
	}
}
