package admission

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/net/kafka"
)

const (
	// UnreservedBytes is the server's Account.Unreserved, so that heartbeats and an operator's requests never wait for
	// other clients.
	UnreservedBytes = 8 << 10
	// longWait is how long a request may hold budget that others have needed for starvedAfter.
	longWait     = 5 * event.Second
	starvedAfter = event.Second
)

// A topic or partition takes a few bytes in a request, and about elementCost once it is decoded, routed and answered.
// The first freeElements are not charged, so that the long polls of ordinary consumers leave the budget to producers.
const (
	elementCost  = 256
	freeElements = 1024
)

// RequestCost estimates the memory of a request until it is answered, in bytes.
func RequestCost(frame []byte) int64 {
	cost := int64(len(frame))
	if cost > UnreservedBytes {
		cost += elementCost * int64(max(kafka.CountElements(frame)-freeElements, 0))
	}
	return cost
}

// Account is a connection's use of the request budget. It is separate from the budget, so that a connection with few
// requests in flight touches nothing that is shared. All values are in bytes.
type Account struct {
	Unreserved int64 // the cost that may be in flight without using the budget

	admitted int64 // cost of the unanswered requests
	held     int64 // the part of that that is reserved
}

// Shortfall returns how much must be reserved before requests of the given cost are admitted.
func (a *Account) Shortfall(cost int64) int64 { return max(min(cost, a.admitted+cost-a.Unreserved), 0) }

// Admit adds requests, and the budget that was reserved for them.
func (a *Account) Admit(cost, reserved int64) {
	a.admitted += cost
	a.held += reserved
}

// Finish removes answered requests.
func (a *Account) Finish(cost int64) { a.admitted -= cost }

// TakeSurplus returns the reserved budget that the requests in flight do not need. The caller must release it. A closed
// connection needs none.
func (a *Account) TakeSurplus(closed bool) int64 {
	needed := max(a.admitted-a.Unreserved, 0)
	if closed {
		needed = 0
	}
	surplus := max(a.held-needed, 0)
	a.held -= surplus
	return surplus
}

// RequestBudget limits the bytes of requests being processed, across all connections. A principal that holds little may
// have a request of any size, so that long polls cannot block an oversized request forever.
type RequestBudget struct {
	Pool  fair.Pool // in bytes
	Share func() fair.Share

	queue []requestWaiter // oldest first
}

type requestWaiter struct {
	client    Client
	principal string
	bytes     int64
	since     event.Time
}

// nearlyUnused returns the usage up to which a principal's request of any size is admitted.
func (b *RequestBudget) nearlyUnused() int64 { return b.Pool.Limit / 8 }

// take reserves n bytes if they are available.
func (b *RequestBudget) take(principal string, n int64) bool {
	share := b.Share()
	if n <= b.Pool.Room(share, principal) {
		b.Pool.Add(principal, n)
		return true
	}
	return b.Pool.Held(principal) <= b.nearlyUnused() && b.Pool.AddOversized(share, principal, n)
}

// Reserve reserves n bytes for c. If it returns false, they are reserved when c is woken. A principal's clients are
// served in order, so that small requests cannot starve a large one. They do not wait behind those of another
// principal.
func (b *RequestBudget) Reserve(now event.Time, c Client, n int64) bool {
	principal := c.Principal()
	behind := slices.ContainsFunc(b.queue, func(w requestWaiter) bool { return w.principal == principal })
	if !behind && b.take(principal, n) {
		return true
	}
	b.queue = append(b.queue, requestWaiter{c, principal, n, now})
	return false
}

// TryReserve reserves n bytes if they are available, and otherwise records a shortage.
func (b *RequestBudget) TryReserve(principal string, n int64) bool {
	taken := b.take(principal, n)
	if !taken {
		b.Pool.RecordShortage(principal)
	}
	return taken
}

// Cancel ends the wait of c. It returns false if c has been woken, and so must release what it asked for.
func (b *RequestBudget) Cancel(c Client) bool {
	i := slices.IndexFunc(b.queue, func(w requestWaiter) bool { return w.client == c })
	if i < 0 {
		return false
	}
	b.queue = slices.Delete(b.queue, i, i+1)
	b.admitWaiters()
	return true
}

// Release returns n bytes of a principal.
func (b *RequestBudget) Release(principal string, n int64) {
	b.Pool.Add(principal, -n)
	if len(b.queue) > 0 {
		b.admitWaiters()
	}
}

func (b *RequestBudget) admitWaiters() {
	blocked := map[string]bool{}
	b.queue = slices.DeleteFunc(b.queue, func(w requestWaiter) bool {
		if blocked[w.principal] {
			return false
		}
		if !b.take(w.principal, w.bytes) {
			blocked[w.principal] = true
			return false
		}
		w.client.Wake()
		return true
	})
}

// Idle reports whether no client holds or wants any of the budget.
func (b *RequestBudget) Idle() bool { return len(b.queue) == 0 && b.Pool.Used() == 0 }

// Starved reports whether a client has waited for long, and records that as a shortage.
func (b *RequestBudget) Starved(now event.Time) bool {
	if len(b.queue) == 0 || now-b.queue[0].since < starvedAfter {
		return false
	}
	b.Pool.RecordShortage(b.queue[0].principal)
	return true
}

// LongWaiters returns the clients to close while the budget is Starved. A client decides how long a Fetch or JoinGroup
// waits, and a JoinGroup may wait for one that cannot be admitted. If some principals hold much in this way, only their
// clients are closed.
func (b *RequestBudget) LongWaiters(now event.Time, all []Status) (holders []Client) {
	if mutant.Enabled(mutant.LongPollKept) {
		return nil
	}
	total, byPrincipal := int64(0), map[string]int64{}
	for i := range all {
		if bytes := all[i].heldSince(now - longWait); bytes > 0 {
			total += bytes
			holders = append(holders, all[i].Client)
			byPrincipal[all[i].Client.Principal()] += bytes
		}
	}
	if total <= b.nearlyUnused() {
		return nil
	}
	holdsMuch := func(c Client) bool { return byPrincipal[c.Principal()] > b.nearlyUnused() }
	if slices.ContainsFunc(holders, holdsMuch) {
		holders = slices.DeleteFunc(holders, func(c Client) bool { return !holdsMuch(c) })
	}
	return holders
}
