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
	FirstEpoch int16 // of a new transactional ID; 0 outside the simulator

	maxTimeoutMs, expirationMs int32
	maxIDs                     int
	offsetsPartitions          int32
}

// NewConfig reads the transaction settings.
func NewConfig(s *metadata.Settings) *Config {
	return &Config{
		maxTimeoutMs:      s.Int32(metadata.TransactionMaxTimeout),
		expirationMs:      s.Int32(metadata.TransactionalIDExpiration),
		maxIDs:            int(s.Int32(metadata.MaxTransactionalIDsConfig)),
		offsetsPartitions: s.Int32(metadata.OffsetsPartitions),
	}
}

// Coordinator holds the transactional IDs of one partition. It implements coordinator.State.
type Coordinator struct {
	cfg  *Config
	rt   *coordinator.Partition
	txns map[event.TransactionalID]*transaction
	buf  []byte // scratch space for one record

	ids          event.PIDBlock // unused producer IDs
	idsRequested bool
	awaitingIDs  waitList

	pausedListings int
}

// New returns an empty coordinator.
func New(cfg *Config, rt *coordinator.Partition) *Coordinator {
	return &Coordinator{cfg: cfg, rt: rt, txns: map[event.TransactionalID]*transaction{}}
}

// Loaded implements coordinator.State. It finishes the transactions that an earlier leader prepared.
func (c *Coordinator) Loaded() {
	for _, id := range slices.Sorted(maps.Keys(c.txns)) {
		t := c.txns[id]
		t.recharge()
		if t.prepared() {
			t.preparedAt = c.rt.Now()
			if mutant.Enabled(mutant.TxnMarkersNotResent) {
				continue
			}
			t.sendMarkers()
		} else {
			t.scheduleTimeout()
		}
	}
}

// Handle implements coordinator.State.
func (c *Coordinator) Handle(call *coordinator.Call) {
	if f := c.rt.Unwritable(); f.Code != event.CodeNone {
		c.rt.ReplyNow(call, call.Request.ErrorReply(f))
		return
	}
	switch req := call.Request.(type) {
	case *event.ListTransactions:
		c.list(call, req)
	case *event.DescribeTransaction:
		c.rt.Reply(call, c.describe(req))
	default:
		c.handleProducer(call, event.TransactionalID(req.(event.KeyedRequest).CoordinatorKey()))
	}
}

// handleProducer serves a request that may change a transactional ID.
func (c *Coordinator) handleProducer(call *coordinator.Call, id event.TransactionalID) {
	t := c.txns[id]
	if t != nil && t.prepared() { // TX-3
		t.awaitMarkers(call)
		return
	}
	switch req := call.Request.(type) {
	case *event.InitProducerID:
		c.initProducer(call, t, req)
	case *event.EndTxn:
		c.endTransaction(call, t, req)
	case *event.AddPartitionsToTxn:
		c.rt.Reply(call, c.addPartitions(t, req))
	case *event.AddOffsetsToTxn:
		c.rt.Reply(call, &event.GroupReply{Code: c.addOffsets(t, req)})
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

func (c *Coordinator) fail(call *coordinator.Call, code event.Code) {
	c.confirmRejection(code)
	c.rt.Reply(call, call.Request.ErrorReply(event.Failure{Code: code}))
}

// confirmRejection must precede a response with the given code. A deposed coordinator does not know the producer's
// latest epoch or transaction, and the errors that it would derive from its state are fatal to either (TX-6).
func (c *Coordinator) confirmRejection(code event.Code) {
	switch code {
	case event.CodeProducerFenced, event.CodeInvalidProducerIDMapping, event.CodeInvalidTxnState,
		event.CodeTransactionAbortable:
		c.rt.ConfirmLeader(appendKey(nil, "")) // the empty transactional ID is invalid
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

func (c *Coordinator) hold(w *waitList, call *coordinator.Call) {
	busy := func(call *coordinator.Call) { c.fail(call, event.CodeConcurrentTransactions) }
	if len(w.calls) >= maxWaiting {
		busy(call)
	} else {
		w.calls = append(w.calls, call)
		if len(w.calls) == 1 {
			c.rt.Schedule(&w.timer, maxWait, func() { c.release(w, busy) })
		}
	}
}

// release passes the held calls to f, which may hold them again.
func (c *Coordinator) release(w *waitList, f func(*coordinator.Call)) {
	calls := w.calls
	w.calls = nil
	c.rt.Cancel(&w.timer)
	for _, call := range calls {
		f(call)
	}
}

// reserveID reports whether takeID may be called. If not, it requests a block from the controller.
func (c *Coordinator) reserveID() bool {
	if c.ids.Count == 0 && !c.idsRequested {
		c.idsRequested = true
		c.rt.AllocateProducerIDs(func(block *event.PIDBlock) {
			c.ids, c.idsRequested = *block, false
			if block.Count > 0 {
				c.release(&c.awaitingIDs, c.Handle)
			}
		})
	}
	return c.ids.Count > 0
}

func (c *Coordinator) takeID() int64 {
	c.ids.First++
	c.ids.Count--
	return c.ids.First - 1
}
