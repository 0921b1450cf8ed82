package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	direct "github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
)

// txnChecker derives each partition's transactions from its committed batches, and compares every replica's last
// stable offset and every read_committed response with them (stable-offset-response, stable-offset-state). It is
// never iterated.
type txnChecker map[*ledger.Branch]*txnLog

// txnLog is the committed part of one branch of a partition.
type txnLog struct {
	end  int64
	txns []*loggedTxn         // by first offset
	open map[int64]*loggedTxn // by producer
}

type loggedTxn struct {
	batches []record.Batch
	marker  int64 // math.MaxInt64 until it is committed
}

func (c txnChecker) checkReplica(cl *cluster.Cluster, r *ledger.Replica, held *shard.ReplicaView) {
	if r.Rebuilding || r.Damaged || leftToClients() {
		return
	}
	stable := max(held.Producers().LastStable(r.HW), r.Start)
	if stable < r.HW {
		cl.Count(property.StableOffsetState)
	}
	text := c.diffStable(r, stable, r.Start, r.HW)
	if end := held.Log.End(); held.Producers().HasAbortedFrom(end) {
		text = fmt.Sprintf("%s lists an aborted transaction whose marker is beyond the log end offset %d", r.Partition,
			end)
	}
	if text != "" {
		report(cl, violated(property.StableOffsetState, "%s on node %d: %s", r.Role, r.Node, text),
			r.Partition.Damage())
	}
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

// diffStable describes what is wrong with a last stable offset of r at the given start and high watermark, or returns
// "". It must not pass a remaining batch whose marker is uncommitted, nor stop before the first transaction that is
// open at hw.
func (c txnChecker) diffStable(r *ledger.Replica, stable, start, hw int64) string {
	branch := r.Partition.BranchAt(r.Epoch)
	if r.Role != replica.Leader {
		branch = r.Partition.BranchWith(r.Path.Below(hw))
	}
	if branch == nil || hw > branch.Committed.End() || start > hw {
		return ""
	}
	if c[branch] == nil {
		c[branch] = &txnLog{open: map[int64]*loggedTxn{}}
	}
	l := c[branch]
	for _, b := range branch.Committed.From(l.end) {
		l.add(b.Header)
	}
	// Compaction and uploads apply the outcome of a transaction to its batches, which outlasts the loss of its marker.
	low, high, abandoned := hw, hw, r.AbandonedProducers(max(r.Rewritten, r.Tier.End))
	for _, x := range l.txns {
		if x.marker >= hw {
			low = min(low, x.batches[0].BaseOffset())
		}
		for _, b := range x.batches {
			decided := b.NextOffset() <= abandoned[b.ProducerID()]
			if x.marker > l.end && b.NextOffset() > start && !decided {
				high = min(high, max(b.BaseOffset(), start))
			}
		}
	}
	if stable < low || stable > high {
		return fmt.Sprintf(
			"%s has last stable offset %d with log start offset %d and high watermark %d, expected %d to %d",
			r.Partition, stable, start, hw, low, high)
	}
	return ""
}

func (c txnChecker) onReply(cl *cluster.Cluster, node int, _ event.RequestID, request, reply event.Body) {
	check := func(r *ledger.Replica, stable, start, hw int64) {
		cl.Count(property.StableOffsetResponse)
		if text := c.diffStable(r, stable, start, hw); text != "" {
			// The replica may have left its branch since the read.
			report(cl, violation{Property: property.StableOffsetResponse, Text: text},
				r.Partition.Loss().Since(cl.Event()))
		}
	}
	switch req := request.(type) {
	case *event.Fetch:
		resp := reply.(*event.FetchReply)
		about := cluster.FetchedPartitions(req, resp)
		for i, got := range resp.Partitions {
			r := external.ReplicaOn(cl, node, about[i].Name, about[i].ID, about[i].Partition)
			if r != nil && req.ReadCommitted && got.Code == event.CodeNone && !got.HasPreferred {
				for b := range record.Batches(got.Records) {
					got.LastStable = max(got.LastStable, b.NextOffset())
				}
				if r.Role == replica.Follower { // If it is tiered, it reports a start that may lag behind deletions.
					got.LogStart = max(got.LogStart, r.Start)
				}
				check(r, got.LastStable, got.LogStart, got.HighWatermark)
			}
		}
	case *event.ListOffsets:
		for i, got := range reply.(*event.ListOffsetsReply).Partitions {
			if p := &req.Partitions[i]; req.ReadCommitted && got.Code == event.CodeNone {
				if got.Batch != nil {
					got.Offset = record.Batch(got.Batch).NextOffset()
				}
				if r := external.ReplicaOn(cl, node, p.Name, p.ID, p.Partition); r != nil && r.Log != nil {
					check(r, got.Offset, r.Start, got.Offset)
				}
			}
		}
	}
}

// checkTxnHistory checks the history of the transactional clients. A partition may stop early if it is damaged, but
// what it serves up to there must be right.
func (r *run) checkTxnHistory(cl *cluster.Cluster, stale staleRejections, aborted abortedOrphans) {
	stopped := map[partitionKey]bool{} // never iterated
	for _, op := range r.clients.History {
		if op.Kind != history.Transaction && op.Kind != history.ReadCommitted || op.Final && cl.HaltReason() != "" {
			continue
		}
		if f := checkProgress(op, stale); f != (violation{}) {
			if op.Kind != history.Transaction {
				stopped[partitionKey{op.Topic, op.Partition}] = true
			}
			if !report(cl, f, progressLoss(cl.Ledger().Partitions(), r.header, op)...) {
				return
			}
		}
	}
	var ops []*history.Op
	for _, op := range r.clients.History {
		if op.Final && (cl.HaltReason() != "" || stopped[partitionKey{op.Topic, op.Partition}]) {
			op = new(*op)
			op.Final = false
		}
		switch {
		case op.Kind != history.Transaction && op.Kind != history.ReadCommitted:
			continue
		case op.Final:
			cl.Count(property.HangingTransaction)
		case op.Kind == history.Transaction && op.Commit != 0 && op.Outcome == history.OK:
			cl.Count(property.PartialTransaction, property.LostTransaction, property.TransactionDuplicate)
			if len(op.Consumed) > 0 {
				cl.Count(property.ExactlyOnce)
			}
		case op.Kind == history.Transaction && len(op.Writes) > 0:
			cl.Count(property.AbortedRead)
		}
		ops = append(ops, op)
	}
	// Of two reads that contradict each other, the later one is reported.
	slices.SortStableFunc(ops, func(a, b *history.Op) int { return cmp.Compare(a.Return, b.Return) })
	direct.Check(ops, direct.Options{OnTxnViolation: func(v direct.Violation) {
		report(cl, violation{Property: v.Invariant, Text: v.Detail()},
			txnLoss(cl.Ledger().Partitions(), ops, aborted, &v)...)
	}})
}

// staleRejections lists the batches that a replaced leader has rejected as out of order. Such a leader lacks what its
// successor has appended, so it has forgotten nothing.
type staleRejections []staleRejection

type staleRejection struct {
	producer int64
	event    uint64
}

func (s *staleRejections) onReply(cl *cluster.Cluster, node int, request, reply event.Body) {
	req, ok := request.(*event.Produce)
	resp, answered := reply.(*event.ProduceReply)
	if !ok || !answered {
		return
	}
	for i, got := range resp.Partitions {
		if got.Code != event.CodeOutOfOrderSequence {
			continue
		}
		p := &req.Partitions[i]
		if r := external.ReplicaOn(cl, node, p.Name, p.ID, p.Partition); r != nil && r.Epoch < r.Partition.LeaderEpoch {
			*s = append(*s, staleRejection{record.Batch(p.Batch).ProducerID(), cl.Event()})
		}
	}
}

// explains reports whether a replaced leader has rejected a batch of the producer of op since op began.
func (s staleRejections) explains(op *history.Op) bool {
	return slices.ContainsFunc(s, func(x staleRejection) bool {
		return x.producer == op.PID && x.event >= op.Invoke && (op.Return == 0 || x.event <= op.Return)
	})
}

// checkProgress checks that the final reader found no hanging transaction, and that no leader forgot the sequence of a
// transaction (idempotence).
func checkProgress(op *history.Op, stale staleRejections) violation {
	switch code := event.Code(op.Code); {
	case code == event.CodeOutOfOrderSequence && !stale.explains(op):
		return violated(property.Idempotence, "a batch in sequence got OUT_OF_ORDER_SEQUENCE_NUMBER: %s", op)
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

func attachTransactions(r *run) cluster.Hooks {
	c, stale := txnChecker{}, &staleRejections{}
	orphans := &orphanChecker{aborted: abortedOrphans{}}
	inDoubt := &inDoubtChecker{offsets: map[writtenOffset][]offsetRecord{}, copies: map[*ledger.Batch]bool{}}
	return cluster.Hooks{
		OnAppend:  inDoubt.onAppend,
		Observer:  orphans,
		OnBoot:    func(cl *cluster.Cluster, _ int) { orphans.cl = cl },
		OnStepped: external.OnTouched(c.checkReplica),
		OnReply: func(cl *cluster.Cluster, node int, id event.RequestID, request, reply event.Body) {
			c.onReply(cl, node, id, request, reply)
			stale.onReply(cl, node, request, reply)
		},
		OnEnd: func(cl *cluster.Cluster) { r.checkTxnHistory(cl, *stale, orphans.aborted) },
	}
}
