package peers

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/certs"
)

// Config holds the dependencies of Peers.
type Config struct {
	// Self is the ID of this broker.
	Self event.NodeID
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
	// TLS enables mutual TLS if it is not nil.
	TLS *certs.Store
}

// Peers holds a broker's outgoing connections to other brokers. It is safe for concurrent use.
type Peers struct {
	config   Config
	ctx      context.Context // canceled by Close
	cancel   context.CancelFunc
	running  sync.WaitGroup
	resolver resolver
	cluster  atomic.Pointer[event.UUID] // nil until SetCluster
	mismatch atomic.Pointer[mismatch]   // the latest; may be nil

	reachability reachability

	mu     sync.Mutex // acquired before the mu of a connection
	conns  map[connKey]*connection
	closed bool
	warned map[event.NodeID]string // the last warning about each peer that has not responded since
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
		warned: make(map[event.NodeID]string), resolver: resolver{lookup: net.DefaultResolver.LookupNetIP},
		reachability: reachability{confirmed: make(map[event.NodeID]bool)},
	}
}

// Send executes the OpSendRequest effect e without blocking.
func (p *Peers) Send(e *event.Effect) {
	request := outgoing{e.Text, api.NewPeerRequest(e.RequestID, e.Body)}
	for taken := false; !taken; { // An idle connection can close between the two calls.
		w := p.connectionTo(connKey{e.Peer, peer.LaneOf(e.Body)})
		if w == nil {
			return
		}
		taken = w.push(request)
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

// resetOtherLanes fails the requests on a peer's other lanes after one lane timed out (NP-6).
func (p *Peers) resetOtherLanes(timedOut connKey) {
	p.reset(func(key connKey) bool { return key.peer == timedOut.peer && key.lane != timedOut.lane })
}

// reset fails the requests on the selected connections. It releases mu first, because Deliver may call Send.
func (p *Peers) reset(selects func(connKey) bool) {
	var selected []*connection
	p.mu.Lock()
	for key, w := range p.conns {
		if selects(key) {
			selected = append(selected, w)
		}
	}
	p.mu.Unlock()
	for _, w := range selected {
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

// Warnings about a peer.
const (
	warnUnreachable = "broker unreachable: check that it is running and that its address is correct"
	warnTimeout     = "broker does not respond: check its load, its disk and the network"
	warnInvalid     = "broker sent an invalid response: check that the address is its inter-broker listener"
	warnWrongBroker = "another broker responds at the address: check controller.quorum.voters and the name servers"
	warnRefused     = "broker closed the connection without accepting it: it may have just stopped. If this " +
		"repeats, check its log, address and release, and whether this broker was unregistered; " +
		api.OlderBrokerRemedy
)

// logFailure logs a warning about a peer, unless it repeats the previous one. A broker that starts also calls the
// addresses that its own ID has had, where it expects no response.
func (p *Peers) logFailure(to event.NodeID, address, warning, reason string) {
	p.mu.Lock()
	changed := p.warned[to] != warning && !p.closed && to != p.config.Self
	p.warned[to] = warning
	p.mu.Unlock()
	if changed {
		p.config.Log.Warn(warning, "broker", to, "address", address, "reason", reason)
	}
}

// logRecovery logs that a peer has responded after a warning. A successful dial is not enough, because the kernel
// accepts connections for a hung process.
func (p *Peers) logRecovery(to event.NodeID, address string) {
	p.mu.Lock()
	_, warned := p.warned[to]
	delete(p.warned, to)
	p.mu.Unlock()
	if warned && to != p.config.Self {
		p.config.Log.Info("broker reachable again", "broker", to, "address", address)
	}
}
