package coordinators

import (
	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/txn"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
)

// predatesLoss reports whether the producer ID of v was granted before an unclean election of p.
func (c *checker) predatesLoss(p *coordinator.Partition, v *txn.View) bool {
	_, current := p.Image().Partition(p.TP())
	granted, known := c.grantedIn[v.Producer.ID]
	return v.Exists && known && granted < current.UncleanEpoch
}

// checkRetired checks that no client can use a producer ID of which the coordinator may have lost records. Only a
// commit whose markers name their transaction may still complete.
func (c *checker) checkRetired(p *coordinator.Partition, id string, v *txn.View) {
	for _, producer := range []int64{v.Producer.ID, v.NextID} {
		if _, known := c.grantedIn[producer]; v.Exists && !known {
			c.grantedIn[producer] = p.Epoch()
		}
	}
	completing := v.State == event.TxnPrepareCommit && v.Bumped
	retired := v.State == event.TxnEmpty && v.Producer.Epoch > lastEpoch && v.Previous == noProducer
	if c.predatesLoss(p, v) && !completing && !retired {
		text := pretty.Sprintf("transactional ID %q is %v after an unclean election of its coordinator, expected its "+
			"producer to be fenced", id, *v)
		c.cl.Report(property.TransactionFencing, text, ledger.MetadataLoss()) // IDs may be issued twice
	}
}

// checkQuery checks that a leader's query changes only the transaction that it asks to fence, and aborts that.
func (s *txnStep) checkQuery(req event.Rejectable) {
	query, ok := req.(*event.QueryTxn)
	if !ok {
		return
	}
	asked := query.Mode == event.QueryFence && query.Producer == s.before.Producer && s.before.State == event.TxnOngoing
	if !asked || !s.is(s.prepared(event.TxnPrepareAbort, true, s.before.Producer)) {
		s.failf(property.TransactionFencing, "%v should at most abort the transaction that it names", *query)
	}
}

// eachPartition calls visit with the last unclean election of each existing partition of v.
func (s *txnStep) eachPartition(v *txn.View, visit func(tp event.TP, uncleanEpoch int32)) {
	for _, named := range v.Partitions {
		// An undo topic may have been replaced under its name, and the view does not say which one is meant.
		t := s.image.TopicNamed(named.Name)
		if t != nil && t.Partition(named.Partition) != nil && !fault.IsUndoTopic(t.Name) {
			visit(t.TP(named.Partition), t.Partition(named.Partition).UncleanEpoch)
		}
	}
}

// notePartitions updates trackedTxn.addedAfter.
func (s *txnStep) notePartitions() {
	t := s.tracked
	if t.addedAfter == nil || s.before.State != event.TxnOngoing {
		t.addedAfter = map[event.TP]int32{}
	}
	s.eachPartition(s.after, func(tp event.TP, uncleanEpoch int32) {
		if _, known := t.addedAfter[tp]; !known {
			t.addedAfter[tp] = uncleanEpoch
		}
	})
}

// refusesCommit reports whether the ongoing transaction must abort, because one of its partitions has had an unclean
// election since it was added. The checker may have missed the addition, so any such election permits an abort.
func (s *txnStep) refusesCommit() bool {
	required, permitted, seen := false, false, 0
	s.eachPartition(s.before, func(tp event.TP, uncleanEpoch int32) {
		added, known := s.tracked.addedAfter[tp]
		required = required || known && added < uncleanEpoch
		permitted = permitted || uncleanEpoch > 0
		seen++
	})
	permitted = permitted || seen < len(s.before.Partitions)
	return required || permitted && s.after.State == event.TxnPrepareAbort
}
