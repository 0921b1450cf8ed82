package txn

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Config holds the broker's transaction settings. metadata.CoordinatorConfigs describes them.
type Config struct {
	FirstEpoch int16      // of a new transactional ID; 0 outside the simulator
	MinIdle    event.Time // see DefaultMinIdle

	maxTimeoutMs, expirationMs int32
	maxIDs                     int
	offsetsPartitions          int32
}

// NewConfig reads the transaction settings.
func NewConfig(s *metadata.Settings) *Config {
	return &Config{
		MinIdle:           DefaultMinIdle,
		maxTimeoutMs:      s.Int32(metadata.TransactionMaxTimeout),
		expirationMs:      s.Int32(metadata.TransactionalIDExpiration),
		maxIDs:            int(s.Int32(metadata.MaxTransactionalIDsConfig)),
		offsetsPartitions: s.Int32(metadata.OffsetsPartitions),
	}
}

// Coordinator holds the transactional IDs of one partition. It implements coordinator.State.
type Coordinator struct {
	cfg     *Config
	runtime *coordinator.Partition
	txns    map[event.TransactionalID]*transaction
	buf     []byte // scratch space for one record

	byProducer map[int64]*transaction // by producer ID, once loaded; lookups only

	idle         map[idleClass]idleRing // lookups only
	awaitingRoom waitList               // calls for a new ID that wait until another may expire

	ids          event.PIDBlock // unused producer IDs
	idsRequested bool           // a request for the next block is in flight
	awaitingIDs  waitList       // calls that need a producer ID

	pausedListings int // listings that wait for their next step
}

// New returns an empty coordinator.
func New(cfg *Config, runtime *coordinator.Partition) *Coordinator {
	return &Coordinator{
		cfg: cfg, runtime: runtime, txns: map[event.TransactionalID]*transaction{},
		byProducer: map[int64]*transaction{}, idle: map[idleClass]idleRing{},
	}
}

// Loaded implements coordinator.State. It finishes the transactions that an earlier leader prepared.
func (c *Coordinator) Loaded() {
	for _, id := range slices.Sorted(maps.Keys(c.txns)) {
		t := c.txns[id]
		c.byProducer[t.producer.ID] = t
		t.fenceIfOutdated()
		t.recharge()
		if !t.prepared() {
			t.scheduleTimeout()
			continue
		}

		// The log does not say which partitions have their markers, so all are sent again.
		t.preparedAt = c.runtime.Now()
		if mutant.Enabled(mutant.TxnMarkersNotResent) {
			continue
		}
		t.sendMarkers()
	}
	c.orderIdle()
}

// Handle implements coordinator.State.
func (c *Coordinator) Handle(call *coordinator.Call) {
	if unwritable := c.runtime.Unwritable(); unwritable.Code != event.CodeNone {
		c.runtime.ReplyNow(call, call.Request.ErrorReply(unwritable))
		return
	}

	switch req := call.Request.(type) {
	case *event.ListTransactions:
		c.list(call, req)
	case *event.QueryTxn:
		c.query(call, req)
	case *event.EnforceFences:
		c.runtime.Reply(call, c.enforceFences(req))
	case *event.DescribeTransaction:
		c.runtime.Reply(call, c.describe(req))
	default:
		key := req.(event.KeyedRequest).CoordinatorKey()
		c.handleProducer(call, event.TransactionalID(key))
	}
}

// handleProducer serves a request that may change a transactional ID.
func (c *Coordinator) handleProducer(call *coordinator.Call, id event.TransactionalID) {
	c.runtime.ActFor(call)
	t := c.txns[id]
	if t != nil && t.prepared() { // the ID must not change until its markers are written (TX-3)
		t.awaitMarkers(call)
		return
	}

	switch req := call.Request.(type) {
	case *event.InitProducerID:
		c.initProducer(call, t, req)
	case *event.EndTxn:
		c.endTransaction(call, t, req)
	case *event.AddPartitionsToTxn:
		c.runtime.Reply(call, c.addPartitions(t, req))
	case *event.AddOffsetsToTxn:
		c.runtime.Reply(call, &event.GroupReply{Code: c.addOffsets(t, req)})
	case *event.VerifyTxn:
		if t != nil && req.Add && len(t.partitions) >= manyPartitions {
			t.deferAdd(call)
		} else {
			c.verify(t, call)
		}
	default:
		invariant.Violated("TX-1: transaction coordinator received unexpected request %T", req)
	}
}

// fail responds to call with an error.
func (c *Coordinator) fail(call *coordinator.Call, code event.Code) {
	c.confirmRejection(code)
	c.runtime.Reply(call, call.Request.ErrorReply(event.Failure{Code: code}))
}

// confirmRejection must precede a response with the given code. A deposed coordinator does not know the producer's
// latest epoch or transaction, and the errors that it would derive from its state are fatal to either (TX-6).
func (c *Coordinator) confirmRejection(code event.Code) {
	switch code {
	case event.CodeProducerFenced, event.CodeInvalidProducerIDMapping, event.CodeInvalidTxnState,
		event.CodeTransactionAbortable:
		c.runtime.ConfirmLeader()
	}
}

// waitList holds calls that cannot be served yet.
type waitList struct {
	calls []*coordinator.Call
	timer coordinator.Timer
}

// Limits of a waitList. Beyond them, calls fail with CONCURRENT_TRANSACTIONS and the clients retry.
const (
	maxWait    = 500 * event.Millisecond
	maxWaiting = 4096
)

// hold adds call to a list. All calls on it fail maxWait after the first was added, unless it is released before.
func (c *Coordinator) hold(waiting *waitList, call *coordinator.Call) {
	if len(waiting.calls) >= maxWaiting {
		c.failAsBusy(call)
		return
	}
	waiting.calls = append(waiting.calls, call)
	if len(waiting.calls) == 1 {
		c.runtime.Schedule(&waiting.timer, maxWait, func() { c.giveUp(waiting) })
	}
}

// giveUp fails the waiting calls. A deposed coordinator may wait for markers or producer IDs for as long as it is cut
// off, and clients retry CONCURRENT_TRANSACTIONS without looking for its successor, so it must not respond with that.
func (c *Coordinator) giveUp(waiting *waitList) {
	c.runtime.ConfirmLeader()
	c.release(waiting, c.failAsBusy)
}

func (c *Coordinator) failAsBusy(call *coordinator.Call) {
	c.fail(call, event.CodeConcurrentTransactions)
}

// release empties waiting and passes its calls to serve, which may hold them again.
func (c *Coordinator) release(waiting *waitList, serve func(*coordinator.Call)) {
	calls := waiting.calls
	waiting.calls = nil
	c.runtime.Cancel(&waiting.timer)
	for _, call := range calls {
		serve(call)
	}
}

// hasID reports whether takeID may be called.
func (c *Coordinator) hasID() bool { return c.ids.Count > 0 }

// awaitIDs holds call until the controller has sent more producer IDs.
func (c *Coordinator) awaitIDs(call *coordinator.Call) {
	c.requestIDs()
	c.hold(&c.awaitingIDs, call)
}

// requestIDs asks the controller for a block of producer IDs, unless a request is in flight. If the request fails, the
// held calls time out, and a retry by a client makes the next one.
func (c *Coordinator) requestIDs() {
	if c.idsRequested {
		return
	}
	c.idsRequested = true
	c.runtime.AllocateProducerIDs(func(block *event.PIDBlock) {
		c.idsRequested = false
		c.ids = *block
		if c.hasID() {
			c.release(&c.awaitingIDs, c.Handle)
		}
	})
}

// takeID returns an unused producer ID.
func (c *Coordinator) takeID() int64 {
	if !c.hasID() {
		invariant.Violated("TX-7: producer ID %d is taken, but the block from the controller is used up", c.ids.First)
	}
	id := c.ids.First
	c.ids.First++
	c.ids.Count--
	return id
}
