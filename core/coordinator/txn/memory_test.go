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
