package workload

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
)

// A producer gives up on a batch after maxAttempts sends, or after maxAttemptsPersistent if the error is unlikely to
// clear.
const (
	maxAttempts           = 100
	maxAttemptsPersistent = 4
)

// producer sends the plan's batches.
//
//	ops --startOp--> open batches, oldest first: [sent][sent][queued][queued]
//	                    |  response: OK or Fail       |  connection lost, or retriable error
//	                    v                             +--> resent with the same sequence number
//	                 history
type producer struct {
	metadata
	id        identity // pid is -1 until InitProducerId succeeds; sequence is the first on each partition
	abandoned identity // the previous id, or zero
	idPending bool
	idRetryAt event.Time
	open      []*batch
	inFlight  int
	backoff   event.Time
	values    uint64 // values generated so far
	next      []sequence
}

// sequence holds a partition's next sequence number and batch count under the current producer ID.
type sequence struct {
	partitionRef
	next    int32
	batches int
}

// dedupWindow is how many recent batches per producer a partition remembers.
const dedupWindow = 5

// batch is an unfinished produce operation on one partition.
type batch struct {
	op *history.Op
	partitionRef
	bytes     []byte
	number    int // ordinal within its partition; idempotent producers only
	inFlight  bool
	inDoubt   bool // some attempt may have been appended
	closed    bool // the outcome is final; later responses are ignored
	startedAt event.Time
}

func newProducer() *producer { return &producer{id: identity{pid: -1, epoch: -1}} }

func (p *producer) done(c *Client) bool { return c.next == len(c.ops) && len(p.open) == 0 }

func (p *producer) deadline(c *Client) event.Time {
	if p.needsRefresh(c) {
		return p.metadata.deadline()
	}
	if p.needsID(c) {
		if p.idPending {
			return event.Never
		}
		return p.idRetryAt
	}
	at := event.Never
	if len(p.open) > p.inFlight && p.inFlight < c.spec.InFlight {
		at = max(p.backoff, p.retryAt)
	}
	if c.next < len(c.ops) && len(p.open) < c.spec.InFlight {
		at = min(at, max(c.pauseUntil, p.backoff))
	}
	return at
}

func (p *producer) pump(c *Client, m Moment) {
	if p.done(c) || !p.ensureFresh(c, m) || c.spec.Idempotent && !p.ensureID(c, m) || m.Now < p.backoff {
		return
	}
	for i := 0; i < len(p.open); {
		b := p.open[i]
		if !b.inFlight && p.inFlight < c.spec.InFlight && p.prepareSend(c, m, b) {
			p.send(c, m, []*batch{b})
		}
		if i < len(p.open) && p.open[i] == b { // else it was closed
			i++
		}
	}
	for len(p.open) < c.spec.InFlight && !p.needsID(c) {
		op := c.nextOp(m)
		if op == nil {
			return
		}
		c.advance(m)
		if p.hasLeader(c, op) {
			p.startOp(c, m, op)
		}
	}
}

// needsID reports whether an idempotent producer has no producer ID. A batch sent now could be duplicated.
func (p *producer) needsID(c *Client) bool { return c.spec.Idempotent && p.id.pid < 0 }

// ensureID reports whether the producer has an ID, and requests one if not.
func (p *producer) ensureID(c *Client, m Moment) bool {
	if p.id.pid >= 0 {
		return true
	}
	if old, step := p.abandoned, c.spec.EpochStep; step > 0 && len(p.next) > 0 && old.epoch <= math.MaxInt16-step {
		p.id, p.next = identity{pid: old.pid, epoch: old.epoch + step}, p.next[:0] // KIP-360
		return true
	}
	if p.idPending || m.Now < p.idRetryAt {
		return false
	}
	p.idPending = true
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version = 4
	c.call(m, req, func(m Moment, response kmsg.Response) {
		p.idPending = false
		p.idRetryAt = c.retryTime(m)
		if resp, ok := response.(*kmsg.InitProducerIDResponse); ok && resp.ErrorCode == 0 {
			p.id = identity{pid: resp.ProducerID, epoch: resp.ProducerEpoch, sequence: c.spec.FirstSequence}
			p.next = p.next[:0]
		}
	})
	return false
}

// startOp creates a batch for each partition of the operation and sends them, grouped by leader. Retries are sent one
// batch per request.
func (p *producer) startOp(c *Client, m Moment, plan *fault.Op) {
	var batches []*batch
	for _, s := range c.partitionsOf(plan) {
		batches = append(batches, p.newBatch(c, m, plan, s))
	}
	p.open = append(p.open, batches...)
	for len(batches) > 0 && !p.needsID(c) {
		n := 1
		for n < len(batches) && p.leader(c, batches[n]) == p.leader(c, batches[0]) {
			n++
		}
		if p.prepareSend(c, m, batches[0]) {
			p.send(c, m, batches[:n])
		}
		batches = batches[n:]
	}
}

func (p *producer) leader(c *Client, b *batch) int { return c.leader(&c.topics[b.topic], b.partition) }

// leaderTimeout is how long a batch waits for its partition to get a leader.
const leaderTimeout = 5 * event.Second

// prepareSend reports whether the batch's leader is connected. It fails a batch that still has no leader after
// leaderTimeout.
func (p *producer) prepareSend(c *Client, m Moment, b *batch) bool {
	if p.connectLeader(c, m, &c.topics[b.topic], b.partition) {
		return true
	}
	if p.leader(c, b) == noLeader && m.Now > b.startedAt+leaderTimeout {
		p.failBatch(m, b)
		if c.spec.Idempotent {
			p.abandonID()
		}
	}
	return false
}

// newBatch builds a batch for one partition and adds it to the history.
func (p *producer) newBatch(c *Client, m Moment, plan *fault.Op, s partitionRef) *batch {
	op := c.beginOp(m, history.Produce, &c.topics[s.topic], s.partition)
	op.Acks = plan.Acks
	for range max(1, plan.Records) {
		op.Values = append(op.Values, history.NewValue(c.id, p.values))
		p.values++
	}
	id, number := identity{pid: -1, epoch: -1, sequence: -1}, 0
	if c.spec.Idempotent {
		op.Acks = -1
		q := p.sequence(s)
		id = identity{pid: p.id.pid, epoch: p.id.epoch, sequence: q.next}
		q.next, q.batches = (q.next+int32(len(op.Values)))&math.MaxInt32, q.batches+1
		number = q.batches
	}
	op.PID, op.Epoch, op.Sequence = id.pid, id.epoch, id.sequence
	b := &batch{op: op, partitionRef: s, number: number, startedAt: m.Now}
	if topic := c.topics[s.topic].Compacted; topic != nil {
		b.bytes = keyedBatch(id, c.wallMs+int64(m.Now/event.Millisecond), topic.DisorderMs, op.Values, plan.Bytes)
		return b
	}
	if plan.Variant != 0 {
		b.bytes = variedBatch(choices(plan.Variant), id, c.wallMs+int64(m.Now/event.Millisecond), op.Values, plan.Bytes)
		return b
	}
	b.bytes = appendBatch(nil, id, c.wallMs+int64(m.Now/event.Millisecond), op.Values, plan.Bytes)
	return b
}

// sequence returns a partition's sequence state, creating it if needed.
func (p *producer) sequence(at partitionRef) *sequence {
	for i := range p.next {
		if s := &p.next[i]; s.partitionRef == at {
			return s
		}
	}
	p.next = append(p.next, sequence{partitionRef: at, next: p.id.sequence})
	return &p.next[len(p.next)-1]
}

// send sends batches of different partitions in one request to their leader.
func (p *producer) send(c *Client, m Moment, batches []*batch) {
	req, leader := produceRequest(c, batches), p.leader(c, batches[0])
	if batches[0].op.Acks == 0 {
		c.send(leader, req)
		for _, b := range batches {
			b.op.Attempts++
			p.close(b)
		}
		return
	}
	for _, b := range batches {
		b.op.Attempts++
		b.inFlight = true
		p.inFlight++
	}
	c.callAt(m, leader, req, func(m Moment, response kmsg.Response) {
		resp, ok := response.(*kmsg.ProduceResponse)
		for _, b := range batches {
			b.inFlight = false
			p.inFlight--
		}
		for _, b := range batches {
			switch {
			case b.closed:
			case !ok:
				p.handleNoResponse(c, b)
			default:
				p.handleResponse(c, m, b, resp)
			}
		}
		if ok && countPartitions(resp) != len(batches) {
			c.fail("Produce response has a different number of partitions than the request")
		}
	})
}

func (b *batch) ref() partitionRef { return b.partitionRef }

func produceRequest(c *Client, batches []*batch) kmsg.Request {
	req := kmsg.NewPtrProduceRequest()
	req.Version = 9
	if c.spec.ByID {
		req.Version = 13
	}
	req.Acks = batches[0].op.Acks
	req.TimeoutMillis = int32(c.spec.Timeout / event.Millisecond)
	groupByTopic(batches, (*batch).ref, func(topic int, members []*batch) {
		t := kmsg.ProduceRequestTopic{Topic: c.topics[topic].Name, TopicID: c.topics[topic].id}
		for _, b := range members {
			t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{
				Partition: b.partition, Records: b.bytes,
			})
		}
		req.Topics = append(req.Topics, t)
	})
	return req
}

func countPartitions(resp *kmsg.ProduceResponse) int {
	n := 0
	for i := range resp.Topics {
		n += len(resp.Topics[i].Partitions)
	}
	return n
}

// findPartition returns the entry of resp for b's partition, or nil.
func findPartition(c *Client, b *batch, resp *kmsg.ProduceResponse) *kmsg.ProduceResponseTopicPartition {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			if t.Partitions[j].Partition == b.partition && matchesTopic(&c.topics[b.topic], t.Topic, t.TopicID) {
				return &t.Partitions[j]
			}
		}
	}
	return nil
}

// handleNoResponse handles an attempt whose connection was lost. Only an idempotent producer may retry.
func (p *producer) handleNoResponse(c *Client, b *batch) {
	b.inDoubt = true
	if !c.spec.Idempotent {
		p.close(b)
	} else if b.op.Attempts >= maxAttempts || c.spec.Expires {
		p.abandonID()
	}
}

func (p *producer) handleResponse(c *Client, m Moment, b *batch, resp *kmsg.ProduceResponse) {
	part := findPartition(c, b, resp)
	if part == nil {
		c.fail("Produce response omits a requested partition")
		return
	}
	b.op.Code = part.ErrorCode
	code := event.Code(part.ErrorCode)
	if code == event.CodeDuplicateSequence && b.inDoubt && p.sequence(b.partitionRef).batches-b.number >= dedupWindow {
		p.close(b) // appended at an unknown offset: later batches pushed it out of the deduplication window
		return
	}
	v, expected := classifyError(code)
	if !expected {
		c.fail(fmt.Sprintf("Produce of a valid batch failed with unexpected error %s", code))
	}
	// the leader may have been deposed after appending
	b.inDoubt = b.inDoubt || mayHaveAppended(code) || code == event.CodeNotLeaderOrFollower && len(c.conns) > 1
	switch {
	case v == accepted:
		b.op.Outcome, b.op.Return, b.op.Offset = history.OK, m.Event, part.BaseOffset
		p.close(b)
	case v == retriable || v == sequenceError && p.hasEarlier(b):
		p.retry(c, m, b)
	case v == rejected:
		p.failBatch(m, b)
		if c.spec.Idempotent {
			p.abandonID()
		}
	default:
		p.failBatch(m, b)
		p.abandonID()
	}
}

// failBatch closes a rejected batch. The outcome is Fail, or stays unknown if an attempt may have been appended.
func (p *producer) failBatch(m Moment, b *batch) {
	if !b.inDoubt {
		b.op.Outcome, b.op.Return = history.Fail, m.Event
	}
	p.close(b)
}

// retry schedules another attempt. A non-idempotent producer gives up instead if the batch may have been appended.
func (p *producer) retry(c *Client, m Moment, b *batch) {
	p.stale = true
	p.backoff = c.retryTime(m)
	persistent := c.topics[b.topic].ToDelete || event.Code(b.op.Code) == event.CodeKafkaStorageError
	switch {
	case !c.spec.Idempotent && b.inDoubt:
		p.close(b)
	case c.spec.Expires && b.inDoubt:
		p.abandonID()
	case b.op.Attempts >= maxAttempts || persistent && b.op.Attempts >= maxAttemptsPersistent:
		p.failBatch(m, b)
		if c.spec.Idempotent {
			p.abandonID()
		}
	}
}

// hasEarlier reports whether an older batch for the same partition is still open, which would explain a sequence
// error for b.
func (p *producer) hasEarlier(b *batch) bool {
	for _, o := range p.open {
		if o == b {
			return false
		}
		if o.partitionRef == b.partitionRef {
			return true
		}
	}
	return false
}

// abandonID discards the producer ID. The outcomes of all open batches stay unknown.
func (p *producer) abandonID() {
	for len(p.open) > 0 {
		p.close(p.open[0])
	}
	if p.id.pid >= 0 {
		p.abandoned = p.id
	}
	p.id.pid = -1
}

// close removes b from the open batches without changing its outcome.
func (p *producer) close(b *batch) {
	b.closed = true
	for i, o := range p.open {
		if o == b {
			p.open = append(p.open[:i], p.open[i+1:]...)
			return
		}
	}
}
