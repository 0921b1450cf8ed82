package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// reassign begins a leader epoch with the given role and truncation.
func (r *txnHarness) reassign(role event.MirrorRole, truncation event.Truncation) {
	r.epoch++
	r.partitionEpoch++
	a := r.assignment(1)
	a.Mirror = role
	a.Truncation = truncation
	assign := &event.ShardAssign{BrokerEpoch: r.broker, Assign: []event.Assignment{a}}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: assign})
	r.drainIO()
	r.take()
}

func TestFailback_FencesAndKeepsTransactionsApart(t *testing.T) {
	r := newTxnHarness(t, event.ProduceTxn{ID: "a"})
	r.write(0, 0).expect("verify")
	r.result(event.CodeNone).expect("0")
	truncation := event.Truncation{Epoch: r.epoch + 2, LastEpoch: r.epoch, Offset: 1}

	r.reassign(event.FailingBack, event.Truncation{})
	r.write(0, 1).expect("error 44")
	r.abort(1).expect("1")

	// The topic is promoted before the source's marker has replaced the discarded one.
	r.reassign(event.Promoted, truncation)
	r.write(2, 0).expect("error 19")
	r.wait(2 * event.Second)
	r.drainIO()
	r.take()
	r.write(2, 0).expect("verify")
	r.result(event.CodeNone).expect("2")
}
