package peers

import (
	"context"
	"log/slog"
	"sync"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
)

// Config is what Peers need of the server that they belong to.
type Config struct {
	// Now is the clock of the cells.
	Now func() event.Time
	// Tell takes the event of a question. It must not wait; it may ask.
	Tell func(event.Event)
	// Memory is for large answers that are done with after one step of the core: who has stepped it gives back the event's Data.
	Memory peer.Memory
	// Guard is deferred by every goroutine.
	Guard func()
	Log   *slog.Logger
}

// Peers are the ways from one broker to all others. Safe for concurrent use.
type Peers struct {
	config  Config
	open    context.Context // over when Close is called
	shut    context.CancelFunc
	running sync.WaitGroup

	mu     sync.Mutex
	ways   map[place]*way
	closed bool
	silent map[event.NodeID]bool // those that were told to be out of reach
}

// place is which way it is.
type place struct {
	peer event.NodeID
	lane peer.Lane
}

// New are no ways yet.
func New(c Config) *Peers {
	open, shut := context.WithCancel(context.Background())
	return &Peers{config: c, open: open, shut: shut, ways: make(map[place]*way), silent: make(map[event.NodeID]bool)}
}

// Ask does what the OpAsk e orders.
func (p *Peers) Ask(e *event.Effect) {
	if w := p.wayTo(place{e.Peer, peer.LaneOf(e.Body)}); w != nil {
		w.push(asked{e.Text, api.Ask(e.RequestID, e.Body)})
	}
}

// wayTo is the way to a place; nil if there are none any more.
func (p *Peers) wayTo(at place) *way {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil
	}
	w := p.ways[at]
	if w == nil {
		w = newWay(p, at)
		p.ways[at] = w
		p.running.Go(w.run)
	}
	return w
}

// forsake gives up what a peer was asked on its other lanes: it keeps silent on this one. Who is told of that may ask at once.
func (p *Peers) forsake(silent place) {
	var others []*way
	p.mu.Lock()
	for at, w := range p.ways {
		if at.peer == silent.peer && at.lane != silent.lane {
			others = append(others, w)
		}
	}
	p.mu.Unlock()
	for _, w := range others {
		w.forsake()
	}
}

// Close ends all ways, behind what was asked before.
func (p *Peers) Close() {
	p.mu.Lock()
	p.closed = true
	for _, w := range p.ways {
		w.close()
	}
	p.mu.Unlock()
	p.shut()
	p.running.Wait()
}

// reached tells people when a peer comes into reach, or gets out of it.
func (p *Peers) reached(to event.NodeID, address string, ok bool, reason string) {
	p.mu.Lock()
	changed := p.silent[to] == ok && !p.closed
	p.silent[to] = !ok
	p.mu.Unlock()
	switch {
	case !changed:
	case ok:
		p.config.Log.Info("broker reached again", "broker", to, "address", address)
	default:
		p.config.Log.Warn("broker out of reach", "broker", to, "address", address, "why", reason)
	}
}
