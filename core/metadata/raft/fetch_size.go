package raft

import "github.com/highwater-log/highwater/core/event"

// maxHalvings bounds fetchSize.halvings, so that a response of 1 MiB shrinks to no less than 16 KiB.
const maxHalvings = 6

// fetchSize adapts the size of responses to the link from the leader. If one takes longer than the retry interval, the
// duplicate responses to the retries delay each one more than the last, until the follower makes no progress.
// It outlives a change of role, which one slow response can cause.
type fetchSize struct {
	halvings    int
	requestedAt event.Time // of the first request for the awaited records or snapshot piece
	slack       event.Time // by how much the responses of this size have preceded their retries, in total
}

func (s *fetchSize) onOverdue() {
	s.halvings = min(s.halvings+1, maxHalvings)
	s.slack = 0
}

// onResponse doubles the size if a response of that size would still have arrived within the retry interval.
// It also does so after several slower responses that needed no retry, since their delay may be the round trip time.
func (s *fetchSize) onResponse(now, retry event.Time) {
	s.slack += max(s.requestedAt+retry-now, 0)
	if s.slack > retry/2 {
		s.halvings = max(s.halvings-1, 0)
		s.slack = 0
	}
}

// pieceBytes returns the limit of a FetchSnapshot request.
func (r *Raft) pieceBytes() int32 { return max(r.cfg.SnapshotPiece>>r.fetchSize.halvings, 1) }

// recordBytes returns the limit of a Fetch request, or 0 to leave it to the leader.
func (r *Raft) recordBytes() int32 {
	if r.fetchSize.halvings == 0 {
		return 0
	}
	return r.pieceBytes()
}

// awaitsResponse reports whether the follower waits for the leader, and not for its own disk.
func (r *Raft) awaitsResponse() bool { return r.fetchInFlight && r.download.next <= r.download.stored }
