package shard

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
	c := newIdleCluster(t, 1)
	c.latency = 0
	c.run(event.Millisecond)
	leader := c.node(1)
	state := c.topics[0]
	state.isr = []event.NodeID{1}
	state.partitionEpoch++
	a := c.assignment(state)
	a.Throttled = true
	c.step(leader, event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: &event.ShardAssign{
		BrokerEpoch: leader.broker, Cluster: "test", Assign: []event.Assignment{a},
		Throttle: event.ThrottleRates{Leader: 1000},
	}})
	for seq := range uint64(5) {
		leader.produce(1, seq, 1, batch(1, 950, -1, 0), 1)
	}
	leader.drainIO()
	c.collect(leader)

	follower, _ := c.node(2).s.Replica(partitionOf(1))
	c.run(0)
	if got := follower.Log.End(); got != 1 {
		t.Fatalf("the follower has %d batches before the clock advances, want 1", got)
	}
	c.run(event.Second)
	if got := follower.Log.End(); got != 2 {
		t.Errorf("the follower has %d batches after one second, want 2", got)
	}
}
