package torture

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"
)

// Network is what lies between the brokers of a cluster: every byte that one of them sends to another goes through it. Brokers count from 1.
type Network struct {
	t       testing.TB
	roads   map[[2]int]*road
	links   map[[2]int]*link
	running sync.WaitGroup
}

// NewNetwork is a network that carries everything at once. It ends with the test.
func NewNetwork(t testing.TB) *Network {
	n := &Network{t: t, roads: map[[2]int]*road{}, links: map[[2]int]*link{}}
	t.Cleanup(func() {
		for _, l := range n.links {
			_ = l.listener.Close() // nobody listens any more
			l.sever()
		}
		n.running.Wait()
	})
	return n
}

// Way is a process.Way: it gives broker from an address of its own for broker to.
func (n *Network) Way(from, to int, address string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		n.t.Fatal(err)
	}
	l := &link{listener: listener, to: address, there: n.road(from, to), back: n.road(to, from)}
	l.mend()
	n.links[[2]int{from, to}] = l
	n.running.Go(func() { l.serve(&n.running) })
	return listener.Addr().String()
}

func (n *Network) road(from, to int) *road {
	r := n.roads[[2]int{from, to}]
	if r == nil {
		r = &road{changed: make(chan struct{})}
		n.roads[[2]int{from, to}] = r
	}
	return r
}

// Hold lets nothing arrive that from sends to to, whoever of them made the connection, until the network is mended. Then it arrives: a kernel
// sends again what was lost.
func (n *Network) Hold(from, to int) { n.road(from, to).become(true, 0) }

// Delay lets everything that from sends to to arrive so much later.
func (n *Network) Delay(from, to int, late time.Duration) { n.road(from, to).become(false, late) }

// Cut ends all connections between two brokers, and lets them make no new one until the network is mended.
func (n *Network) Cut(a, b int) {
	n.links[[2]int{a, b}].sever()
	n.links[[2]int{b, a}].sever()
}

// Mend ends everything that was done to the network.
func (n *Network) Mend() {
	for _, l := range n.links {
		l.mend()
	}
	for _, r := range n.roads {
		r.become(false, 0)
	}
}

// link is where one broker finds another one.
type link struct {
	listener    net.Listener
	to          string
	there, back *road

	mu    sync.Mutex
	whole context.Context // over when the link is severed; its connections end with it
	end   context.CancelFunc
}

func (l *link) mend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.whole == nil || l.whole.Err() != nil {
		l.whole, l.end = context.WithCancel(context.Background())
	}
}

func (l *link) sever() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.end()
}

// serve takes connections until the listener is closed.
func (l *link) serve(running *sync.WaitGroup) {
	for {
		near, err := l.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(10 * time.Millisecond) // no descriptors are left, or who came has gone
			continue
		}
		running.Go(func() { l.connect(near) })
	}
}

// connect joins a connection with one to the broker that it is for, until either ends or the link is severed.
func (l *link) connect(near net.Conn) {
	l.mu.Lock()
	whole := l.whole
	l.mu.Unlock()
	far, err := (&net.Dialer{Timeout: time.Second}).DialContext(whole, "tcp", l.to)
	if err != nil {
		_ = near.(*net.TCPConn).SetLinger(0) // a reset, as from the kernel of a broker that is dead
		_ = near.Close()
		return
	}
	open, end := context.WithCancel(whole)
	context.AfterFunc(open, func() {
		_ = near.Close() // either may have ended by itself
		_ = far.Close()
	})
	var both sync.WaitGroup
	both.Go(func() { l.there.carry(open, end, near, far) })
	both.Go(func() { l.back.carry(open, end, far, near) })
	both.Wait()
}
