package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Replicas that are far behind use a separate catch-up fetcher, so that they do not delay commits:
//
//	normal fetcher     [ a few records ][ .. ][ .. ]      small responses, flushed quickly
//	catch-up fetcher   [ Config.CatchUpBytes ] pause [ Config.CatchUpBytes ] pause
//
// The pauses keep all catch-up fetchers together within Config.CatchUpRate. A partition outside the ISR moves to the
// catch-up fetcher when one response carries at least Config.CatchUpBytes for it, and moves back when a response
// carries less than a quarter of that. A throttled replica stays on it until it is in sync.

// chooseFetcher moves p between the normal and the catch-up fetcher, based on the size of the batches just fetched.
func (s *Set) chooseFetcher(p *Partition, batches []record.Batch, out *event.Buf) {
	n := int64(0)
	for _, b := range batches {
		n += int64(len(b))
	}
	threshold := s.cfg.CatchUpBytes
	if p.catchUp {
		threshold /= 4
	}
	catchUp := n >= threshold && threshold > 0 && !p.replica.InSync() || s.throttles.limitsFetching(p)
	if catchUp != p.catchUp {
		p.catchUp = catchUp
		if catchUp {
			out.Hit("shard/copied-in-bulk")
		}
		s.addToFetcher(p)
	}
}
