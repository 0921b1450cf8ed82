package shard

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// txnHarness plays the client and the coordinator of producer 7.
type txnHarness struct {
	*harness
	txn    event.ProduceTxn
	verify event.RequestID // of the last VerifyTxn
}

func newTxnHarness(t *testing.T, txn event.ProduceTxn) *txnHarness {
	r := &txnHarness{harness: newHarness(t), txn: txn}
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	r.take()
	return r
}

func (r *txnHarness) expect(want string) {
	r.t.(*testing.T).Helper()
	r.drainIO()
	var got []string
	for _, e := range r.take() {
		if m, ok := e.Body.(*event.ShardProduced); ok {
			got = append(got, outcome(m.Results[0].Code, m.Results[0].BaseOffset))
		} else if _, ok := e.Body.(*event.VerifyTxn); ok {
			got, r.verify = append(got, "verify"), e.RequestID
		}
	}
	if strings.Join(got, ", ") != want {
		r.t.Fatalf("got %q, want %q", got, want)
	}
}

func (r *txnHarness) send(item event.ShardProduceItem) *txnHarness {
	item.TP, item.LeaderEpoch = partitionOf(1), r.epoch
	r.message(1, 1, &event.ShardProduce{
		Acks: -1, Deadline: r.now + 10*event.Second, Txn: &r.txn, Items: []event.ShardProduceItem{item},
	})
	return r
}

func (r *txnHarness) write(epoch int16, sequence int32) *txnHarness {
	w := record.NewBuilder()
	w.ProducerID, w.ProducerEpoch, w.BaseSequence, w.Transactional = 7, epoch, sequence, true
	w.Add(1000, nil, nil)
	return r.send(event.ShardProduceItem{Batch: w.Build()})
}

func (r *txnHarness) abort(epoch int16) *txnHarness {
	m := event.Marker{Producer: event.Producer{ID: 7, Epoch: epoch}, CoordinatorEpoch: 3, Bumped: r.txn.Add}
	return r.send(event.ShardProduceItem{Batch: record.NewMarker(m, 2000), Internal: true, Marker: &m})
}

func (r *txnHarness) result(code event.Code) *txnHarness {
	r.message(r.verify.Conn, r.verify.Seq, &event.TxnResult{Code: code, CoordinatorEpoch: 3})
	return r
}

func TestVerify_LateBatchOpensNoTransaction(t *testing.T) {
	for abortable, want := range map[bool]string{false: "error 48", true: "error 120"} {
		r := newTxnHarness(t, event.ProduceTxn{ID: "a", Abortable: abortable})
		r.write(0, 0).expect("verify")
		r.abort(0).expect("0")
		r.result(event.CodeNone).expect("verify")
		r.epoch++ // another leader may have appended a marker
		r.assign(true, 1)
		r.result(event.CodeNone).expect("verify")
		r.result(event.CodeTransactionAbortable).expect(want)
		r.write(0, 0).expect("verify")
		r.message(r.verify.Conn, r.verify.Seq, &event.TxnResult{CoordinatorEpoch: 2})
		r.expect("error 19")
	}
}

func TestVerify_FailedFirstBatchIsNotOvertaken(t *testing.T) {
	r := newTxnHarness(t, event.ProduceTxn{ID: "a"})
	r.write(0, 5).write(0, 6).expect("verify")
	r.result(event.CodeCoordinatorNotAvailable).expect("error 19, error 19")
	r.write(0, 6).expect("verify")
	r.result(event.CodeNone).expect("error 45")
	r.write(0, 5).write(0, 6).expect("verify")
	r.result(event.CodeNone).expect("0, 1")
}

func TestVerify_HoldsOnlyItsProducer(t *testing.T) {
	r := newTxnHarness(t, event.ProduceTxn{ID: "a", Add: true, Abortable: true})
	r.write(0, 1).expect("verify")
	r.result(event.CodeNone).expect("error 45")
	r.write(0, 0).write(0, 1).expect("verify")
	r.send(event.ShardProduceItem{Batch: batch(1, 1, 8, 0)}).expect("0")
	r.result(event.CodeNone).expect("1, 2")
	r.write(0, 2).expect("3")
	r.send(event.ShardProduceItem{Batch: batch(1, 1, 7, 3)}).expect("error 48")
	r.write(1, 0).expect("verify")
	r.result(event.CodeNone).expect("error 48") // the transaction of epoch 0 has no marker
	r.write(1, 0).expect("verify")
	r.abort(1).expect("4")
	r.result(event.CodeNone).expect("5")
	r.write(0, 3).abort(1).expect("error 47, error 47")
}

func TestOpenTransaction_IsReportedAfterARestart(t *testing.T) {
	r := newTxnHarness(t, event.ProduceTxn{ID: "a"})
	r.abort(2).expect("0")
	r.write(2, 0).write(2, 1).expect("verify")
	r.result(event.CodeNone).expect("1, 2")
	r.boot()
	r.boot()
	r.assign(true, 1)
	r.wait(3 * event.Second)
	if got, want := r.s.Stats().Transactions, (TransactionStats{1, 2 * event.Second, 2}); got != want {
		t.Errorf("stats %+v, want %+v", got, want)
	}
	r.take()
	r.message(1, 2, &event.ShardDescribeProducers{Index: []int{0}, TP: []event.TP{partitionOf(1)}})
	want := []event.ProducerState{{
		Producer: event.Producer{ID: 7, Epoch: 2}, LastSequence: 1, CoordinatorEpoch: 3, LastTimestamp: 1000,
		TxnStart: 1,
	}}
	if got := r.take()[0].Body.(*event.ShardDescribedProducers).Results[0].Producers; !slices.Equal(got, want) {
		t.Errorf("producers %+v, want %+v", got, want)
	}
	r.abort(2).expect("3")
	r.wait(event.Second)
	if r.s.Stats().Transactions != (TransactionStats{}) {
		t.Errorf("stats %+v after the marker, want zero", r.s.Stats().Transactions)
	}
}

// A commit has one timestamp in all its partitions (TX-10), whatever their timestamp type.
func TestMarker_KeepsItsTimestampWithLogAppendTime(t *testing.T) {
	const committedMs = 2000
	r := newTxnHarness(t, event.ProduceTxn{ID: "a"})
	r.limits.LogAppendTime = true
	r.partitionEpoch++
	a := r.assignment(1)
	r.step(event.Event{
		Kind: event.KindMessage, From: event.MetadataManager,
		Body: &event.ShardAssign{BrokerEpoch: r.broker, Assign: []event.Assignment{a}},
	})
	stamped := func(item event.ShardProduceItem) bool {
		r.send(item).drainIO()
		for _, e := range r.take() {
			if m, ok := e.Body.(*event.ShardProduced); ok && m.Results[0].Code == event.CodeNone {
				return m.Results[0].LogAppendTime != -1
			}
		}
		t.Fatal("the batch was not appended")
		return false
	}
	if !stamped(event.ShardProduceItem{Batch: batch(1, 1, -1, 0)}) {
		t.Error("a client's batch has kept its timestamp")
	}
	m := event.Marker{Producer: event.Producer{ID: 7}, Commit: true}
	if stamped(event.ShardProduceItem{Batch: record.NewMarker(m, committedMs), Internal: true, Marker: &m}) {
		t.Error("the marker has lost the time of its commit")
	}
}
