package reference

import (
	"bytes"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// dedupWindow is how many batches per producer a partition remembers with their offsets.
const dedupWindow = 5

// stampedBytes is the length of the header prefix that a leader may overwrite.
const stampedBytes = 43

func sequenceAfter(b record.Batch) int32 { return (b.BaseSequence() + b.Count()) & math.MaxInt32 }

// runOf returns a producer's latest batches with one epoch and consecutive sequence numbers, newest first.
func runOf(p path, producerID int64) (run []*batch) {
	for _, b := range slices.Backward(p) {
		if b.Header.ProducerID() != producerID {
			continue
		}
		if n := len(run); n > 0 && (b.Header.ProducerEpoch() != run[0].Header.ProducerEpoch() ||
			sequenceAfter(b.Header) != run[n-1].Header.BaseSequence()) {
			break
		}
		run = append(run, b)
	}
	return run
}

// remembers reports whether a replica's producer state must include b. One that was rebuilt or copied after b was
// deleted or compacted may lack it. Package check covers expiry.
func (m *Model) remembers(s *state, b *batch) bool {
	return m.header.ProducerExpiryMs == 0 &&
		(b.Base >= max(s.Start, s.Rewritten) || len(m.nodes) == 1)
}

// forgotten returns the scope of a fault that makes a single broker rebuild the producer state of s without its
// deleted batches. No waiver overlaps it if there are none.
func (m *Model) forgotten(s *state) waiver.Scope {
	if len(m.nodes) > 1 {
		return waiver.Scope{}
	}
	return waiver.Of(waiver.Disk).Offsets(0, max(s.Start, s.Rewritten))
}

// sequenceVerdict applies the idempotence rules to b. It returns the error, or the original of a duplicate, or
// neither if b is to be appended. certain is false if the leader may have forgotten a batch that this depends on.
func (m *Model) sequenceVerdict(s *state, b record.Batch) (code event.Code, original *batch, certain bool) {
	if b.ProducerID() < 0 {
		return event.CodeNone, nil, true
	}
	run := runOf(s.Path, b.ProducerID())
	if len(run) == 0 {
		// A leader that has restarted its log after a gap may have loaded the producers of the records in that gap.
		return event.CodeNone, nil, s.Path.FirstGap() >= s.Start
	}
	last, certain := run[0].Header, m.remembers(s, run[0])
	switch {
	case b.ProducerEpoch() < last.ProducerEpoch():
		return event.CodeInvalidProducerEpoch, nil, certain
	case b.ProducerEpoch() > last.ProducerEpoch() && b.BaseSequence() != 0:
		return event.CodeOutOfOrderSequence, nil, certain
	case b.ProducerEpoch() > last.ProducerEpoch() || b.BaseSequence() == sequenceAfter(last):
		return event.CodeNone, nil, certain
	}
	older := int32(0) // records from the start of o to the start of the window
	for i, o := range run {
		into := (b.BaseSequence() - o.Header.BaseSequence()) & math.MaxInt32
		if i < dedupWindow {
			if into == 0 && b.Count() == o.Header.Count() {
				return event.CodeNone, o, m.remembers(s, o)
			}
		} else {
			older += o.Header.Count()
			if into <= older-b.Count() {
				return event.CodeDuplicateSequence, nil, m.remembers(s, o)
			}
		}
	}
	return event.CodeOutOfOrderSequence, nil, certain
}

// limitCode returns the error for a batch that the topic's limits reject at the given wall time.
func limitCode(l *event.TopicLimits, size int, timestamps []int64, wall int64) event.Code {
	switch {
	case size > int(l.MaxMessageBytes):
		return event.CodeMessageTooLarge
	case int64(size) > l.SegmentBytes:
		return event.CodeRecordListTooLarge
	case !l.LogAppendTime && slices.ContainsFunc(timestamps, func(t int64) bool {
		return t != -1 && (wall-t > l.TimestampBefore || t-wall > l.TimestampAfter)
	}):
		return event.CodeInvalidTimestamp
	}
	return event.CodeNone
}

// checkAppend checks a batch that a leader is about to append.
func (m *Model) checkAppend(r *replicaModel, b *batch) {
	s, h := r.current(), b.Header
	if h.IsFiller() { // It comes from a restore, and has neither records nor a producer.
		return
	}
	m.checkCodec(r, h)
	code := limitCode(&s.Limits, h.Size(), b.Timestamps, m.wall)
	if code == event.CodeInvalidTimestamp && m.arrivedInTime(&s.Limits, b) {
		code = event.CodeNone
	}
	if code != event.CodeNone {
		m.failf(property.ProduceResponse,
			"%s: leader appends %d bytes with timestamps %v at time %d, expected error %s under %+v", r, h.Size(),
			b.Timestamps, m.wall, code, s.Limits)
	}
	if h.LogAppendTime() != s.Limits.LogAppendTime || h.LogAppendTime() && h.MaxTimestamp() != m.cl.Date() ||
		h.MaxTimestamp() != slices.Max(b.Timestamps) {
		m.failf(property.ProduceResponse,
			"%s: batch at offset %d has max timestamp %d (LogAppendTime=%t), but its records have %v at time %d under "+
				"%+v", r, b.Base, h.MaxTimestamp(), h.LogAppendTime(), b.Timestamps, m.wall, s.Limits)
	}
	if code, original, certain := m.sequenceVerdict(s, h); !certain {
		m.cl.Exempt(property.ProduceResponse, "producer-forgotten")
	} else if code != event.CodeNone || original != nil {
		m.unless(m.forgotten(s)).failf(property.ProduceResponse,
			"%s: leader appends sequence %d of producer %d epoch %d, expected error %s (duplicate: %t): %s", r,
			h.BaseSequence(), h.ProducerID(), h.ProducerEpoch(), code, original != nil, s)
	}
}

// arrivedInTime reports whether b is in a pending request, and had valid timestamps when that arrived.
func (m *Model) arrivedInTime(l *event.TopicLimits, b *batch) bool {
	holds := func(p event.ProducePartition) bool {
		return p.Rejected == event.CodeNone && slices.Equal(ledger.Timestamps(m.codec, p.Batch), b.Timestamps)
	}
	for _, q := range m.node.requests {
		req, ok := q.body.(*event.Produce)
		if ok && limitCode(l, 0, b.Timestamps, q.wall) == event.CodeNone && slices.ContainsFunc(req.Partitions, holds) {
			return true
		}
	}
	return false
}

func (m *Model) checkProduce(q *request, req *event.Produce, reply *event.ProduceReply) {
	for i := range req.Partitions {
		p, got := &req.Partitions[i], &reply.Partitions[i]
		at := target{name: p.Name, id: p.ID, partition: p.Partition}
		if p.Rejected != event.CodeNone || req.Acks < -1 || req.Acks > 1 {
			continue // the client knows what it did wrong, and checks the error
		}
		m.checkHint(q, at, got.Code, got.Leader, reply.Leaders)
		states, ok := m.explain(property.ProduceResponse, q, at, got.Code, func(r *replicaModel, w window) bool {
			if got.Code == event.CodeNone {
				m.checkArrivalOrder(q, r, w, p.Batch, got.BaseOffset)
				return w.spans(got.LogStart, logStart) && isAcknowledged(w, req.Acks, p.Batch, got)
			}
			return got.BaseOffset == -1 &&
				w.any(func(s *state) bool { return m.mayReject(q, r, w, s, p.Batch, got.Code) })
		})
		if b := record.Batch(p.Batch); !ok {
			m.failf(property.ProduceResponse,
				"Produce with acks=%d of %d bytes (producer %d, epoch %d, sequence %d) got error %s, offset %d, log "+
					"start %d and append time %d, but %s", req.Acks, len(b), b.ProducerID(), b.ProducerEpoch(),
				b.BaseSequence(), got.Code, got.BaseOffset, got.LogStart, got.LogAppendTime, states)
		}
	}
}

// placement is where a leader has appended the batch of a request.
type placement struct {
	clock  uint64 // of the request's arrival
	epoch  int32
	offset int64
}

// checkArrivalOrder checks that a leader has appended the batches of a connection in their order of arrival (H-3). It
// compares each with the one that was acknowledged before. A retry of an idempotent batch has its original offset.
func (m *Model) checkArrivalOrder(q *request, r *replicaModel, w window, b record.Batch, offset int64) {
	if b.ProducerID() >= 0 || offset < 0 || w.first().Epoch != w.last().Epoch || w.first().Log != w.last().Log {
		return
	}
	last, this := r.placed[q.conn], placement{q.clock, w.last().Epoch, offset}
	r.placed[q.conn] = this
	if last.clock != 0 && last.clock != this.clock && last.epoch == this.epoch &&
		(last.clock < this.clock) != (last.offset < this.offset) {
		m.failf(property.AppendOrder, "%s: the batches of connection %d at offsets %d and %d have arrived in the "+
			"opposite order", r, q.conn, last.offset, this.offset)
	}
}

// isAcknowledged reports whether a leader had b at the acknowledged offset, as safely as acks requires.
func isAcknowledged(w window, acks int16, b record.Batch, got *event.ProducePartitionReply) bool {
	admitted := acks != -1 || w.any(func(s *state) bool { return len(s.isr) >= s.minISR })
	return admitted && w.any(func(s *state) bool {
		rest := s.Path.From(got.BaseOffset)
		if s.Role != replica.Leader || len(rest) == 0 {
			return false
		}
		stored, appendTime := rest[0], int64(-1)
		if stored.Header.LogAppendTime() {
			appendTime = stored.Header.MaxTimestamp()
		}
		return stored.Base == got.BaseOffset && bytes.HasPrefix(b[stampedBytes:], stored.Header[stampedBytes:]) &&
			got.LogAppendTime == appendTime &&
			(acks == 0 || stored.Next <= s.Flushed) && (acks != -1 || stored.Next <= s.HW)
	})
}

// mayReject reports whether state s justifies an error for b.
func (m *Model) mayReject(q *request, r *replicaModel, w window, s *state, b record.Batch, code event.Code) bool {
	req := q.body.(*event.Produce)
	switch code {
	case event.CodeNotLeaderOrFollower:
		// The partition's own shard cannot reach the controller, and a follower has had the time to lag.
		cutOff := req.Acks != 0 && s.HW < s.End && len(s.isr) > 1 && m.now >= s.epochSince+replicaLag &&
			m.workerOf(r.TP).withoutController > q.clock
		// A leader that is still restoring its producer state cannot recognize a duplicate.
		undecided := s.Rebuilding && b.ProducerID() >= 0
		// Without a controller and below the minimum ISR, a leader can neither commit nor rule out its replacement.
		cutOff = cutOff || req.Acks == 1 && len(s.isr) < s.minISR && m.workerOf(r.TP).cutOffUntil > q.clock
		return s.Role != replica.Leader || s.Comparing || s.Stopping || s.Epoch != w.first().Epoch || cutOff ||
			undecided
	case event.CodeRequestTimedOut:
		return m.timedOut(q, req.TimeoutMs)
	case event.CodeNotEnoughReplicas, event.CodeNotEnoughReplicasAfter:
		return req.Acks == -1 && len(s.isr) < s.minISR
	case event.CodeMessageTooLarge, event.CodeRecordListTooLarge, event.CodeInvalidTimestamp:
		timestamps := ledger.Timestamps(m.codec, b)
		return s.Log != nil && (code == limitCode(&s.Limits, len(b), timestamps, q.wall) ||
			code == limitCode(&s.Limits, len(b), timestamps, m.wall) ||
			code == limitCode(&s.Limits, m.storedSize(&s.Limits, b), nil, 0))
	case event.CodeInvalidRecord: // Package check covers the records that a compacted topic accepts.
		return s.Limits.Compacted && m.lacksKey(b)
	case event.CodeOutOfOrderSequence, event.CodeInvalidProducerEpoch, event.CodeDuplicateSequence:
		want, _, certain := m.sequenceVerdict(s, b)
		return code == want || !certain
	}
	return false
}

// lacksKey reports whether a record of b has no key.
func (m *Model) lacksKey(b record.Batch) bool {
	records := m.codec.Records(b)
	for r, ok := records.Next(); ok; r, ok = records.Next() {
		if r.NullKey {
			return true
		}
	}
	return false
}

func (m *Model) checkProducerID(got *event.InitProducerIDReply) {
	if got.Code != event.CodeNone {
		return
	}
	if limit := m.latestImage().NextProducerID(); got.ProducerID < 0 || got.ProducerID >= limit ||
		got.ProducerEpoch != 0 || m.producerIDs[got.ProducerID] {
		m.failf(property.ProduceResponse, "InitProducerId returned %+v, expected epoch 0 and an unused ID below %d",
			*got, limit)
	}
	m.producerIDs[got.ProducerID] = true
}
