package flow

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/timer"
)

const (
	// usablePercent is the part of the bandwidth that all traffic together may use. The rest is for packet headers and
	// small requests, and keeps the network's queues short.
	usablePercent = 85
	// leastDivisor gives the part of the bandwidth that bulk traffic gets however much other traffic there is.
	leastDivisor = 16
)

// link grants the bytes that other traffic leaves of one direction of a broker's link. A request is granted once the
// link has been idle for long enough to carry it, or a turn of it. Weighted fair queueing decides which request is next
// (Demers, Keshav and Shenker, 1989).
type link struct {
	usable    Pacer      // for all traffic
	least     Pacer      // for the bulk traffic that does not wait for usable
	hadRoomAt event.Time // the latest time at which usable was found idle

	// Virtual time is the cost that each user would have been served if all were served at once. The heaps hold
	// virtual times, and not deadlines.
	virtual  event.Time
	users    timer.Heap // those with a backlog in virtual time, by its end
	ownUsers int        // the number of those for which User.isOwn holds
	order    timer.Heap // the keys of requests, by their ends
	requests map[uint64]request
}

// request is what one shard has asked for on behalf of one user.
type request struct {
	shard uint8
	user  User
	bytes int64
	cost  event.Time
}

// turn returns the most that a request adds to an allowance, which is also what an idle link saves up.
func (l *link) turn() int64 { return MulDiv(l.usable.rate, int64(Interval), int64(event.Second)) }

// charge accounts for traffic. It forgets all but a second of it, so that bulk traffic resumes soon after an overload.
func (l *link) charge(now event.Time, bytes int64) {
	if l.usable.readyAt <= now {
		l.hadRoomAt = now
	}
	l.usable.Charge(now-Interval, bytes)
	l.usable.readyAt = min(l.usable.readyAt, now+event.Second)
}

// ask replaces the request that a shard has made for a user. With 0 bytes, it only withdraws that request.
func (l *link) ask(now event.Time, shard uint8, user User, bytes int64) {
	if l.order.Len() == 0 {
		l.least.readyAt = now
	}
	key := uint64(user)<<8 | uint64(shard)
	l.remove(key)
	if bytes == 0 {
		return
	}
	start, known := l.users.Get(uint64(user))
	if !known {
		start = l.virtual
	}
	if !known && user.isOwn() {
		l.ownUsers++
	}
	r := request{shard: shard, user: user, bytes: bytes, cost: l.cost(user, bytes)}
	end := start + r.cost
	l.users.Set(uint64(user), end)
	if mutant.Enabled(mutant.BulkCountsTurns) {
		end = l.virtual
	}
	l.order.Set(key, end)
	l.requests[key] = r
}

// cost returns the virtual time that a request takes. The broker's own users pay less while clients outnumber them, so
// that no number of clients takes more than half from replicas that are not yet in sync.
func (l *link) cost(user User, bytes int64) event.Time {
	own, clients := int64(l.ownUsers), int64(l.users.Len()-l.ownUsers)
	if user.isOwn() && clients > own {
		bytes = max(bytes*own/clients, 1)
	}
	return event.Time(bytes)
}

// remove removes a request, if there is one, and divides its cost equally among the users with a backlog.
func (l *link) remove(key uint64) {
	cost := l.requests[key].cost
	delete(l.requests, key)
	l.order.Cancel(key)
	for l.users.Len() > 0 {
		n := event.Time(l.users.Len())
		step := l.users.Next() - l.virtual
		if step > cost/n && l.order.Len() > 0 {
			l.virtual += cost / n
			return
		}
		cost = max(cost-step*n, 0)
		l.virtual += step
		user, _ := l.users.Pop(l.virtual)
		if User(user).isOwn() {
			l.ownUsers--
		}
	}
	if l.ownUsers != 0 {
		invariant.Violated("FL-4: no user has a backlog, but %d of the broker's own are counted", l.ownUsers)
	}
}

// deadline returns when the first request can be granted.
func (l *link) deadline() event.Time {
	if l.order.Len() == 0 {
		return event.Never
	}
	bytes := min(l.requests[l.order.First()].bytes, l.usable.rate) // It is more only if the bandwidth has fallen.
	return min(l.usable.readyAt+min(l.usable.duration(bytes), Interval), l.least.readyAt+l.least.duration(bytes))
}

// grant removes and returns the first request, which must be due.
func (l *link) grant(now event.Time) request {
	key := l.order.First()
	r := l.requests[key]
	l.remove(key)
	l.charge(now, r.bytes)
	l.least.readyAt = min(l.least.readyAt+l.least.duration(r.bytes), now)
	return r
}
