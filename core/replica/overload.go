package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A follower leaves the ISR when that helps a commit, or when it has stopped. If the leader's link or all disks are
// overloaded, every follower lags. Removing them would make the leader reject batches, which their producers would then
// send again.

// These are multiples of Config.Lag, and count from when a follower has begun to lag by that much.
const (
	// maxStallLags is for how long it may advance only in other partitions.
	maxStallLags = 4
	// burstLags is for how long it stays although others keep up. When a burst begins, the follower's own producers
	// take its link until their sockets are full.
	burstLags = 2
)

// activity is the evidence that a lagging follower still works.
type activity struct {
	flushedAt event.Time // its latest flush in any partition that it fetches together with this one
	flushed   int64      // its flushed offset at the previous call of ObserveFollower
	stalledAt event.Time // the latest of those calls at which it had advanced or did not lag
	keptUpAt  event.Time // the latest at which it did not lag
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
	if now < r.shrinkISRDeadline(p) {
		a.keptUpAt = now
	}
	if p.flushed != a.flushed || a.keptUpAt == now {
		a.flushed = p.flushed
		a.stalledAt = now
	}
}

// isWorking reports whether p has flushed something within Config.Lag.
func (r *Replica) isWorking(now event.Time, p *peer) bool {
	a := &p.activity
	return p.matched && a.flushedAt != 0 && now < a.flushedAt+r.cfg.Lag && now < a.stalledAt+maxStallLags*r.cfg.Lag
}

// staysInISR reports whether the member p keeps up, or else works and either cannot be spared or has not lagged
// for long.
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
	isBrief := now < p.activity.keptUpAt+burstLags*r.cfg.Lag
	return r.isWorking(now, p) && (isBrief || prompt < max(r.MinISR(), 2))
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
