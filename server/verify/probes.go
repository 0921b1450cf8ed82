package verify

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin/logs"
)

const (
	// probePause is the least time between two probes of a partition.
	probePause = 200 * time.Millisecond
	// sequenceGap is so large that a delayed batch with a gap cannot become valid.
	sequenceGap = 1 << 20
	// maxRefusals limits the retriable errors with which a working leader may answer the last probe of a kind.
	// Otherwise the probe would use up the time of the final read.
	maxRefusals = 40
)

// acknowledgement is a write that a leader has just acknowledged. That leader has every write that was acknowledged
// before, so it cannot excuse a wrong answer by having been replaced.
type acknowledgement struct {
	leader             *leader
	offset, appendTime int64
}

// probe sends requests that producers and consumers rarely send on their own, and checks the responses. An error
// means that it has not compared them.
type probe struct {
	name string
	run  func(acknowledgement) error
}

// prober runs the probes of a partition. It is also an idempotent producer that sends each batch at least twice.
type prober struct {
	workload *recordWorkload
	caller   *caller
	probes   []probe
	turn     int       // the number of probes begun
	due      time.Time // of the next probe

	producer producerID  // The ID is -1 before InitProducerId.
	sequence int32       // of the next batch
	last     *history.Op // the last batch, or nil
	batch    []byte      // its encoding
	broker   int32       // the broker that has acknowledged it
}

func newProber(w *recordWorkload) *prober {
	p := &prober{workload: w, caller: w.run.newCaller(), producer: producerID{id: -1}}
	p.probes = []probe{
		{"resent batches", p.resend},
		{"the start and end offsets", probeBounds},
		{"the lookup of a record", p.probeLookup},
	}
	return p
}

// step runs the next probe, if it is due.
func (p *prober) step(a acknowledgement) error {
	if time.Now().Before(p.due) {
		return nil
	}
	err := p.probes[p.turn%len(p.probes)].run(a)
	p.turn++
	p.due = time.Now().Add(probePause)
	return err
}

// finish runs every probe until it has an answer, so that the verdict depends neither on the length of the run nor on
// the speed of the cluster. A gap is sent only here, because Kafka logs it as an error.
func (p *prober) finish() {
	w := p.workload
	for _, next := range append(slices.Clip(p.probes), probe{"a gap in sequence numbers", p.sendGap}) {
		var refusal error
		refusals := 0
		err := w.run.closeRound(func() error {
			return w.writeOnce(func(a acknowledgement) error {
				err := next.run(a)
				if err != nil && !isSlow(err) {
					refusals++
				}
				if isPermanent(err) || refusals == maxRefusals {
					refusal = err
					return nil
				}
				return err
			})
		})
		if err = errors.Join(err, refusal); err != nil {
			w.run.results.addUnknown("The last check of %s in %s got no answer: %s.", next.name, w.partition.name,
				describeError(err))
		}
		if w.run.ctx.Err() != nil {
			return
		}
	}
}

// resend sends the last batch again, and then a new one. So the first batch that a new leader gets is a duplicate.
func (p *prober) resend(a acknowledgement) error {
	if err := p.settle(a); err != nil {
		return err
	}
	part := p.workload.partition
	result, err := a.leader.produce(p.batch)
	switch {
	case errors.Is(err, kerr.DuplicateSequenceNumber):
	case err != nil:
		return p.checkRejection(a, err)
	case result.BaseOffset != p.last.Offset:
		part.addAnomaly(property.Idempotence, 0, "the batch of %v was acknowledged at offset %d, and at %d when it "+
			"was sent again", p.last.Values[0], p.last.Offset, result.BaseOffset)
	}
	part.run.results.compared(resentBatches, 1)
	if a.leader.id != p.broker {
		part.run.results.compared(resentToSuccessor, 1)
	}
	p.last = nil
	return p.settle(a)
}

// settle makes sure that there is a last batch, and that it is acknowledged.
func (p *prober) settle(a acknowledgement) error {
	w := p.workload
	if p.producer.id < 0 {
		if err := p.initProducer(a); err != nil {
			return err
		}
	}
	if p.last == nil {
		p.last = p.beginBatch(p.sequence)
		w.history.update(func() { w.history.pinned = p.last })
		p.batch = newBatch(p.last)
		p.sequence += int32(len(p.last.Values))
	}
	if p.last.Acked() {
		return nil
	}
	result, err := a.leader.produce(p.batch)
	if errors.Is(err, kerr.DuplicateSequenceNumber) { // The offset stays unknown, so a new batch is needed.
		p.last = nil
		return errNoOffset
	}
	if err != nil {
		return p.checkRejection(a, err)
	}
	w.history.update(func() { p.last.Offset = result.BaseOffset })
	w.history.end(p.last, history.OK)
	p.broker = a.leader.id
	w.partition.keep.Store(result.BaseOffset)
	return nil
}

func (p *prober) initProducer(a acknowledgement) error {
	run := p.workload.run
	ctx, cancel := context.WithTimeout(run.ctx, run.config.RequestTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, a.leader.broker)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	p.producer = producerID{resp.ProducerID, resp.ProducerEpoch}
	p.sequence = 0
	p.workload.partition.keep.Store(a.offset)
	return nil
}

func (p *prober) beginBatch(sequence int32) *history.Op {
	op := p.workload.newWrite(p.caller.nextValue(), p.caller.nextValue())
	op.PID, op.Epoch, op.Sequence = p.producer.id, p.producer.epoch, sequence
	return p.workload.history.begin(p.caller, op)
}

// checkRejection handles the error of a batch with a valid sequence number.
func (p *prober) checkRejection(a acknowledgement, err error) error {
	if !isPermanent(err) {
		return err
	}
	part := p.workload.partition
	if errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.UnknownProducerID) {
		part.addAnomaly(property.Idempotence, 0, "broker %d rejected the batch of %v with %s, so it lacks earlier "+
			"writes of that producer, or its state", a.leader.id, p.last.Values[0], describeError(err))
		err = errAnomalous
	}
	p.producer.id = -1
	p.last = nil
	part.keep.Store(math.MaxInt64)
	return err
}

// sendGap sends a batch that seems to have overtaken earlier ones of its producer.
func (p *prober) sendGap(a acknowledgement) error {
	if err := p.settle(a); err != nil {
		return err
	}
	w := p.workload
	op := p.beginBatch(p.sequence + sequenceGap)
	result, err := a.leader.produce(newBatch(op))
	w.history.update(func() { op.Code = result.ErrorCode })
	switch {
	case err == nil:
		w.partition.addAnomaly(property.Idempotence, 0, "broker %d accepted the sequence number %d, although the "+
			"next one was %d", a.leader.id, op.Sequence, p.sequence)
	case errors.Is(err, kerr.OutOfOrderSequenceNumber):
		w.history.end(op, history.Fail)
	default:
		return err
	}
	w.run.results.compared(sequenceGaps, 1)
	return nil
}

// recordProbe adds to the history what a read from offset has returned of the current round.
func (p *partition) recordProbe(offset int64, f fetched) {
	op := p.newOp(history.Fetch)
	op.Offset, op.End = max(offset, p.from), f.next
	op.Records = historyRecords(f.entries[countBelow(f.entries, p.from):])
	op.HighWatermark = p.run.readLimit(f.highWatermark, f.next)
	if len(op.Records) > 0 {
		p.history.end(p.history.begin(p.reader, op), history.OK)
	}
}

// probeBounds asks for the start and the end of the log. The next write shows whether the end was too high.
func probeBounds(a acknowledgement) error {
	l, p := a.leader, a.leader.partition
	start, _, err := l.listOffset(history.Fetch, logs.Earliest)
	if err != nil {
		return err
	}
	if start < 0 {
		p.addAnomaly(property.LogStart, 0, "broker %d gave %d as the start offset", l.id, start)
	}
	for _, kind := range []history.Kind{history.Fetch, history.ReadCommitted} {
		if err := l.checkEnd(kind, a.offset+1); err != nil {
			return err
		}
	}
	// Unlike the end offset, these fields may lag after an election. The epoch shows that there was none since then.
	f, err := l.fetch(history.ReadCommitted, a.offset, 0)
	p.recordProbe(a.offset, f)
	if err == nil && l.epoch >= 0 && min(f.highWatermark, f.lastStable) <= a.offset {
		p.addAnomaly(property.CommittedReads, 0, "broker %d gave the high watermark %d and the last stable offset %d "+
			"after it had acknowledged offset %d", l.id, f.highWatermark, f.lastStable, a.offset)
	}
	return err
}

// probeLookup finds the acknowledged record by its offset, its leader epoch and its timestamp.
func (p *prober) probeLookup(a acknowledgement) error {
	l, part := a.leader, a.leader.partition
	f, err := l.read(a.offset, a.offset+1)
	if err != nil {
		return err
	}
	part.recordProbe(a.offset, f)
	if len(f.entries) == 0 || f.entries[0].Offset != a.offset {
		part.addAnomaly(property.LostRecord, 0, "broker %d has no record at offset %d, which it has just acknowledged",
			l.id, a.offset)
		return nil
	}
	written := f.entries[0]
	if (a.appendTime >= 0 || part.topic.timestampType == logAppendTime) && a.appendTime != written.timestamp {
		part.addAnomaly(property.ProduceResponse, 0, "offset %d was acknowledged with the append time %d, but has "+
			"the timestamp %d", a.offset, a.appendTime, written.timestamp)
	}
	if l.epoch >= 0 && written.leaderEpoch >= 0 {
		if err := p.probeEpoch(l, written); err != nil {
			return err
		}
	}
	return probeTimestamp(l, written)
}

// probeEpoch checks that the leader epoch of written ends after it, and no later than the next write. The end may
// include uncommitted records, which an election or a restart can remove. So it counts as too high only if that
// repeats, and if a further answer shows that the broker still leads in the same epoch.
func (p *prober) probeEpoch(l *leader, written entry) error {
	const maxTooHigh = 2
	part := l.partition
	for tooHigh := 0; ; tooHigh++ {
		end, err := l.epochEnd(written.leaderEpoch)
		if err != nil {
			return err
		}
		if end <= written.Offset {
			part.addAnomaly(property.OffsetResponse, 0, "broker %d says that leader epoch %d ends at offset %d, but "+
				"offset %d has that epoch", l.id, written.leaderEpoch, end, written.Offset)
			break
		}
		if tooHigh == maxTooHigh {
			part.addAnomaly(property.OffsetResponse, 0, "broker %d says that leader epoch %d ends at offset %d, but "+
				"has appended records below the ends that it gave before", l.id, written.leaderEpoch, end)
			break
		}
		next, err := p.workload.sendOnce()
		if err != nil {
			return err
		}
		if end <= next.offset {
			break
		}
	}
	part.run.results.compared(epochLookups, 1)
	return nil
}

// probeTimestamp asks for the first record that is not older than written.
func probeTimestamp(l *leader, written entry) error {
	p := l.partition
	offset, timestamp, err := l.listOffset(history.Fetch, written.timestamp)
	if err != nil {
		return err
	}
	wrong := offset < 0 || offset > written.Offset || timestamp < written.timestamp
	if !wrong {
		f, err := l.read(max(0, offset-1), offset+1)
		if err != nil {
			return err
		}
		p.recordProbe(offset-1, f)
		wrong = slices.ContainsFunc(f.entries, func(e entry) bool {
			return e.Offset < offset && e.timestamp >= written.timestamp ||
				e.Offset == offset && e.timestamp != timestamp
		})
	}
	if wrong {
		p.addAnomaly(property.OffsetResponse, 0, "a search for the timestamp %d of offset %d gave offset %d with the "+
			"timestamp %d, which is not the first such record", written.timestamp, written.Offset, offset, timestamp)
	}
	p.run.results.compared(lookups, 1)
	return nil
}
