package heal

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// lag makes the leaders report the followers that are out of sync, which copy the given records per second. change
// may alter each report afterwards.
func (x *cluster) lag(speed int64, change func(event.NodeID, *event.LoadReport)) {
	x.amend = func(b *metadata.Broker, report *event.LoadReport) {
		for i := range report.Partitions {
			load := &report.Partitions[i]
			_, p := x.im.StoredPartition(load.TP)
			for _, id := range except(p.Replicas, p.ISR) {
				flushed := speed * int64(x.now/event.Second)
				load.Lagging = append(load.Lagging, event.FollowerOffset{Node: id, Flushed: flushed})
			}
		}
		if change != nil {
			change(b.Node, report)
		}
	}
}

func damageLeaders(_ event.NodeID, report *event.LoadReport) {
	for i := range report.Partitions {
		report.Partitions[i].Damaged = true
	}
}

func (x *cluster) expectVoters(want ...event.NodeID) {
	x.t.Helper()
	if got := slices.Sorted(slices.Values(x.voters)); !slices.Equal(got, want) {
		x.t.Fatalf("got the voters %v, want %v; status %+v", got, want, x.healer.Status())
	}
}

func TestHungDisk(t *testing.T) {
	x := newCluster(t, "abca", on(1, 2, 3))
	since := x.now
	x.amend = func(b *metadata.Broker, report *event.LoadReport) {
		if b.Node == 3 {
			report.Hung = []event.HungStore{{Store: b.Directories[1], For: x.now - since}}
		}
	}
	x.run(timeout - 1)
	x.expect("[1 2 3]", WaitOutage)
	x.failOver()
	x.run(1)
	x.expect("[1 2 4]+", "")
	x.catchUp()
	x.run(5 * timeout)
	x.expect("[1 2 4]", "") // The better rack is no reason to return to a disk that still hangs.
}

func TestStalledReplica(t *testing.T) {
	diverge := func(id event.NodeID, report *event.LoadReport) { report.Diverged = id == 3 }
	for name, c := range map[string]struct {
		speed          int64
		change         func(event.NodeID, *event.LoadReport)
		wait, replicas string
	}{
		"it does not advance":   {0, nil, WaitReplicaStalled, "[1 2 4]+"},
		"it advances slowly":    {1, nil, "", "[1 2 3]"},
		"the leader is corrupt": {0, damageLeaders, WaitLeaderDamaged, "[1 2 3]"},
		"it has diverged":       {0, diverge, WaitDiverged, "[1 2 3]"},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "aaaa", on(1, 2, 3))
			x.fence(3, true)
			x.fence(3, false)
			x.lag(c.speed, c.change)
			x.run(timeout)
			x.expect("[1 2 3]", c.wait)
			x.run(3)
			if c.wait == WaitReplicaStalled {
				c.wait = ""
			}
			x.expect(c.replicas, c.wait)
		})
	}
}

func TestStalledMove(t *testing.T) {
	start := func(t *testing.T) *cluster {
		x := newCluster(t, "aaaaa", on(1, 2, 3))
		x.fence(3, true)
		x.run(timeout + 1)
		x.expect("[1 2 4]+", "")
		return x
	}
	t.Run("each other broker is tried once", func(t *testing.T) {
		x := start(t)
		x.lag(0, nil)
		x.run(timeout)
		x.expect("[1 2 4]+", WaitStalled)
		x.run(5 * timeout)
		x.expect("[1 2 5]+", WaitStalled)
		if x.logged("self-healing: "+ActionRedirect) != 1 {
			t.Errorf("logged %q", x.log)
		}
	})
	t.Run("the other broker has room only for a lost replica", func(t *testing.T) {
		x := start(t)
		x.other[5] = 84
		x.lag(0, nil)
		x.run(6 * timeout)
		x.expect("[1 2 5]+", WaitStalled)
	})
	t.Run("it relieves a disk whose broker is then lost", func(t *testing.T) {
		x := newCluster(t, "aaaaa", on(1, 2, 3))
		x.other[3], x.other[5] = 91, 83
		x.run(timeout/2 + 2)
		x.fence(3, true)
		x.lag(0, nil)
		x.run(6 * timeout)
		x.expect("[1 2 5]+", WaitStalled)
	})
	t.Run("it does not return to a stalled replica", func(t *testing.T) {
		x := newCluster(t, "aaaa", on(1, 2, 3))
		x.fence(3, true)
		x.fence(3, false)
		x.lag(0, nil)
		x.run(10 * timeout)
		if got := x.logged("self-healing: " + ActionRedirect); got != 0 {
			t.Errorf("got %d redirects, want none: %q", got, x.log)
		}
	})
	t.Run("the old replica returns, and has diverged", func(t *testing.T) {
		x := start(t)
		x.fence(3, false)
		x.lag(0, func(id event.NodeID, report *event.LoadReport) { report.Diverged = id == 3 })
		x.run(5 * timeout)
		x.expect("[1 2 3]", WaitDiverged)
	})
	t.Run("the throttle explains it", func(t *testing.T) {
		x := start(t)
		x.set("", metadata.HealingRate, "1024")
		x.lag(0, nil)
		x.run(5 * timeout)
		x.expect("[1 2 4]+", "")
	})
	t.Run("the leader is corrupt", func(t *testing.T) {
		x := start(t)
		x.lag(0, damageLeaders)
		x.run(5 * timeout)
		x.expect("[1 2 4]+", WaitLeaderDamaged)
		x.other[4] = 95
		x.run(1)
		x.expect("[1 2 4]+", "leader-damaged nothing-to-move")
	})
}

func TestStalledVoter(t *testing.T) {
	x := newCluster(t, "aaaa", on(1, 2))
	x.voters, x.stuck = on(1, 2, 3), 3
	x.run(timeout)
	x.expectVoters(1, 2, 3)
	x.expect("[1 2]", WaitVoterStalled)
	x.run(3)
	x.expectVoters(1, 2, 4)
}

func TestDivergedReplica_StaysWhileItsBrokerIsDown(t *testing.T) {
	x := newCluster(t, "aaaa", on(1, 2, 3))
	records, _ := x.c.AlterPartition(x.im, &event.AlterPartition{
		Broker: 3, Epoch: x.im.Broker(3).Epoch,
		Partitions: []event.ISRProposal{{TP: x.im.TopicNamed("t").TP(0), Kind: event.ProposeDiverged}},
	})
	x.apply(records...)
	x.fence(3, true)
	x.failOver()
	x.run(3 * timeout)
	x.expect("[1 2 3]", WaitDiverged)
	records, _ = x.c.UnregisterBroker(x.im, &event.UnregisterBroker{Broker: 3})
	x.apply(records...)
	x.run(1)
	x.expect("[1 2 4]+", "")
}
