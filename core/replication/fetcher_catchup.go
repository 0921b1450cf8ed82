package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Replicas that are far behind use a separate catch-up fetcher, so that they do not delay commits:
//
//	normal fetcher     [ a few records ][ .. ][ .. ]      small responses, flushed quickly
//	catch-up fetcher   [ history ] pause [ history ] pause
//
// That is bulk traffic for both brokers, and each limits it to what its own link has left. The leader decides which
// fetcher a partition needs. A throttled replica stays on the catch-up fetcher until it is in sync.

// isBehind reports whether a follower's copy of p from offset on is bulk traffic. It is not if commits wait for it. A
// copy that has become bulk traffic stays so up to the high watermark, because each change costs a round trip.
func (s *Set) isBehind(p *Partition, f *session, offset int64) bool {
	r := p.replica
	if offset >= r.HighWatermark() || s.cfg.CatchUpBytes == 0 || !r.EnoughReplicas() ||
		slices.Contains(r.Assignment().ISR, r.FollowerID(f.node, f.shard)) {
		return false
	}
	if f.catchUp {
		return true
	}
	return p.IsHistory(offset) && p.Log().BytesBetween(offset, r.HighWatermark()) >= s.cfg.CatchUpBytes/16
}

// demotionPauseLags is for how many times Config.Lag a demoted broker does not catch up after it has lost a leadership.
// Producers turn to the new leader only once this broker has received and rejected their requests in flight. Those need
// its slow link, and no commit shows that they wait.
const demotionPauseLags = 3

// keepsCatchingUp reports whether p stays on the catch-up fetcher after an assignment. It does not wait for the pause
// after a demotion if commits need it.
func (s *Set) keepsCatchingUp(p *Partition) bool {
	return p.catchUp && !p.replica.InSync() && (p.replica.EnoughReplicas() || s.now >= s.throttles.pausedUntil)
}

// chooseFetcher moves p to the fetcher that the leader's response asks for.
func (s *Set) chooseFetcher(p *Partition, resp *event.ReplicaResponse, out *event.Buf) {
	catchUp := resp.Behind || s.throttles.limitsFetching(p)
	if catchUp == p.catchUp {
		return
	}
	if catchUp {
		out.Hit("shard/copied-in-bulk")
	}
	s.addToFetcher(p, catchUp)
}
