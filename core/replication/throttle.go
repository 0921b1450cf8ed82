package replication

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// throttles paces replication to and from replicas outside the ISR (KIP-73). It never delays a commit.
type throttles struct {
	leader, follower pacer // for the replicas that their topics list
	catchUp          pacer // for all catch-up fetchers; see Config.CatchUpRate
	// fetchWindow applies under the follower throttle, and sendWindow under the leader throttle.
	fetchWindow, sendWindow window
	// lastSent has at most one entry for each shard of another broker. It outlives sessions, because the size of a
	// response can move a partition to the follower's other fetcher.
	lastSent map[followerShard]throttledResponse
}

// followerShard identifies a shard that fetches from this one.
type followerShard struct {
	node  event.NodeID
	shard uint8
}

// throttledResponse describes the throttled records of a response. A follower drops records from the end.
type throttledResponse struct {
	bytes int64
	tp    event.TP // the last partition with such records
	end   int64    // the offset after them
}

// window limits the bytes of a response under a throttle or on a slow link, or is 0. What the follower's store cannot
// take at once is fetched again, so large responses would spend most of the rate on bytes that are dropped.
type window int64

// limit lowers size to the window.
func (w *window) limit(size int64) int64 {
	if *w == 0 {
		return size
	}
	return min(size, int64(*w))
}

// adapt updates the window, given the throttled bytes of a response and the bytes known to have been appended.
func (w *window) adapt(throttled, appended int64) {
	if appended < throttled {
		*w = window(max(throttled/2, appended, minThrottledWindow))
	} else if throttled > 0 {
		*w = min(*w+*w/2, maxThrottledWindow)
	}
}

// Bounds of a window, in bytes.
const (
	minThrottledWindow = 16 << 10
	maxThrottledWindow = 1 << 30
)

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

// fetchAt returns the earliest time of the next request of f.
func (t *throttles) fetchAt(f *fetcher) event.Time {
	if !f.catchUp {
		return 0
	}
	return max(t.catchUp.until, t.follower.until)
}

// fetchSize lowers the size of a catch-up fetch to what the follower throttle and the store allow.
func (t *throttles) fetchSize(size int64) int64 {
	if t.follower.rate > 0 {
		size = t.fetchWindow.limit(size)
	}
	return t.follower.portion(size)
}

// onFetched charges a response that f received, and returns its bytes to which the follower throttle applies.
func (t *throttles) onFetched(
	now event.Time, f *fetcher, results []event.ReplicaResponse, partitions map[event.TP]*Partition,
) (throttled int64) {
	if !f.catchUp {
		return 0
	}
	for i := range results {
		n := recordBytes(&results[i])
		t.catchUp.charge(now, n)
		if p := partitions[results[i].TP]; p != nil && t.limitsFetching(p) {
			t.follower.charge(now-throttleBurst, n)
			throttled += n
		}
	}
	return throttled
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
	return t.leader.portion(t.sendWindow.limit(size))
}

// onSent charges a response to a follower.
func (t *throttles) onSent(now event.Time, x *pendingReplicaFetch) {
	var last *event.ReplicaResponse
	total := int64(0)
	for i, rc := range x.contexts {
		a := &x.reply.Partitions[i]
		if rc.p != nil && t.limitsSending(rc.p, x.follower.node) && len(a.Records) > 0 {
			n := recordBytes(a)
			t.leader.charge(now-throttleBurst, n)
			last = a
			total += n
		}
	}
	if last != nil {
		t.rememberSent(x.follower, last, total)
	}
}

// rememberSent records a response with the given throttled bytes, of which last holds the final ones.
func (t *throttles) rememberSent(to followerShard, last *event.ReplicaResponse, bytes int64) {
	sent := throttledResponse{bytes: bytes, tp: last.TP}
	for b := range record.Batches(last.Records) {
		sent.end = b.NextOffset()
	}
	if t.lastSent == nil {
		t.lastSent = map[followerShard]throttledResponse{}
	}
	t.lastSent[to] = sent
}

// onPosition adapts the send window if st shows whether the follower has appended all of the last response.
func (t *throttles) onPosition(from followerShard, st *event.ReplicaState) {
	sent, ok := t.lastSent[from]
	if !ok || sent.tp != st.TP {
		return
	}
	delete(t.lastSent, from)
	appended := int64(0)
	if st.Offset >= sent.end {
		appended = sent.bytes
	}
	t.sendWindow.adapt(sent.bytes, appended)
}

// releaseAt returns when the throttled partitions of f can be served, or Never if it has none.
func (t *throttles) releaseAt(f *session) event.Time {
	if len(f.throttled) == 0 {
		return event.Never
	}
	return t.leader.until
}

// requeueThrottled makes the sessions consider their throttled partitions again, ahead of the others.
func requeueThrottled(sessions []*session) {
	for _, f := range sessions {
		if len(f.throttled) > 0 {
			f.updated = append(f.throttled, f.updated...)
			f.throttled = nil
			f.urgent = true
		}
	}
}

func recordBytes(r *event.ReplicaResponse) (n int64) {
	for _, piece := range r.Records {
		n += int64(len(piece))
	}
	return n
}
