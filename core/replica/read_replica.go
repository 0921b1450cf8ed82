package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// IsReadReplica reports whether the leader may redirect a consumer at offset to follower n (KIP-392). An ISR member
// has all committed records, even if its high watermark lags. A follower that is about to leave the ISR, or whose log
// starts after offset, does not qualify.
func (r *Replica) IsReadReplica(now event.Time, n event.NodeID, offset int64) bool {
	p := r.peer(n)
	return r.role == Leader && p != nil && p.matched && slices.Contains(r.assignment.ISR, n) &&
		(!r.pendingISR.inFlight || r.pendingISR.has(n)) &&
		now < r.shrinkISRDeadline(p) && p.logStart <= offset && offset <= min(r.hw, p.flushed)
}

// InSync reports whether this replica is in the ISR of its current assignment.
func (r *Replica) InSync() bool { return slices.Contains(r.assignment.ISR, r.cfg.Self) }
