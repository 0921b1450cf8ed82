package node

import (
	"sync"
	"time"
)

// budget limits the bytes of request memory across all connections. A nearly unused budget admits a request of any
// size, so that long polls cannot block an oversized request forever.
type budget struct {
	mu       sync.Mutex
	released sync.Cond
	held     int64
	limit    int64
	stalled  int64           // the part of held whose holders are in acquireMore
	queue    []*budgetWaiter // callers of acquire, oldest first
}

type budgetWaiter struct {
	bytes    int64
	since    time.Time
	admitted chan struct{}
}

func newBudget(limit int64) *budget {
	b := &budget{limit: limit}
	b.released.L = &b.mu
	return b
}

// nearlyUnused returns the usage up to which a request of any size is admitted.
func (b *budget) nearlyUnused() int64 { return b.limit / 8 }

func (b *budget) fits(n int64) bool { return b.held <= b.nearlyUnused() || b.held+n <= b.limit }

// acquire blocks until n bytes are available, then reserves them. Callers are served in order, so that small requests
// cannot starve a large one.
func (b *budget) acquire(n int64) {
	b.mu.Lock()
	if len(b.queue) == 0 && b.fits(n) {
		b.held += n
		b.mu.Unlock()
		return
	}
	w := &budgetWaiter{n, time.Now(), make(chan struct{})}
	b.queue = append(b.queue, w)
	b.mu.Unlock()
	<-w.admitted
}

// longestWait returns how long the oldest caller of acquire has been blocked.
func (b *budget) longestWait() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.queue) == 0 {
		return 0
	}
	return time.Since(b.queue[0].since)
}

// acquireMore reserves n more bytes for a caller that already holds own bytes. It returns false on timeout. If all
// holders are waiting for more, none would release any, so one of them exceeds the limit.
func (b *budget) acquireMore(own, n int64, timeout time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stalled += own
	defer func() { b.stalled -= own }()
	full := func() bool { return b.held+n > b.limit && (b.held > b.stalled || own == 0 && b.held > 0) }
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
	for b.held -= n; len(b.queue) > 0 && b.fits(b.queue[0].bytes); b.queue = b.queue[1:] {
		b.held += b.queue[0].bytes
		close(b.queue[0].admitted)
	}
	b.mu.Unlock()
	b.released.Broadcast()
}

// inUse returns the number of reserved bytes.
func (b *budget) inUse() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.held
}
