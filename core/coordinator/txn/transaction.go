package txn

import (
	"math"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/timer"
)

// transaction is a transactional ID with its current or last transaction.
type transaction struct {
	coordinator *Coordinator
	runtime     *coordinator.Partition
	id          event.TransactionalID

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
	// committedAt is the event.Marker.CommittedMs of the last commit in the producer's epoch, or 0.
	committedAt int64
	// uncleanEpochs is the sum of the partitions' UncleanEpoch, each as of when it was added. It is stored only while
	// the transaction is ongoing.
	uncleanEpochs int64

	outdated bool // its record predates an unclean election of the coordinator's partition; see fenceIfOutdated

	timer           coordinator.Timer   // by state: the transaction timeout, the marker retry or the ID's expiry
	awaitingMarkers waitList            // calls that arrived while it is prepared
	deferredAdds    []*coordinator.Call // see deferAdd
	preparedAt      event.Time          // when the prepare record was written or loaded
	unsent          []partition         // markers to send again
	backoff         timer.Backoff
	charged         coordinator.Account // see recharge
	idle            idlePosition
}

func (c *Coordinator) newTransaction(id event.TransactionalID) *transaction {
	return &transaction{coordinator: c, runtime: c.runtime, id: id, previous: noProducer(), nextID: -1}
}

// transactionBytes is the approximate memory of a transaction with its timer and map entry.
const transactionBytes = 512

// recharge updates the transaction's charge against the memory limit.
func (t *transaction) recharge() {
	t.runtime.ChargeKey(&t.charged, transactionBytes+len(t.id)+t.partitions.footprint())
}

// lastEpoch is the highest epoch that a producer gets (TX-4).
const lastEpoch = math.MaxInt16 - 1

func noProducer() event.Producer { return event.Producer{ID: -1, Epoch: -1} }

// prepared reports whether the outcome is decided, and markers remain to be written.
func (t *transaction) prepared() bool {
	return t.state == event.TxnPrepareCommit || t.state == event.TxnPrepareAbort
}

func (t *transaction) completed() bool {
	return t.state == event.TxnCompleteCommit || t.state == event.TxnCompleteAbort
}

func (t *transaction) setState(next event.TxnState) {
	if !t.canChangeState(next) {
		invariant.Violated("TX-3: transactional ID %q changes from %s to %s", t.id, t.state, next)
	}
	t.state = next
}

// canChangeState reports whether the state diagram has a transition to next.
func (t *transaction) canChangeState(next event.TxnState) bool {
	switch next {
	case event.TxnEmpty, event.TxnOngoing:
		return t.isIdle()
	case event.TxnPrepareCommit:
		return t.state == event.TxnOngoing
	case event.TxnPrepareAbort:
		return !t.prepared()
	case event.TxnCompleteCommit:
		return t.state == event.TxnPrepareCommit
	case event.TxnCompleteAbort:
		return t.state == event.TxnPrepareAbort
	}
	return false
}

// checkProducer returns an error code unless p is the current producer of t, which is nil if id is unknown.
func checkProducer(t *transaction, id event.TransactionalID, p event.Producer) event.Code {
	switch {
	case id == "":
		return event.CodeInvalidRequest
	case t == nil:
		return event.CodeInvalidProducerIDMapping
	case p == t.producer && p.Epoch <= lastEpoch:
		return event.CodeNone
	case p.ID == t.producer.ID || t.wasProducer(p):
		return event.CodeProducerFenced
	}
	return event.CodeInvalidProducerIDMapping
}

// wasProducer reports whether p is the current client, with the ID and epoch that it had before the last bump.
func (t *transaction) wasProducer(p event.Producer) bool { return p == t.previous && p != noProducer() }

// canBump reports whether the epoch can increase now. The last epoch needs a new producer ID.
func (t *transaction) canBump() bool { return t.producer.Epoch < lastEpoch || t.coordinator.hasID() }

// needsNewID reports whether the next producer cannot keep the producer ID. Builds before commit 1e2a1d89 allocated
// the same IDs as the source of a copy may have, whose producers can move here.
func (t *transaction) needsNewID() bool {
	mayCollide := t.producer.ID < metadata.MinProducerID && t.coordinator.runtime.Image().HasCopies()
	return t.producer.Epoch >= lastEpoch || mayCollide
}

// initProducer gives the caller a new epoch, after aborting any ongoing transaction. A caller that names its current
// epoch gets a new one only if no other client has taken over (KIP-360).
func (c *Coordinator) initProducer(call *coordinator.Call, t *transaction, req *event.InitProducerID) {
	switch {
	case len(req.TransactionalID) > min(math.MaxInt16, c.runtime.MaxRecord()/2):
		c.fail(call, event.CodeInvalidRequest)
		return
	case req.TimeoutMs <= 0 || req.TimeoutMs > c.cfg.maxTimeoutMs:
		c.fail(call, event.CodeInvalidTransactionTimeout)
		return
	case t == nil:
		c.initFirstProducer(call, req)
		return
	case t.needsNewID() && !c.hasID():
		c.awaitIDs(call)
		return
	}

	caller := event.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	if mutant.Enabled(mutant.TxnInitIgnoresEpoch) {
		if caller.ID == t.producer.ID && !t.wasProducer(caller) {
			caller = t.producer
		}
	}
	switch {
	case t.wasProducer(caller) && t.state != event.TxnOngoing:
		// The epoch has already been increased for this client, which has not learned of it yet.
		t.grant(call, req, t.producer)
	case caller != noProducer() && caller != t.producer:
		c.fail(call, event.CodeProducerFenced)
	case t.state == event.TxnOngoing:
		// The call is served again once the abort is complete.
		c.hold(&t.awaitingMarkers, call)
		t.bump(caller)
		t.prepare(event.TxnPrepareAbort)
	case t.needsNewID():
		t.grant(call, req, event.Producer{ID: c.takeID()})
	default:
		t.grant(call, req, event.Producer{ID: t.producer.ID, Epoch: t.producer.Epoch + 1})
	}
}

// initFirstProducer is initProducer for a transactional ID that does not exist yet.
func (c *Coordinator) initFirstProducer(call *coordinator.Call, req *event.InitProducerID) {
	retry := c.makeRoomForID()
	fits := c.runtime.CanAddKey(c.cfg.maxIDs)
	switch {
	case !fits && retry:
		c.hold(&c.awaitingRoom, call)
	case !fits:
		c.fail(call, event.CodePolicyViolation)
	case !c.hasID():
		c.awaitIDs(call)
	default:
		t := c.newTransaction(event.TransactionalID(req.TransactionalID))
		c.txns[t.id] = t
		t.grant(call, req, event.Producer{ID: c.takeID(), Epoch: c.cfg.FirstEpoch})
	}
}

// grant makes the caller of InitProducerID the producer p.
func (t *transaction) grant(call *coordinator.Call, req *event.InitProducerID, p event.Producer) {
	t.setState(event.TxnEmpty)
	t.setProducer(p)
	t.previous = event.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	t.timeoutMs = req.TimeoutMs
	t.startedAt = -1
	t.committedAt = 0
	t.store()

	t.scheduleTimeout()
	t.replyProducer(call)
}

// setProducer gives t a producer, which may have another ID.
func (t *transaction) setProducer(p event.Producer) {
	t.unindex()
	t.producer = p
	t.coordinator.byProducer[p.ID] = t
}

// unindex removes t from the index by producer ID, if it is there.
func (t *transaction) unindex() {
	if index := t.coordinator.byProducer; index[t.producer.ID] == t {
		delete(index, t.producer.ID)
	}
}

// replyProducer responds with the producer ID and epoch of the next transaction.
func (t *transaction) replyProducer(call *coordinator.Call) {
	reply := &event.InitProducerIDReply{ProducerID: t.producer.ID, ProducerEpoch: t.producer.Epoch}
	if t.nextID >= 0 {
		reply.ProducerID = t.nextID
		reply.ProducerEpoch = 0
	}
	t.runtime.Reply(call, reply)
}

// endTransaction serves EndTxn for t, which may be nil. It responds once the outcome is committed, without waiting for
// the markers.
func (c *Coordinator) endTransaction(call *coordinator.Call, t *transaction, req *event.EndTxn) {
	prepared, completed := event.TxnPrepareAbort, event.TxnCompleteAbort
	if req.Commit {
		prepared = event.TxnPrepareCommit
		completed = event.TxnCompleteCommit
	}
	code := checkProducer(t, req.TransactionalID, req.Producer)
	if mutant.Enabled(mutant.TxnEndUnfenced) {
		if code == event.CodeProducerFenced {
			code = event.CodeNone
		}
	}

	// A client that missed the response repeats its request with the epoch that it had then.
	isRetry := false
	if t != nil && t.completed() {
		if req.Bump {
			isRetry = t.wasProducer(req.Producer)
		} else {
			isRetry = code == event.CodeNone
		}
	}
	// A version 2 client may abort at any time, because it cannot know whether a failed write added a partition.
	allowedWhileIdle := req.Bump && !req.Commit

	switch {
	case isRetry && t.state == completed:
		t.store() // nothing has changed, but the write shows that this coordinator still leads (TX-5)
		t.replyProducer(call)
	case isRetry:
		c.fail(call, event.CodeInvalidTxnState)
	case code != event.CodeNone:
		c.fail(call, code)
	case t.state != event.TxnOngoing && !allowedWhileIdle:
		c.fail(call, event.CodeInvalidTxnState)
	case req.Commit && t.mayHaveLostRecords():
		t.refuseCommit(call)
	case req.Bump && !t.canBump():
		c.awaitIDs(call)
	default:
		if req.Bump {
			t.bump(t.producer)
		} else {
			t.previous = noProducer() // the current epoch is in use, so it must not be granted again
		}
		t.prepare(prepared)
		t.replyProducer(call)
	}
}

// bump increases the epoch for the markers, which makes the partitions reject late writes. It requires canBump.
func (t *transaction) bump(previous event.Producer) {
	if t.producer.Epoch >= lastEpoch {
		t.nextID = t.coordinator.takeID()
	}
	if mutant.Enabled(mutant.TxnEpochOverflows) {
		t.nextID = -1
	}
	t.producer.Epoch++
	t.previous = previous
	t.bumped = true
	t.committedAt = 0
}

// scheduleTimeout starts the timer of a transaction that is not prepared. A stored time that may be in the future
// counts as now.
func (t *transaction) scheduleTimeout() {
	since := t.updatedAt
	limitMs := int64(t.coordinator.cfg.expirationMs)
	if mutant.Enabled(mutant.TxnIDExpiresEarly) {
		limitMs /= 2
	}
	if t.state == event.TxnOngoing {
		since = t.startedAt
		limitMs = int64(t.timeoutMs)
	}
	elapsedMs := min(max(t.runtime.Reached()-since, 0), limitMs)
	t.runtime.Schedule(&t.timer, event.Time(limitMs-elapsedMs)*event.Millisecond, t.onTimeout)
}

// onTimeout aborts an ongoing transaction, or deletes an idle ID.
func (t *transaction) onTimeout() {
	switch {
	case t.runtime.Unwritable().Code != event.CodeNone:
		t.runtime.Schedule(&t.timer, maxBackoff, t.onTimeout)
	case t.state != event.TxnOngoing:
		t.expire()
	case !t.canBump():
		t.coordinator.requestIDs()
		t.runtime.Schedule(&t.timer, maxBackoff, t.onTimeout)
	default:
		t.bump(t.producer)
		t.prepare(event.TxnPrepareAbort)
	}
}

// expire deletes an idle transactional ID.
func (t *transaction) expire() {
	if t.prepared() || len(t.awaitingMarkers.calls) > 0 {
		invariant.Violated("TX-8: transactional ID %q expires in state %s, with %d calls waiting for markers",
			t.id, t.state, len(t.awaitingMarkers.calls))
	}
	t.runtime.Write(appendKey(nil, t.id), nil)
	delete(t.coordinator.txns, t.id)
	t.unindex()
	t.leaveIdle()
	t.runtime.Charge(&t.charged, 0)
}
