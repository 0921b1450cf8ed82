package admission

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/net/kafka"
)

type client struct {
	principal string
	upload    Upload
	uploaded  int64
	complete  bool
	woken     bool
}

func (c *client) Principal() string       { return c.principal }
func (c *client) Uploaded() (int64, bool) { return c.uploaded, c.complete }
func (c *client) Wake()                   { c.woken = true }
func (c *client) admitted() bool          { return c.upload.bytes == c.upload.wanted }

func receiveBudget(limit int64, share fair.Share) *ReceiveBudget {
	return &ReceiveBudget{Pool: fair.Pool{Limit: limit}, Share: func() fair.Share { return share }}
}

func requestBudget(limit int64, share fair.Share) *RequestBudget {
	return &RequestBudget{Pool: fair.Pool{Limit: limit}, Share: func() fair.Share { return share }}
}

// startUpload asks for memory on a new connection of principal.
func startUpload(b *ReceiveBudget, now event.Time, principal string, bytes int64) *client {
	c := &client{principal: principal}
	c.upload.Client = c
	b.Resize(now, &c.upload, bytes)
	return c
}

// reserve asks for budget on a new connection of principal. The client counts as woken if it need not wait.
func reserve(b *RequestBudget, principal string, bytes int64) *client {
	c := &client{principal: principal}
	c.woken = b.Reserve(0, c, bytes)
	return c
}

func TestReceiveBudget_PartialRequestsDoNotDeadlock(t *testing.T) {
	b := receiveBudget(10, fair.Whole)
	var all []*client
	for range 5 {
		all = append(all, startUpload(b, 0, "a", 2))
	}
	for _, c := range all {
		b.Resize(0, &c.upload, 22)
	}
	for i, c := range all {
		if b.oversized != &c.upload || !c.woken || c.upload.bytes != 22 || b.Pool.Used() != int64(8-2*i) {
			t.Fatalf("upload %d has %d bytes, and the others %d", i, c.upload.bytes, b.Pool.Used())
		}
		b.Resize(0, &c.upload, 0)
	}
	if !b.Idle() || len(b.queue)+len(b.waiting) > 0 || b.oversized != nil {
		t.Errorf("the budget is not empty: %+v", b)
	}
}

func TestReceiveBudget_PrincipalLeavesRoomAndTurns(t *testing.T) {
	b := receiveBudget(100, 50)
	first := startUpload(b, 0, "hostile", 1000)
	for range 20 {
		startUpload(b, 0, "hostile", 10)
	}
	small, large := startUpload(b, 0, "tenant", 20), startUpload(b, 0, "tenant", 500)
	if !small.admitted() || large.admitted() || b.Pool.Held("hostile") != 50 {
		t.Fatalf("admitted: small %t, large %t; the other principal holds %d", small.admitted(), large.admitted(),
			b.Pool.Held("hostile"))
	}
	b.Resize(0, &first.upload, 0)
	if !large.admitted() {
		t.Error("the oversized request waits behind the many connections of another principal")
	}
}

func TestReceiveBudget_EvictsSlowHolderOnlyForWaiter(t *testing.T) {
	b := receiveBudget(110, 50)
	modest := startUpload(b, 0, "modest", 8)
	slow := startUpload(b, 0, "a", 16)
	fast := startUpload(b, 0, "a", 16)
	delayed := startUpload(b, 0, "a", 16)
	oversized := startUpload(b, 0, "b", 1000)
	delayed.complete, slow.uploaded = true, 8
	if got := b.SlowHolders(SlowWindow); len(got) > 0 || b.Pool.Shortage.Count > 0 {
		t.Fatalf("%d uploads are evicted, although none waits", len(got))
	}
	waiter := startUpload(b, SlowWindow, "a", 16)
	fast.uploaded += 2
	slow.uploaded++
	got := b.SlowHolders(2 * SlowWindow)
	for i, c := range []Client{slow, oversized, modest, fast, delayed, waiter} {
		if want := i < 2; slices.Contains(got, c) != want {
			t.Errorf("upload %d: want evicted %t", i, want)
		}
	}
	if b.Pool.Shortage.Principal != "a" {
		t.Errorf("shortage: %+v", b.Pool.Shortage)
	}
}

func TestReceiveBudget_EvictsBacklogButNotAnotherPrincipalsWaiter(t *testing.T) {
	b := receiveBudget(100, 50)
	for range 5 {
		startUpload(b, 0, "hostile", 1000)
	}
	var tenant Client = startUpload(b, 0, "tenant", 1000)
	if got := b.SlowHolders(backlogTimeout); len(got) != 5 || slices.Contains(got, tenant) {
		t.Errorf("%d uploads are evicted, want only the 5 of the principal with the backlog", len(got))
	}
}

func TestRequestBudget_PrincipalDoesNotWaitBehindAnother(t *testing.T) {
	b := requestBudget(100, 50)
	reserve(b, "hostile", 1000)
	second, tenant := reserve(b, "hostile", 1), reserve(b, "tenant", 25)
	if second.woken || !tenant.woken || b.Pool.Used() != 1025 {
		t.Errorf("%d bytes are held, want 1025", b.Pool.Used())
	}
	b.Release("hostile", 1000)
	if !second.woken {
		t.Error("a request still waits after the oversized one has finished")
	}
}

func TestRequestBudget_LongPollDoesNotBlockOversizedRequest(t *testing.T) {
	b := requestBudget(100, fair.Whole)
	reserve(b, "a", 1)
	reserve(b, "a", 200)
	if b.Pool.Used() != 201 {
		t.Errorf("%d bytes are held, want 201", b.Pool.Used())
	}
}

func TestRequestBudget_SmallRequestsDoNotStarveLargeOne(t *testing.T) {
	b := requestBudget(100, fair.Whole)
	for _, n := range []int64{50, 95, 10} {
		reserve(b, "a", n)
	}
	if b.Pool.Used() != 50 || b.Starved(starvedAfter-1) || !b.Starved(starvedAfter) {
		t.Errorf("%d bytes are held, want 50 and a starved client", b.Pool.Used())
	}
	for _, step := range [][2]int64{{50, 95}, {95, 10}} {
		b.Release("a", step[0])
		if b.Pool.Used() != step[1] {
			t.Errorf("%d bytes are held, want %d", b.Pool.Used(), step[1])
		}
	}
}

func TestRequestBudget_CancelAdmitsThoseBehind(t *testing.T) {
	b := requestBudget(100, fair.Whole)
	reserve(b, "a", 50)
	large, small := reserve(b, "a", 95), reserve(b, "a", 10)
	if !b.Cancel(large) || !small.woken || b.Cancel(small) || b.Pool.Used() != 60 {
		t.Errorf("%d bytes are held, want 60", b.Pool.Used())
	}
}

func TestRequestBudget_ClosesOnlyLongPollsThatHoldMuch(t *testing.T) {
	status := func(principal string, key kafka.Key, cost int64, since event.Time) Status {
		s := Status{Client: &client{principal: principal}, Requests: []Request{{key, cost, since}}}
		s.Account.Admit(cost, cost)
		return s
	}
	all := []Status{
		status("a", kafka.KeyFetch, 20, 0), status("a", kafka.KeyFetch, 20, event.Second),
		status("a", kafka.KeyProduce, 20, 0), status("b", kafka.KeyFetch, 5, 0),
	}
	if got := requestBudget(100, 50).LongWaiters(longWait+1, all); !slices.Equal(got, []Client{all[0].Client}) {
		t.Errorf("%d clients are evicted, want only the first", len(got))
	}
}
