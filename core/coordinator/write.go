package coordinator

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
)

// writer holds a partition's uncommitted records and the responses that wait for them. At most one batch per
// producer, and one without a producer, is in flight, so a failure cannot reorder their records (CO-4).
type writer struct {
	open               *record.Builder
	sealed             []record.Batch
	written, committed int64 // numbers of records
	held               []heldReply
	actions            []heldAction
	backlog            int           // the sum of backlogOf over sealed
	busy               bool          // listed in Runtime.unflushed, in flight, or waiting to retry
	failure            event.Failure // why the last attempt failed; zero after a success
}

// heldReply is a response that waits until the given number of records is committed.
type heldReply struct {
	call    *Call
	reply   event.Body
	records int64
}

// heldAction is a function that waits until the given number of records is committed.
type heldAction struct {
	run     func()
	records int64
}

const (
	// maxInFlight limits the batches of one write.
	maxInFlight = 64
	// recordOverhead bounds the bytes that a record needs besides its key and value.
	recordOverhead = 32
	// maxSealed full batches and maxHeld responses are the backlog at which a partition stops being writable.
	maxSealed = 8
	maxHeld   = 1 << 16
)

// MaxRecord returns the limit on the combined size of a record's key and value, in bytes.
func (p *Partition) MaxRecord() int { return p.rt.cfg.MaxBatch - record.HeaderSize - recordOverhead }

// LargestRecord is MaxRecord for an object that cannot be divided among records. It is larger if the topic's
// max.message.bytes is, and can change with each image.
func (p *Partition) LargestRecord() int {
	return p.rt.largestBatch - record.HeaderSize - recordOverhead
}

// backlogOf returns what a sealed batch adds to the backlog. No single batch makes the partition unwritable, because
// the requests that it was written for must still succeed.
func (p *Partition) backlogOf(b record.Batch) int {
	if len(b) > p.rt.cfg.MaxBatch {
		return min(len(b)/4, maxSealed/2*p.batchTarget())
	}
	return min(len(b), p.batchTarget())
}

// batchTarget returns the size at which a batch is sealed between operations. It is also the page size for loading.
func (p *Partition) batchTarget() int { return p.rt.cfg.MaxBatch / 4 }

// Unwritable returns the error for new requests while writes fail or lag, and otherwise the zero Failure. The State
// must check it to bound the backlog.
func (p *Partition) Unwritable() event.Failure {
	if p.backlog >= maxSealed*p.batchTarget() || len(p.held) >= maxHeld {
		return event.Failure{Code: event.CodeCoordinatorNotAvailable, Reason: fmt.Sprintf(
			"Too many writes to %s-%d await replication: retry later, and check that its replicas are in sync.",
			p.rt.cfg.Topic, p.tp.Partition)}
	}
	return p.failure
}

// Write copies a record into the open batch. A nil value is a tombstone. The records of one call or timer commit
// atomically, unless they exceed three quarters of Config.MaxBatch; then a prefix may commit alone.
func (p *Partition) Write(key, value []byte) {
	p.write(event.Producer{ID: -1, Epoch: -1}, key, value, "")
}

// write adds a record, with a header for its owner unless that is "".
func (p *Partition) write(producer event.Producer, key, value []byte, owner string) {
	size := len(key) + len(value)
	var headers []record.Header
	if owner != "" {
		headers = []record.Header{{Key: ownerHeader, Value: []byte(owner)}}
		size += ownerOverhead + len(owner)
	}
	if size > p.LargestRecord() {
		invariant.Violated("CO-5: record of %d bytes exceeds the limit of %d", size, p.LargestRecord())
	}

	fits := p.open.Size()+size+recordOverhead <= p.rt.cfg.MaxBatch
	sameProducer := p.open.ProducerID == producer.ID && p.open.ProducerEpoch == producer.Epoch
	if !fits || !sameProducer {
		p.seal()
	}

	p.open.ProducerID = producer.ID
	p.open.ProducerEpoch = producer.Epoch
	p.open.Transactional = producer.ID >= 0
	p.open.Add(p.rt.wall, key, value, headers...)
	p.countRecord()
}

// WriteMarker ends the transaction of the producer's earlier records.
func (p *Partition) WriteMarker(m event.Marker) {
	p.seal()
	p.enqueue(record.NewMarker(m, p.rt.wall))
	p.countRecord()
}

// confirmationKey has the record type 20002 and an empty ID. Kafka does not define that type, so the coordinators and
// the tools that read their topics skip it.
const confirmationKey = "\x4e\x22\x00\x00"

// ConfirmLeader makes the next Reply wait for a write that is appended after this call. A leader that has been replaced
// without noticing cannot commit one, so the response reflects every write that a client has seen complete (CO-6).
// If no other record is about to be sent, it writes a tombstone for confirmationKey.
func (p *Partition) ConfirmLeader() {
	if p.open.Count() == 0 {
		p.Write([]byte(confirmationKey), nil)
	}
}

// RequestErasure follows the tombstones for records that a user has deleted; see event.ErasureKey.
func (p *Partition) RequestErasure() { p.Write([]byte(event.ErasureKey), nil) }

// AfterCommit calls f once all records written so far are committed, however many attempts that takes. The caller
// must have written a record in this step.
func (p *Partition) AfterCommit(f func()) { p.actions = append(p.actions, heldAction{f, p.written}) }

func (p *Partition) countRecord() {
	p.written++
	if !p.busy {
		p.flushAtEndOfTurn()
	}
}

// endOperation follows each call, timer and response that a State has handled. A batch is normally sealed here, so
// that the records of one operation stay in one batch.
func (p *Partition) endOperation() {
	p.operations++
	p.charges.actor = ""
	if p.open.Size() >= p.batchTarget() {
		p.seal()
	}
}

func (p *Partition) seal() {
	if p.open.Count() > 0 {
		p.enqueue(p.open.Build())
	}
}

func (p *Partition) enqueue(b record.Batch) {
	p.sealed = append(p.sealed, b)
	p.backlog += p.backlogOf(b)
}

func (p *Partition) flushAtEndOfTurn() {
	p.busy = true
	p.rt.unflushed = append(p.rt.unflushed, p)
}

// flush sends the oldest uncommitted batches.
func (p *Partition) flush() {
	if p.committed == p.written {
		return // The partition was unloaded in this turn.
	}

	// The write ends before the second batch of any producer (CO-4). The open batch joins it if it can.
	var items []event.ShardProduceItem
	for i := range maxInFlight {
		if i == len(p.sealed) && !hasProducer(p.sealed, p.open.ProducerID) {
			p.seal()
		}
		if i == len(p.sealed) || hasProducer(p.sealed[:i], p.sealed[i].ProducerID()) {
			break
		}
		items = append(items, event.ShardProduceItem{
			TP: p.tp, Batch: p.sealed[i], Internal: true, LeaderEpoch: p.epoch,
		})
	}
	timeout := p.rt.cfg.WriteTimeout
	req := &event.ShardProduce{Acks: -1, Wait: timeout, Deadline: p.rt.now + timeout, Items: items}
	send(p, p.shard(), req, func(reply *event.ShardProduced) { p.onProduced(reply.Results) })
}

func hasProducer(batches []record.Batch, id int64) bool {
	return slices.ContainsFunc(batches, func(b record.Batch) bool { return b.ProducerID() == id })
}

func (p *Partition) onProduced(results []event.ProducePartitionReply) {
	for i := range results {
		if results[i].Code != event.CodeNone {
			p.onWriteFailed(&results[i])
			return
		}
	}

	for _, b := range p.sealed[:len(results)] {
		p.committed += int64(b.Count())
		p.backlog -= p.backlogOf(b)
	}
	p.sealed = slices.Delete(p.sealed, 0, len(results))
	p.busy = false
	p.failure = event.Failure{}
	p.backoff.Reset()

	p.sendCommittedReplies()
	if p.committed < p.written {
		p.flushAtEndOfTurn()
	}
	p.runCommittedActions()
}

// sendCommittedReplies sends the held responses whose records are committed.
func (p *Partition) sendCommittedReplies() {
	n := 0
	for n < len(p.held) && p.held[n].records <= p.committed {
		p.ReplyNow(p.held[n].call, p.held[n].reply)
		n++
	}
	p.held = slices.Delete(p.held, 0, n)
}

// runCommittedActions runs the functions of AfterCommit whose records are committed. They may add more.
func (p *Partition) runCommittedActions() {
	n := 0
	for n < len(p.actions) && p.actions[n].records <= p.committed {
		p.actions[n].run()
		p.endOperation()
		n++
	}
	p.actions = slices.Delete(p.actions, 0, n)
}

// onWriteFailed fails the held responses with the codes that Kafka uses, and keeps the batch for another attempt.
func (p *Partition) onWriteFailed(r *event.ProducePartitionReply) {
	p.failure = event.Failure{Code: event.CodeCoordinatorNotAvailable, Reason: r.Reason}
	if r.Code.WrongLeader() || r.Code == event.CodeKafkaStorageError {
		p.failure.Code = event.CodeNotCoordinator
	}
	for _, held := range p.held {
		p.ReplyNow(held.call, held.call.Request.ErrorReply(p.failure))
	}
	p.held = nil
	p.retryLater(p.flushAtEndOfTurn)
}
