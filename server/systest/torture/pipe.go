package torture

import (
	"context"
	"net"
	"sync"
	"time"
)

// pipe holds the fault state of one direction between two brokers.
type pipe struct {
	mu      sync.Mutex
	held    bool          // delivery is stalled
	latency time.Duration // added to every packet
	changed chan struct{} // closed when either changes
}

func (pp *pipe) set(held bool, latency time.Duration) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	pp.held, pp.latency = held, latency
	close(pp.changed)
	pp.changed = make(chan struct{})
}

func (pp *pipe) state() (held bool, latency time.Duration, changed <-chan struct{}) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	return pp.held, pp.latency, pp.changed
}

// await blocks until data sent at the given time may be delivered. It returns false if the connection closes first.
func (pp *pipe) await(open context.Context, sent time.Time) bool {
	for {
		held, latency, changed := pp.state()
		left := latency - time.Since(sent)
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

// packet is data in transit. An empty packet means that the sender closed the connection.
type packet struct {
	bytes []byte
	sent  time.Time
}

// maxPacketsInFlight acts as the TCP window: beyond it, the sender blocks.
const maxPacketsInFlight = 256

// forward copies data between two sockets, applying the faults of the pipe and of firewall. It calls end when either
// socket closes.
func (pp *pipe) forward(open context.Context, end context.CancelFunc, from, to net.Conn, firewall *pipe) {
	packets := make(chan packet, maxPacketsInFlight)
	var reading sync.WaitGroup
	defer reading.Wait()
	defer end()
	reading.Go(func() {
		for ended := false; !ended; {
			p := packet{bytes: make([]byte, 16<<10)}
			n, err := from.Read(p.bytes)
			p.bytes, p.sent, ended = p.bytes[:n], time.Now(), err != nil
			select {
			case packets <- p:
			case <-open.Done():
				return
			}
			if ended && n > 0 {
				ended = false // the close follows in a separate packet
			}
		}
	})
	for {
		select {
		case p := <-packets:
			if !pp.await(open, p.sent) || !firewall.await(open, p.sent) || len(p.bytes) == 0 {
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
