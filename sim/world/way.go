package world

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// way is how a process asks another broker on one lane: net/peer's line, on a simulated connection where server/peers has a socket.
type way struct {
	n       *node
	index   int // among the node's
	to      event.NodeID
	address string
	lane    peer.Lane
	line    *peer.Line
	link    *link  // nil while there is none
	attempt uint64 // the latest one: the one that counts
	dialing bool
	due     event.Time // of the earliest look in the queue; event.Never for none
	travel  fault.Rand // of dials
}

// goneAfter is when the kernel of who asks ends a connection on which nothing is acknowledged any more (server/peers): a second later at most.
const goneAfter = 2 * event.Second

// ask sends a question of this node's broker on its way.
func (n *node) ask(e *event.Effect) {
	w := n.wayTo(e.Peer, peer.LaneOf(e.Body))
	if w.address != e.Text {
		w.line.Close(n.now()) // the peer has moved
		w.address = e.Text
	}
	w.line.Ask(n.now(), e.RequestID, api.Ask(e.RequestID, e.Body))
	w.look()
}

// wayTo finds a way, or makes it.
func (n *node) wayTo(to event.NodeID, lane peer.Lane) *way {
	for _, w := range n.ways {
		if w.to == to && w.lane == lane {
			return w
		}
	}
	limits := peer.Limits{Timeout: lane.Timeout()}
	if lane.Passing() {
		limits.Memory = used{}
	}
	w := &way{
		n: n, index: len(n.ways), to: to, lane: lane, due: event.Never,
		line:   peer.New(to, limits),
		travel: fault.NewRand(n.w.plan.Header.Seed, fault.StreamPeers, rand.Mix3(uint64(n.id)<<32|uint64(n.life), uint64(to), uint64(lane))),
	}
	n.ways = append(n.ways, w)
	return w
}

// used is memory that somebody else writes to once it is given back.
type used struct{}

func (used) Take(size int) []byte { return make([]byte, size) }

func (used) Give(b []byte) { fill(b) }

// look does what the line wants, tells the broker what has ended, and sees to it that the line learns of the time.
func (w *way) look() {
	n := w.n
	silent := w.line.Tick(n.now()) && w.lane.Prompt()
	w.follow()
	if silent {
		for _, other := range n.ways {
			if other.to == w.to && other != w {
				n.w.hit("world/peer-forsaken")
				other.line.Close(n.now())
				other.follow()
			}
		}
	}
}

// follow is look without the time.
func (w *way) follow() {
	n := w.n
	wants := w.line.Wants()
	if wants.HangUp {
		w.hangUp()
	}
	if wants.Dial {
		w.attempt++
		w.dialing = true
		w.schedule(dueReach, n.w.now+w.dialTime(), nil)
	}
	if len(wants.Send) > 0 && w.link != nil {
		w.link.wire.Send(netsim.ToNode, n.w.now, wants.Send)
		n.w.watchLink(w.link)
	}
	for _, ev := range w.line.Answered() {
		n.workers[broker.WorkerOf(ev.RequestID.Asker())].push(ev)
	}
	if d := w.line.NextDeadline(); d != event.Never {
		if at := max(n.w.now+event.Microsecond, n.clock.when(d)); at < w.due {
			w.due = at
			w.schedule(dueLook, at, nil)
		}
	}
}

// schedule puts something about the way into the queue; it counts for this attempt only.
func (w *way) schedule(k kind, at event.Time, l *link) {
	w.n.w.due(item{at: at, kind: k, a: uint64(w.n.life), b: uint64(w.index)<<32 | w.attempt, node: w.n, link: l})
}

// wayDue is something due about a way of n.
func (n *node) wayDue(x *item) {
	w, attempt := n.ways[x.b>>32], x.b&(1<<32-1)
	if n.w.now < n.asleep {
		y := *x
		if y.at = n.asleep; x.kind == dueLook && x.at == w.due {
			w.due = y.at
		}
		n.w.due(y)
		return
	}
	switch {
	case x.kind == dueLook:
		if x.at == w.due {
			w.due = event.Never
			w.look()
		}
	case attempt != w.attempt:
	case x.kind == dueReach:
		w.reaches()
	case x.kind == dueReached:
		w.reached(x.link)
	case x.kind == dueGone && w.link == x.link && w.link != nil && w.deaf():
		w.hangUp()
		w.line.Ended(n.now(), "nothing is acknowledged any more")
		w.look()
	}
}

func (w *way) dialTime() event.Time {
	net := &w.n.w.between
	return net.Delay.Min + event.Time(w.travel.At(w.attempt)%uint64(net.Delay.Tail+1))
}

// reaches is a connection attempt reaching the other broker, if anything gets there and back.
func (w *way) reaches() {
	world, to := w.n.w, w.n.w.at(w.address)
	if to != nil && (world.cut(w.n, to) || world.cut(to, w.n)) {
		return
	}
	var l *link
	if to != nil && to.listens() {
		l = to.acceptBroker(w)
	}
	w.schedule(dueReached, world.now+w.dialTime(), l)
}

// reached is the answer to a connection attempt reaching who made it.
func (w *way) reached(l *link) {
	if !w.dialing {
		if l != nil {
			l.wire.Close(netsim.ToNode, w.n.w.now)
			w.n.w.watchLink(l)
		}
		return
	}
	w.dialing = false
	if l == nil {
		w.line.Ended(w.n.now(), "refused")
	} else {
		w.link = l
		if w.line.Connected(); w.deaf() { // who took it has gone meanwhile
			w.mute()
		}
	}
	w.look()
	if l != nil {
		w.n.w.watchLink(l)
	}
}

// hangUp closes this end of the connection, or gives up the attempt to make one.
func (w *way) hangUp() {
	w.dialing = false
	if l := w.link; l != nil {
		w.link = nil
		l.wire.Close(netsim.ToNode, w.n.w.now)
		w.n.w.watchLink(l)
	}
}

// end is the end of the process that asks: a power cut tells nobody, or the next process there does.
func (w *way) end(draw uint64, powerCut bool) {
	l := w.link
	if w.link = nil; l == nil {
		return
	}
	switch {
	case !powerCut:
		l.wire.Close(netsim.ToNode, w.n.w.now)
	case draw%2 == 0:
		l.wire.Reset(w.n.w.now)
	}
	w.n.w.watchLink(l)
}

// deaf reports whether nothing is acknowledged on the connection.
func (w *way) deaf() bool {
	l := w.link
	return !l.open || w.n.w.cut(w.n, l.node) || w.n.w.cut(l.node, w.n)
}

// mute has the kernel notice in time that nothing is acknowledged.
func (w *way) mute() {
	w.schedule(dueGone, w.n.w.now+goneAfter+event.Time(w.travel.At(1<<32|w.attempt)%uint64(event.Second)), w.link)
}

// number is that of the node, apart from those of clients.
func (w *way) number() int { return brokers + w.n.id }

// brokers is the number from which on callers are brokers.
const brokers = 100

func (w *way) deafUntil() event.Time { return w.n.asleep }

func (w *way) has(l *link) bool { return w.link == l }

func (w *way) received(_ *link, p []byte, end netsim.End) {
	if len(p) > 0 {
		w.line.Received(w.n.now(), p)
	}
	if end != netsim.Open {
		w.link = nil
		w.line.Ended(w.n.now(), "it was closed")
	}
	w.look()
}
