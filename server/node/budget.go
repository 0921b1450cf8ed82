package node

import (
	"sync"
	"time"
)

// budget limits the bytes of request memory across all connections. An unused budget admits a request of any size, so
// an oversized request cannot block forever.
type budget struct {
	mu       sync.Mutex
	released sync.Cond
	held     int64
	limit    int64
}

func newBudget(limit int64) *budget {
	b := &budget{limit: limit}
	b.released.L = &b.mu
	return b
}

// acquire blocks until n bytes are available, then reserves them.
func (b *budget) acquire(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.held > 0 && b.held+n > b.limit {
		b.released.Wait()
	}
	b.held += n
}

// acquireMore reserves n more bytes for a caller that already holds own bytes. It returns false on timeout. A caller
// that is the only holder never waits.
func (b *budget) acquireMore(own, n int64, timeout time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	full := func() bool { return b.held > own && b.held+n > b.limit }
	if full() {
		expired := false
		timer := time.AfterFunc(timeout, func() {
			b.mu.Lock() // otherwise the broadcast could fall between the waiter's check and its Wait
			defer b.mu.Unlock()
			expired = true
			b.released.Broadcast()
		})
		defer timer.Stop()
		for full() {
			if expired {
				return false
			}
			b.released.Wait()
		}
	}
	b.held += n
	return true
}

func (b *budget) release(n int64) {
	b.mu.Lock()
	b.held -= n
	b.mu.Unlock()
	b.released.Broadcast()
}

// inUse returns the number of reserved bytes.
func (b *budget) inUse() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held
}
