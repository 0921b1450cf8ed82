package verify

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/retry"
)

const (
	// idempotentProducers write to each partition, in addition to one producer that never retries.
	idempotentProducers = 2
	// maxUnacknowledged limits the records that an idempotent producer holds.
	maxUnacknowledged = 1000
	// maxCloseAttempts limits the history of a round whose writes succeed and whose final reads do not.
	maxCloseAttempts = 10_000
	// maxAnomalousAttempts ends the wait for a leader that keeps giving wrong answers.
	maxAnomalousAttempts = 5
)

var errNoOffset = errors.New("the acknowledgement has no offset")

// pause returns the time between two records of a producer.
func (r *Run) pause() time.Duration {
	return (idempotentProducers + 1) * time.Second / time.Duration(r.config.Rate)
}

// closeRound repeats attempt until it succeeds or the run gives up. It returns the last error from the cluster.
func (r *Run) closeRound(attempt func() error) (last error) {
	n, anomalous := 0, 0
	_ = retry.Do(r.ctx, retry.Backoff{First: retryPause, Max: 500 * time.Millisecond}, func() (bool, error) {
		if err := attempt(); last == nil || !isCanceled(err) {
			last = err
		}
		n++
		if errors.Is(last, errAnomalous) {
			anomalous++
		}
		return last != nil && n < maxCloseAttempts && anomalous < maxAnomalousAttempts, nil // The error is in last.
	})
	if last != nil {
		return errors.New(describeError(last))
	}
	return nil
}

// recordWorkload writes and reads one partition. It has its own clients, so that a failing broker does not delay the
// partitions of the others.
type recordWorkload struct {
	run       *Run
	history   *recorder
	partition *partition
	writes    *meter
	producers [idempotentProducers]*producer
	once      *producer // never retries, so none of its records may appear twice, and a rejected one not at all
	leader    *leader   // as once knows it; nil after a failure
	prober    *prober   // shares the client of once
}

// producer is a client that writes.
type producer struct {
	caller *caller
	client client
	failed atomic.Bool // the client has given up a record, and must be replaced
}

func newRecordWorkload(r *Run, t *topic, index int32) *recordWorkload {
	w := &recordWorkload{run: r, history: &recorder{run: r}, writes: r.newMeter(Write, t.partitionName(index))}
	w.partition = newPartition(w.history, t, index, history.Fetch)
	for i := range w.producers {
		options := append(ProducerOptions(r.config.RequestTimeout/2), kgo.StopProducerOnDataLossDetected())
		w.producers[i] = &producer{caller: r.newCaller(), client: client{run: r, meter: w.writes, options: options}}
	}
	w.once = &producer{caller: r.newCaller(), client: client{run: r, meter: w.writes}}
	w.prober = newProber(w)
	return w
}

func (w *recordWorkload) runRound(round context.Context, number int) ([]*history.Op, error) {
	w.partition.consumer.start()
	var writing sync.WaitGroup
	writing.Go(w.partition.expireSpans)
	for _, p := range w.producers {
		writing.Go(func() { w.produce(round, p) })
	}
	writing.Go(func() { w.produceOnce(round) })
	writing.Wait()
	if isLast(round) {
		w.prober.finish()
	}

	var final finalRead
	err := w.run.closeRound(func() error {
		end, err := w.writeLast()
		if err == nil {
			final, err = w.partition.readRound(w.producers[0].client.kafka, end)
		}
		return err
	})
	found := map[history.Value]bool{}
	if err == nil {
		w.partition.closeRound(number, final)
		for _, r := range final.entries {
			found[r.Value] = true
		}
	} else {
		err = fmt.Errorf("partition %s: %w", w.partition.name, w.writes.explain(err))
	}
	return w.history.take(func(op *history.Op) bool {
		return op.Kind == history.Produce && op.Outcome == history.Unknown && !found[op.Values[0]]
	}), err
}

func (w *recordWorkload) finish(closed bool) {
	w.partition.finish(closed)
	if closed {
		w.run.checkAnnounced(w.partition.name, func() error {
			_, err := w.writeLast()
			return err
		})
	}
	for _, p := range w.producers {
		p.client.close()
	}
	w.once.client.close()
}

// produce sends records until round is done, and then waits for their results.
func (w *recordWorkload) produce(round context.Context, p *producer) {
	for retry.Sleep(round, w.run.pause()) == nil {
		if p.client.kafka == nil || p.client.kafka.BufferedProduceRecords() < maxUnacknowledged {
			w.send(p, func(int64, error) {})
		}
	}
	if p.client.kafka != nil {
		_ = p.client.kafka.Flush(w.run.ctx) // If the run gives up, closing the round fails too.
	}
}

// writeLast writes one more record, and returns the offset that follows it.
func (w *recordWorkload) writeLast() (end int64, err error) {
	type result struct {
		offset int64
		err    error
	}
	announced := w.partition.announced.Load()
	begun, done := time.Now(), make(chan result, 1)
	w.send(w.producers[0], func(offset int64, err error) { done <- result{offset, err} })
	select {
	case r := <-done:
		if r.err == nil {
			w.partition.checkAppend(announced, r.offset)
		}
		return r.offset + 1, r.err
	case <-w.run.ctx.Done():
		w.writes.record(begun, w.run.ctx.Err())
		return 0, w.run.ctx.Err()
	}
}

func (w *recordWorkload) newWrite(values ...history.Value) *history.Op {
	op := w.partition.newOp(history.Produce)
	op.Acks, op.Attempts, op.Offset = -1, 1, -1
	op.Values = values
	return op
}

// beginWrite records the invocation of p's next write.
func (w *recordWorkload) beginWrite(p *producer) *history.Op {
	return w.history.begin(p.caller, w.newWrite(p.caller.nextValue()))
}

// send produces a record, which the client retries until it is acknowledged. It calls done with the result.
func (w *recordWorkload) send(p *producer, done func(offset int64, err error)) {
	if p.failed.Load() {
		p.client.close()
		p.failed.Store(false)
	}
	begun := time.Now()
	cl, err := p.client.open()
	if err != nil {
		w.writes.record(begun, err)
		done(-1, err)
		return
	}
	op := w.beginWrite(p)
	rec := newRecord(op.Values[0], begun)
	rec.Topic, rec.Partition = op.Topic, op.Partition
	cl.Produce(w.run.ctx, rec, func(rec *kgo.Record, err error) {
		switch {
		case err == nil && rec.Offset < 0: // A duplicate of an old batch is acknowledged without its offset.
			err = errNoOffset
		case err == nil:
			w.history.update(func() { op.Offset, op.PID, op.Epoch = rec.Offset, rec.ProducerID, rec.ProducerEpoch })
			w.history.end(op, history.OK)
		case !isCanceled(err) && !p.failed.Swap(true):
			w.reportFailure(op, err)
		}
		w.writes.record(begun, err)
		done(rec.Offset, err)
	})
}

// reportFailure reports the error with which an idempotent producer has given up.
func (w *recordWorkload) reportFailure(op *history.Op, err error) {
	if errors.Is(err, kerr.OutOfOrderSequenceNumber) {
		w.partition.addAnomaly(property.Idempotence, 0, "the leader rejected %v with OUT_OF_ORDER_SEQUENCE_NUMBER, so "+
			"it lacks earlier writes of that producer, or its state", op.Values[0])
		return
	}
	w.run.results.addClientError("A producer of %s was replaced after %s.", w.partition.name, describeError(err))
}

// produceOnce sends one record at a time, with probes in between, until round is done.
func (w *recordWorkload) produceOnce(round context.Context) {
	for retry.Sleep(round, w.run.pause()) == nil {
		if w.writeOnce(w.prober.step) != nil {
			_ = retry.Sleep(round, retryPause) // The loop's condition checks round.
		}
	}
}

// writeOnce sends one record, and calls then if it is acknowledged.
func (w *recordWorkload) writeOnce(then func(acknowledgement) error) (err error) {
	begun := time.Now()
	if w.leader == nil {
		w.leader, err = w.partition.findLeader(&w.once.client)
	}
	var a acknowledgement
	if err == nil {
		a, err = w.sendOnce()
	}
	w.writes.record(begun, err)
	if err == nil {
		err = then(a)
	}
	if err != nil {
		w.leader = nil
	}
	return err
}

func (w *recordWorkload) sendOnce() (acknowledgement, error) {
	announced := w.partition.announced.Load()
	op := w.beginWrite(w.once)
	result, err := w.leader.produce(newBatch(op))
	w.history.update(func() { op.Code = result.ErrorCode })
	switch {
	case err == nil:
		w.history.update(func() { op.Offset = result.BaseOffset })
		w.history.end(op, history.OK)
		w.partition.checkAppend(announced, result.BaseOffset)
	case errors.Is(err, kerr.NotEnoughReplicas): // The leader checks this before the append.
		w.history.end(op, history.Fail)
	}
	return acknowledgement{w.leader, result.BaseOffset, result.LogAppendTime}, err
}
