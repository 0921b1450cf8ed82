package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// A slow leader is asked to hand over, and is replaced without its confirmation only when that is overdue.
func TestHandover_OfASlowLeader(t *testing.T) {
	c, before := controller(), replicatedCluster(t, "2")
	before = Draft(before, []metadata.Record{c.MarkSlow(before.Broker(1), true)})
	topic := before.TopicNamed("t")
	handovers, rest, _ := PlanHandovers(before, c.AvoidSlowLeader(before, topic, topic.Partition(0), Links{}))
	pending := Draft(before, append(handovers, rest...))
	for name, x := range map[string]struct {
		records []metadata.Record
		leader  event.NodeID
	}{
		"recent":    {c.ExpireHandovers(pending, before), 1},
		"confirmed": {confirmHandovers(pending), 2},
		"overdue":   {c.ExpireHandovers(pending, pending), 2},
	} {
		p := Draft(pending, x.records).TopicNamed("t").Partition(0)
		if p.Leader != x.leader || p.Handover.Pending != (x.leader == 1) {
			t.Errorf("%s: got leader %d and handover %+v, want leader %d", name, p.Leader, p.Handover, x.leader)
		}
	}
}

// Broker 1 leads below the minimum ISR and stops, and the ELR member 2 returns first (C-23).
func TestAwaitISRs_KeepTheRecordsOfAStoppedLeader(t *testing.T) {
	c, im := controller(), replicatedCluster(t, "2")
	im = Draft(im, c.BeginControlledShutdown(im, 3))
	withFollower := im
	im = Draft(im, c.Fence(im, 2, true))
	if got := c.AwaitISRs(im, withFollower, []AckHolder{{Node: 1}}); len(got) != 1 {
		t.Errorf("got %d records for a follower that has left before it caught up, want 1", len(got))
	}
	if got := c.AwaitISRs(im, im, []AckHolder{{Node: 3}}); len(got) > 0 {
		t.Errorf("got %d records for a broker outside the ISR, want none", len(got))
	}
	im = Draft(im, c.AwaitISRs(im, im, []AckHolder{{Node: 1}}))
	im = Draft(im, c.BeginControlledShutdown(im, 1))
	im = Draft(im, c.Fence(im, 1, true))
	im = Draft(im, c.Fence(im, 2, false))

	elect := func(n event.NodeID) ([]metadata.Record, *event.ElectLeadersReply) {
		return c.ElectLeaders(im, &event.ElectLeaders{
			Unclean: true, Leader: n, Partitions: []event.PartitionNamed{{Name: "t"}},
		})
	}
	if _, reply := elect(event.NoNode); !strings.HasPrefix(reply.Partitions[0].Reason, "Start broker 1:") {
		t.Errorf("got the advice %q, want it to name broker 1", reply.Partitions[0].Reason)
	}
	elected, _ := elect(2)
	unregistered, _ := c.UnregisterBroker(im, &event.UnregisterBroker{Broker: 1})
	back := &event.RegisterBroker{
		Broker: 1, Incarnation: event.UUID{9}, Previous: im.Broker(1).Epoch, Directories: im.Broker(1).Directories,
		Features: im.Broker(1).Features,
	}
	returned, _ := c.Register(im, back)
	back.Directories = []event.UUID{{8}}
	wiped, _ := c.Register(im, back)
	for name, x := range map[string]struct {
		records []metadata.Record
		leader  event.NodeID
	}{
		"still stopped": {nil, metadata.NoLeader},
		"returned":      {returned, 1},
		"wiped":         {wiped, 2},
		"unregistered":  {unregistered, 2},
		"elected":       {elected, 2},
	} {
		p := Draft(im, x.records).TopicNamed("t").Partition(0)
		if p.Leader != x.leader || p.UncleanEpoch != 0 {
			t.Errorf("%s: got leader %d and unclean epoch %d, want leader %d after a clean election",
				name, p.Leader, p.UncleanEpoch, x.leader)
		}
	}
}

func TestAwaitISRs_EndWhenTheLastMemberResigns(t *testing.T) {
	for _, failure := range findMissedElections(t) {
		t.Error(failure)
	}
}

// findMissedElections lets broker 1 resign while its partition awaits it, and the ELR member 2 is active (C-7).
func findMissedElections(t *testing.T) (failures []string) {
	c, im := controller(), replicatedCluster(t, "2")
	im = Draft(im, c.BeginControlledShutdown(im, 3))
	im = Draft(im, c.Fence(im, 2, true))
	im = Draft(im, c.AwaitISRs(im, im, []AckHolder{{Node: 1}}))
	im = Draft(im, c.Fence(im, 2, false))
	topic := im.TopicNamed("t")
	p := topic.Partition(0)
	emptyISR := event.ISRProposal{TP: topic.TP(0), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	records, reply := c.AlterPartition(im, &event.AlterPartition{
		Broker: 1, Epoch: im.Broker(1).Epoch, Partitions: []event.ISRProposal{emptyISR},
	})
	if got := Draft(im, records).TopicNamed("t").Partition(0); !p.AwaitsISR || got.Leader != 2 {
		failures = append(failures, fmt.Sprintf("got %+v after %+v and the reply %+v, want leader 2", got, p, reply))
	}
	return failures
}

// A report counts only for its broker, and for the leader epoch that it names.
func TestAwaitISRs_SkipReplaceableReplicas(t *testing.T) {
	c, im := controller(), replicatedCluster(t, "3")
	im = Draft(im, c.BeginControlledShutdown(im, 3))
	topic := im.TopicNamed("t")
	holder := func(n event.NodeID, epochsAgo int32) AckHolder {
		x := event.PartitionInEpoch{TP: topic.TP(0), LeaderEpoch: topic.Partition(0).LeaderEpoch - epochsAgo}
		return AckHolder{Node: n, Report: &event.StopReport{Replaceable: []event.PartitionInEpoch{x}}}
	}
	handovers, _ := c.HandOverAll(im, []Stopping{{Node: 1, Since: im}}, 0)
	handedOver := Draft(im, handovers)
	handedOver = Draft(handedOver, confirmHandovers(handedOver))
	for name, x := range map[string]struct {
		im      *metadata.Image
		holders []AckHolder
		awaits  bool
	}{
		"leader":                         {im, []AckHolder{holder(1, 0)}, false},
		"leader and follower":            {im, []AckHolder{holder(1, 0), holder(2, 0)}, false},
		"leader that has handed over":    {handedOver, []AckHolder{holder(1, 0)}, false},
		"follower that has come to lead": {handedOver, []AckHolder{holder(2, 0)}, true},
		"earlier epoch":                  {im, []AckHolder{holder(1, 1)}, true},
		"empty report":                   {im, []AckHolder{{Node: 1, Report: &event.StopReport{}}}, true},
		"only the follower reports":      {im, []AckHolder{{Node: 1}, holder(2, 0)}, true},
	} {
		p := Draft(x.im, c.AwaitISRs(x.im, im, x.holders)).TopicNamed("t").Partition(0)
		if p.AwaitsISR != x.awaits {
			t.Errorf("%s: got AwaitsISR %t, want %t", name, p.AwaitsISR, x.awaits)
		}
	}
}

// Broker 2 is stopping, and is the next replica after the leader 1.
func TestStoppingBroker_LeadsOnlyAsTheLastResort(t *testing.T) {
	c, plain := controller(), replicatedCluster(t, "2")
	slow := Draft(plain, []metadata.Record{c.MarkSlow(plain.Broker(1), true)})
	stopping := func(im *metadata.Image) *metadata.Image { return im.WithStopping([]event.NodeID{2}) }
	im, topic := stopping(plain), plain.TopicNamed("t")
	handovers, _, _ := PlanHandovers(plain, c.AvoidSlowLeader(slow, topic, topic.Partition(0), Links{}))
	pending, last := stopping(Draft(plain, handovers)), stopping(applyEvents(t, plain, "-3"))
	shutdown, _ := c.HandOverAll(im, []Stopping{{Node: 1, Since: im}, {Node: 2, Since: im}}, 0)
	for name, x := range map[string]struct {
		im     *metadata.Image
		leader event.NodeID
	}{
		"failover":         {applyEvents(t, im, "-1"), 3},
		"slow leader":      {Draft(im, c.AvoidSlowLeader(stopping(slow), topic, topic.Partition(0), Links{})), 3},
		"shutdown":         {Draft(Draft(im, shutdown), confirmHandovers(Draft(im, shutdown))), 3},
		"earlier handover": {Draft(pending, confirmHandovers(pending)), 1},
		"last replica":     {applyEvents(t, last, "-1"), 2},
	} {
		if got := x.im.TopicNamed("t").Partition(0).Leader; got != x.leader {
			t.Errorf("%s: got the leader %d, want %d", name, got, x.leader)
		}
	}

	moved := Draft(plain, c.AvoidSlowLeader(slow, topic, topic.Partition(0), Links{}))
	for _, nodes := range [][]event.NodeID{nil, {1}} {
		if got := c.Rebalance(moved.WithStopping(nodes), moved, Links{}, 1); len(got) != 1-len(nodes) {
			t.Errorf("stopping brokers %v: got %d preferred elections, want %d", nodes, len(got), 1-len(nodes))
		}
	}
}
