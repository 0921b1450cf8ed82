package metrics

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/core/event"
)

// peers counts inter-broker requests.
type peers struct {
	Stripe                       // incoming requests
	errorCounts                  // errors in the responses to them; not exposed
	completed   [3]atomic.Uint64 // outgoing requests, by outcome
}

// outcomes are the label values for completed outgoing requests.
var outcomes = [...]string{"ok", "unsent", "lost"}

// PeerRequestCompleted counts a request to another broker. StatusOK means that it got a response, and StatusNotFound
// that it was never sent. With any other status it may or may not have arrived.
func (b *Broker) PeerRequestCompleted(status event.Status) {
	switch status {
	case event.StatusOK:
		b.peers.completed[0].Add(1)
	case event.StatusNotFound:
		b.peers.completed[1].Add(1)
	default:
		b.peers.completed[2].Add(1)
	}
}

// PeerStripe returns the counters for connections from other brokers, which are excluded from client metrics.
func (b *Broker) PeerStripe() *Stripe { return &b.peers.Stripe }

func (p *peers) collect(to chan<- prometheus.Metric) {
	var t total
	for i := range p.requests {
		t.add(&p.requests[i])
	}
	counter(to, peerRequests, t.count())
	for i := range p.completed {
		counter(to, peerRequestsCompleted, p.completed[i].Load(), outcomes[i])
	}
}
