package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	direct "github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// orphanChecker checks that a leader ends a transaction by itself only after a loss. Otherwise the transaction was
// hanging because of a bug, or its coordinator was still going to end it.
type orphanChecker struct {
	cluster.NopObserver
	cl      *cluster.Cluster
	aborted abortedOrphans
}

// abortedOrphans holds the producers, with their epochs, of the transactions that leaders have aborted.
type abortedOrphans map[event.Producer]bool // never iterated

// Stepped implements event.Observer.
func (c *orphanChecker) Stepped(ev *event.Event, effects []event.Effect) {
	if ev.To.Role != event.RoleShard {
		return
	}
	for i := range effects {
		m, ok := effects[i].Body.(*event.WriteMarker)
		if !ok {
			continue
		}
		if !m.Commit {
			c.aborted[event.Producer{ID: m.Producer.ID, Epoch: m.Producer.Epoch - 1}] = true
		}
		if !c.followsElection(m.TP) {
			l := c.cl.Ledger()
			report(c.cl, violated(property.HangingTransaction,
				"the leader of %s ends a transaction of producer %d by itself, although no record was lost", m.TP,
				m.Producer.ID), append(l.CoordinatorDamage(), l.History(m.TP).Damage(), ledger.MetadataLoss())...)
		}
	}
}

// followsElection reports whether tp or a transaction coordinator has had an unclean election.
func (c *orphanChecker) followsElection(tp event.TP) bool {
	im := c.cl.Ledger().Image()
	if t := im.TopicNamed(metadata.TransactionsTopic); t != nil {
		for p := range t.Partitions() {
			if p.UncleanEpoch > 0 {
				return true
			}
		}
	}
	_, p := im.StoredPartition(tp)
	return p == nil || p.UncleanEpoch > 0
}

// inDoubtChecker checks that a leader adds nothing to a transaction that was open at an unclean election, and commits
// it only with the epoch that follows its own. Consumers would otherwise take it for part of a later one.
type inDoubtChecker struct {
	offsets map[writtenOffset][]offsetRecord // never iterated
	copies  map[*ledger.Batch]bool           // never iterated
}

// writtenOffset is the value of an offset record in a transaction. The value includes the time of the request.
type writtenOffset struct {
	producer event.Producer
	value    string
}

// offsetRecord locates a record with a writtenOffset.
type offsetRecord struct {
	batch *ledger.Batch
	key   string
}

// addsOffsets records the offsets in the transactional batch of a, and reports whether any of them is new to its log.
// A group coordinator repeats an offset under another key when its topic is deleted or undeleted.
func (c *inDoubtChecker) addsOffsets(a ledger.Append) (adds bool) {
	b := a.Data
	err := b.WalkStored(b.Records(), func(r *record.Record) error {
		o := writtenOffset{event.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}, string(r.Value)}
		isMoved := slices.ContainsFunc(c.offsets[o], func(old offsetRecord) bool {
			return old.key != string(r.Key) && old.batch != a.Batch && a.Batch.Path.HasPrefix(old.batch.Path)
		})
		adds = adds || !isMoved
		c.offsets[o] = append(c.offsets[o], offsetRecord{a.Batch, string(r.Key)})
		return nil
	})
	return err != nil || adds
}

func (c *inDoubtChecker) onAppend(cl *cluster.Cluster, a ledger.Append) {
	r := a.Replica
	if r.Role != replica.Leader || a.Batch == nil || !a.Data.Transactional() {
		return
	}
	if r.Partition.Name == metadata.OffsetsTopic && !a.Data.Control() && !c.addsOffsets(a) {
		c.copies[a.Batch] = true
	}
	if len(r.Partition.Branches) == 1 {
		return
	}
	held, ok := cl.Replica(r.Node, r.Partition.TP)
	if !ok || held.Mirror == event.Mirrored {
		return
	}
	var last *ledger.Batch
	for _, b := range a.Batch.Path.From(max(r.Start, r.Rewritten)) {
		if b != a.Batch && !c.copies[b] && b.Header.ProducerID() == a.Data.ProducerID() {
			last = b
		}
	}
	isOpen := last != nil && last.Header.Transactional() && !last.Header.Control()
	if !isOpen || last.Epoch >= held.Replica.Assignment().UncleanEpoch {
		return
	}
	if c.copies[a.Batch] {
		cl.Hit("check/offset-in-doubt-moved")
		cl.Exempt(property.TransactionFencing, "offset-moved")
		return
	}
	if m, isMarker := a.Data.Marker(); !isMarker || m.Commit && m.Producer.Epoch != last.Header.ProducerEpoch()+1 {
		report(cl, violated(property.TransactionFencing,
			"%s: offset %d continues the transaction of offset %d, which was open at an unclean election", r.Partition,
			a.Batch.Base, last.Base), r.Partition.Damage())
	}
}

// has reports whether a leader has aborted a transaction of the producer epoch of op.
func (a abortedOrphans) has(op *history.Op) bool {
	return op.Kind == history.Transaction && a[event.Producer{ID: op.PID, Epoch: op.Epoch}]
}

// txnLoss returns the scopes of the records whose loss would explain v, a violation in the history ops.
//
// No loss explains a read of an aborted record. A committed transaction can lack its part in a partition that has lost
// that part or its marker. It can also lack the parts that had no marker yet when its coordinator lost the decision.
func txnLoss(
	partitions []*ledger.Partition, ops []*history.Op, aborted abortedOrphans, v *direct.Violation,
) (scopes []waiver.Scope) {
	if v.Invariant == property.AbortedRead {
		return nil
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
		case v.Op.Kind == history.ReadCommitted:
			if readsFrom(v.Op, p) { // Two branches have different records at one offset.
				scopes = append(scopes, p.Replacement().Offsets(0, v.Op.HighWatermark).During(0, v.Op.Return))
			}
		case p.Name == metadata.TransactionsTopic:
			if aborted.has(v.Op) || v.Invariant == property.ExactlyOnce && slices.ContainsFunc(group, aborted.has) {
				scopes = append(scopes, p.Loss())
			}
		case p.Name == metadata.OffsetsTopic && slices.ContainsFunc(v.Op.Consumed, storesGroup):
			scopes = append(scopes, p.Loss())
		case v.Invariant == property.ExactlyOnce && slices.ContainsFunc(group, uses):
			scopes = append(scopes, p.Replacement())
		case v.Log == fmt.Sprintf("%s-%d", p.Name, p.TP.Partition):
			scopes = append(scopes, p.Replacement().Since(since))
		}
	}
	return scopes
}

// progressLoss returns the scopes of the records whose loss would explain the error of op that checkProgress reports.
// Only a log that stays unreadable makes a transaction hang.
func progressLoss(partitions []*ledger.Partition, h *fault.Header, op *history.Op) (scopes []waiver.Scope) {
	code, isRead := event.Code(op.Code), op.Kind == history.ReadCommitted
	for _, p := range partitions {
		holdsPartition := func(t fault.Topic) bool { return t.Name == p.Name }
		switch {
		case isRead && code != event.CodeUnstableOffsetCommit:
			if readsFrom(op, p) {
				scopes = append(scopes, p.Loss())
			}
		case p.Name == metadata.TransactionsTopic, isRead && readsFrom(op, p):
			scopes = append(scopes, p.Damage())
		case isRead:
		case code == event.CodeOutOfOrderSequence:
			if writesTo(op, p) {
				scopes = append(scopes, p.Loss())
			}
		case p.Name == metadata.OffsetsTopic:
			scopes = append(scopes, p.Damage())
		case slices.ContainsFunc(h.Topics[:h.TxnTopics()], holdsPartition):
			// A coordinator ends a transaction only once all of its partitions have taken the marker.
			scopes = append(scopes, p.Damage().Since(op.Invoke))
		}
	}
	return scopes
}

func sharesGroup(a, b *history.Op) bool {
	return slices.ContainsFunc(a.Consumed, func(x history.Consumed) bool {
		return slices.ContainsFunc(b.Consumed, func(y history.Consumed) bool { return x.Group == y.Group })
	})
}

// readsFrom compares the topic names if the client did not know the ID.
func readsFrom(op *history.Op, p *ledger.Partition) bool {
	return p.TP == tpOf(op) || op.TopicID == "" && p.Name == op.Topic && p.TP.Partition == op.Partition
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
