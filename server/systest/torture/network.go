package torture

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// Network is a fault-injecting TCP proxy for all inter-broker traffic. Brokers are numbered from 1.
type Network struct {
	t       testing.TB
	pipes   map[[2]int]*pipe
	links   map[[2]int]*link
	running sync.WaitGroup
}

// NewNetwork returns a network without faults. It is closed when the test ends.
func NewNetwork(t testing.TB) *Network {
	n := &Network{t: t, pipes: map[[2]int]*pipe{}, links: map[[2]int]*link{}}
	t.Cleanup(func() {
		for _, l := range n.links {
			_ = l.listener.Close() // best effort
			l.sever()
		}
		n.running.Wait()
	})
	return n
}

// Route implements process.Route. It starts a proxy for connections from broker from to broker to.
func (n *Network) Route(from, to int, address string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	process.Must(n.t, err)
	l := &link{listener: listener, to: address, forward: n.pipe(from, to), reverse: n.pipe(to, from)}
	l.firewall = &pipe{changed: make(chan struct{})}
	l.restore()
	n.links[[2]int{from, to}] = l
	n.running.Go(func() { l.serve(&n.running) })
	return listener.Addr().String()
}

func (n *Network) pipe(from, to int) *pipe {
	pp := n.pipes[[2]int{from, to}]
	if pp == nil {
		pp = &pipe{changed: make(chan struct{})}
		n.pipes[[2]int{from, to}] = pp
	}
	return pp
}

// Hold stalls all data from one broker to another, regardless of which one dialed. The data arrives after Restore, as
// it would through TCP retransmission.
func (n *Network) Hold(from, to int) { n.pipe(from, to).set(true, 0) }

// Block stalls the connections that one broker opens to another, in both directions, like a firewall rule that drops
// packets. The connections that the other broker opens keep working.
func (n *Network) Block(from, to int) { n.links[[2]int{from, to}].firewall.set(true, 0) }

// Delay adds latency to all data from one broker to another.
func (n *Network) Delay(from, to int, latency time.Duration) { n.pipe(from, to).set(false, latency) }

// Cut closes all connections between two brokers and resets new ones until Restore.
func (n *Network) Cut(a, b int) {
	n.links[[2]int{a, b}].sever()
	n.links[[2]int{b, a}].sever()
}

// Restore clears all network faults.
func (n *Network) Restore() {
	for _, l := range n.links {
		l.restore()
		l.firewall.set(false, 0)
	}
	for _, r := range n.pipes {
		r.set(false, 0)
	}
}

// link proxies the connections that one broker opens to another.
type link struct {
	listener         net.Listener
	to               string
	forward, reverse *pipe
	firewall         *pipe // applies to both directions of this link alone

	mu  sync.Mutex
	up  context.Context // cancelled when the link is severed, which closes its connections
	end context.CancelFunc
}

func (l *link) restore() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.up == nil || l.up.Err() != nil {
		l.up, l.end = context.WithCancel(context.Background())
	}
}

func (l *link) sever() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end()
}

// serve accepts connections until the listener is closed.
func (l *link) serve(running *sync.WaitGroup) {
	for {
		near, err := l.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(10 * time.Millisecond) // out of descriptors, or the peer aborted
			continue
		}
		running.Go(func() { l.connect(near) })
	}
}

// connect proxies near to the target broker until either side closes or the link is severed.
func (l *link) connect(near net.Conn) {
	l.mu.Lock()
	up := l.up
	l.mu.Unlock()
	far, err := (&net.Dialer{Timeout: time.Second}).DialContext(up, "tcp", l.to)
	if err != nil {
		_ = near.(*net.TCPConn).SetLinger(0) // send a reset, as for a dead broker
		_ = near.Close()
		return
	}
	open, end := context.WithCancel(up)
	context.AfterFunc(open, func() {
		_ = near.Close() // either may already be closed
		_ = far.Close()
	})
	var both sync.WaitGroup
	both.Go(func() { l.forward.forward(open, end, near, far, l.firewall) })
	both.Go(func() { l.reverse.forward(open, end, far, near, l.firewall) })
	both.Wait()
}
