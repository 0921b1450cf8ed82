package replication

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A follower whose store takes only part of each response must not spend its rate on the rest.
func TestThrottles_FetchSizeFollowsTheStore(t *testing.T) {
	const size = 1 << 20
	th := throttles{follower: pacer{rate: size}}
	copyRounds := func(capacity int64) (fetched, appended int64) {
		for range 100 {
			n := th.fetchSize(size)
			th.fetchWindow.adapt(n, min(n, capacity))
			fetched += n
			appended += min(n, capacity)
		}
		return fetched, appended
	}
	if fetched, appended := copyRounds(32 << 10); fetched > 2*appended {
		t.Errorf("fetched %d bytes to append %d", fetched, appended)
	}
	copyRounds(size)
	if got := th.fetchSize(size); got != size {
		t.Errorf("the fetch size is %d once the store keeps up, want %d", got, size)
	}
}

// The same holds for a leader, which sees only the offset of the follower's next fetch.
func TestThrottles_AllowanceFollowsTheFollower(t *testing.T) {
	const size = 1 << 20
	th := throttles{leader: pacer{rate: size}}
	follower := followerShard{node: 2}
	copyRounds := func(capacity int64) (sent, appended int64) { // each offset stands for one byte
		for range 100 {
			n := th.allowance(true, size)
			b := record.NewBuilder()
			b.BaseOffset = appended + n - 1
			b.Add(0, nil, nil)
			th.rememberSent(follower, &event.ReplicaResponse{Records: [][]byte{b.Build()}}, n)
			sent += n
			appended += min(n, capacity)
			th.onPosition(follower, &event.ReplicaState{Offset: appended})
		}
		return sent, appended
	}
	if sent, appended := copyRounds(32 << 10); sent > 2*appended {
		t.Errorf("sent %d bytes for the follower to append %d", sent, appended)
	}
	copyRounds(size)
	if got := th.allowance(true, size); got != size {
		t.Errorf("the allowance is %d once the follower keeps up, want %d", got, size)
	}
}

// Many turns can have the same time if the clock is coarse or stops. Each must respect the pause of those before it.
func TestThrottles_LeaderPausesWhileTheClockStandsStill(t *testing.T) {
	c, leader, follower := newPair()
	c.latency = 0
	c.run(event.Millisecond)
	c.assignment.Throttled = true
	c.throttle.Leader = 1000
	c.setISR(1)
	for range 5 {
		leader.append(batchOfSize(950))
	}
	leader.completeIO()

	c.run(0)
	if got := follower.p.Log().End(); got != 1 {
		t.Fatalf("the follower has %d batches before the clock advances, want 1", got)
	}
	c.run(event.Second)
	if got := follower.p.Log().End(); got != 2 {
		t.Errorf("the follower has %d batches after one second, want 2", got)
	}
}
