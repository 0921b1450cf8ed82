package admission

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/mutant"
)

const (
	// UnchargedBytes is how much a connection may buffer without using the receive budget, so that small requests never
	// wait for large ones.
	UnchargedBytes = 64 << 10
	// PartialRequestTimeout is how long a client may pause in the middle of a large request.
	PartialRequestTimeout = 30 * event.Second
	// SweepInterval is the time between two searches for slow uploads and long waiters.
	SweepInterval = event.Second
	// SlowWindow is the time within which an upload must fill one part in slowFraction of its memory.
	SlowWindow   = 3 * event.Second
	slowFraction = 8
	// backlogTimeout is how long an upload may wait while others of its principal wait too. It is long enough to find
	// and close a slow holder first.
	backlogTimeout = 10 * event.Second
)

// Client is a connection, as the budgets see it. Its methods must not block or call a budget.
type Client interface {
	// Principal returns the principal that its memory counts against.
	Principal() string
	// Uploaded returns the bytes that it has read so far while it held receive memory. complete is set if its request
	// has arrived, and waits for the request budget.
	Uploaded() (bytes int64, complete bool)
	// Wake reports that it now has the memory that it waited for.
	Wake()
}

// ReceiveBudget limits the memory of large requests that are being received. One upload at a time is oversized: it did
// not fit, and continues outside the pool. So a request of any size can be received, and partial requests that wait for
// more memory cannot deadlock.
type ReceiveBudget struct {
	Pool  fair.Pool // in bytes
	Share func() fair.Share

	holders   []*Upload // those that hold or want memory
	oversized *Upload
	queue     []*Upload      // waiting for more, oldest first
	waiting   map[string]int // the number of uploads in queue, by principal
}

// Upload is a connection's use of the receive budget.
type Upload struct {
	Client Client

	principal     string
	index         int        // in holders, unless wanted is 0
	bytes, wanted int64      // wanted exceeds bytes while it waits
	since         event.Time // when the wait or the current window began
	uploaded      int64      // before the current window
}

// Resize sets the memory of u, and ends any earlier wait. If it returns false, the memory is available once the client
// is woken, which may have happened already.
func (b *ReceiveBudget) Resize(now event.Time, u *Upload, bytes int64) bool {
	if u.wanted > u.bytes {
		b.dequeue(u)
	}
	if u.bytes == 0 {
		u.principal = u.Client.Principal()
		u.startWindow(now)
	}
	b.setWanted(u, bytes)
	if bytes > u.bytes && u != b.oversized && !b.fits(u) {
		if b.waiting == nil {
			b.waiting = map[string]int{}
		}
		u.since = now
		b.queue = append(b.queue, u)
		b.waiting[u.principal]++
		b.admitWaiters(now)
		return false
	}
	shrinks := bytes < u.bytes
	b.grant(u)
	if shrinks {
		b.admitWaiters(now)
	}
	return true
}

// setWanted also keeps holders up to date.
func (b *ReceiveBudget) setWanted(u *Upload, bytes int64) {
	switch last := len(b.holders) - 1; {
	case u.wanted == 0 && bytes > 0:
		u.index = len(b.holders)
		b.holders = append(b.holders, u)
	case u.wanted > 0 && bytes == 0:
		b.holders[last].index = u.index
		b.holders[u.index] = b.holders[last]
		b.holders = slices.Delete(b.holders, last, last+1)
	}
	u.wanted = bytes
}

// Idle reports whether no upload holds or wants memory.
func (b *ReceiveBudget) Idle() bool { return len(b.holders) == 0 && b.Pool.Used() == 0 }

func (u *Upload) startWindow(now event.Time) {
	u.since = now
	u.uploaded, _ = u.Client.Uploaded()
}

func (b *ReceiveBudget) fits(u *Upload) bool {
	return u.wanted-u.bytes <= b.Pool.Room(b.Share(), u.principal)
}

// grant gives u the memory that it wants.
func (b *ReceiveBudget) grant(u *Upload) {
	if u != b.oversized {
		b.Pool.Add(u.principal, u.wanted-u.bytes)
	} else if u.wanted == 0 {
		b.oversized = nil
	}
	u.bytes = u.wanted
}

func (b *ReceiveBudget) dequeue(u *Upload) {
	b.queue = slices.DeleteFunc(b.queue, func(other *Upload) bool { return other == u })
	b.waiting[u.principal]--
	if b.waiting[u.principal] == 0 {
		delete(b.waiting, u.principal)
	}
}

func (b *ReceiveBudget) admit(now event.Time, u *Upload) {
	b.dequeue(u)
	b.grant(u)
	u.startWindow(now)
	u.Client.Wake()
}

// admitWaiters admits the uploads that fit, and one that does not if none is oversized. That is the oldest of the
// principal with the fewest waiters, so that many connections do not give a principal more turns.
func (b *ReceiveBudget) admitWaiters(now event.Time) {
	for i := 0; i < len(b.queue); {
		if u := b.queue[i]; b.fits(u) {
			b.admit(now, u)
		} else {
			i++
		}
	}
	if b.oversized != nil || len(b.queue) == 0 {
		return
	}
	u := slices.MinFunc(b.queue, func(x, y *Upload) int { return b.waiting[x.principal] - b.waiting[y.principal] })
	b.Pool.Add(u.principal, -u.bytes)
	b.oversized = u
	b.admit(now, u)
	b.admitWaiters(now)
}

// SlowHolders returns the clients to close, because their slow uploads keep others waiting. That includes a principal's
// backlog, which holds memory too, and might otherwise be found slow only one upload at a time.
func (b *ReceiveBudget) SlowHolders(now event.Time) (slow []Client) {
	if len(b.queue) > 0 && now-b.queue[0].since >= starvedAfter {
		b.Pool.RecordShortage(b.queue[0].principal)
	}
	if mutant.Enabled(mutant.SlowUploadKept) {
		for _, u := range b.queue {
			if now-u.since >= backlogTimeout {
				slow = append(slow, u.Client)
			}
		}
		return slow
	}
	for _, u := range b.holders {
		switch uploaded, complete := u.Client.Uploaded(); {
		case u.wanted > u.bytes:
			if now-u.since >= backlogTimeout && b.waiting[u.principal] > 1 {
				slow = append(slow, u.Client)
			}
		case complete:
			u.startWindow(now)
		case now-u.since >= SlowWindow:
			if uploaded-u.uploaded < u.bytes/slowFraction && b.blocksWaiter(u) {
				slow = append(slow, u.Client)
			}
			u.startWindow(now)
		}
	}
	return slow
}

// blocksWaiter reports whether a waiter has a claim to u's memory. A principal that waits for its own share has none to
// that of a principal that holds less.
func (b *ReceiveBudget) blocksWaiter(u *Upload) bool {
	return slices.ContainsFunc(b.queue, func(waiter *Upload) bool {
		return u == b.oversized || b.Pool.Held(waiter.principal) <= b.Pool.Held(u.principal)
	})
}
