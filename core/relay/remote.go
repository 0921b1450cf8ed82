package relay

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// request is a VerifyTxn or WriteMarker for another broker.
type request struct {
	body event.Rejectable
	done callback
}

type linkKey struct {
	node    event.NodeID
	markers bool
}

// link is the traffic of one kind to one broker.
type link struct {
	linkKey
	queue    []request
	inFlight int
}

// flight is a RelayTxn that awaits its response.
type flight struct {
	link     *link
	requests []request
}

// source identifies a relay on another broker.
type source struct {
	node   event.NodeID
	worker uint8
}

const (
	// maxBatch limits the items of one RelayTxn.
	maxBatch = 512
	// window is the number of requests that all workers together may have in flight on one connection.
	window = 32
)

// HasRequests reports whether requests are waiting for the end of the turn.
func (r *Relay) HasRequests() bool { return len(r.ready) > 0 }

func (r *Relay) enqueue(node event.NodeID, req request) {
	key := linkKey{node: node}
	_, key.markers = req.body.(*event.WriteMarker)
	l := r.links[key]
	if l == nil {
		l = &link{linkKey: key}
		r.links[key] = l
	}
	if len(l.queue) >= maxPending {
		req.done(unreachable(req.body))
		return
	}
	if l.queue = append(l.queue, req); len(l.queue) == 1 {
		r.ready = append(r.ready, l)
	}
}

func (r *Relay) flush() {
	for _, l := range r.ready {
		for len(l.queue) > 0 && l.inFlight < max(window/r.cfg.Shards, 1) {
			n := min(len(l.queue), maxBatch)
			r.send(l, l.queue[:n])
			l.queue = l.queue[n:]
		}
	}
	r.ready = r.ready[:0]
}

func (r *Relay) send(l *link, requests []request) {
	self, peer := r.image.Broker(r.cfg.Node), r.image.Broker(l.node)
	if self == nil || peer == nil {
		fail(requests)
		return
	}
	id := r.nextID()
	m := &event.RelayTxn{Origin: event.RelayOrigin{
		Node: self.Node, BrokerEpoch: self.Epoch, Worker: r.cfg.Worker, Sequence: int64(r.lastID),
	}}
	for _, req := range requests {
		if l.markers {
			m.Markers = append(m.Markers, *req.body.(*event.WriteMarker))
		} else {
			m.Verify = append(m.Verify, *req.body.(*event.VerifyTxn))
		}
	}
	l.inFlight++
	r.inFlight[id] = flight{l, requests}
	r.out.SendRequest(l.node, peer.PeerAddress(), id, m)
}

func fail(requests []request) {
	for _, req := range requests {
		req.done(unreachable(req.body))
	}
}

func (r *Relay) onResponse(ev *event.Event) {
	f := r.inFlight[ev.RequestID.Seq]
	delete(r.inFlight, ev.RequestID.Seq)
	f.link.inFlight--
	reply, ok := ev.Body.(*event.RelayTxnReply)
	if !ok { // the queued requests may have a new leader by now
		fail(slices.Concat(f.requests, f.link.queue))
		f.link.queue = nil
		return
	}
	for i, req := range f.requests {
		req.done(reply.Results[i])
	}
	if len(f.link.queue) > 0 {
		r.ready = append(r.ready, f.link)
	}
}

// onRequest serves another broker's relay.
func (r *Relay) onRequest(id event.RequestID, m *event.RelayTxn) {
	remaining := len(m.Verify) + len(m.Markers)
	reply := &event.RelayTxnReply{Results: make([]event.TxnResult, remaining)}
	if remaining == 0 {
		r.out.Reply(id, reply)
	}
	result := func(i int) callback {
		return func(res event.TxnResult) {
			reply.Results[i] = res
			if remaining--; remaining == 0 {
				r.out.Reply(id, reply)
			}
		}
	}
	for i := range m.Verify {
		r.route(&m.Verify[i], false, result(i))
	}
	inOrder := len(m.Markers) > 0 && r.advance(m.Origin)
	for i := range m.Markers {
		if done := result(len(m.Verify) + i); inOrder {
			r.route(&m.Markers[i], false, done)
		} else {
			done(unreachable(&m.Markers[i]))
		}
	}
}

// advance records o and returns true, unless a later request of the same relay has arrived on a newer connection.
func (r *Relay) advance(o event.RelayOrigin) bool {
	if r.image == nil || r.image.Broker(o.Node) == nil {
		return false
	}
	if mutant.Enabled(mutant.TxnMarkerUnfenced) {
		return true
	}
	from := source{o.Node, o.Worker}
	last := r.latest[from]
	if cmp.Or(cmp.Compare(o.BrokerEpoch, last.BrokerEpoch), cmp.Compare(o.Sequence, last.Sequence)) <= 0 {
		return false
	}
	r.latest[from] = o
	return true
}
