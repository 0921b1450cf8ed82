package node

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
)

const (
	// A connection may buffer unchargedBytes without using the receive budget, so small requests never wait for large
	// ones.
	unchargedBytes = 64 << 10
	// partialRequestTimeout is how long a client may pause in the middle of a large request.
	partialRequestTimeout = 30 * time.Second
	// An upload is slow if it fills less than one part in slowFraction of its memory within slowWindow.
	slowWindow   = 3 * time.Second
	slowFraction = 8
	// backlogTimeout is how long an upload may wait while others of its principal wait too. It is long enough to find
	// and close a slow holder first.
	backlogTimeout = 10 * time.Second
)

// receiveBudget limits the memory of large requests that are being received. One upload at a time is oversized: it did
// not fit, and continues outside the pool. So a request of any size can be received, and partial requests that wait for
// more memory cannot deadlock.
type receiveBudget struct {
	share func() fair.Share

	mu        sync.Mutex
	pool      fair.Pool
	holders   map[*upload]*connection
	oversized *upload
	queue     []*upload      // waiting for more, oldest first
	waiting   map[string]int // the number of uploads in queue, by principal
}

// upload is a connection's use of the receive budget.
type upload struct {
	received atomic.Int64 // bytes read while it holds memory, in the current window
	delayed  atomic.Bool  // the request is complete, and waits for the request budget

	// Guarded by receiveBudget.mu.
	principal     string
	bytes, wanted int64         // wanted exceeds bytes while it waits
	since         time.Time     // when the wait or the current window began
	granted       chan struct{} // closed when the wait ends
}

func newReceiveBudget(limit int64, share func() fair.Share) *receiveBudget {
	return &receiveBudget{
		share: share, pool: fair.Pool{Limit: limit}, holders: map[*upload]*connection{}, waiting: map[string]int{},
	}
}

// chargeReceiveBudget sets the connection's part of the receive budget to pending, the memory of the request being
// received. The reader calls it before each read. It blocks until the memory is available, and returns false if the
// connection closes first. A complete request stays charged until the request budget has admitted it.
func (c *connection) chargeReceiveBudget(pending int) bool {
	due := int64(pending)
	if due <= unchargedBytes || c.broker {
		due = 0
	}
	if due == c.charged {
		return true
	}
	c.charged = due
	granted := c.server.receiveBudget.resize(c, due)
	if granted == nil {
		return true
	}
	select {
	case <-granted:
		return true
	case <-c.done:
		return false
	}
}

// resize sets the memory of c's upload, and ends any earlier wait. It returns nil, or a channel to wait for.
func (b *receiveBudget) resize(c *connection, bytes int64) <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	u := &c.upload
	if u.wanted > u.bytes {
		b.dequeue(u)
	}
	if u.bytes == 0 {
		u.principal = c.principalName()
		u.startWindow()
	}
	u.wanted = bytes
	b.holders[u] = c
	if bytes > u.bytes && u != b.oversized && !b.fits(u) {
		u.since, u.granted = time.Now(), make(chan struct{})
		b.queue = append(b.queue, u)
		b.waiting[u.principal]++
		b.admitWaiters()
		return u.granted
	}
	shrinks := bytes < u.bytes
	b.grant(u)
	if bytes == 0 {
		delete(b.holders, u)
	}
	if shrinks {
		b.admitWaiters()
	}
	return nil
}

func (u *upload) startWindow() {
	u.since = time.Now()
	u.received.Store(0)
}

func (b *receiveBudget) fits(u *upload) bool {
	return u.wanted-u.bytes <= b.pool.Room(b.share(), u.principal)
}

// grant gives u the memory that it wants.
func (b *receiveBudget) grant(u *upload) {
	if u != b.oversized {
		b.pool.Add(u.principal, u.wanted-u.bytes)
	} else if u.wanted == 0 {
		b.oversized = nil
	}
	u.bytes = u.wanted
}

func (b *receiveBudget) dequeue(u *upload) {
	b.queue = slices.DeleteFunc(b.queue, func(other *upload) bool { return other == u })
	b.waiting[u.principal]--
	if b.waiting[u.principal] == 0 {
		delete(b.waiting, u.principal)
	}
}

func (b *receiveBudget) admit(u *upload) {
	b.dequeue(u)
	b.grant(u)
	u.startWindow()
	close(u.granted)
}

// admitWaiters admits the uploads that fit, and one that does not if none is oversized. That is the oldest of the
// principal with the fewest waiters, so that many connections do not give a principal more turns.
func (b *receiveBudget) admitWaiters() {
	for i := 0; i < len(b.queue); {
		if u := b.queue[i]; b.fits(u) {
			b.admit(u)
		} else {
			i++
		}
	}
	if b.oversized != nil || len(b.queue) == 0 {
		return
	}
	u := slices.MinFunc(b.queue, func(x, y *upload) int { return b.waiting[x.principal] - b.waiting[y.principal] })
	b.pool.Add(u.principal, -u.bytes)
	b.oversized = u
	b.admit(u)
	b.admitWaiters()
}

// slowHolders returns the connections whose slow uploads keep others waiting. That includes a principal's backlog,
// which holds memory too, and might otherwise be found slow only one upload at a time.
func (b *receiveBudget) slowHolders() (slow []*connection) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.queue) > 0 && time.Since(b.queue[0].since) >= starvedAfter {
		b.pool.RecordShortage(b.queue[0].principal)
	}
	for u, c := range b.holders {
		switch {
		case u.wanted > u.bytes:
			if time.Since(u.since) >= backlogTimeout && b.waiting[u.principal] > 1 {
				slow = append(slow, c)
			}
		case u.delayed.Load():
			u.startWindow()
		case time.Since(u.since) >= slowWindow:
			if u.received.Load() < u.bytes/slowFraction && b.blocksWaiter(u) {
				slow = append(slow, c)
			}
			u.startWindow()
		}
	}
	return slow
}

// blocksWaiter reports whether a waiter has a claim to u's memory. A principal that waits for its own share has none to
// that of a principal that holds less.
func (b *receiveBudget) blocksWaiter(u *upload) bool {
	for principal := range b.waiting {
		if u == b.oversized || b.pool.Held(principal) <= b.pool.Held(u.principal) {
			return true
		}
	}
	return false
}

func (b *receiveBudget) shortage() fair.Shortage {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pool.Shortage
}

// closeSlowUploads frees receive memory for the connections that wait for it.
func (s *Server) closeSlowUploads() {
	for _, c := range s.receiveBudget.slowHolders() {
		c.close(metrics.SlowSender, "a large request arrives too slowly, or its principal sends too many at once, and "+
			"other requests need the memory ("+config.QueuedBytes+")")
	}
}
