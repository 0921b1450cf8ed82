package flow

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/timer"
)

// User identifies one of those among whom bulk traffic is divided. It is the same on all shards.
type User uint64

// A User has its kind above userBits bits of an ID, and leaves a byte for the shard in the key of a request.
const (
	connection User = iota << userBits
	shareGroup
	replica
	// Uploads is all uploads to tiered storage.
	Uploads
	// Mirrors is all appends of records from other clusters and from backups.
	Mirrors

	userBits = 48
	userMask = 1<<userBits - 1
)

// Connection returns the User for a consumer.
func Connection(c event.ConnID) User { return connection | User(c)&userMask }

// ShareGroup returns the User for all members of a share group.
func ShareGroup(name string) User { return shareGroup | User(rand.Label(name))&userMask }

// Replica returns the User for the copies to or from another broker.
func Replica(node event.NodeID) User { return replica | User(uint32(node)) }

// isOwn reports whether u is the broker's own traffic, and not a client's.
func (u User) isOwn() bool { return u >= replica }

const (
	// accountLifetime is how long a shard keeps the allowance and the request of a user that does not return.
	accountLifetime = 5 * event.Second
	// heldBackPeriod is for how long the limit must hold bulk traffic back before that is reported.
	heldBackPeriod = 10 * event.Second
)

// Limiter limits the bulk traffic of one shard in one direction. A user may transfer what the first shard has granted
// it, so the shards share the link without sharing memory:
//
//	any shard                            first shard
//	Count    --- event.BulkUsage ---->   charges the link for the traffic that had no grant
//	Acquire  --- event.BulkRequest -->   queues the request
//	Spend    <-- event.BulkGrant -----   when the link has room for it
//
// The owner must call Flush at the end of each step.
type Limiter struct {
	direction  event.Direction
	traffic    Traffic
	heldUntil  event.Time        // see Traffic.HeldBack
	accounts   map[User]*account // lookups only
	expiry     timer.Heap
	unreported int64 // the bytes that were transferred, less those that the link has been charged for
	outbox     []event.Body
	link       link // Only the first shard has requests in it.
}

// account is the allowance of one user on one shard.
type account struct {
	balance  int64 // negative after a batch that was larger than the allowance
	wanted   int64 // from the Acquire at wantedAt
	wantedAt event.Time
	asked    bool // A request is at the first shard.
	lag      Lag  // from the ObserveLag at lagAt
	lagAt    event.Time
}

// Lag is how many bytes a user has yet to read of some partitions, which a hash identifies.
type Lag struct {
	Partitions uint64
	Bytes      int64
}

// NewLimiter returns a Limiter without a limit.
func NewLimiter(d event.Direction) *Limiter {
	return &Limiter{direction: d, accounts: map[User]*account{}, link: link{requests: map[uint64]request{}}}
}

// SetBandwidth sets the bandwidth of the link in bytes per second. With 0, there is no limit.
func (l *Limiter) SetBandwidth(now event.Time, bandwidth int64) {
	l.traffic.Bandwidth = bandwidth
	l.link.usable.SetRate(now, bandwidth*usablePercent/100)
	l.link.least.SetRate(now, bandwidth/leastDivisor)
}

// Count records a transfer, of whose bytes bulk are bulk traffic.
func (l *Limiter) Count(bytes, bulk int64) {
	l.traffic.Bytes += bytes
	l.traffic.Bulk += bulk
	if mutant.Enabled(mutant.BulkIgnoresOtherTraffic) {
		bytes = bulk
	}
	if l.traffic.Bandwidth > 0 {
		l.unreported += bytes
	}
}

// Acquire returns how many of the wanted bytes user may transfer now, and asks for the others. The result is 0 while
// IsWaiting holds.
func (l *Limiter) Acquire(now event.Time, user User, wanted int64) int64 {
	if l.traffic.Bandwidth == 0 {
		return wanted
	}
	a := l.accounts[user]
	if a == nil {
		a = &account{}
		l.accounts[user] = a
	}
	a.wanted = wanted
	a.wantedAt = now
	l.expiry.Set(uint64(user), now+accountLifetime)
	l.ask(user, a)
	if l.IsWaiting(user) {
		return 0
	}
	return min(a.balance, wanted)
}

// ask requests what a lacks, unless a request is still waiting. A request covers a debt of up to a second besides its
// turn. Otherwise many users would first repay their debts, and then all transfer at once.
func (l *Limiter) ask(user User, a *account) {
	bytes := min(a.wanted-a.balance, l.link.turn()+max(-a.balance, 0), l.link.usable.rate)
	if bytes > 0 && !a.asked {
		a.asked = true
		l.outbox = append(l.outbox, &event.BulkRequest{Direction: l.direction, User: uint64(user), Bytes: bytes})
	}
}

// IsWaiting reports whether Acquire will return 0 for user until the next grant.
func (l *Limiter) IsWaiting(user User) bool {
	a := l.accounts[user]
	if a == nil || !a.asked || l.traffic.Bandwidth == 0 {
		return false
	}
	// Replicas that saved up on many shards would spend together. A client must save, or it could leave its debt.
	return a.balance <= 0 || !user.isOwn() && a.balance < min(a.wanted, l.link.turn())
}

// Spend takes bytes from the allowance of user. Negative bytes correct an earlier estimate. The caller must also Count
// the transfer.
func (l *Limiter) Spend(user User, bytes int64) {
	if a := l.accounts[user]; a != nil && l.traffic.Bandwidth > 0 {
		l.unreported -= max(a.balance, 0) - max(a.balance-bytes, 0)
		a.balance -= bytes
	}
}

// ObserveLag records the lag of a user that Acquire has made wait.
func (l *Limiter) ObserveLag(now event.Time, user User, lag Lag) {
	a := l.accounts[user]
	if a == nil || now < a.lagAt+heldBackPeriod && a.lag != (Lag{}) {
		return
	}
	if lag.Partitions == a.lag.Partitions && lag.Bytes > a.lag.Bytes {
		l.heldUntil = now + 2*heldBackPeriod
	}
	a.lag = lag
	a.lagAt = now
}

// OnGrant adds to the allowance of a user.
func (l *Limiter) OnGrant(now event.Time, m *event.BulkGrant, out *event.Buf) {
	user := User(m.User)
	a := l.accounts[user]
	if a == nil {
		return
	}
	l.unreported -= min(m.Bytes, max(-a.balance, 0)) // The link has been charged for a debt already.
	a.balance += m.Bytes
	a.asked = false
	if user.isOwn() {
		l.expiry.Set(m.User, now+accountLifetime)
	}
	if a.balance > 0 && now >= a.wantedAt+accountLifetime { // A user that has gone must not save up at others' expense.
		out.Hit("flow/saving-ended")
		return
	}
	l.ask(user, a)
}

// OnRequest queues the request of a shard. Only the first shard gets one.
func (l *Limiter) OnRequest(now event.Time, from event.Machine, m *event.BulkRequest) {
	l.link.ask(now, from.Index, User(m.User), m.Bytes)
}

// OnUsage charges the link for the traffic of a shard. Only the first shard gets one.
func (l *Limiter) OnUsage(now event.Time, m *event.BulkUsage) {
	l.link.charge(now, m.Bytes)
	if l.link.order.Len() > 0 && now >= l.link.hadRoomAt+heldBackPeriod {
		l.heldUntil = now + 2*heldBackPeriod
	}
}

// Deadline returns when Flush is next due.
func (l *Limiter) Deadline() event.Time { return min(l.expiry.Next(), l.link.deadline()) }

// Flush sends the messages that are due, and drops the accounts that have expired.
func (l *Limiter) Flush(now event.Time, out *event.Buf) {
	for now >= l.link.deadline() {
		r := l.link.grant(now)
		grant := &event.BulkGrant{Direction: l.direction, User: uint64(r.user), Bytes: r.bytes}
		out.SendMachine(event.Machine{Role: event.RoleShard, Index: r.shard}, event.RequestID{}, grant)
	}
	for now >= l.expiry.Next() {
		user, _ := l.expiry.Pop(now)
		// A client that waits calls Acquire with each fetch. The broker's own users wait without a call.
		if !l.accounts[User(user)].asked || !User(user).isOwn() {
			l.Forget(User(user), out)
		}
	}
	if l.unreported > l.link.turn()/leastDivisor {
		l.outbox = append(l.outbox, &event.BulkUsage{Direction: l.direction, Bytes: l.unreported})
		l.unreported = 0
	}
	for _, m := range l.outbox {
		out.SendMachine(event.Shard0, event.RequestID{}, m)
	}
	l.outbox = event.Emptied(l.outbox)
}

// Forget drops the allowance of a user, and withdraws its request.
func (l *Limiter) Forget(user User, out *event.Buf) {
	if a := l.accounts[user]; a != nil && a.asked {
		out.Hit("flow/request-withdrawn")
		l.outbox = append(l.outbox, &event.BulkRequest{Direction: l.direction, User: uint64(user)})
	}
	delete(l.accounts, user)
	l.expiry.Cancel(uint64(user))
}

// Traffic describes one direction of a shard.
type Traffic struct {
	Bandwidth   int64 // see Limiter.SetBandwidth
	Bytes, Bulk int64 // the totals of Limiter.Count
	Waiting     int   // the requests of all shards that wait for the link; 0 except on the first shard
	// HeldBack is set while a user that waits falls further behind, or while those who wait get only the least rate.
	HeldBack bool
}

// Traffic returns the current figures.
func (l *Limiter) Traffic(now event.Time) Traffic {
	t := l.traffic
	t.Waiting = l.link.order.Len()
	t.HeldBack = now < l.heldUntil && t.Bandwidth > 0
	return t
}
