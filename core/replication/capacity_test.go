package replication

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// These tests run on simulated time, so their delays and rates do not depend on the host.
func TestCapacity(t *testing.T) {
	for name, check := range map[string]func(*testing.T) error{
		"Overload":             checkOverload,
		"DistantFollowers":     checkDistantFollowers,
		"DistantFollowerJoins": checkDistantFollowerJoins,
		"IdleFollowers":        checkIdleFollowers,
		"BacklogKeepsISR":      checkBacklogKeepsISR,
		"DroppedRecords":       checkDroppedRecords,
	} {
		t.Run(name, func(t *testing.T) {
			if err := check(t); err != nil {
				t.Error(err)
			}
		})
	}
}

const (
	linkRate  = 400_000 // bytes per second
	loadBatch = 2000    // bytes
)

// newTriple returns three idle replicas, of which two must be in the ISR.
func newTriple(latency event.Time, rate int64) (c *cluster, leader *node) {
	c = newCluster(3)
	c.latency = latency
	c.assignment.Limits.MinInsyncReplicas = 2
	c.elect(1, 1, 2, 3)
	c.node(1).rate = rate
	c.run(2 * event.Second)
	return c, c.node(1)
}

// offer appends a batch at each interval if the leader n has room, and calls each, if not nil, every millisecond. It
// returns the sorted times from append to commit.
func (n *node) offer(interval, duration event.Time, each func()) (delays []event.Time) {
	c, first := n.cluster, n.p.Log().End()
	var appendedAt []event.Time
	for next, end := c.now, c.now+duration; c.now < end; c.run(event.Millisecond) {
		if c.now >= next && n.set.HasRoom(n.p, loadBatch, false) {
			next += interval
			appendedAt = append(appendedAt, c.now)
			n.append(batchOfSize(loadBatch))
		}
		for first+int64(len(delays)) < n.p.replica.HighWatermark() {
			delays = append(delays, c.now-appendedAt[len(delays)])
		}
		if each != nil {
			each()
		}
	}
	slices.Sort(delays)
	return delays
}

func checkOverload(*testing.T) error {
	c, leader := newTriple(event.Millisecond, linkRate)
	epoch := c.assignment.PartitionEpoch
	delays := leader.offer(4*event.Millisecond, 5*event.Second, nil)
	const limit = 5 * linkRate / 2 / loadBatch
	if len(delays) < limit*9/10 || slices.Max(delays) > event.Second/2 || c.assignment.PartitionEpoch != epoch {
		return fmt.Errorf("%d commits took up to %v, with %d ISR changes; want about %d within 500 ms, and no change",
			len(delays), slices.Max(delays), c.assignment.PartitionEpoch-epoch, limit)
	}
	return nil
}

func checkDistantFollowers(*testing.T) error {
	const roundTrip = 70 * event.Millisecond
	for _, interval := range []event.Time{2 * event.Millisecond, 10 * event.Millisecond} {
		_, leader := newTriple(roundTrip/2, 0)
		delays := leader.offer(interval, 2*event.Second, nil)
		median, needed := delays[len(delays)/2], 2*leader.p.AppendedBytes()
		if median > roundTrip*9/8 || leader.sent > needed {
			return fmt.Errorf("a write every %v: the median commit took %v, with %d bytes sent; want about %v and %d",
				interval, median, leader.sent, roundTrip, needed)
		}
	}
	return nil
}

func checkDistantFollowerJoins(*testing.T) error {
	c, leader := newTriple(100*event.Microsecond, 0)
	c.node(3).distance = 35 * event.Millisecond
	c.node(3).isolated = true
	leader.offer(10*event.Millisecond, 3*event.Second, nil)
	without := len(c.assignment.ISR)
	c.node(3).isolated = false
	c.publish()
	leader.offer(10*event.Millisecond, 8*event.Second, nil)
	if without != 2 || len(c.assignment.ISR) != 3 {
		return fmt.Errorf("the ISR had %d and then %d members, want 2 and 3", without, len(c.assignment.ISR))
	}
	return nil
}

// The round trip changes before the last write, and with it the number of requests that the leader may hold.
func checkIdleFollowers(*testing.T) error {
	const idle = 5 * event.Second
	for _, latency := range []event.Time{100 * event.Microsecond, 2 * event.Millisecond, 20 * event.Millisecond} {
		c, leader := newTriple(5*event.Millisecond, 0)
		leader.offer(event.Millisecond, event.Second/2, nil)
		c.run(100 * event.Millisecond)
		c.latency = latency
		leader.append(batchOfSize(loadBatch))
		c.run(idle)
		follower := c.node(2).set
		before := follower.fetchSeq
		c.run(idle)
		if got, want := follower.fetchSeq-before, uint64(idle/fetchMaxWait)+1; got > want {
			return fmt.Errorf("at a latency of %v, an idle follower sent %d requests in %v, want at most %d",
				latency, got, idle, want)
		}
	}
	return nil
}

// The link becomes slower than the leader knows, so both followers lag for several times Config.Lag.
func checkBacklogKeepsISR(*testing.T) error {
	c, leader := newTriple(event.Millisecond, linkRate/4)
	epoch := c.assignment.PartitionEpoch
	const batches = 150
	for range batches {
		leader.append(batchOfSize(loadBatch))
	}
	c.run(8 * event.Second)
	if hw := leader.p.replica.HighWatermark(); hw != batches || c.assignment.PartitionEpoch != epoch {
		return fmt.Errorf("%d commits and %d ISR changes, want %d and none",
			hw, c.assignment.PartitionEpoch-epoch, batches)
	}
	return nil
}

// A follower's disk stalls while responses are in flight. It keeps them if it has memory, and else fetches them again.
func checkDroppedRecords(*testing.T) error {
	for _, memory := range []int64{1, 1 << 20} {
		c, leader := newTriple(10*event.Millisecond, 0)
		leader.offer(event.Millisecond, event.Second/2, nil)
		follower := c.node(2)
		follower.set.cfg.FetchMemory = memory
		follower.stalled = true
		for range 40 {
			leader.append(batchOfSize(16 << 10))
			c.run(event.Millisecond)
		}
		c.run(100 * event.Millisecond)
		follower.stalled = false
		c.run(event.Second)
		repeated := leader.sent - 2*leader.p.AppendedBytes()
		if got, want := follower.p.Log().End(), leader.p.Log().End(); got != want || (repeated > 0) != (memory == 1) {
			return fmt.Errorf("with %d bytes of memory, the follower is at offset %d and got %d bytes twice; "+
				"want offset %d, and repeats only without memory", memory, got, repeated, want)
		}
	}
	return nil
}

// A follower that stops is removed after Config.Lag, also if that leaves too few.
func TestAdmission_StoppedFollowersDelayWritesUntilRemoved(t *testing.T) {
	c, leader := newTriple(event.Millisecond, 0)
	c.node(2).stalled = true
	c.node(3).stalled = true
	leader.offer(10*event.Millisecond, 1800*event.Millisecond, nil)
	if leader.set.HasRoom(leader.p, loadBatch, false) {
		t.Errorf("the leader has room after %d uncommitted bytes, want none", leader.p.AppendedBytes())
	}
	c.run(400 * event.Millisecond)
	if room := leader.set.HasRoom(leader.p, loadBatch, false); !room || len(c.assignment.ISR) != 1 {
		t.Errorf("the ISR is %d and the leader has room: %t; want the leader alone, with room", c.assignment.ISR, room)
	}
}

// Writes that wait for no commit must not keep the ISR below its minimum.
func TestAdmission_LetsNeededFollowersCatchUp(t *testing.T) {
	c, leader := newTriple(event.Millisecond, linkRate)
	c.node(2).isolated = true
	c.node(3).isolated = true
	leader.offer(20*event.Millisecond, 3*event.Second, nil)
	c.node(2).isolated = false
	c.node(3).isolated = false
	c.publish()
	leader.offer(4*event.Millisecond, 8*event.Second, nil)
	if len(c.assignment.ISR) < 2 {
		t.Errorf("the ISR is %d under overload, want at least two members", c.assignment.ISR)
	}
}

// A demoted leader falls behind. It leaves its link to the requests of its former producers, unless commits need it.
func TestBulk_DemotedLeaderPausesItsCatchUp(t *testing.T) {
	for _, needed := range []bool{false, true} {
		c, demoted := newTriple(event.Millisecond, 0)
		c.assignment.Slow = []event.NodeID{1}
		c.elect(2, 2, 3)
		demoted.isolated = true
		c.node(2).offer(10*event.Millisecond, 3*event.Second, nil)
		demoted.isolated = false
		c.run(event.Second)
		if got := demoted.p.Log().End(); got != 0 {
			t.Fatalf("the demoted broker has copied %d records after 4 s, want none", got)
		}

		wait := 10 * event.Second
		if needed {
			c.node(3).isolated = true
			c.setISR(2)
			wait = event.Second
		}
		c.run(wait)
		if got, want := demoted.p.Log().End(), c.node(2).p.Log().End(); got != want {
			t.Errorf("needed=%t: it has %d records %s later, want %d", needed, got, wait, want)
		}
	}
}
