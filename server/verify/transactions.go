package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/server/admin"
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
)

func randomEnding() ending {
	switch n := rand.IntN(50); {
	case n == 0:
		return abandon
	case n < 8:
		return abort
	}
	return commit
}

// txnWorkload runs transactions across the partitions of one topic, and reads them with read_committed.
type txnWorkload struct {
	run         *Run
	history     *recorder
	partitions  []*partition
	transactors [transactors]*transactor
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
			for admin.Sleep(round, max(w.run.pause(), minCallPause)) == nil {
				_, _ = w.transact(t, randomEnding()) // The meter has the error.
			}
		})
	}
	writing.Wait()

	finals := make([]*history.Op, len(w.partitions))
	err := w.run.closeRound(func() error { return w.readRound(finals) })
	if err == nil {
		for i, p := range w.partitions {
			p.closeRound(number, finals[i])
		}
	} else {
		err = fmt.Errorf("topic %s: %w", w.partitions[0].topic.name, err)
	}
	return w.history.take(func(*history.Op) bool { return false }), err
}

// readRound commits one more transaction with each ID, which decides all earlier ones, and reads every partition up
// to the last of them.
func (w *txnWorkload) readRound(finals []*history.Op) (err error) {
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

func (w *txnWorkload) finish() {
	var finishing sync.WaitGroup
	for _, p := range w.partitions {
		finishing.Go(p.finish)
	}
	for _, t := range w.transactors {
		t.client.close()
	}
	finishing.Wait()
}

// transact runs one transaction. Its first records go to the partitions in order, so every consumer has something to
// read. After an error it replaces the client, which fences the old one.
func (w *txnWorkload) transact(t *transactor, end ending) (*history.Op, error) {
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
		}
	}
	if err != nil || end == abandon {
		t.client.close()
	}
	t.client.meter.record(begun, err)
	return op, err
}

// write begins a transaction, and waits until the records of op are acknowledged.
func (w *txnWorkload) write(cl *kgo.Client, op *history.Op) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	records := make([]*kgo.Record, len(op.Writes))
	for i, write := range op.Writes {
		records[i] = &kgo.Record{Topic: write.Topic, Partition: write.Partition, Value: payload(write.Value)}
	}
	if err := errors.Join(cl.ProduceSync(w.run.ctx, records...).FirstErr(), w.run.ctx.Err()); err != nil {
		return err
	}
	w.history.update(func() {
		for i, r := range records {
			op.Writes[i].Offset = r.Offset
		}
	})
	return nil
}
