package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/retry"
)

const (
	transactors        = 2
	maxExtraRecords    = 6
	transactionTimeout = 30 * time.Second
	// minCallPause is the least time between two transactions or two commits of one client.
	minCallPause = 50 * time.Millisecond
)

// ending is how a client ends a transaction.
type ending int

const (
	commit ending = iota
	abort
	abandon // The client is replaced, and its successor fences it.
	inspect // The client tries to read the open transaction, and then commits it.
)

var endingComparisons = [...]comparison{
	commit: committedTxns, inspect: committedTxns, abort: abortedTxns, abandon: abandonedTxns,
}

func randomEnding() ending {
	switch n := rand.IntN(50); {
	case n == 0:
		return abandon
	case n < 8:
		return abort
	case n < 12:
		return inspect
	}
	return commit
}

// txnWorkload runs transactions across the partitions of one topic, and reads them with read_committed.
type txnWorkload struct {
	run         *Run
	history     *recorder
	partitions  []*partition
	transactors [transactors]*transactor
	ended       [len(endingComparisons)]atomic.Int32 // the transactions of the current round, by their ending
}

// transactor is the client of one transactional ID.
type transactor struct {
	caller *caller
	client client
}

func newTxnWorkload(r *Run, t *topic) *txnWorkload {
	w := &txnWorkload{run: r, history: &recorder{run: r}}
	for i := range w.transactors {
		id := fmt.Sprintf("%s-producer-%d", t.name, i)
		options := append(ProducerOptions(r.config.RequestTimeout/2),
			kgo.TransactionalID(id), kgo.TransactionTimeout(transactionTimeout))
		w.transactors[i] = &transactor{r.newCaller(), client{run: r, meter: r.newMeter(Transact, id), options: options}}
	}
	for index := range t.partitions {
		w.partitions = append(w.partitions, newPartition(w.history, t, index, history.ReadCommitted))
	}
	return w
}

func (w *txnWorkload) runRound(round context.Context, number int) ([]*history.Op, error) {
	var writing sync.WaitGroup
	for _, p := range w.partitions {
		p.consumer.start()
		writing.Go(p.expireSpans)
	}
	for _, t := range w.transactors {
		writing.Go(func() {
			for retry.Sleep(round, max(w.run.pause(), minCallPause)) == nil {
				_, _ = w.transact(t, randomEnding()) // The meter has the error.
			}
		})
	}
	writing.Wait()
	if isLast(round) {
		w.provokeEndings()
	}

	finals := make([]finalRead, len(w.partitions))
	err := w.run.closeRound(func() error { return w.readRound(finals) })
	if err == nil {
		for i, p := range w.partitions {
			p.closeRound(number, finals[i])
		}
		for end, name := range endingComparisons {
			w.run.results.compared(name, int(w.ended[end].Swap(0)))
		}
	} else {
		err = fmt.Errorf("topic %s: %w", w.partitions[0].topic.name, w.transactors[0].client.meter.explain(err))
	}
	return w.history.take(func(*history.Op) bool { return false }), err
}

// provokeEndings ends a transaction in each of the rare ways, which a short run may not have drawn.
func (w *txnWorkload) provokeEndings() {
	t := w.transactors[0]
	for _, end := range []ending{inspect, abort, abandon} {
		err := w.run.closeRound(func() error {
			_, err := w.transact(t, end)
			return err
		})
		if err != nil {
			w.run.results.addUnknown("The last check of open, aborted and abandoned transactions got no answer: %v.",
				t.client.meter.explain(err))
			return
		}
	}
}

// readRound commits one more transaction with each ID, which decides all earlier ones, and reads every partition up
// to the last of them.
func (w *txnWorkload) readRound(finals []finalRead) (err error) {
	var last *history.Op
	for _, t := range w.transactors {
		last, err = w.transact(t, commit)
		if err != nil {
			return err
		}
	}
	writer := w.transactors[transactors-1].client.kafka
	errs := make([]error, len(w.partitions))
	var reading sync.WaitGroup
	for i, p := range w.partitions {
		if offset := last.Writes[i].Offset; offset >= 0 {
			reading.Go(func() { finals[i], errs[i] = p.readRound(writer, offset+1) })
		} else {
			errs[i] = errNoOffset
		}
	}
	reading.Wait()
	return cmp.Or(errs...)
}

func (w *txnWorkload) finish(closed bool) {
	var finishing sync.WaitGroup
	for _, p := range w.partitions {
		finishing.Go(func() { p.finish(closed) })
	}
	finishing.Wait()
	if closed {
		w.run.checkAnnounced(w.partitions[0].topic.name, func() error {
			_, err := w.attempt(w.transactors[0], abort)
			return err
		})
	}
	for _, t := range w.transactors {
		t.client.close()
	}
}

// transact runs a transaction that its round will check.
func (w *txnWorkload) transact(t *transactor, end ending) (*history.Op, error) {
	op, err := w.attempt(t, end)
	if err == nil || op.Outcome == history.OK {
		w.ended[end].Add(1)
	}
	return op, err
}

// attempt runs one transaction. Its first records go to the partitions in order, so every consumer has something to
// read. After an error it replaces the client, which fences the old one.
func (w *txnWorkload) attempt(t *transactor, end ending) (*history.Op, error) {
	begun := time.Now()
	op := &history.Op{Kind: history.Transaction}
	for i := range len(w.partitions) + rand.IntN(maxExtraRecords) {
		p := w.partitions[rand.IntN(len(w.partitions))]
		if i < len(w.partitions) {
			p = w.partitions[i]
		}
		op.Writes = append(op.Writes,
			history.TxnWrite{Topic: p.topic.name, Partition: p.index, Offset: -1, Value: t.caller.nextValue()})
	}
	w.history.begin(t.caller, op)
	cl, err := t.client.open()
	if err == nil {
		err = w.write(cl, op)
	}
	var stable []int64
	var readErr error
	if err == nil && end == inspect {
		stable, readErr = w.readOpen(cl, op)
	}
	switch {
	case err != nil || end == abandon:
		w.history.end(op, history.Fail)
	case end == abort:
		err = cl.EndTransaction(w.run.ctx, kgo.TryAbort)
		w.history.end(op, history.Fail)
	default:
		w.history.update(func() { op.Commit = w.history.now() })
		err = cl.EndTransaction(w.run.ctx, kgo.TryCommit)
		if err == nil {
			w.history.end(op, history.OK)
			w.checkOpen(op, stable)
		}
	}
	if err != nil || end == abandon {
		t.client.close()
	}
	t.client.meter.record(begun, err)
	return op, cmp.Or(err, readErr)
}

// readOpen returns, for each partition, how far a read_committed consumer gets while the transaction op is open.
func (w *txnWorkload) readOpen(cl *kgo.Client, op *history.Op) ([]int64, error) {
	stable, errs := make([]int64, len(w.partitions)), make([]error, len(w.partitions))
	var reading sync.WaitGroup
	for i, p := range w.partitions {
		reading.Go(func() {
			errs[i] = p.askLeaderOf(cl, func(l *leader) error {
				end, _, err := l.listOffset(p.kind, logs.Latest)
				if err != nil {
					return err
				}
				f, err := l.fetch(p.kind, op.Writes[i].Offset, 0)
				stable[i] = max(end, f.lastStable, f.next)
				return err
			})
		})
	}
	reading.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return stable, nil
}

// checkOpen checks the result of readOpen. Only the commit proves that the transaction had not timed out by then.
func (w *txnWorkload) checkOpen(op *history.Op, stable []int64) {
	for i, offset := range stable {
		if first := op.Writes[i].Offset; first >= 0 && offset > first {
			w.partitions[i].addAnomaly(property.StableOffsetResponse, 0, "the log was stable up to offset %d while "+
				"the transaction at offset %d was open", offset, first)
		}
	}
	w.run.results.compared(openTxns, len(stable))
}

// write begins a transaction, and waits until the records of op are acknowledged.
func (w *txnWorkload) write(cl *kgo.Client, op *history.Op) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	records := make([]*kgo.Record, len(op.Writes))
	announced := make([]int64, len(op.Writes))
	for i, write := range op.Writes {
		records[i] = newRecord(write.Value, time.Now())
		records[i].Topic, records[i].Partition = write.Topic, write.Partition
		announced[i] = w.partitions[write.Partition].announced.Load()
	}
	if err := errors.Join(cl.ProduceSync(w.run.ctx, records...).FirstErr(), w.run.ctx.Err()); err != nil {
		return err
	}
	for i, r := range records {
		if r.Offset >= 0 {
			w.partitions[r.Partition].checkAppend(announced[i], r.Offset)
		}
	}
	w.history.update(func() {
		op.PID, op.Epoch = records[0].ProducerID, records[0].ProducerEpoch
		for i, r := range records {
			op.Writes[i].Offset = r.Offset
		}
	})
	return nil
}
