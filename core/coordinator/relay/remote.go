package relay

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// linkKey identifies the traffic of one kind to one broker.
type linkKey struct {
	node    event.NodeID
	share   bool // ShareOps, as opposed to the requests of transactions
	appends bool // markers or dead letters
}

// link sends the requests of one linkKey in batches, each of which is one RelayTxn or RelayShare.
type link struct {
	key      linkKey
	queue    []request
	inFlight int // batches
}

// sentBatch is a batch in flight.
type sentBatch struct {
	link     *link
	requests []request // nil if they have failed already
}

// source identifies a relay on another broker.
type source struct {
	node   event.NodeID
	worker uint8
}

const (
	// maxBatch limits the requests in one batch.
	maxBatch = 512
	// window is the number of batches that all workers together may have in flight on one connection.
	window = 32
)

// HasRequests reports whether requests are waiting for the end of the turn.
func (r *Relay) HasRequests() bool { return len(r.ready) > 0 }

func linkKeyOf(node event.NodeID, body event.Rejectable) linkKey {
	switch body := body.(type) {
	case *event.ShareOp:
		return linkKey{node: node, share: true, appends: body.Kind == event.ShareAppend}
	case *event.WriteMarker:
		return linkKey{node: node, appends: true}
	default:
		return linkKey{node: node}
	}
}

// enqueue queues req for another broker, or fails it if too many are queued.
func (r *Relay) enqueue(node event.NodeID, req request) {
	key := linkKeyOf(node, req.body)
	l := r.links[key]
	if l == nil {
		l = &link{key: key}
		r.links[key] = l
	}
	if len(l.queue) >= maxPending {
		req.fail()
		return
	}

	l.queue = append(l.queue, req)
	if len(l.queue) == 1 { // Otherwise the link is ready already, or becomes so with its next response.
		r.ready = append(r.ready, l)
	}
}

// flush sends the queued requests of the ready links, as far as their windows allow.
func (r *Relay) flush() {
	maxInFlight := max(window/r.cfg.Shards, 1)
	for _, l := range r.ready {
		for len(l.queue) > 0 && l.inFlight < maxInFlight {
			batch := l.takeBatch()
			r.send(l, batch)
		}
	}
	r.ready = r.ready[:0]
}

// takeBatch removes the requests of the next batch from the queue.
func (l *link) takeBatch() []request {
	n := min(len(l.queue), maxBatch)
	if l.key.share && l.key.appends {
		n = 1 // Each append of dead letters may be as large as a record batch can be.
	}
	batch := l.queue[:n]
	l.queue = l.queue[n:]
	return batch
}

func (r *Relay) send(l *link, batch []request) {
	self, peer := r.image.Broker(r.cfg.Node), r.image.Broker(l.key.node)
	if self == nil || peer == nil {
		failAll(batch)
		return
	}

	l.inFlight++
	sent := &sentBatch{l, batch}
	r.sent = append(r.sent, sent)
	id := r.calls.Expect(func(reply event.Body) { r.onResponse(sent, reply) })
	var body event.Body
	if l.key.share {
		body = newRelayShare(self.Node, batch)
	} else {
		body = r.newRelayTxn(self, id, batch)
	}
	r.out.SendRequest(l.key.node, r.address(peer), uint64(id), body)
}

// address returns the address that fetches and probes use for peer too.
func (r *Relay) address(peer *metadata.Broker) string {
	for _, v := range r.cfg.Configured {
		if v.Node == peer.Node && v.Address != "" {
			return v.Address
		}
	}
	return peer.PeerAddress()
}

// newRelayTxn returns the request for a batch. The numbers of request IDs increase, so they also order markers (RL-2).
func (r *Relay) newRelayTxn(self *metadata.Broker, id event.IOID, batch []request) *event.RelayTxn {
	relayed := &event.RelayTxn{Origin: event.RelayOrigin{
		Node: self.Node, BrokerEpoch: self.Epoch, Worker: r.cfg.Worker, Sequence: int64(id.Ordinal()),
	}}
	for _, req := range batch {
		switch body := req.body.(type) {
		case *event.WriteMarker:
			relayed.Markers = append(relayed.Markers, *body)
		case *event.QueryTxn:
			relayed.Queries = append(relayed.Queries, *body)
		case *event.VerifyTxn:
			relayed.Verify = append(relayed.Verify, *body)
		}
	}
	return relayed
}

func failAll(requests []request) {
	for _, req := range requests {
		req.fail()
	}
}

// abandonFenced fails the requests for fenced brokers, as a failed connection would. Their partitions have new leaders,
// and a broker that is cut off or paused may take seconds to respond.
func (r *Relay) abandonFenced(previous *metadata.Image) {
	newlyFenced := func(l *link) bool {
		before, now := previous.Broker(l.key.node), r.image.Broker(l.key.node)
		return before != nil && !before.Fenced && now != nil && now.Fenced
	}
	for _, l := range r.ready { // These requests have arrived earlier in this turn.
		if newlyFenced(l) {
			failAll(l.queue)
			l.queue = nil
		}
	}
	for _, sent := range r.sent {
		if !newlyFenced(sent.link) {
			continue
		}
		failAll(sent.requests)
		sent.requests = nil
		failAll(sent.link.queue)
		sent.link.queue = nil
	}
}

// onResponse ends the requests of a batch. reply is nil if the connection has failed, and otherwise has one result for
// each of them.
func (r *Relay) onResponse(sent *sentBatch, reply event.Body) {
	l, batch := sent.link, sent.requests
	r.sent = slices.DeleteFunc(r.sent, func(other *sentBatch) bool { return other == sent })
	l.inFlight--
	if reply == nil {
		// The queued requests fail too, because their partitions may have new leaders by now.
		failAll(batch)
		failAll(l.queue)
		l.queue = nil
		return
	}

	queries := 0
	for i, req := range batch {
		switch req.body.(type) {
		case *event.ShareOp:
			req.done(&reply.(*event.RelayShareReply).Results[i])
		case *event.QueryTxn:
			req.done(&reply.(*event.RelayTxnReply).Statuses[queries])
			queries++
		default:
			req.done(&reply.(*event.RelayTxnReply).Results[i-queries])
		}
	}
	if len(l.queue) > 0 {
		r.ready = append(r.ready, l)
	}
}

// serveRelayTxn serves another broker's relay. It responds once every request has its result.
func (r *Relay) serveRelayTxn(id event.RequestID, batch *event.RelayTxn) {
	reply := &event.RelayTxnReply{
		Results:  make([]event.TxnResult, len(batch.Verify)+len(batch.Markers)),
		Statuses: make([]event.TxnStatus, len(batch.Queries)),
	}
	remaining := len(reply.Results) + len(reply.Statuses)
	if remaining == 0 {
		r.out.Reply(id, reply)
		return
	}
	newRequest := func(index int, body event.Rejectable) request {
		return request{body, func(result event.Body) {
			if status, ok := result.(*event.TxnStatus); ok {
				reply.Statuses[index] = *status
			} else {
				reply.Results[index] = *result.(*event.TxnResult)
			}
			remaining--
			if remaining == 0 {
				r.out.Reply(id, reply)
			}
		}}
	}

	for i := range batch.Verify {
		r.route(newRequest(i, &batch.Verify[i]), thisBroker)
	}
	for i := range batch.Queries {
		r.route(newRequest(i, &batch.Queries[i]), thisBroker)
	}
	if len(batch.Markers) == 0 {
		return
	}

	inOrder := r.isNewest(batch.Origin)
	if inOrder {
		r.latest[source{batch.Origin.Node, batch.Origin.Worker}] = batch.Origin
	}
	for i := range batch.Markers {
		req := newRequest(len(batch.Verify)+i, &batch.Markers[i])
		if inOrder {
			r.route(req, thisBroker)
		} else {
			req.fail()
		}
	}
}

// isNewest reports whether markers come from a known broker, and no later request of the same relay has overtaken them
// on a newer connection (RL-2).
func (r *Relay) isNewest(origin event.RelayOrigin) bool {
	if r.image == nil || r.image.Broker(origin.Node) == nil {
		return false
	}
	if mutant.Enabled(mutant.TxnMarkerUnfenced) {
		return true
	}
	last := r.latest[source{origin.Node, origin.Worker}]
	order := cmp.Or(cmp.Compare(origin.BrokerEpoch, last.BrokerEpoch), cmp.Compare(origin.Sequence, last.Sequence))
	return order > 0
}
