package raft

import "github.com/highwater-log/highwater/core/fetchsize"

// newFetchSize returns the limit on responses from the leader. If one takes longer than the retry interval, the
// duplicate responses to the retries delay each one more than the last, until the follower makes no progress.
// The limit outlives a change of role, which one slow response can cause.
func newFetchSize(piece int32) fetchsize.Limit { return fetchsize.New(max(piece/64, 1), piece) }

// recordBytes returns the limit of a Fetch request, or 0 to leave it to the leader.
func (r *Raft) recordBytes() int32 {
	if !r.fetchSize.IsReduced() {
		return 0
	}
	return r.fetchSize.Bytes()
}

// awaitsResponse reports whether the follower waits for the leader, and not for its own disk.
func (r *Raft) awaitsResponse() bool { return r.fetchInFlight && r.download.next <= r.download.stored }
