package peers

import (
	"context"
	"log/slog"
	"sync"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
)

// Config holds the dependencies of Peers.
type Config struct {
	// Now reads the workers' monotonic clock.
	Now func() event.Time
	// Deliver receives each request's response or failure. It must not block, and may call Send.
	Deliver func(event.Event)
	// Memory provides buffers for large responses that the core consumes in one step. The receiver returns the
	// event's Data after that step.
	Memory peer.Memory
	// Recover is deferred by every goroutine to handle panics.
	Recover func()
	Log     *slog.Logger
}

// Peers holds a broker's outgoing connections to other brokers. It is safe for concurrent use.
type Peers struct {
	config  Config
	ctx     context.Context // canceled by Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu          sync.Mutex
	conns       map[connKey]*connection
	closed      bool
	unreachable map[event.NodeID]bool // peers last logged as unreachable
}

type connKey struct {
	peer event.NodeID
	lane peer.Lane
}

// New returns a Peers that connects on first use.
func New(c Config) *Peers {
	ctx, cancel := context.WithCancel(context.Background())
	return &Peers{
		config: c, ctx: ctx, cancel: cancel, conns: make(map[connKey]*connection),
		unreachable: make(map[event.NodeID]bool),
	}
}

// Send executes the OpSendRequest effect e without blocking.
func (p *Peers) Send(e *event.Effect) {
	if w := p.connectionTo(connKey{e.Peer, peer.LaneOf(e.Body)}); w != nil {
		w.push(outgoing{e.Text, api.NewPeerRequest(e.RequestID, e.Body)})
	}
}

// connectionTo returns the connection for key, creating it if needed. It returns nil after Close.
func (p *Peers) connectionTo(key connKey) *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	w := p.conns[key]
	if w == nil {
		w = newConnection(p, key)
		p.conns[key] = w
		p.running.Go(w.run)
	}
	return w
}

// resetOtherLanes fails the requests on a peer's other lanes after one lane timed out (NP-6). It releases mu first,
// because Deliver may call Send.
func (p *Peers) resetOtherLanes(timedOut connKey) {
	var others []*connection
	p.mu.Lock()
	for key, w := range p.conns {
		if key.peer == timedOut.peer && key.lane != timedOut.lane {
			others = append(others, w)
		}
	}
	p.mu.Unlock()
	for _, w := range others {
		w.reset()
	}
}

// Close makes a last attempt to send queued requests, then closes all connections.
func (p *Peers) Close() {
	p.mu.Lock()
	p.closed = true
	for _, w := range p.conns {
		w.close()
	}
	p.mu.Unlock()
	p.cancel()
	p.running.Wait()
}

// logReachability logs when a peer becomes unreachable or reachable again.
func (p *Peers) logReachability(to event.NodeID, address string, ok bool, reason string) {
	p.mu.Lock()
	changed := p.unreachable[to] == ok && !p.closed
	p.unreachable[to] = !ok
	p.mu.Unlock()
	switch {
	case !changed:
	case ok:
		p.config.Log.Info("broker reachable again", "broker", to, "address", address)
	default:
		p.config.Log.Warn("broker unreachable: check that it is running and that its address is correct", "broker", to,
			"address", address, "reason", reason)
	}
}
