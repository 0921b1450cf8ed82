package txn

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// When a request finds the pool of transactional IDs full, the IDs that have been idle for longest expire early
// (docs/internals/design/coordinators.md#shared-pools). Some applications, such as Flink, take a new ID for every
// transaction.

// DefaultMinIdle is how long an ID is safe from an early expiry after its last use. A new producer waits at most that
// long for room, which is less than the 60 s for which Kafka's producer retries.
const DefaultMinIdle = 30 * event.Second

// maxEarlyExpiries limits the work and the writes of one request.
const maxEarlyExpiries = 256

// idleClass identifies one ring of idle IDs.
type idleClass struct {
	owner  string
	reused bool // see transaction.isReused
}

// idleRing holds the idle IDs of one class, in the order of their last use.
type idleRing struct {
	oldest *transaction
	count  int
}

// idlePosition is the place of a transactional ID in its idleRing. It is zero for an ID that is not idle.
type idlePosition struct {
	class        idleClass
	usedAt       event.Time
	older, newer *transaction // The oldest ID follows the newest.
}

// isReused reports whether the epoch of t has increased for another reason than the end of its first transaction. Only
// such an ID can have a fenced producer, which could initialize it again after an expiry.
func (t *transaction) isReused() bool {
	bumps := t.producer.Epoch - t.coordinator.cfg.FirstEpoch
	return bumps != 0 && (bumps != 1 || !t.completed() || !t.bumped)
}

// isIdle reports whether t has no transaction that is ongoing or prepared.
func (t *transaction) isIdle() bool { return t.state == event.TxnEmpty || t.completed() }

// markUsed makes t the most recently used of its owner's idle IDs, or removes it from them if it is not idle.
func (t *transaction) markUsed() {
	t.leaveIdle()
	if !t.isIdle() {
		return
	}
	class := idleClass{owner: t.charged.Owner(), reused: t.isReused()}
	t.idle = idlePosition{class: class, usedAt: t.runtime.Now(), older: t, newer: t}
	ring := t.coordinator.idle[class]
	t.coordinator.idle[class] = idleRing{oldest: cmp.Or(ring.oldest, t), count: ring.count + 1}
	if ring.oldest != nil {
		t.idle.older, t.idle.newer = ring.oldest.idle.older, ring.oldest
		t.idle.older.idle.newer = t
		ring.oldest.idle.older = t
	}
}

// leaveIdle removes t from the idle IDs, if it is one.
func (t *transaction) leaveIdle() {
	at := t.idle
	if at.newer == nil {
		return
	}
	ring := t.coordinator.idle[at.class]
	ring.count--
	if ring.oldest == t {
		ring.oldest = at.newer
	}
	t.coordinator.idle[at.class] = ring
	if ring.count == 0 {
		delete(t.coordinator.idle, at.class)
	}
	at.older.idle.newer = at.newer
	at.newer.idle.older = at.older
	t.idle = idlePosition{}
}

// orderIdle lists the idle IDs of a coordinator that has been loaded.
func (c *Coordinator) orderIdle() {
	byLastUse := func(a, b *transaction) int {
		return cmp.Or(cmp.Compare(a.updatedAt, b.updatedAt), cmp.Compare(a.id, b.id))
	}
	for _, t := range slices.SortedFunc(maps.Values(c.txns), byLastUse) {
		t.markUsed()
		idleMs := min(max(c.runtime.Reached()-t.updatedAt, 0), int64(c.cfg.expirationMs))
		t.idle.usedAt -= event.Time(idleMs) * event.Millisecond
	}
}

// longestIdle returns the longest-idle ID that the current request may take, or nil. It looks at all partitions that
// share the memory if anywhere is set, and otherwise at its own. It takes a reused ID only if those are the majority,
// so that a flood of IDs for single transactions makes the coordinator forget no fenced producer.
func (c *Coordinator) longestIdle(anywhere bool) *transaction {
	var candidates, reused idleRing
	for p := range c.runtime.Neighbors() {
		if p != c.runtime && !anywhere || p.Unwritable().Code != event.CodeNone {
			continue
		}
		idle := p.State().(*Coordinator).idle
		for _, owner := range c.runtime.Reclaimable(p) {
			candidates.include(idle[idleClass{owner: owner}])
			reused.include(idle[idleClass{owner: owner, reused: true}])
		}
	}
	if reused.count > candidates.count {
		candidates.include(reused)
	}
	return candidates.oldest
}

// include makes r describe the IDs of other too.
func (r *idleRing) include(other idleRing) {
	r.count += other.count
	if other.oldest != nil && (r.oldest == nil || other.oldest.idle.usedAt < r.oldest.idle.usedAt) {
		r.oldest = other.oldest
	}
}

// makeRoom expires idle IDs until fits returns true; see longestIdle for anywhere. It reports whether the request
// should be retried, because it does not fit yet but more IDs can expire later.
func (c *Coordinator) makeRoom(anywhere bool, fits func() bool) (retry bool) {
	for expired := 0; !fits(); expired++ {
		t := c.longestIdle(anywhere)
		if t == nil {
			return false
		}
		idleFor := c.runtime.Now() - t.idle.usedAt
		recent := idleFor < c.cfg.MinIdle
		if mutant.Enabled(mutant.TxnRecentIDExpires) {
			recent = false
		}
		if recent || expired == maxEarlyExpiries {
			return true
		}
		if !t.isIdle() {
			invariant.Violated("TX-8: transactional ID %q expires early in state %s", t.id, t.state)
		}
		c.runtime.Warn("the pool of transactional IDs is full, so the longest-idle ones expire early", fmt.Sprintf(
			"%.100q was idle for %d s. A producer that pauses for longer must be restarted. Reuse transactional IDs, "+
				"or raise memory.max.bytes or %s", t.id, idleFor/event.Second, metadata.MaxTransactionalIDsConfig))
		t.runtime.Cancel(&t.timer)
		t.expire()
	}
	return false
}

// makeRoomForID is makeRoom for a new transactional ID.
func (c *Coordinator) makeRoomForID() (retry bool) {
	hasFreeKey := func() bool { return c.runtime.HasFreeKey(c.cfg.maxIDs) }
	retry = c.makeRoom(false, hasFreeKey)
	if !hasFreeKey() {
		return retry
	}
	return c.makeRoom(true, c.runtime.HasMemoryForKey)
}

// makeRoomToGrow expires other IDs until t can grow by the given bytes, as far as that is possible now.
func (t *transaction) makeRoomToGrow(bytes int) {
	if fits := func() bool { return t.runtime.HasRoomFor(&t.charged, bytes) }; !fits() {
		t.leaveIdle()
		t.coordinator.makeRoom(true, fits)
		t.markUsed()
	}
}
