package torture

import (
	"context"
	"net"
	"sync"
	"time"
)

// road carries what one broker sends to another one.
type road struct {
	mu      sync.Mutex
	held    bool          // nothing arrives
	late    time.Duration // how long everything takes
	changed chan struct{} // closed when either changes
}

func (r *road) become(held bool, late time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.held, r.late = held, late
	close(r.changed)
	r.changed = make(chan struct{})
}

func (r *road) look() (held bool, late time.Duration, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.held, r.late, r.changed
}

// await waits until what was sent at a moment arrives. It reports false where the connection ends before.
func (r *road) await(open context.Context, sent time.Time) bool {
	for {
		held, late, changed := r.look()
		left := late - time.Since(sent)
		if !held && left <= 0 {
			return open.Err() == nil
		}
		var due <-chan time.Time
		if !held {
			due = time.After(left)
		}
		select {
		case <-due:
		case <-changed:
		case <-open.Done():
			return false
		}
	}
}

// parcel is some bytes on their way. None: the sender has closed the connection, which arrives like everything else.
type parcel struct {
	bytes []byte
	sent  time.Time
}

// underWay is how many parcels a connection has on its way. Beyond that the sender waits, as for a window that is full.
const underWay = 256

// carry brings what comes from one socket to the other, until the connection ends, and ends it where one of the sockets does.
func (r *road) carry(open context.Context, end context.CancelFunc, from, to net.Conn) {
	parcels := make(chan parcel, underWay)
	var reading sync.WaitGroup
	defer reading.Wait()
	defer end()
	reading.Go(func() {
		for ended := false; !ended; {
			p := parcel{bytes: make([]byte, 16<<10)}
			n, err := from.Read(p.bytes)
			p.bytes, p.sent, ended = p.bytes[:n], time.Now(), err != nil
			select {
			case parcels <- p:
			case <-open.Done():
				return
			}
			if ended && n > 0 {
				ended = false // its end follows, in a parcel of its own
			}
		}
	})
	for {
		select {
		case p := <-parcels:
			if !r.await(open, p.sent) || len(p.bytes) == 0 {
				return
			}
			if _, err := to.Write(p.bytes); err != nil {
				return
			}
		case <-open.Done():
			return
		}
	}
}
