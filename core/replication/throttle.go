package replication

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/mutant"
)

// throttles paces replication to and from replicas outside the ISR (KIP-73). It never delays a commit.
type throttles struct {
	leader, follower flow.Pacer // for the replicas that their topics list
	catchUp          flow.Pacer // for all catch-up fetchers; see Config.CatchUpRate
	pausedUntil      event.Time // for all catch-up fetchers; see demotionPauseLags
}

// throttleBurst is the unused time that a throttle can save up. Without it, a replica that has caught up would report
// that only after a pause, when it is behind again.
const throttleBurst = 100 * event.Millisecond

// portion lowers the size of a transfer to what p allows in one second.
func portion(p *flow.Pacer, size int64) int64 { return min(size, cmp.Or(p.Rate(), size)) }

func (t *throttles) setRates(now event.Time, rates event.ThrottleRates) {
	if mutant.Enabled(mutant.LeaderUnthrottled) {
		rates.Leader = 0
	}
	if mutant.Enabled(mutant.FollowerUnthrottled) {
		rates.Follower = 0
	}
	t.leader.SetRate(now, rates.Leader)
	t.follower.SetRate(now, rates.Follower)
}

// limitsFetching reports whether the follower throttle applies to p.
func (t *throttles) limitsFetching(p *Partition) bool {
	return p.throttled && t.follower.Rate() > 0 && !p.replica.InSync()
}

// fetchAt returns the earliest time of the next catch-up fetch.
func (t *throttles) fetchAt() event.Time {
	return max(t.catchUp.ReadyAt(), t.follower.ReadyAt(), t.pausedUntil)
}

// fetchDepth lowers the number of catch-up fetches in flight, so that together they take a fraction of a second at the
// configured rates.
func (t *throttles) fetchDepth(depth int) int {
	for _, rate := range [...]int64{t.follower.Rate(), t.catchUp.Rate()} {
		if rate > 0 {
			depth = int(min(int64(depth), 1+rate/(4*fetchMaxBytes)))
		}
	}
	return depth
}

// onFetched charges a response that a catch-up fetcher has received.
func (t *throttles) onFetched(now event.Time, results []event.ReplicaResponse, partitions map[event.TP]*Partition) {
	for i := range results {
		n := recordBytes(&results[i])
		t.catchUp.Charge(now, n)
		if p := partitions[results[i].TP]; p != nil && t.limitsFetching(p) {
			t.follower.Charge(now-throttleBurst, n)
		}
	}
}

// limitsSending reports whether the leader throttle applies to a follower of p.
func (t *throttles) limitsSending(p *Partition, follower event.NodeID) bool {
	return p.throttled && t.leader.Rate() > 0 && !slices.Contains(p.replica.Assignment().ISR, follower)
}

// maySend reports whether the pause of the leader throttle has ended.
func (t *throttles) maySend(now event.Time) bool { return now >= t.leader.ReadyAt() }

// allowance returns how many of a response's size bytes may be throttled records.
func (t *throttles) allowance(maySend bool, size int64) int64 {
	if !maySend {
		return 0
	}
	return portion(&t.leader, size)
}

// onSent charges a response to a follower.
func (t *throttles) onSent(now event.Time, x *pendingReplicaFetch) {
	for i, rc := range x.contexts {
		if rc.p != nil && t.limitsSending(rc.p, x.session.node) {
			t.leader.Charge(now-throttleBurst, recordBytes(&x.reply.Partitions[i]))
		}
	}
}

// requeueThrottled makes f consider its throttled partitions again, ahead of the others.
func (f *session) requeueThrottled() {
	if len(f.throttled) > 0 {
		f.updated = append(f.throttled, f.updated...)
		f.throttled = nil
		f.awaitsBulk = false
		f.urgent = true
	}
}

func recordBytes(r *event.ReplicaResponse) (n int64) {
	for _, piece := range r.Records {
		n += int64(len(piece))
	}
	return n
}
