package coordinators

import (
	"cmp"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/txn"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
)

// txnPartition follows one partition of __transaction_state during one leader epoch.
type txnPartition struct {
	runtime    *coordinator.Partition
	operations int64
	writable   bool  // before the step
	written    int64 // records before the step
	ids        map[string]*trackedTxn
}

// trackedTxn is a transactional ID as of the last step.
type trackedTxn struct {
	view txn.View
	// Its transaction times out, or the idle ID expires, between these times of the coordinator's monotonic clock.
	earliest, latest event.Time
	prepareRecord    int64 // the outcome is not committed before this many records are
	// addedAfter has the last unclean election of each partition, as of when the checker first saw it in the ongoing
	// transaction. It is never iterated.
	addedAfter map[event.TP]int32
}

// txnRetry is how long a coordinator may wait before it tries a timeout again.
const txnRetry = 200 * event.Millisecond

// maxTxnTimeoutMs is the default of transaction.max.timeout.ms.
const maxTxnTimeoutMs = 900_000

// lastEpoch is the highest epoch that a producer gets.
const lastEpoch = math.MaxInt16 - 1

var noProducer = event.Producer{ID: -1, Epoch: -1}

func isPrepared(v *txn.View) bool {
	return v.State == event.TxnPrepareCommit || v.State == event.TxnPrepareAbort
}

func (c *checker) txnsStepped(p *coordinator.Partition, ev *event.Event) {
	state, tp := p.State().(*txn.Coordinator), c.process.txns[c.onWorker(p.TP())]
	if tp == nil || tp.runtime != p {
		tp = c.loadTxns(p, state)
	}
	c.txnLogs[p.TP()].advance(p)
	if c.header.Pools && ev.Kind != event.KindTick && p.Progress().Written != tp.written {
		c.checkEarlyExpiries(tp, state)
	}
	req := requestFor(ev, p.TP())
	keyed, isKeyed := req.(event.KeyedRequest)
	list, isList := req.(*event.ListTransactions)
	switch operations := p.Progress().Operations; {
	case isKeyed:
		c.checkTxn(tp, keyed.CoordinatorKey(), state, ev, keyed)
	case isList:
		c.awaitTxnList(tp, ev, list)
	case operations != tp.operations:
		for _, id := range state.IDs() {
			tp.track(id)
		}
		for _, id := range slices.Sorted(maps.Keys(tp.ids)) {
			c.checkTxn(tp, id, state, ev, nil)
		}
	}
	tp.operations = p.Progress().Operations
	c.compareShadow(p, tp.differsFromReplay)
	tp.written = p.Progress().Written
	tp.writable = p.Unwritable().Code == event.CodeNone
}

// checkEarlyExpiries checks the IDs that a request has deleted. Only the hoarder fills its share of the pool, and may
// lose those of its IDs that have been idle for long enough.
func (c *checker) checkEarlyExpiries(tp *txnPartition, state *txn.Coordinator) {
	for _, id := range slices.Sorted(maps.Keys(tp.ids)) {
		t, after := tp.ids[id], state.View(id)
		if !t.view.Exists || after.Exists {
			continue
		}
		c.cl.Hit("lifetime/transactional-id-early")
		usedAt := t.earliest - millis(c.lifetime(&t.view))
		open := t.view.State == event.TxnOngoing || isPrepared(&t.view)
		if open || c.now < usedAt+fault.PoolMinIdle || !strings.HasPrefix(id, fault.Hoarder) {
			c.failf(property.TransactionLifetime, "a request has deleted the transactional ID %q in state %s, %d ns "+
				"after its last use; expected an idle ID of the hoarder after at least %d ns", id, t.view.State,
				c.now-usedAt, fault.PoolMinIdle)
		}
		t.view = after
		c.noteChange(tp.runtime, id, tp.written)
		c.txnLogs[tp.runtime.TP()].add(tp.runtime, id, after)
	}
}

func (tp *txnPartition) track(id string) *trackedTxn {
	if tp.ids[id] == nil {
		tp.ids[id] = &trackedTxn{}
	}
	return tp.ids[id]
}

// loadTxns starts to follow a partition that has just been loaded. The stored times then decide the timeouts.
func (c *checker) loadTxns(p *coordinator.Partition, state *txn.Coordinator) *txnPartition {
	tp := &txnPartition{runtime: p, ids: map[string]*trackedTxn{}}
	views := map[string]txn.View{}
	for _, id := range state.IDs() {
		v := state.View(id)
		c.checkRetired(p, id, &v)
		since, limit := v.UpdatedAt, c.lifetime(&v)
		if v.State == event.TxnOngoing {
			since = v.StartedAt
		}
		due := c.now + millis(limit-min(max(c.reached-since, 0), limit))
		views[id], tp.ids[id] = v, &trackedTxn{view: v, earliest: due, latest: due + event.Microsecond}
	}
	if c.txnLogs[p.TP()] == nil {
		c.txnLogs[p.TP()] = &storedViews[txn.View]{}
	}
	c.txnLogs[p.TP()].load(c, p, views, func(v txn.View) facts {
		if c.predatesLoss(p, &v) { // checkRetired checks the rest.
			return facts{"state": "retired"}
		}
		return txnFacts(v)
	})
	c.process.txns[c.onWorker(p.TP())] = tp
	return tp
}

// lifetime returns how many milliseconds v lasts without a request.
func (c *checker) lifetime(v *txn.View) int64 {
	if v.State == event.TxnOngoing {
		return int64(v.TimeoutMs)
	}
	return c.header.TransactionalIDExpiration()
}

// checkTxn checks what a step did to one transactional ID. req is nil unless the step serves a request for it.
func (c *checker) checkTxn(
	tp *txnPartition, id string, state *txn.Coordinator, ev *event.Event, req event.KeyedRequest,
) {
	t := tp.track(id)
	before, after := t.view, state.View(id)
	s := &txnStep{checker: c, id: id, image: tp.runtime.Image(), before: &before, after: &after, tracked: t}
	changed := !sameTxn(&before, &after)
	switch {
	case req != nil && tp.writable:
		s.checkRequest(ev, req)
	case changed && ev.Kind == event.KindTick && !isPrepared(&before):
		s.checkTimeout(t)
	case changed && isPrepared(&before):
		s.checkCompletion()
	case changed:
		s.checkQuery(requestFor(ev, tp.runtime.TP()))
	}
	if changed {
		c.checkRetired(tp.runtime, id, &after)
		s.notePartitions()
	}

	if isPrepared(&after) && (before.State != after.State || before.Producer != after.Producer) {
		t.prepareRecord = tp.written + 1
	}
	due := c.now + millis(c.lifetime(&after))
	if before.Exists != after.Exists || before.State != after.State || before.Producer != after.Producer {
		t.earliest = due
		t.latest = due
	}
	if after.State != event.TxnOngoing && (changed || req != nil) {
		t.latest = due
	}
	if !tp.writable || tp.runtime.Unwritable().Code != event.CodeNone || after.Producer.Epoch >= lastEpoch {
		t.latest = event.Never // the timeout may have to wait for the log or for a producer ID
	}
	if after.Exists && !isPrepared(&after) && t.latest < c.ticked-txnRetry {
		s.failf(property.CoordinatorSchedule, "it remains at %d ns, but was due to end at %d", c.ticked, t.latest)
	}
	if changed {
		t.view = after
		c.noteChange(tp.runtime, id, tp.written)
		c.txnLogs[tp.runtime.TP()].add(tp.runtime, id, after)
	}
}

// checkTimeout checks a change that a timer has made.
func (s *txnStep) checkTimeout(t *trackedTxn) {
	want := txn.View{}
	if s.before.State == event.TxnOngoing {
		s.cl.Hit("lifetime/transaction")
		want = s.prepared(event.TxnPrepareAbort, true, s.before.Producer)
	} else {
		s.cl.Hit("lifetime/transactional-id")
	}
	s.cl.Count(property.TransactionLifetime)
	if s.now < t.earliest || !s.is(want) {
		s.failf(property.TransactionLifetime, "a timer fires at %d ns; it should change %s, not before %d", s.now,
			pretty.Diff(*s.before, want), t.earliest)
	}
}

// checkCompletion checks that a prepared transaction keeps its outcome. The requests that waited for it are served in
// the same step, and may have changed the state further.
func (s *txnStep) checkCompletion() {
	opposite := event.TxnCompleteCommit
	if s.before.State == event.TxnPrepareCommit {
		opposite = event.TxnCompleteAbort
	}
	sameEpoch := s.after.Producer == s.before.Producer && s.before.Bumped
	if !s.after.Exists || sameEpoch && s.after.State == opposite ||
		s.after.Producer.ID == s.before.Producer.ID && s.after.Producer.Epoch < s.before.Producer.Epoch {
		s.failf(property.TransactionFencing, "it does not keep its outcome and epoch")
	}
}

// checkMarkersSent checks that each marker for a transaction of p has its outcome, and follows its commit.
func (c *checker) checkMarkersSent(p *coordinator.Partition, effects []event.Effect) {
	tp := c.process.txns[c.onWorker(p.TP())]
	for i := range effects {
		m, ok := effects[i].Body.(*event.WriteMarker)
		if !ok {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(tp.ids)) {
			t := tp.ids[id]
			if v := &t.view; v.Exists && v.Producer.ID == m.Producer.ID && (m.Producer != v.Producer ||
				m.Commit != (v.State == event.TxnPrepareCommit) || m.Bumped != v.Bumped ||
				m.CoordinatorEpoch != p.Epoch() || p.Progress().Committed < t.prepareRecord) {
				text := pretty.Sprintf("transactional ID %q sends the marker %v in coordinator epoch %d, but is %v; "+
					"record %d has the outcome, and %d are committed", id, *m, p.Epoch(), *v, t.prepareRecord,
					p.Progress().Committed)
				c.cl.Report(property.TransactionFencing, text, ledger.MetadataLoss()) // IDs may be issued twice
			}
		}
	}
}

func (c *checker) awaitTxnList(tp *txnPartition, ev *event.Event, req *event.ListTransactions) {
	pattern, err := regexp.Compile("^(?:" + cmp.Or(req.Pattern, ".*") + ")$")
	if err != nil {
		return
	}
	var want []event.ListedTransaction
	for _, id := range slices.Sorted(maps.Keys(tp.ids)) {
		v := &tp.ids[id].view
		if v.Exists && pattern.MatchString(id) && (req.MinDurationMs < 0 || c.date-v.StartedAt > req.MinDurationMs) &&
			(len(req.States) == 0 || slices.Contains(req.States, v.State.String())) &&
			(len(req.ProducerIDs) == 0 || slices.Contains(req.ProducerIDs, v.Producer.ID)) {
			want = append(want, event.ListedTransaction{ID: id, State: v.State.String(), ProducerID: v.Producer.ID})
		}
	}
	c.await(ev, func(reply event.Body) {
		c.cl.Count(property.TransactionDescription)
		if r := reply.(*event.ListTransactionsReply); !undecided(r.Code) && !slices.Equal(r.Transactions, want) {
			c.failf(property.TransactionDescription, "ListTransactions %v returns %v, expected %v", *req, *r, want)
		}
	})
}
