package coordinator

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/record"
)

// writer holds a partition's uncommitted records and the responses that wait for them. Only the first sealed batch is
// ever in flight, so a failure cannot leave a gap in the log (CO-4).
type writer struct {
	open               *record.Builder
	sealed             []record.Batch
	written, committed int64 // numbers of records
	held               []heldReply
	busy               bool          // listed in Runtime.unflushed, in flight, or waiting to retry
	failure            event.Failure // why the last attempt failed; zero after a success
}

// heldReply is a response that waits until the given number of records is committed.
type heldReply struct {
	call    *Call
	reply   event.Body
	records int64
}

const (
	// recordOverhead bounds the bytes that a record needs besides its key and value.
	recordOverhead = 32
	// maxSealed and maxHeld are the backlog at which a partition stops being writable.
	maxSealed = 8
	maxHeld   = 1 << 16
)

// MaxRecord returns the limit on the combined size of a record's key and value, in bytes.
func (p *Partition) MaxRecord() int { return p.rt.cfg.MaxBatch - record.HeaderSize - recordOverhead }

// batchTarget returns the size at which a batch is sealed between operations. It is also the page size for loading.
func (p *Partition) batchTarget() int { return p.rt.cfg.MaxBatch / 4 }

// Unwritable returns the error for new requests while writes fail or lag, and otherwise the zero Failure. The State
// must check it to bound the backlog.
func (p *Partition) Unwritable() event.Failure {
	if len(p.sealed) >= maxSealed || len(p.held) >= maxHeld {
		return event.Failure{Code: event.CodeCoordinatorNotAvailable, Reason: "Too many writes are in progress."}
	}
	return p.failure
}

// Write copies a record into the open batch. A nil value is a tombstone. The records of one call or timer commit
// atomically, unless they exceed three quarters of Config.MaxBatch; then a prefix may commit alone.
func (p *Partition) Write(key, value []byte) {
	size := len(key) + len(value)
	if size > p.MaxRecord() {
		invariant.Violated("CO-5: record of %d bytes exceeds the limit of %d", size, p.MaxRecord())
	}
	if p.open.Size()+size+recordOverhead > p.rt.cfg.MaxBatch {
		p.seal()
	}
	p.open.Add(p.rt.wall, key, value)
	p.written++
	if !p.busy {
		p.flushAtEndOfTurn()
	}
}

func (p *Partition) endOperation() {
	if p.open.Size() >= p.batchTarget() {
		p.seal()
	}
}

func (p *Partition) seal() { p.sealed = append(p.sealed, p.open.Build()) }

func (p *Partition) flushAtEndOfTurn() {
	p.busy = true
	p.rt.unflushed = append(p.rt.unflushed, p)
}

// flush sends the oldest uncommitted batch.
func (p *Partition) flush() {
	if p.committed == p.written {
		return // unloaded in this turn
	}
	if len(p.sealed) == 0 {
		p.seal()
	}
	wait := p.rt.cfg.WriteTimeout
	p.sendToShard(&event.ShardProduce{
		Acks: -1, Wait: wait, Deadline: p.rt.now + wait,
		Items: []event.ShardProduceItem{{TP: p.tp, Batch: p.sealed[0], Internal: true, LeaderEpoch: p.epoch}},
	})
}

func (p *Partition) onProduced(r *event.ProducePartitionReply) {
	if r.Code != event.CodeNone {
		p.onWriteFailed(r)
		return
	}
	p.committed += int64(p.sealed[0].Count())
	p.sealed = slices.Delete(p.sealed, 0, 1)
	p.busy, p.failure, p.backoff = false, event.Failure{}, 0
	n := 0
	for ; n < len(p.held) && p.held[n].records <= p.committed; n++ {
		p.ReplyNow(p.held[n].call, p.held[n].reply)
	}
	p.held = slices.Delete(p.held, 0, n)
	if p.committed < p.written {
		p.flushAtEndOfTurn()
	}
}

// onWriteFailed fails the held responses with the codes that Kafka uses, and keeps the batch for another attempt.
func (p *Partition) onWriteFailed(r *event.ProducePartitionReply) {
	p.failure = event.Failure{Code: event.CodeCoordinatorNotAvailable, Reason: r.Reason}
	if r.Code.WrongLeader() || r.Code == event.CodeKafkaStorageError {
		p.failure.Code = event.CodeNotCoordinator
	}
	for _, h := range p.held {
		p.ReplyNow(h.call, h.call.Request.ErrorReply(p.failure))
	}
	p.held = nil
	p.retryLater(p.flushAtEndOfTurn)
}
