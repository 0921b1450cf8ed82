package broker

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// An unclean election replaces a broker's records. The broker is then removed from the partition, which ends the
// recovery, and added again before it has deleted its log. It must discard that log.
func TestCluster_ReaddedReplicaDiscardsReplacedLog(t *testing.T) {
	t.Run("with records", func(t *testing.T) { testReaddedReplica(t, 0) })
	t.Run("with all records deleted", func(t *testing.T) { testReaddedReplica(t, 2) })
}

func testReaddedReplica(t *testing.T, deleteBelow int64) {
	c := newCluster(t, 5)
	c.start()
	c.createOn("a", 4, 5, 3)
	named := event.PartitionNamed{Name: "a"}
	c.kill(c.at(3), false)
	c.run(func() bool { return len(c.partition("a").ISR) == 2 })
	c.write("a", "replaced", "replaced")
	deleted := call[*event.DeleteRecordsReply](c.at(4), &event.DeleteRecords{
		TimeoutMs: 20_000, Partitions: []event.DeleteRecordsPartition{{Name: "a", Offset: deleteBelow}},
	}).Partitions[0]
	if deleted.LowWatermark != deleteBelow {
		t.Fatalf("got %+v, want the log start offset %d", deleted, deleteBelow)
	}
	c.kill(c.at(4), false)
	c.kill(c.at(5), false)
	c.at(3).boot()
	c.run(func() bool { return c.ready() && c.partition("a").Leader == event.NoNode })
	call[*event.ElectLeadersReply](c.at(1), &event.ElectLeaders{
		TimeoutMs: 20_000, Unclean: true, Leader: 3, Partitions: []event.PartitionNamed{named},
	})
	startReassignment := func(to ...event.NodeID) {
		call[*event.AlterPartitionReassignmentsReply](c.at(1), &event.AlterPartitionReassignments{
			TimeoutMs: 20_000, Partitions: []event.Reassignment{{PartitionNamed: named, Replicas: to}},
		})
	}
	startReassignment(3, 2, 4)
	want := []string{"0", "1", "2"}
	c.write("a", want...)

	// Only an unfenced broker can be added, so broker 4 returns briefly, without reaching the leader.
	c.hung = 3
	c.at(4).boot()
	c.run(func() bool { return !c.at(1).broker.manager.image.Broker(4).Fenced })
	c.kill(c.at(4), false)
	c.hung = 0
	c.reassign(c.at(1), "a", 3, 2)
	startReassignment(4)
	if p := c.partition("a"); p.Recovering || !slices.Contains(p.Adding, 4) {
		t.Fatalf("got %+v, want the recovery ended and broker 4 being added", p)
	}
	c.at(4).boot()
	c.run(func() bool { return c.partition("a").Leader == 4 })
	want = append(want, "3")
	c.write("a", "3")
	if got := c.at(4).fetch("a", 0, 0); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
