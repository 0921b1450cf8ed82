package replica

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A follower joins the ISR only at the high watermark. Under steady writes, a follower that is farther away than the
// members never gets there, because they commit more records while its report travels. The leader therefore holds the
// high watermark for it, as Kafka does. Committing later is always safe, but producers pay for it, so:
//
//   - The follower must first keep pace with the commits for Config.Lag, outside the ISR. This excludes one that has
//     just failed, is shutting down or is slower than the writes, and every follower of a new leader.
//   - A wait lasts for at most half of Config.Lag.
//   - Waits for the same follower back off exponentially. Successful ones count too, because the follower may flap.

// The range of the time between the starts of two waits for one follower, in multiples of Config.Lag.
const (
	minJoinBackoff = 2
	maxJoinBackoff = 32
)

// joinAttempt is the leader's observation of a follower outside the ISR, and the wait that may follow it.
type joinAttempt struct {
	since    event.Time // when the observation began
	gap      int64      // how many committed offsets the follower lacked then; 0 if it is not being observed
	flushed  int64      // its flushed offset at the previous ISR check
	deadline event.Time // when the high watermark stops waiting for it; 0 if it is not waiting
}

func (j *joinAttempt) isWaiting() bool { return j.deadline != 0 }

// joinBackoff spaces the waits for one follower. It outlives restarts of that follower.
type joinBackoff struct {
	interval event.Time
	until    event.Time
}

// extend records a wait that begins now.
func (b *joinBackoff) extend(now, lag event.Time) {
	if now >= b.until+maxJoinBackoff*lag { // The follower has needed no wait for a long time.
		b.interval = 0
	}
	b.interval = min(max(2*b.interval, minJoinBackoff*lag), maxJoinBackoff*lag)
	b.until = now + b.interval
}

// observeJoiningFollower runs in each ISR check, and makes the high watermark wait for p if only that keeps p from
// joining.
func (r *Replica) observeJoiningFollower(now event.Time, p *peer) {
	if p.join.isWaiting() {
		return
	}
	if mutant.Enabled(mutant.JoinNeverAwaited) {
		return
	}
	gap := r.hw - p.flushed
	observed := now - p.join.since
	switch {
	case gap <= 0 || slices.Contains(r.assignment.ISR, p.node) || !r.isJoinCandidate(now, p) || r.canSpare(now, p.node):
		p.join = joinAttempt{}
	case p.join.gap == 0 || observed > 2*r.cfg.Lag: // The gap depends on the write rate, so an old one says little.
		p.join = joinAttempt{since: now, gap: gap, flushed: p.flushed}
	case observed >= r.cfg.Lag && gap <= p.join.gap && p.flushed > p.join.flushed && now >= p.joinBackoff.until:
		p.join = joinAttempt{deadline: now + r.cfg.Lag/2}
		p.joinBackoff.extend(now, r.cfg.Lag)
	default:
		p.join.flushed = p.flushed
	}
}

// JoinDeadline returns when the high watermark must stop waiting for a follower that is about to join the ISR, or Never
// if it waits for none. Only ProposeISRChange begins such a wait.
func (r *Replica) JoinDeadline() event.Time {
	at := event.Never
	for i := range r.peers {
		if j := &r.peers[i].join; j.isWaiting() {
			at = min(at, j.deadline)
		}
	}
	return at
}

// ExpireJoinWaits ends the waits whose deadline has passed, and reports whether that advanced the high watermark. It
// must be called at JoinDeadline, even if no ISR change can be proposed then.
func (r *Replica) ExpireJoinWaits(now event.Time) bool {
	before := r.hw
	for i := range r.peers {
		if p := &r.peers[i]; p.join.isWaiting() && now >= p.join.deadline {
			p.join = joinAttempt{}
			r.advanceHW()
		}
	}
	return r.hw > before
}
