package node

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/metrics"
)

// A listing is a response without records. A request of a few bytes can list every partition, config or offset, so the
// listings that wait for their clients share a pool. A reply cannot wait for room, because it already takes memory. If
// it does not fit, the broker drops it and closes the connection, and the client sends the request again.
const (
	// unreservedListingBytes is what a connection may hold without using the pool, so that small responses always pass.
	unreservedListingBytes = 64 << 10
	// smallListingBytes is the size up to which a reply is counted only once it is encoded.
	smallListingBytes = 2 << 10
	// listingCopies stands for a reply and its encoding, which are briefly in memory together.
	listingCopies = 2
)

// listings is the memory of one connection's listings, in bytes. The connection's mu guards it.
type listings struct {
	unencoded int64 // estimated
	encoded   int64 // not yet written
	reserved  int64 // in the server's pool
}

// admitListing counts a reply that the core has just made, and returns its charge. It returns false if the reply must
// be dropped.
func (g *connGroup) admitListing(id event.ConnID, body event.Body) (charge int64, ok bool) {
	size := api.ListingSize(body)
	if size <= smallListingBytes {
		return 0, true
	}
	c := g.get(id)
	if c == nil || c.broker {
		return 0, true
	}
	c.mu.Lock()
	c.listings.unencoded += listingCopies * size
	ok = c.reserveListings()
	c.mu.Unlock()
	if !ok {
		c.closeForListings()
	}
	return listingCopies * size, ok
}

// countEncoded replaces the charge of a reply by its encoded size. The caller holds mu.
func (l *listings) countEncoded(r *reply) {
	l.unencoded -= r.listing
	if !api.CarriesRecords(r.body) {
		for _, b := range r.bufs {
			l.encoded += int64(len(b))
		}
	}
}

// reserveListings adjusts the connection's part of the pool to what it holds. It returns false if that does not fit, or
// if the connection has closed. The caller holds mu.
func (c *connection) reserveListings() bool {
	l, pool := &c.listings, &c.server.listingBudget
	needed := max(l.unencoded+l.encoded-unreservedListingBytes, 0)
	if c.closed || c.broker {
		needed = 0
	}
	switch {
	case needed < l.reserved:
		pool.release(c.Principal(), l.reserved-needed)
	case needed > l.reserved && !pool.tryReserve(c.Principal(), needed-l.reserved):
		c.server.listingRefused.Store(true)
		return false
	}
	l.reserved = needed
	return !c.closed
}

func (c *connection) closeForListings() {
	c.close(metrics.SlowReader, "no memory for a large response, because earlier ones have not been read: "+
		"request less at a time, or raise "+config.MemoryMax)
}
