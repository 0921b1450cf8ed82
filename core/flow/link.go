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

// link grants the bytes that other traffic leaves of one direction of a broker's link. A token bucket decides when the
// next request is granted, and weighted fair queueing decides which one (Demers, Keshav and Shenker, 1989).
type link struct {
	bandwidth int64 // in bytes per second; 0 grants everything
	tokens    int64 // the bytes that the link has left; negative while it carries earlier traffic
	least     int64 // the bytes that bulk traffic may send without tokens
	updatedAt event.Time
	hadTokens event.Time // the latest update at which tokens was not negative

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

// turn returns the most that one request asks for, which is also what an idle link saves up.
func turn(bandwidth int64) int64 { return perInterval(bandwidth, Interval) }

func perInterval(rate int64, t event.Time) int64 { return MulDiv(rate, int64(t), int64(event.Second)) }

func (l *link) rate() int64      { return l.bandwidth * usablePercent / 100 }
func (l *link) leastRate() int64 { return l.bandwidth / leastDivisor }

// refill adds the tokens of the time since the previous call.
func (l *link) refill(now event.Time) {
	elapsed := min(now-l.updatedAt, 3600*event.Second)
	l.updatedAt = now
	l.tokens += perInterval(l.rate(), elapsed)
	l.least += perInterval(l.leastRate(), elapsed)
	if l.order.Len() == 0 {
		l.least = 0
	}
	l.tokens = min(l.tokens, turn(l.bandwidth))
	if l.tokens >= 0 {
		l.hadTokens = now
	}
}

// charge takes tokens. The debt is at most a second of the link, so that bulk traffic resumes soon after an overload.
func (l *link) charge(bytes int64) { l.tokens = max(l.tokens-bytes, -l.bandwidth) }

// ask replaces the request that a shard has made for a user. With 0 bytes, it only withdraws that request.
func (l *link) ask(shard uint8, user User, bytes int64) {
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
	if l.requests == nil {
		l.requests = map[uint64]request{}
	}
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
		invariant.Violated("FL-4: no user of the link has a backlog, but %d of the broker's own are counted", l.ownUsers)
	}
}

// deadline returns when the first request can be granted.
func (l *link) deadline() event.Time {
	if l.order.Len() == 0 {
		return event.Never
	}
	// A request that was made before the bandwidth fell can be larger than the bucket.
	bytes := min(l.requests[l.order.First()].bytes, turn(l.bandwidth))
	return l.updatedAt + min(timeFor(bytes-l.tokens, l.rate()), timeFor(bytes-l.least, l.leastRate()))
}

// timeFor returns the time after which a rate has yielded at least the given bytes.
func timeFor(bytes, rate int64) event.Time {
	if bytes <= 0 || rate == 0 {
		return 0
	}
	return event.Time(MulDiv(bytes, int64(event.Second), rate)) + 1
}

// grant removes and returns the first request, which must be due.
func (l *link) grant() request {
	key := l.order.First()
	r := l.requests[key]
	l.remove(key)
	l.charge(r.bytes)
	l.least = max(l.least-r.bytes, 0)
	return r
}
