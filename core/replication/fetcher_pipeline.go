package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/mutant"
)

// pipeline decides how many requests a fetcher has in flight. Each permits one response, so the follower controls the
// flow. The leader counts only the flushed offsets in a request as an acknowledgement.
//
// Over a short round trip there is one request, which follows the flush of the previous response. The records that
// arrive at the leader meanwhile then share a response. A large response is worth an extra request, to overlap the
// network with the disk:
//
//	network   | response 1 | response 2 |   | response 3 |
//	disk                   | flush 1        | flush 2        | flush 3
//
// Over a long round trip there are several, so that the leader can send each record at once.
type pipeline struct {
	path     flow.Path
	inFlight []sentFetch // oldest first
	// depth is event.ReplicaFetch.Depth of the latest request. Twice as many may be in flight, because reports of
	// progress are requests too.
	depth int
	// wanted is the number of requests to keep in flight. It falls to 1 while the partitions are idle. It is at most
	// depth, or each request would make the leader respond to an earlier one, and that response would cause the next.
	wanted  int
	large   bool // the latest response with records was large
	allowed bool // requests may be sent although writes are not durable
}

// sentFetch is a request without a response.
type sentFetch struct {
	seq      uint64
	at       event.Time
	maxBytes int64
}

// pipelineShare is the smallest large response, as a fraction of a journal frame.
const pipelineShare = 16

// reset forgets the requests in flight.
func (pl *pipeline) reset() { *pl = pipeline{path: pl.path, depth: 1, wanted: 1} }

// indexOf returns the index of a request in inFlight, or -1.
func (pl *pipeline) indexOf(seq uint64) int {
	for i := range pl.inFlight {
		if pl.inFlight[i].seq == seq {
			return i
		}
	}
	return -1
}

// onRequest records a request that lets the leader hold depth of them.
func (pl *pipeline) onRequest(sent sentFetch, depth int) {
	pl.inFlight = append(pl.inFlight, sent)
	pl.depth = depth
	limit := depth
	if mutant.Enabled(mutant.FetchesExceedDepth) {
		limit = flow.MaxDepth
	}
	pl.wanted = min(pl.wanted, limit)
	pl.allowed = pl.allowed && len(pl.inFlight) < pl.wanted
}

// onResponse is called before a response with the given bytes of records is applied.
func (pl *pipeline) onResponse(now event.Time, sent sentFetch, m *event.ReplicaFetched, bytes int64, maxFrame int) {
	pl.path.OnResponse(now, now-sent.at-m.Waited, bytes)
	switch {
	case bytes > 0:
		pl.wanted = min(pl.wanted+1, pl.depth)
		pl.large = bytes >= int64(maxFrame/pipelineShare)
		pl.allowed = pl.allowed || pl.large && len(pl.inFlight) < pl.wanted
	case m.Waited >= fetchMaxWait:
		pl.wanted = max(pl.wanted-1, 1)
	}
	if mutant.Enabled(mutant.OneFetchInFlight) {
		pl.wanted = 1
	}
}

func (pl *pipeline) onFlushed() { pl.allowed = pl.large || pl.depth > 1 }

// stop makes the next request wait for a flush.
func (pl *pipeline) stop() {
	pl.large = false
	pl.allowed = false
}
