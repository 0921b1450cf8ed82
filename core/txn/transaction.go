package txn

import (
	"math"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/timer"
)

// transaction is a transactional ID with its current or last transaction.
type transaction struct {
	*Coordinator
	id event.TransactionalID

	// Stored fields.
	producer event.Producer
	// previous is what the same client had before the last epoch bump, of which it may not know. It is noProducer if
	// the bump fenced another client.
	previous             event.Producer
	nextID               int64 // the producer ID after completion if the epochs are used up; otherwise -1
	timeoutMs            int32
	state                event.TxnState
	bumped               bool // the prepare record increased the epoch
	partitions           partitionSet
	updatedAt, startedAt int64 // Unix milliseconds

	timer           coordinator.Timer // by state: the transaction timeout, the marker retry or the ID's expiry
	awaitingMarkers waitList
	deferredAdds    []*coordinator.Call // see deferAdd
	preparedAt      event.Time          // or when the prepare record was loaded
	unsent          []partition         // markers to send again
	backoff         timer.Backoff
	charged         int // bytes; see recharge
}

// transactionBytes is the approximate memory of a transaction with its timer and map entry.
const transactionBytes = 512

// recharge updates the transaction's charge against the memory limit.
func (t *transaction) recharge() {
	t.rt.Charge(&t.charged, transactionBytes+len(t.id)+t.partitions.footprint())
}

// lastEpoch is the highest epoch that a producer gets (TX-4).
const lastEpoch = math.MaxInt16 - 1

func noProducer() event.Producer { return event.Producer{ID: -1, Epoch: -1} }

func (t *transaction) prepared() bool {
	return t.state == event.TxnPrepareCommit || t.state == event.TxnPrepareAbort
}

// check returns an error unless p is the current producer of t, which may be nil.
func (t *transaction) check(id event.TransactionalID, p event.Producer) event.Code {
	switch {
	case id == "":
		return event.CodeInvalidRequest
	case t == nil || p.ID != t.producer.ID && !t.wasProducer(p):
		return event.CodeInvalidProducerIDMapping
	case p != t.producer:
		return event.CodeProducerFenced
	}
	return event.CodeNone
}

func (t *transaction) wasProducer(p event.Producer) bool { return p == t.previous && p != noProducer() }

// canBump reports whether the epoch can increase now. The last epoch needs a new producer ID.
func (t *transaction) canBump() bool { return t.producer.Epoch < lastEpoch || t.reserveID() }

// initProducer gives the caller a new epoch, after aborting any ongoing transaction. A caller that names its current
// epoch gets a new one only if no other client has taken over (KIP-360).
func (c *Coordinator) initProducer(call *coordinator.Call, t *transaction, req *event.InitProducerID) {
	caller := event.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	switch {
	case len(req.TransactionalID) > min(math.MaxInt16, c.rt.MaxRecord()/2):
		c.fail(call, event.CodeInvalidRequest)
	case req.TimeoutMs <= 0 || req.TimeoutMs > c.cfg.maxTimeoutMs:
		c.fail(call, event.CodeInvalidTransactionTimeout)
	case t == nil && (len(c.txns) >= c.cfg.maxIDs || !c.rt.CanAddKey()):
		c.fail(call, event.CodePolicyViolation)
	case t == nil && !c.reserveID(), t != nil && !t.canBump():
		c.hold(&c.awaitingIDs, call)
	case t == nil:
		t = &transaction{Coordinator: c, id: event.TransactionalID(req.TransactionalID), nextID: -1}
		c.txns[t.id] = t
		t.grant(call, req, event.Producer{ID: c.takeID(), Epoch: c.cfg.FirstEpoch})
	case t.wasProducer(caller) && t.state != event.TxnOngoing:
		t.grant(call, req, t.producer)
	case caller != noProducer() && caller != t.producer:
		c.fail(call, event.CodeProducerFenced)
	case t.state == event.TxnOngoing:
		c.hold(&t.awaitingMarkers, call)
		t.bump(caller)
		t.prepare(event.TxnPrepareAbort)
	case t.producer.Epoch >= lastEpoch:
		t.grant(call, req, event.Producer{ID: c.takeID()})
	default:
		t.grant(call, req, event.Producer{ID: t.producer.ID, Epoch: t.producer.Epoch + 1})
	}
}

// grant makes the caller of InitProducerID the producer p.
func (t *transaction) grant(call *coordinator.Call, req *event.InitProducerID, p event.Producer) {
	t.producer, t.previous = p, event.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	t.state, t.timeoutMs, t.startedAt = event.TxnEmpty, req.TimeoutMs, -1
	t.store()
	t.scheduleTimeout()
	t.replyProducer(call)
}

// replyProducer responds with the producer ID and epoch of the next transaction.
func (t *transaction) replyProducer(call *coordinator.Call) {
	reply := &event.InitProducerIDReply{ProducerID: t.producer.ID, ProducerEpoch: t.producer.Epoch}
	if t.nextID >= 0 {
		reply.ProducerID, reply.ProducerEpoch = t.nextID, 0
	}
	t.rt.Reply(call, reply)
}

func (c *Coordinator) endTransaction(call *coordinator.Call, t *transaction, req *event.EndTxn) {
	prepare, complete := event.TxnPrepareAbort, event.TxnCompleteAbort
	if req.Commit {
		prepare, complete = event.TxnPrepareCommit, event.TxnCompleteCommit
	}
	code := t.check(req.TransactionalID, req.Producer)
	if mutant.Enabled(mutant.TxnEndUnfenced) {
		if code == event.CodeProducerFenced {
			code = event.CodeNone
		}
	}
	retry := t != nil && t.state >= event.TxnCompleteCommit &&
		(req.Bump && t.wasProducer(req.Producer) || !req.Bump && code == event.CodeNone)
	switch {
	case retry && t.state == complete:
		t.store() // TX-5
		t.replyProducer(call)
	case retry:
		c.fail(call, event.CodeInvalidTxnState)
	case code != event.CodeNone:
		c.fail(call, code)
	case t.state != event.TxnOngoing && (req.Commit || !req.Bump):
		// A version 2 client may abort at any time, because it cannot know whether a failed write added a partition.
		c.fail(call, event.CodeInvalidTxnState)
	case req.Bump && !t.canBump():
		c.hold(&c.awaitingIDs, call)
	default:
		if req.Bump {
			t.bump(t.producer)
		} else {
			t.previous = noProducer() // the current epoch is in use, so it must not be granted again
		}
		t.prepare(prepare)
		t.replyProducer(call)
	}
}

// bump increases the epoch for the markers, which makes the partitions reject late writes. It requires canBump.
func (t *transaction) bump(previous event.Producer) {
	if t.producer.Epoch >= lastEpoch {
		t.nextID = t.takeID()
	}
	if mutant.Enabled(mutant.TxnEpochOverflows) {
		t.nextID = -1
	}
	t.producer.Epoch++
	t.previous, t.bumped = previous, true
}

// scheduleTimeout starts the timer of a transaction that is not prepared. A stored time that is in the future, by
// this broker's clock, counts as now.
func (t *transaction) scheduleTimeout() {
	since, limit := t.updatedAt, int64(t.cfg.expirationMs)
	if t.state == event.TxnOngoing {
		since, limit = t.startedAt, int64(t.timeoutMs)
	}
	elapsed := min(max(t.rt.Wall()-since, 0), limit)
	t.rt.Schedule(&t.timer, event.Time(limit-elapsed)*event.Millisecond, t.onTimeout)
}

// onTimeout aborts an ongoing transaction, or deletes an idle ID.
func (t *transaction) onTimeout() {
	switch ongoing := t.state == event.TxnOngoing; {
	case t.rt.Unwritable().Code != event.CodeNone || ongoing && !t.canBump():
		t.rt.Schedule(&t.timer, maxBackoff, t.onTimeout)
	case ongoing:
		t.bump(t.producer)
		t.prepare(event.TxnPrepareAbort)
	default:
		t.rt.Write(appendKey(nil, t.id), nil)
		delete(t.txns, t.id)
		t.rt.Charge(&t.charged, 0)
	}
}
