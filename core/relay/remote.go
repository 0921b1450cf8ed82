package relay

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// request is a VerifyTxn, WriteMarker or ShareOp in progress.
type request struct {
	body event.Rejectable
	done callback
}

type linkKey struct {
	node    event.NodeID
	share   bool
	appends bool // markers or dead letters
}

// link is the traffic of one kind to one broker.
type link struct {
	linkKey
	queue    []request
	inFlight int
}

// flight is a RelayTxn or RelayShare that awaits its response.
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
	// maxBatch limits the items of one flight.
	maxBatch = 512
	// window is the number of requests that all workers together may have in flight on one connection.
	window = 32
)

// HasRequests reports whether requests are waiting for the end of the turn.
func (r *Relay) HasRequests() bool { return len(r.ready) > 0 }

func (r *Relay) enqueue(node event.NodeID, req request) {
	key := linkKey{node: node}
	_, key.appends = req.body.(*event.WriteMarker)
	if op, ok := req.body.(*event.ShareOp); ok {
		key.share, key.appends = true, op.Kind == event.ShareAppend
	}
	l := r.links[key]
	if l == nil {
		l = &link{linkKey: key}
		r.links[key] = l
	}
	if len(l.queue) >= maxPending {
		req.done(unreachable(req.body))
		return
	}
	l.queue = append(l.queue, req)
	if len(l.queue) == 1 {
		r.ready = append(r.ready, l)
	}
}

func (r *Relay) flush() {
	for _, l := range r.ready {
		for len(l.queue) > 0 && l.inFlight < max(window/r.cfg.Shards, 1) {
			n := min(len(l.queue), maxBatch)
			if l.share && l.appends {
				n = 1 // each may be as large as a batch can be
			}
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
	l.inFlight++
	r.inFlight[id] = flight{l, requests}
	if l.share {
		m := &event.RelayShare{From: self.Node}
		for _, req := range requests {
			m.Ops = append(m.Ops, *req.body.(*event.ShareOp))
		}
		r.out.SendRequest(l.node, peer.PeerAddress(), id, m)
		return
	}
	m := &event.RelayTxn{Origin: event.RelayOrigin{
		Node: self.Node, BrokerEpoch: self.Epoch, Worker: r.cfg.Worker, Sequence: int64(r.lastID),
	}}
	for _, req := range requests {
		if l.appends {
			m.Markers = append(m.Markers, *req.body.(*event.WriteMarker))
		} else {
			m.Verify = append(m.Verify, *req.body.(*event.VerifyTxn))
		}
	}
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
	if ev.Body == nil { // the queued requests may have a new leader by now
		fail(slices.Concat(f.requests, f.link.queue))
		f.link.queue = nil
		return
	}
	for i, req := range f.requests {
		if f.link.share {
			req.done(&ev.Body.(*event.RelayShareReply).Results[i])
		} else {
			req.done(&ev.Body.(*event.RelayTxnReply).Results[i])
		}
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
		return func(res event.Body) {
			reply.Results[i] = *res.(*event.TxnResult)
			remaining--
			if remaining == 0 {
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
