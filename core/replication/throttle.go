package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// throttles paces replication to and from replicas outside the ISR (KIP-73). It never delays a commit.
type throttles struct {
	leader, follower pacer // for the replicas that their topics list
	catchUp          pacer // for all catch-up fetchers; see Config.CatchUpRate
}

// throttleBurst is the unused time that a throttle can save up. Without it, a replica that has caught up would report
// that only after a pause, when it is behind again.
const throttleBurst = 100 * event.Millisecond

// maxPause keeps a pacer's arithmetic from overflowing.
const maxPause = 1 << 60

// pacer spaces transfers so that they average a rate.
type pacer struct {
	rate  int64      // bytes per second; 0 for no limit
	until event.Time // no transfer starts before this
}

// charge accounts for n bytes, as if their transfer had begun at the given time or after the previous one.
func (p *pacer) charge(begun event.Time, n int64) {
	if p.rate > 0 && n > 0 {
		p.until = min(max(p.until, begun)+event.Time(n)*event.Second/event.Time(p.rate), begun+maxPause)
	}
}

// setRate changes the rate, also for the bytes whose pause has not ended.
func (p *pacer) setRate(now event.Time, rate int64) {
	if rate != p.rate && p.until > now {
		owed := int64(p.until-now) * p.rate / int64(event.Second)
		p.rate = rate
		p.until = now
		p.charge(now, owed)
	}
	p.rate = rate
}

// portion lowers the size of a transfer to one second's worth.
func (p *pacer) portion(size int64) int64 {
	if p.rate == 0 {
		return size
	}
	return min(size, p.rate)
}

func (t *throttles) setRates(now event.Time, rates event.ThrottleRates) {
	if mutant.Enabled(mutant.LeaderUnthrottled) {
		rates.Leader = 0
	}
	if mutant.Enabled(mutant.FollowerUnthrottled) {
		rates.Follower = 0
	}
	t.leader.setRate(now, rates.Leader)
	t.follower.setRate(now, rates.Follower)
}

// limitsFetching reports whether the follower throttle applies to p.
func (t *throttles) limitsFetching(p *Partition) bool {
	return p.throttled && t.follower.rate > 0 && !p.replica.InSync()
}

// fetchAt returns the earliest time of the next catch-up fetch.
func (t *throttles) fetchAt() event.Time { return max(t.catchUp.until, t.follower.until) }

// fetchDepth lowers the number of catch-up fetches in flight, so that together they take a fraction of a second at the
// configured rates.
func (t *throttles) fetchDepth(depth int) int {
	for _, rate := range [...]int64{t.follower.rate, t.catchUp.rate} {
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
		t.catchUp.charge(now, n)
		if p := partitions[results[i].TP]; p != nil && t.limitsFetching(p) {
			t.follower.charge(now-throttleBurst, n)
		}
	}
}

// limitsSending reports whether the leader throttle applies to a follower of p.
func (t *throttles) limitsSending(p *Partition, follower event.NodeID) bool {
	return p.throttled && t.leader.rate > 0 && !slices.Contains(p.replica.Assignment().ISR, follower)
}

// maySend reports whether the pause of the leader throttle has ended.
func (t *throttles) maySend(now event.Time) bool { return now >= t.leader.until }

// allowance returns how many of a response's size bytes may be throttled records.
func (t *throttles) allowance(maySend bool, size int64) int64 {
	if !maySend {
		return 0
	}
	return t.leader.portion(size)
}

// onSent charges a response to a follower.
func (t *throttles) onSent(now event.Time, x *pendingReplicaFetch) {
	for i, rc := range x.contexts {
		if rc.p != nil && t.limitsSending(rc.p, x.session.node) {
			t.leader.charge(now-throttleBurst, recordBytes(&x.reply.Partitions[i]))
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
