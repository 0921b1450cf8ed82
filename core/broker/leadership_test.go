package broker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// partition returns partition 0 of topic from the newest image of any running broker.
func (c *cluster) partition(topic string) *metadata.Partition {
	newest := metadata.New(event.UUID{})
	for _, w := range c.all {
		if im := w.broker.manager.image; !w.down && im != nil && im.Offset() > newest.Offset() {
			newest = im
		}
	}
	if t := newest.TopicNamed(topic); t != nil {
		return t.Partition(0)
	}
	return &metadata.Partition{Leader: metadata.NoLeader} // no running broker has the topic yet
}

// createOn creates a single-partition topic on the given replicas.
func (c *cluster) createOn(name string, replicas ...event.NodeID) event.TP {
	c.t.Helper()
	r := call[*event.CreateTopicsReply](c.at(1), &event.CreateTopics{TimeoutMs: 20_000, Topics: []event.CreateTopic{{
		Name: name, Partitions: -1, Replicas: -1, Assignment: []event.PartitionAssignment{{Replicas: replicas}},
		Configs: []event.ConfigEntry{{Key: "min.insync.replicas", Value: "2"}},
	}}}).Topics[0]
	if r.Code != event.CodeNone {
		c.t.Fatalf("%+v", r)
	}
	return event.TP{Topic: r.ID}
}

// reassign reassigns partition 0 of topic and waits for completion.
func (c *cluster) reassign(through *world, topic string, replicas ...event.NodeID) {
	c.t.Helper()
	named := event.PartitionNamed{Name: topic}
	r := call[*event.AlterPartitionReassignmentsReply](through, &event.AlterPartitionReassignments{
		TimeoutMs: 20_000, Partitions: []event.Reassignment{{PartitionNamed: named, Replicas: replicas}},
	}).Partitions[0]
	if r.Code != event.CodeNone {
		c.t.Fatalf("%+v", r)
	}
	c.run(func() bool {
		list := call[*event.ListPartitionReassignmentsReply](through, &event.ListPartitionReassignments{
			Partitions: []event.PartitionNamed{named},
		})
		return len(list.Partitions) == 0
	})
	if p := through.broker.manager.image.TopicNamed(topic).Partition(0); !slices.Equal(p.Replicas, replicas) {
		c.t.Fatalf("%+v", p)
	}
}

// write produces each value to the current leader, retrying until it succeeds.
func (c *cluster) write(topic string, values ...string) {
	c.t.Helper()
	for _, v := range values {
		c.run(func() bool {
			return c.partition(topic).Leader != event.NoNode &&
				c.at(c.partition(topic).Leader).produce(topic, 0, v).Code == event.CodeNone
		})
	}
}

// Reassignment copies all records and deletes the removed replicas. A broker that regains a replica starts from an
// empty log.
func TestCluster_ReassignsPartition(t *testing.T) {
	c := newCluster(t, 4)
	c.start()
	tp := c.createOn("a", 1, 2, 3)
	var want []string
	for round, to := range [][]event.NodeID{{4, 2, 3}, {4, 1, 2}, {3, 1, 4}, {2, 4}, {1, 2, 3}} {
		for i := range 10 {
			want = append(want, fmt.Sprint(round, ".", i))
		}
		c.write("a", want[10*round:]...)
		before := c.partition("a").Replicas
		c.run(func() bool {
			return !slices.ContainsFunc(before, func(n event.NodeID) bool { return !hasTopic(c.at(n).disk, tp.Topic) })
		})
		c.reassign(c.at(1+event.NodeID(round)%4), "a", to...)
		gone := func(n event.NodeID) bool { _, held := c.at(n).broker.Replica(tp); return !held }
		for _, n := range before {
			if !slices.Contains(to, n) {
				c.run(func() bool { return gone(n) && !hasTopic(c.at(n).disk, tp.Topic) })
			}
		}
		leader := c.partition("a").Leader
		c.run(func() bool { return c.at(leader).broker.manager.publisher.stage == published })
		if got := c.at(leader).fetch("a", 0, 0); !slices.Equal(got, want) {
			t.Fatalf("after reassignment to %v: got %q, want %q", to, got, want)
		}
		for _, n := range to {
			if held, _ := c.at(n).broker.Replica(tp); held.Log.End() != int64(len(want)) {
				t.Errorf("after reassignment to %v: broker %d has %d records, want %d",
					to, n, held.Log.End(), len(want))
			}
		}
	}
}

// A preferred leader regains leadership after it has been back in the ISR for a while.
func TestCluster_PreferredLeadersReturn(t *testing.T) {
	c := newCluster(t, 3)
	c.start()
	c.createOn("a", 1, 2, 3)
	c.kill(c.at(1), false)
	c.run(func() bool { return c.partition("a").Leader == 2 })
	c.at(1).boot()
	c.run(c.ready)
	back := c.at(1).now
	c.run(func() bool { return c.partition("a").Leader == 1 })
	if took := c.at(1).now - back; took < 3*event.Second || took > 15*event.Second {
		t.Errorf("regained leadership after %s, want 3s to 15s", took)
	}
}

// REPL8: an operator can elect a replica that lacks committed records. Returning replicas truncate to match it.
func TestCluster_UncleanLeaderElection(t *testing.T) {
	c := newCluster(t, 5)
	c.start()
	tp := c.createOn("a", 3, 4, 5)
	c.write("a", "0", "1", "2")
	c.run(func() bool { held, _ := c.at(3).broker.Replica(tp); return held.Log.Flushed() == 3 })
	c.kill(c.at(3), false)
	c.run(func() bool { return len(c.partition("a").ISR) == 2 })
	c.write("a", "3", "4")
	c.kill(c.at(4), false)
	c.kill(c.at(5), false)
	c.at(3).boot()
	c.run(func() bool { return c.ready() && c.partition("a").Leader == event.NoNode })
	order := func(leader event.NodeID) event.Code {
		return call[*event.ElectLeadersReply](c.at(1), &event.ElectLeaders{
			TimeoutMs: 20_000, Unclean: true, Leader: leader, Partitions: []event.PartitionNamed{{Name: "a"}},
		}).Partitions[0].Code
	}
	if code := order(event.NoNode); code != event.CodeEligibleLeadersNotAvailable {
		t.Fatalf("election without a named leader: got code %d, want ELIGIBLE_LEADERS_NOT_AVAILABLE", code)
	}
	if code := order(3); code != event.CodeNone {
		t.Fatalf("code %d", code)
	}
	if p := c.partition("a"); p.Leader != 3 || len(p.ISR) != 1 || !p.Recovering {
		t.Fatalf("%+v", p)
	}
	c.at(4).boot()
	c.at(5).boot()
	c.run(func() bool { return c.ready() && len(c.partition("a").ISR) == 3 })
	if c.partition("a").Recovering {
		t.Error("the partition is still recovering with a full ISR")
	}
	c.write("a", "5")
	for n := event.NodeID(3); n <= 5; n++ {
		c.run(func() bool { held, _ := c.at(n).broker.Replica(tp); return held.Replica.HighWatermark() == 4 })
		gaveUp := len(c.at(n).broker.Workers()[0].Stats().Shard.Replication.UncleanTruncations.Latest)
		if (gaveUp > 0) != (n > 3) {
			t.Errorf("broker %d dropped records %d times", n, gaveUp)
		}
	}
	if got := c.at(3).fetch("a", 0, 0); !slices.Equal(got, []string{"0", "1", "2", "5"}) {
		t.Errorf("got %q, want 0, 1, 2, 5", got)
	}
}
