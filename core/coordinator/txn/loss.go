package txn

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// This file has the coordinator's part in ending transactions after a loss of records
// (docs/internals/design/coordinators.md#transactions-after-a-loss).

// fenceIfOutdated retires the producer ID of t if later records of t may be lost (TX-11). Its client may have reached
// any epoch, with a transaction in any partition, so t gets the highest epoch and forgets its partitions. Their leaders
// abort what is open, and the next InitProducerID gets a new producer ID.
//
// Nothing is written, because every coordinator that loads the record does the same. A commit of version 2 is completed
// first: its markers cannot end any other transaction.
func (t *transaction) fenceIfOutdated() {
	if !t.outdated || t.state == event.TxnPrepareCommit && t.bumped {
		return
	}
	t.outdated = false
	if mutant.Enabled(mutant.TxnLossUnfenced) {
		return
	}
	t.state = event.TxnEmpty
	t.producer.Epoch = lastEpoch + 1
	t.previous = noProducer()
	t.nextID = -1
	t.partitions = nil
}

// sumUncleanEpochs returns a number that grows with every unclean election in one of the partitions.
func (c *Coordinator) sumUncleanEpochs(partitions partitionSet) (sum int64) {
	for _, p := range partitions {
		if _, current := c.lookup(p); current != nil {
			sum += int64(current.UncleanEpoch)
		}
	}
	return sum
}

// mayHaveLostRecords reports whether a partition of the ongoing transaction has had an unclean election since it was
// added. A lower sum counts too, because the purge of one topic may hide an election in another.
func (t *transaction) mayHaveLostRecords() bool {
	if mutant.Enabled(mutant.TxnCommitsAcrossLoss) {
		return false
	}
	return t.coordinator.sumUncleanEpochs(t.partitions) != t.uncleanEpochs
}

// refuseCommit aborts the ongoing transaction as a timeout would, and fails the call that asked to commit it.
func (t *transaction) refuseCommit(call *coordinator.Call) {
	if !t.canBump() {
		t.coordinator.awaitIDs(call)
		return
	}
	t.bump(t.producer)
	t.prepare(event.TxnPrepareAbort)
	t.coordinator.fail(call, event.CodeProducerFenced)
}

// query serves QueryTxn.
func (c *Coordinator) query(call *coordinator.Call, req *event.QueryTxn) {
	// A deposed leader misses markers. It must not take their transactions for orphans, and have producers fenced.
	topic, current := c.runtime.Image().StoredPartition(req.TP)
	if current == nil || current.LeaderEpoch != req.LeaderEpoch {
		c.fail(call, event.CodeCoordinatorNotAvailable)
		return
	}

	t := c.byProducer[req.Producer.ID]
	if t != nil && req.Mode == event.QueryFence && t.state == event.TxnOngoing && t.producer == req.Producer {
		if !t.canBump() {
			c.requestIDs()
			c.failAsBusy(call)
			return
		}
		t.bump(t.producer)
		t.prepare(event.TxnPrepareAbort)
	}

	status := &event.TxnStatus{}
	if t != nil {
		status.ID = string(t.id)
		status.Pending = slices.ContainsFunc(t.partitions, func(p partition) bool {
			return p.number == current.Number && (p.id == topic.ID || p.id.IsZero() && p.topic == topic.Name)
		})
		committed := t.state == event.TxnPrepareCommit || t.state == event.TxnCompleteCommit
		if committed && t.bumped && t.wasProducer(req.Producer) {
			status.CommittedMs = t.committedAt
		}
	}
	if req.Mode == event.QueryPeek {
		c.runtime.ReplyNow(call, status)
		return
	}
	c.runtime.ConfirmLeader()
	c.runtime.Reply(call, status)
}
