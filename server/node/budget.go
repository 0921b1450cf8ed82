package node

import (
	"slices"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/fair"
)

// budget limits the bytes of requests being processed, or of listings, across all connections. A principal that holds
// little may have a request of any size, so that long polls cannot block an oversized request forever.
type budget struct {
	share func() fair.Share

	mu    sync.Mutex
	pool  fair.Pool
	queue []*budgetWaiter // callers of acquire, oldest first
}

type budgetWaiter struct {
	principal string
	bytes     int64
	since     time.Time
	admitted  chan struct{}
}

func newBudget(limit int64, share func() fair.Share) *budget {
	return &budget{share: share, pool: fair.Pool{Limit: limit}}
}

// nearlyUnused returns the usage up to which a principal's request of any size is admitted.
func (b *budget) nearlyUnused() int64 { return b.pool.Limit / 8 }

// take reserves n bytes if they are available. The caller holds mu.
func (b *budget) take(principal string, n int64) bool {
	share := b.share()
	if n <= b.pool.Room(share, principal) {
		b.pool.Add(principal, n)
		return true
	}
	return b.pool.Held(principal) <= b.nearlyUnused() && b.pool.AddOversized(share, principal, n)
}

// acquire blocks until n bytes are available, then reserves them. A principal's callers are served in order, so that
// small requests cannot starve a large one. They do not wait behind those of another principal.
func (b *budget) acquire(principal string, n int64) {
	b.mu.Lock()
	behind := slices.ContainsFunc(b.queue, func(w *budgetWaiter) bool { return w.principal == principal })
	if !behind && b.take(principal, n) {
		b.mu.Unlock()
		return
	}
	w := &budgetWaiter{principal, n, time.Now(), make(chan struct{})}
	b.queue = append(b.queue, w)
	b.mu.Unlock()
	<-w.admitted
}

// tryAcquire reserves n bytes if they are available, and otherwise records a shortage.
func (b *budget) tryAcquire(principal string, n int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.take(principal, n)
	if !taken {
		b.pool.RecordShortage(principal)
	}
	return taken
}

// starved reports whether a caller of acquire has been blocked for starvedAfter, and records that as a shortage.
func (b *budget) starved() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.queue) == 0 || time.Since(b.queue[0].since) < starvedAfter {
		return false
	}
	b.pool.RecordShortage(b.queue[0].principal)
	return true
}

func (b *budget) release(principal string, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pool.Add(principal, -n)
	blocked := map[string]bool{}
	b.queue = slices.DeleteFunc(b.queue, func(w *budgetWaiter) bool {
		if blocked[w.principal] {
			return false
		}
		if !b.take(w.principal, w.bytes) {
			blocked[w.principal] = true
			return false
		}
		close(w.admitted)
		return true
	})
}

// inUse returns the number of reserved bytes.
func (b *budget) inUse() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pool.Used()
}

func (b *budget) shortage() fair.Shortage {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pool.Shortage
}
