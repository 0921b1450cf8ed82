package txn

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coretest/coordinatortest"
	"github.com/highwater-log/highwater/core/event"
)

func TestMemoryLimit_RefusesNewIDsUntilOthersExpire(t *testing.T) {
	const size = 16_000
	h := newHarness(t)
	h.c.cfg.maxIDs = 10_000
	for round := range 2 {
		for i := range coordinatortest.MaxBytes / size {
			req := initAs(noProducer())
			req.TransactionalID = fmt.Sprintf("%d%*d", round, size, i)
			h.do(req)
		}
		if n := len(h.c.txns) * size; n < coordinatortest.MaxBytes/2 || n > coordinatortest.MaxBytes*3/4 {
			t.Fatalf("the IDs take %d bytes, want nearly three quarters of the limit", n)
		}
		h.Reload()
		h.Advance(event.Second)
	}
	h.is("an existing ID", h.do(initAs(noProducer())), "&{NONE 100 1}")
	h.Advance(120 * event.Second)
	h.is("all memory is free", h.c.runtime.CanGrow(new(coordinator.Account), coordinatortest.MaxBytes), true)
}

func TestKeyLimit_PrincipalLeavesRoom(t *testing.T) {
	h := newHarness(t)
	h.AddUsers()
	before := len(h.c.txns)
	h.c.cfg.maxIDs = before + 64
	for _, c := range []struct {
		principal string
		total     int
	}{{"hostile", 48}, {"tenant", 60}, {event.BrokerPrincipal, 64}} {
		h.Principal = c.principal
		for i := range 50 {
			req := initAs(noProducer())
			req.TransactionalID = fmt.Sprint(c.principal, i)
			h.do(req)
		}
		_, keys := h.Runtime.Shortages()
		h.is("IDs after those of "+c.principal, len(h.c.txns)-before, c.total)
		h.is("refused principal", keys.Principal, c.principal)
	}
}

// After compaction, the only record of an ID may be one that a timer has written.
func TestKeyLimit_ShareSurvivesFailover(t *testing.T) {
	h := newHarness(t)
	h.AddUsers()
	h.Principal = "hostile"
	h.do(h.write(0, true))
	h.Advance(30 * event.Second)
	h.settle()
	h.is("state after the timeout", h.c.txns["x"].completed(), true)
	h.c.cfg.maxIDs = 64
	for round := range 3 {
		h.Compact(false)
		h.Reload()
		for i := range 60 {
			req := initAs(noProducer())
			req.TransactionalID = fmt.Sprint(round, "-", i)
			h.do(req)
		}
		_, keys := h.Runtime.Shortages()
		h.is("IDs, and those of the principal", fmt.Sprint(len(h.c.txns), keys.Held), "48 48")
	}
}

// The IDs "a" and "b" have been idle for different times, and "x" has an open transaction.
func TestFullPool_ExpiresTheLongestIdleID(t *testing.T) {
	for _, reload := range []bool{false, true} {
		h := newHarness(t)
		h.c.cfg.maxIDs = 3
		h.c.cfg.MinIdle = 3 * event.Second
		start := func(id string) event.Body {
			req := initAs(noProducer())
			req.TransactionalID = id
			r := h.Call(req)
			h.settle()
			h.Advance(maxWait)
			return r.Reply
		}
		h.do(h.write(0, true))
		start("b")
		start("a")
		h.is("a new ID while all were used recently", start("c"), "&{CONCURRENT_TRANSACTIONS -1 -1}")
		h.Advance(3 * event.Second)
		if reload {
			h.Reload()
		}
		h.is("a new ID later", start("c"), "&{NONE 103 0}")
		h.is("the IDs", h.c.IDs(), "[a c x]")

		old := &event.EndTxn{TransactionalID: "b", Producer: event.Producer{ID: 101}, Commit: true}
		h.is("the expired producer", h.do(old), "&{INVALID_PRODUCER_ID_MAPPING -1 -1}")
		h.is("its successor", start("b"), "&{NONE 104 0}")
		h.is("the expired producer after that", h.do(old), "&{INVALID_PRODUCER_ID_MAPPING -1 -1}")
		takeOver := &event.InitProducerID{TransactionalID: "b", TimeoutMs: 1, ProducerID: 101}
		h.is("its attempt to take over", h.do(takeOver), "&{PRODUCER_FENCED -1 -1}")
		h.Reload()
		h.is("the IDs in the log", h.c.IDs(), "[b c x]")
		h.is("the open transaction", h.state(), "Ongoing")
	}
}

func TestFullPool_TakesNoIDOfAnotherPrincipal(t *testing.T) {
	h := newHarness(t)
	h.AddUsers()
	h.Principal = "tenant"
	h.do(initAs(noProducer()))
	h.c.cfg.maxIDs = 64
	h.c.cfg.MinIdle = 0
	h.Principal = "hostile"
	for i := range 200 {
		req := initAs(noProducer())
		req.TransactionalID = fmt.Sprint(i)
		h.is("a new ID", h.do(req).(*event.InitProducerIDReply).Code, event.CodeNone)
	}
	h.is("the tenant's ID", h.state(), "Empty")
}

// A failover can load more IDs than the memory allows.
func TestFullPool_LetsATransactionGrow(t *testing.T) {
	h := newHarness(t)
	h.c.cfg.maxIDs = 3
	h.c.cfg.MinIdle = 0
	h.do(&event.InitProducerID{TransactionalID: "large", TimeoutMs: 1, ProducerID: -1, ProducerEpoch: -1})
	h.c.runtime.ChargeKey(&h.c.txns["large"].charged, coordinatortest.MaxBytes)
	h.is("a write of the older ID", h.do(h.write(0, true)), "&{NONE 0}")
	h.is("the IDs", h.c.IDs(), "[x]")
}

func TestFullPool_RefusesANewIDWhileAllAreInUse(t *testing.T) {
	h := newHarness(t)
	h.c.cfg.maxIDs = 1
	h.c.cfg.MinIdle = 0
	h.do(h.write(0, true))
	h.is("a new ID", h.do(&event.InitProducerID{TransactionalID: "z", TimeoutMs: 1}), "&{POLICY_VIOLATION -1 -1}")
	h.is("the IDs", h.c.IDs(), "[x]")
}

// After an expiry, the fenced producer of "x" could initialize it again, and fence its successor.
func TestFullPool_KeepsAReusedIDBesideIDsForOneTransaction(t *testing.T) {
	for _, reload := range []bool{false, true} {
		h := newHarness(t)
		h.c.cfg.maxIDs = 4
		h.c.cfg.MinIdle = 0
		h.do(initAs(noProducer()))
		h.do(initAs(noProducer()))
		if reload {
			h.Reload()
		}
		flood := func(prefix string, inits int) {
			for i := range 20 * inits {
				req := initAs(noProducer())
				req.TransactionalID = fmt.Sprint(prefix, i/inits)
				h.is("a new ID", h.do(req).(*event.InitProducerIDReply).Code, event.CodeNone)
				h.Advance(event.Millisecond)
			}
		}
		flood("once", 1)
		h.is("the reused ID", h.state(), "Empty")
		flood("twice", 2)
		if h.c.txns["x"] != nil {
			t.Error("the oldest ID remains in a pool of reused ones, want it to make room")
		}
	}
}

// Live producers are idle between their transactions, but never for long enough to expire early.
func TestFullPool_TakesAnAbandonedIDBesideBusyReusedOnes(t *testing.T) {
	h := newHarness(t)
	h.c.cfg.maxIDs = 3
	initID := func(id string) event.Body {
		req := initAs(noProducer())
		req.TransactionalID = id
		return h.do(req)
	}
	initID("abandoned")
	h.Advance(DefaultMinIdle)
	for _, id := range []string{"a", "a", "b", "b", "new"} {
		initID(id)
	}
	h.is("the IDs", h.c.IDs(), "[a b new]")
}
