package check

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	direct "github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// txnLoss returns the scopes of the records whose loss would explain v, a violation in the history ops.
//
// A transaction coordinator that loses records can give a transaction the outcome of the next one. Through compaction
// and committed offsets, that affects the transactions of other coordinators too.
func txnLoss(partitions []*ledger.Partition, ops []*history.Op, v *direct.Violation) (scopes []waiver.Scope) {
	replaced, lost := waiver.Of(waiver.Records), waiver.Of(waiver.Records|waiver.Damage)
	until := uint64(waiver.Unbounded)
	if v.Op.Kind == history.ReadCommitted {
		until = outcomesKnownAt(ops, v.Op)
		scopes = append(scopes, replaced.In(tpOf(v.Op)).Offsets(0, v.Op.HighWatermark).During(0, v.Op.Return))
	}
	since := v.Op.Invoke
	if v.Other != nil {
		since = min(since, v.Other.Invoke) // The read may have been of an earlier branch.
	}

	// The checker infers a transaction's outcome from the offset at which the next one of its group starts.
	group := slices.DeleteFunc(slices.Clone(ops), func(op *history.Op) bool { return !sharesGroup(op, v.Op) })
	offsetPartitions := int32(0)
	for _, p := range partitions {
		if p.Name == metadata.OffsetsTopic {
			offsetPartitions = max(offsetPartitions, p.TP.Partition+1)
		}
	}

	for _, p := range partitions {
		storesGroup := func(c history.Consumed) bool {
			return metadata.PartitionOfKey(c.Group, offsetPartitions) == p.TP.Partition
		}
		uses := func(op *history.Op) bool { return writesTo(op, p) || consumesFrom(op, p) }
		switch {
		case p.Name == metadata.TransactionsTopic:
			scopes = append(scopes, lost.In(p.TP).During(0, until))
		case p.Name == metadata.OffsetsTopic && slices.ContainsFunc(v.Op.Consumed, storesGroup):
			scopes = append(scopes, lost.In(p.TP))
		case v.Invariant == property.ExactlyOnce && slices.ContainsFunc(group, uses):
			scopes = append(scopes, replaced.In(p.TP))
		case writesTo(v.Op, p):
			// A transaction that has lost its abort marker in one partition looks committed there, and so incomplete
			// in its others.
			scopes = append(scopes, replaced.In(p.TP).During(since, waiver.Unbounded))
		}
	}
	return scopes
}

// progressLoss returns the scopes of the records whose loss would explain the error of op that checkProgress reports.
func progressLoss(partitions []*ledger.Partition, h *fault.Header, op *history.Op) (scopes []waiver.Scope) {
	lost, code := waiver.Of(waiver.Records|waiver.Damage), event.Code(op.Code)
	if op.Kind == history.ReadCommitted {
		scopes = append(scopes, lost.In(tpOf(op)))
		if code != event.CodeUnstableOffsetCommit {
			return scopes
		}
	}
	for _, p := range partitions {
		holdsPartition := func(t fault.Topic) bool { return t.Name == p.Name }
		switch {
		case p.Name == metadata.TransactionsTopic:
			// The coordinator may have forgotten a transaction, or granted an epoch twice.
			scopes = append(scopes, lost.In(p.TP))
		case op.Kind == history.ReadCommitted:
		case code == event.CodeOutOfOrderSequence:
			if writesTo(op, p) {
				scopes = append(scopes, lost.In(p.TP))
			}
		case p.Name == metadata.OffsetsTopic:
			// Offsets that have lost their marker stay pending.
			scopes = append(scopes, lost.In(p.TP))
		case slices.ContainsFunc(h.Topics[:h.TxnTopics()], holdsPartition):
			// A coordinator ends a transaction only once all of its partitions have taken the marker.
			scopes = append(scopes, waiver.Of(waiver.Damage).In(p.TP).During(op.Invoke, waiver.Unbounded))
		}
	}
	return scopes
}

// outcomesKnownAt returns the event by which read and the transactions that wrote its records had all returned.
func outcomesKnownAt(ops []*history.Op, read *history.Op) uint64 {
	wasRead := func(w history.TxnWrite) bool {
		return slices.ContainsFunc(read.Records, func(r history.Record) bool { return r.Value == w.Value })
	}
	last := read.Return
	for _, op := range ops {
		if !slices.ContainsFunc(op.Writes, wasRead) {
			continue
		}
		if op.Return == 0 {
			return waiver.Unbounded
		}
		last = max(last, op.Return)
	}
	return last
}

func sharesGroup(a, b *history.Op) bool {
	return slices.ContainsFunc(a.Consumed, func(x history.Consumed) bool {
		return slices.ContainsFunc(b.Consumed, func(y history.Consumed) bool { return x.Group == y.Group })
	})
}

func writesTo(op *history.Op, p *ledger.Partition) bool {
	return slices.ContainsFunc(op.Writes, func(w history.TxnWrite) bool {
		return w.Topic == p.Name && w.Partition == p.TP.Partition
	})
}

func consumesFrom(op *history.Op, p *ledger.Partition) bool {
	return slices.ContainsFunc(op.Consumed, func(c history.Consumed) bool {
		return c.Topic == p.Name && c.Partition == p.TP.Partition
	})
}
