package metrics

import (
	"sync/atomic"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// numStripes is the number of counter sets. A few are enough to make cache-line contention between connections rare.
const numStripes = 16

// numAPIs is the number of per-API slots. After those of kafka.APIs, one is for Highwater's own operations, and the
// last is for unknown API keys.
const (
	operationIndex = kafka.NumAPIs
	numAPIs        = operationIndex + 2
)

// Stripe holds the counters for a subset of connections. Its methods are safe for concurrent use and do not allocate.
type Stripe struct {
	requests [numAPIs]histogram // latency from complete request to encoded response
	received atomic.Uint64      // bytes from sockets
	sent     atomic.Uint64      // bytes to sockets
	fetched  atomic.Uint64      // bytes of record batches in Fetch responses
	errors   *errorCounts

	_ [64]byte // prevents false sharing with the next stripe
}

// Received counts bytes received from a client.
func (s *Stripe) Received(n int) { s.received.Add(uint64(n)) }

// Sent counts bytes sent to a client.
func (s *Stripe) Sent(n int64) { s.sent.Add(uint64(n)) }

// Served records a completed request's latency and the error codes in its response.
func (s *Stripe) Served(key kafka.Key, took event.Time, reply event.Body) {
	api := apiIndex(key)
	if _, ok := reply.(event.OperationReply); ok && key == kafka.KeyDescribeCluster {
		api = operationIndex
	}
	s.requests[api].observe(took)
	if r, ok := reply.(event.Response); ok {
		r.CountCodes(&s.errors[api])
	}
	if r, ok := reply.(*event.ShareFetchReply); ok {
		s.fetched.Add(uint64(r.Bytes()))
	}
	if r, ok := reply.(*event.FetchReply); ok {
		n := 0
		for i := range r.Partitions {
			n += r.Partitions[i].Bytes()
		}
		if n > 0 {
			s.fetched.Add(uint64(n))
		}
	}
}

// ServedImmediately counts a request that the protocol layer handled without the core.
func (s *Stripe) ServedImmediately(key kafka.Key) { s.requests[apiIndex(key)].observe(0) }

// apiIndex returns the index of key in kafka.APIs, or the slot for unknown keys.
func apiIndex(key kafka.Key) int {
	if key < 0 || int(key) >= len(apiIndexes) {
		return numAPIs - 1
	}
	return int(apiIndexes[key])
}

// apiIndexes is the lookup table of apiIndex.
var apiIndexes = func() (p [128]uint8) {
	for i := range p {
		p[i] = uint8(numAPIs - 1)
	}
	for i, a := range kafka.APIs() {
		p[a.Key] = uint8(i)
	}
	return p
}()
