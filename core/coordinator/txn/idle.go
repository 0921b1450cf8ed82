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

// When a request finds the pool of transactional IDs full, the IDs that have been idle for longest expire early (ADR
// 0181). Some applications, such as Flink, take a new ID for every transaction.

// DefaultMinIdle is how long an ID is safe from an early expiry after its last use. A new producer waits at most that
// long for room, which is less than the 60 s for which Kafka's producer retries.
const DefaultMinIdle = 30 * event.Second

// maxEarlyExpiries limits the work and the writes of one request.
const maxEarlyExpiries = 256

// idlePosition is the place of a transactional ID in the ring of its owner's idle IDs. It is zero for any other.
type idlePosition struct {
	owner        string
	usedAt       event.Time
	older, newer *transaction // The oldest ID follows the newest.
}

// isIdle reports whether t has no transaction that is ongoing or prepared.
func (t *transaction) isIdle() bool { return t.state == event.TxnEmpty || t.completed() }

// markUsed makes t the most recently used of its owner's idle IDs, or removes it from them if it is not idle.
func (t *transaction) markUsed() {
	t.leaveIdle()
	if !t.isIdle() {
		return
	}
	t.idle = idlePosition{owner: t.charged.Owner(), usedAt: t.runtime.Now(), older: t, newer: t}
	oldest := t.coordinator.oldestIdle[t.idle.owner]
	if oldest == nil {
		t.coordinator.oldestIdle[t.idle.owner] = t
		return
	}
	t.idle.older, t.idle.newer = oldest.idle.older, oldest
	t.idle.older.idle.newer = t
	oldest.idle.older = t
}

// leaveIdle removes t from the idle IDs, if it is one.
func (t *transaction) leaveIdle() {
	at, oldestIdle := t.idle, t.coordinator.oldestIdle
	switch {
	case at.newer == nil:
		return
	case at.newer == t:
		delete(oldestIdle, at.owner)
	case oldestIdle[at.owner] == t:
		oldestIdle[at.owner] = at.newer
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
		idleMs := min(max(c.runtime.Wall()-t.updatedAt, 0), int64(c.cfg.expirationMs))
		t.idle.usedAt -= event.Time(idleMs) * event.Millisecond
	}
}

// longestIdle returns the longest-idle ID that the current request may take, or nil. It looks at all partitions that
// share the memory if anywhere is set, and otherwise at its own.
func (c *Coordinator) longestIdle(anywhere bool) (oldest *transaction) {
	for p := range c.runtime.Neighbors() {
		if p != c.runtime && !anywhere || p.Unwritable().Code != event.CodeNone {
			continue
		}
		for _, owner := range c.runtime.Reclaimable(p) {
			t := p.State().(*Coordinator).oldestIdle[owner]
			if t != nil && (oldest == nil || t.idle.usedAt < oldest.idle.usedAt) {
				oldest = t
			}
		}
	}
	return oldest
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
