package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A follower leaves the ISR when that helps a commit, or when it has stopped. If the leader's link or all disks are
// overloaded, every follower lags. Removing them would make the leader reject batches, which their producers would then
// send again.

// maxStallLags is for how many times Config.Lag a lagging follower may advance only in other partitions.
const maxStallLags = 4

// activity is the evidence that a lagging follower still works.
type activity struct {
	flushedAt event.Time // its latest flush in any partition that it fetches together with this one
	flushed   int64      // its flushed offset at the previous call of ObserveFollower
	stalledAt event.Time // the latest of those calls at which it had advanced or did not lag
}

// ObserveFollower records when follower n last reported a flush in any partition that it fetches together with this
// one. Without a call before each ProposeISRChange, a lagging follower counts as stopped.
func (r *Replica) ObserveFollower(now event.Time, n event.NodeID, flushedAt event.Time) {
	p := r.peer(n)
	if p == nil {
		return
	}
	a := &p.activity
	a.flushedAt = max(a.flushedAt, flushedAt)
	if p.flushed != a.flushed || now < r.shrinkISRDeadline(p) {
		a.flushed = p.flushed
		a.stalledAt = now
	}
}

// isWorking reports whether p has flushed something within Config.Lag.
func (r *Replica) isWorking(now event.Time, p *peer) bool {
	a := &p.activity
	return p.matched && a.flushedAt != 0 && now < a.flushedAt+r.cfg.Lag && now < a.stalledAt+maxStallLags*r.cfg.Lag
}

// staysInISR reports whether the member p keeps up, or else works and cannot be spared.
func (r *Replica) staysInISR(now event.Time, p *peer) bool {
	if now < r.shrinkISRDeadline(p) {
		return true
	}
	if mutant.Enabled(mutant.OverloadShrinksISR) {
		return false
	}
	prompt := 1 // the leader
	for i := range r.peers {
		if q := &r.peers[i]; slices.Contains(r.assignment.ISR, q.node) && now+r.cfg.Lag/2 < r.shrinkISRDeadline(q) {
			prompt++
		}
	}
	return r.isWorking(now, p) && prompt < max(r.MinISR(), 2)
}

// NeededFollowers returns the number of working followers outside the ISR, if nothing commits without one of them.
func (r *Replica) NeededFollowers(now event.Time) (n int) {
	if r.EnoughReplicas() {
		return 0
	}
	for i := range r.peers {
		if p := &r.peers[i]; !p.isFuture() && !slices.Contains(r.assignment.ISR, p.node) && r.isWorking(now, p) {
			n++
		}
	}
	return n
}

// FollowerFlushed returns the offset up to which follower n has flushed this leader's log, or -1 if that is unknown.
func (r *Replica) FollowerFlushed(n event.NodeID) int64 {
	if p := r.peer(n); p != nil && p.matched {
		return p.flushed
	}
	return -1
}
