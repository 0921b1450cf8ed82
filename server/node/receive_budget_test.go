package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
)

func wholePool() fair.Share { return fair.Whole }
func halfPool() fair.Share  { return 50 }

// startUpload asks for memory on a new connection of principal. admitted reports whether it has been granted.
func startUpload(b *receiveBudget, principal string, bytes int64) (c *connection, admitted func() bool) {
	c = &connection{identity: &event.Identity{Principal: principal}}
	b.resize(c, bytes)
	return c, func() bool { return c.upload.bytes == c.upload.wanted }
}

func TestReceiveBudget_PartialRequestsDoNotDeadlock(t *testing.T) {
	b := newReceiveBudget(10, wholePool)
	var all []*connection
	for range 5 {
		c, _ := startUpload(b, "a", 2)
		all = append(all, c)
	}
	for _, c := range all {
		b.resize(c, 22)
	}
	for i, c := range all {
		if b.oversized != &c.upload || c.upload.bytes != 22 || b.pool.Used() != int64(8-2*i) {
			t.Fatalf("upload %d has %d bytes, and the others %d", i, c.upload.bytes, b.pool.Used())
		}
		b.resize(c, 0)
	}
	if len(b.holders)+len(b.queue)+len(b.waiting) > 0 || b.oversized != nil {
		t.Errorf("the budget is not empty: %+v", b)
	}
}

func TestReceiveBudget_PrincipalLeavesRoomAndTurns(t *testing.T) {
	b := newReceiveBudget(100, halfPool)
	first, _ := startUpload(b, "hostile", 1000)
	for range 20 {
		startUpload(b, "hostile", 10)
	}
	_, small := startUpload(b, "tenant", 20)
	_, large := startUpload(b, "tenant", 500)
	if !small() || large() || b.pool.Held("hostile") != 50 {
		t.Fatalf("admitted: small %t, large %t; the other principal holds %d", small(), large(), b.pool.Held("hostile"))
	}
	b.resize(first, 0)
	if !large() {
		t.Error("the oversized request waits behind the many connections of another principal")
	}
}

func TestReceiveBudget_EvictsSlowHolderOnlyForWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newReceiveBudget(110, halfPool)
		modest, _ := startUpload(b, "modest", 8)
		slow, _ := startUpload(b, "a", 16)
		fast, _ := startUpload(b, "a", 16)
		delayed, _ := startUpload(b, "a", 16)
		oversized, _ := startUpload(b, "b", 1000)
		delayed.upload.delayed.Store(true)
		time.Sleep(slowWindow)
		if got := b.slowHolders(); len(got) > 0 || b.shortage().Count > 0 {
			t.Fatalf("%d uploads are evicted, although none waits", len(got))
		}
		waiter, _ := startUpload(b, "a", 16)
		fast.upload.received.Add(2)
		slow.upload.received.Add(1)
		time.Sleep(slowWindow)
		got := b.slowHolders()
		for i, c := range []*connection{slow, oversized, modest, fast, delayed, waiter} {
			if want := i < 2; slices.Contains(got, c) != want {
				t.Errorf("upload %d: want evicted %t", i, want)
			}
		}
		if b.shortage().Principal != "a" {
			t.Errorf("shortage: %+v", b.shortage())
		}
	})
}

func TestBudget_PrincipalDoesNotWaitBehindAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBudget(100, halfPool)
		b.acquire("hostile", 1000)
		go b.acquire("hostile", 1)
		synctest.Wait()
		b.acquire("tenant", 25) // synctest fails if this blocks
		if b.inUse() != 1025 {
			t.Errorf("%d bytes are held, want 1025", b.inUse())
		}
		b.release("hostile", 1000)
	})
}

func TestReceiveBudget_EvictsBacklogButNotAnotherPrincipalsWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newReceiveBudget(100, halfPool)
		for range 5 {
			startUpload(b, "hostile", 1000)
		}
		tenant, _ := startUpload(b, "tenant", 1000)
		time.Sleep(backlogTimeout)
		if got := b.slowHolders(); len(got) != 5 || slices.Contains(got, tenant) {
			t.Errorf("%d uploads are evicted, want only the 5 of the principal with the backlog", len(got))
		}
	})
}
