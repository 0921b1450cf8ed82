package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

var tZero = event.PartitionNamed{Name: "t"}

// formatPlacement prints the leader, replicas, ISR, and adding and removing replicas of t-0.
func formatPlacement(im *metadata.Image) string {
	p := im.TopicNamed("t").Partition(0)
	return fmt.Sprint(p.Leader, p.Replicas, p.ISR, " +", p.Adding, " -", p.Removing)
}

// to returns a reassignment of t-0 to nodes, or a cancellation if there are none.
func to(nodes ...event.NodeID) event.Reassignment {
	return event.Reassignment{PartitionNamed: tZero, Replicas: nodes, Cancel: len(nodes) == 0}
}

func move(t *testing.T, im *metadata.Image, r event.Reassignment) *metadata.Image {
	t.Helper()
	records, reply := controller().AlterPartitionReassignments(im, &event.AlterPartitionReassignments{
		Partitions: []event.Reassignment{r},
	})
	if d := reply.Partitions[0]; d.Code != event.CodeNone {
		t.Fatalf("%+v: %+v", r, d)
	}
	return Draft(im, records)
}

// proposeISR makes the leader of t-0 change the ISR to nodes.
func proposeISR(t *testing.T, im *metadata.Image, nodes ...event.NodeID) *metadata.Image {
	t.Helper()
	p := im.TopicNamed("t").Partition(0)
	q := event.ISRProposal{
		TP: event.TP{Topic: im.TopicNamed("t").ID}, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
	}
	for _, n := range nodes {
		q.ISR = append(q.ISR, event.ISRMember{Node: n, BrokerEpoch: im.Broker(n).Epoch})
	}
	records, reply := controller().AlterPartition(im, &event.AlterPartition{
		Broker: p.Leader, Epoch: im.Broker(p.Leader).Epoch, Partitions: []event.ISRProposal{q},
	})
	if len(reply.Codes) != 1 || reply.Codes[0] != event.CodeNone || len(records) != 1 {
		t.Fatalf("%v in sync: %d records, %+v", nodes, len(records), reply)
	}
	return Draft(im, records)
}

// verifyRemovals returns the records that follow once the replicas that reassignments keep have verified their logs.
func verifyRemovals(im *metadata.Image) (records []metadata.Record) {
	for t := range im.Topics() {
		for p := range t.Partitions() {
			n := TargetReplicas(p)[0]
			changes, _ := controller().AlterPartition(im, &event.AlterPartition{
				Broker: n, Epoch: lastBrokerEpoch(im, n), Partitions: []event.ISRProposal{{
					TP: t.TP(p.Number), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
					Kind: event.ProposeRemoval,
				}},
			})
			records = append(records, changes...)
		}
	}
	return records
}

// confirmHandovers returns the records that follow once every successor has caught up.
func confirmHandovers(im *metadata.Image) (records []metadata.Record) {
	for t := range im.Topics() {
		for p := range t.Partitions() {
			changes, _ := controller().AlterPartition(im, &event.AlterPartition{
				Broker: p.Leader, Epoch: p.LeaderBrokerEpoch, Partitions: []event.ISRProposal{{
					TP: t.TP(p.Number), LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
					Kind: event.ProposeHandover,
				}},
			})
			records = append(records, changes...)
		}
	}
	return records
}

func handedOver(im *metadata.Image) *metadata.Image { return Draft(im, confirmHandovers(im)) }

func verified(im *metadata.Image) *metadata.Image { return Draft(im, verifyRemovals(im)) }

// C-12.
func TestReassign_StartsAndCompletes(t *testing.T) {
	type (
		image = *metadata.Image
		steps []func(image) image
	)
	mv := func(n ...event.NodeID) func(image) image {
		return func(im image) image { return move(t, im, to(n...)) }
	}
	in := func(n ...event.NodeID) func(image) image {
		return func(im image) image { return proposeISR(t, im, n...) }
	}
	on := func(line string) func(image) image { return func(im image) image { return applyEvents(t, im, line) } }
	complete := func(im image) image { return Draft(im, controller().CompleteReassignments(im)) }
	for _, c := range []struct {
		name string
		do   steps
		want string
	}{
		{"replace a follower", steps{mv(1, 2, 4)}, "1 [1 2 3 4] [1 2 3] +[4] -[3]"},
		{"new replica caught up", steps{mv(1, 2, 4), in(1, 2, 3, 4)}, "1 [1 2 4] [1 2 4] +[] -[]"},
		// These follow KAFKA-19975, which Kafka 4.4.0 has.
		{"kept replica lags", steps{mv(1, 2, 4), in(1, 3, 4)}, "1 [1 2 4] [1 4] +[] -[]"},
		{"more, one is down", steps{on("-3"), mv(1, 2, 3, 4), in(1, 2, 4)}, "1 [1 2 3 4] [1 2 4] +[] -[]"},
		{"new leader, one is down", steps{on("-3"), mv(3, 2, 4), in(1, 2, 4), handedOver}, "2 [3 2 4] [2 4] +[] -[]"},
		{"new replica lags", steps{mv(1, 2, 4), in(1, 2), complete}, "1 [1 2 3 4] [1 2] +[4] -[3]"},

		{"replace the leader", steps{mv(4, 2, 3)}, "1 [1 4 2 3] [1 2 3] +[4] -[1]"},
		{"the leader waits", steps{mv(4, 2, 3), in(1, 2, 3, 4), complete}, "1 [1 4 2 3] [1 2 3 4] +[4] -[1]"},
		{"the leader fails", steps{mv(4, 2, 3), in(1, 2, 3, 4), on("-1"), complete}, "4 [4 2 3] [2 3 4] +[] -[]"},
		{"the leader leaves", steps{mv(4, 2, 3), in(1, 2, 3, 4), handedOver}, "4 [4 2 3] [2 3 4] +[] -[]"},
		{"canceled", steps{mv(4, 2, 3), mv()}, "1 [1 2 3] [1 2 3] +[] -[]"},
		{"canceled after catch-up", steps{mv(4, 2, 3), in(1, 2, 4), mv()}, "1 [1 2 3] [1 2] +[] -[]"},
		{"redirected", steps{mv(4, 2, 3), mv(1, 4)}, "1 [1 2 3 4] [1 2 3] +[4] -[2 3]"},
		{"fewer, not verified", steps{mv(1, 3), in(1, 2, 3), complete}, "1 [1 2 3] [1 2 3] +[] -[2]"},
		{"fewer", steps{mv(1, 3), verified}, "1 [1 3] [1 3] +[] -[]"},
		{"fewer, without the leader", steps{mv(3, 2), verified, handedOver, verified}, "3 [3 2] [2 3] +[] -[]"},
		{"fewer, one of them is behind", steps{on("-3"), mv(1, 3), verified}, "1 [1 2 3] [1 2] +[] -[2]"},
		{"more", steps{mv(1, 2, 3, 4)}, "1 [1 2 3 4] [1 2 3] +[4] -[]"},
		{"reorder", steps{mv(3, 2, 1)}, "1 [3 2 1] [1 2 3] +[] -[]"},
		{"reorder and replace", steps{mv(3, 4, 1)}, "1 [3 4 1 2] [1 2 3] +[4] -[2]"},
		{"unchanged", steps{mv(1, 2, 3)}, "1 [1 2 3] [1 2 3] +[] -[]"},
		{
			"last replica restarts", steps{mv(2), verified, handedOver, verified, on("-2 -3 -1 +2"), complete},
			"2 [2] [2] +[] -[]",
		},
	} {
		im := replicatedCluster(t, "2")
		for _, do := range c.do {
			im = do(im)
		}
		if got := formatPlacement(im); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
		if p := im.TopicNamed("t").Partition(0); len(p.Directories) != len(p.Replicas) {
			t.Errorf("%s: %d directories for %v", c.name, len(p.Directories), p.Replicas)
		}
	}
}

// findEarlyCompletions describes the reassignments that end although they need broker 3, which is down.
func findEarlyCompletions(t *testing.T) (failures []string) {
	for _, c := range []struct {
		minISR string
		r      event.Reassignment
	}{{"1", to(3, 4)}, {"3", to(1, 3, 4)}, {"4", to(1, 2, 3, 4)}} {
		im := move(t, applyEvents(t, replicatedCluster(t, c.minISR), "-3"), c.r)
		im = handedOver(proposeISR(t, im, 1, 2, 4))
		if !im.TopicNamed("t").Partition(0).IsReassigning() {
			failures = append(failures, fmt.Sprintf("to %v with a minimum of %s: got %s, want it to wait",
				c.r.Replicas, c.minISR, formatPlacement(im)))
		}
	}
	return failures
}

// C-12. The first case is that of KAFKA-15665.
func TestReassign_WaitsForALowerFactorOrTheMinimum(t *testing.T) {
	for _, failure := range findEarlyCompletions(t) {
		t.Error(failure)
	}
}

func TestReassign_Rejects(t *testing.T) {
	im := applyEvents(t, replicatedCluster(t, "2"), "-4")
	halfway := proposeISR(t, move(t, replicatedCluster(t, "2"), to(4, 2, 3)), 1, 4)
	other := func(name string, n int32) event.Reassignment {
		return event.Reassignment{
			PartitionNamed: event.PartitionNamed{Name: name, Partition: n}, Replicas: []event.NodeID{1},
		}
	}
	none := event.Reassignment{PartitionNamed: tZero}
	for name, c := range map[string]struct {
		im      *metadata.Image
		request []event.Reassignment
		keep    bool
		code    event.Code
		reason  string
	}{
		"no such topic": {im, []event.Reassignment{other("u", 0)}, false, event.CodeUnknownTopicOrPartition,
			"topic does not exist"},
		"no such partition": {im, []event.Reassignment{other("t", 7)}, false, event.CodeUnknownTopicOrPartition,
			"no partition 7"},
		"no replicas": {im, []event.Reassignment{none}, false, event.CodeInvalidReplicaAssignment, "no replicas"},
		"duplicate replica": {im, []event.Reassignment{to(1, 2, 1)}, false, event.CodeInvalidReplicaAssignment,
			"twice"},
		"unknown broker": {im, []event.Reassignment{to(1, 9)}, false, event.CodeInvalidReplicaAssignment,
			"not registered"},
		"fenced broker": {im, []event.Reassignment{to(1, 4)}, false, event.CodeInvalidReplicaAssignment, "fenced"},
		"nothing to cancel": {im, []event.Reassignment{to()}, false, event.CodeNoReassignmentInProgress,
			"not being reassigned"},
		"named twice": {im, []event.Reassignment{to(1), to(2)}, false, event.CodeInvalidRequest,
			"more than once"},
		"factor changes": {im, []event.Reassignment{to(1, 2)}, true, event.CodeInvalidReplicationFactor,
			"has 3 replicas"},
		"cancel while 2 and 3 lag": {halfway, []event.Reassignment{to()}, false, event.CodeInvalidReplicaAssignment,
			"would lose replicas [4], leaving 1 in sync where 2 are required"},
	} {
		records, reply := controller().AlterPartitionReassignments(c.im, &event.AlterPartitionReassignments{
			Partitions: c.request, KeepFactor: c.keep,
		})
		for i, d := range reply.Partitions {
			if len(records) > 0 || d.Code != c.code || !strings.Contains(d.Reason, c.reason) ||
				d.PartitionNamed != c.request[i].PartitionNamed {
				t.Errorf("%s: %d records, %+v", name, len(records), d)
			}
		}
	}
	if records, _ := controller().AlterPartitionReassignments(im, &event.AlterPartitionReassignments{
		Partitions: []event.Reassignment{to(3, 2, 1)}, KeepFactor: true,
	}); len(records) != 1 {
		t.Errorf("reordering with KeepFactor: got %d records, want 1", len(records))
	}
}

// A fenced broker may keep a replica that it already has.
func TestReassign_KeepsFencedReplica(t *testing.T) {
	if got := formatPlacement(move(t, applyEvents(t, replicatedCluster(t, "2"), "-3"), to(1, 3, 4))); got !=
		"1 [1 2 3 4] [1 2] +[4] -[2]" {
		t.Error(got)
	}
}

// Adding replicas do not raise the effective min ISR, so a partition growing from one to three replicas stays
// writable.
func TestReassign_MinISRIgnoresAddingReplicas(t *testing.T) {
	im := verified(move(t, replicatedCluster(t, "2"), to(1)))
	m := func() int {
		topic := im.TopicNamed("t")
		minISR := im.MinISR().Of(topic, topic.Partition(0))
		a, _ := im.Assignment(event.TP{Topic: topic.ID}, settings())
		if leads := min(int(a.Limits.MinInsyncReplicas), len(a.Replicas)); leads != minISR {
			t.Fatalf("min ISR is %d on the controller but %d on the leader", minISR, leads)
		}
		return minISR
	}
	before := m()
	im = move(t, im, to(1, 2, 3))
	during := m()
	im = proposeISR(t, im, 1, 2, 3)
	if got := []int{before, during, m()}; !slices.Equal(got, []int{1, 1, 2}) {
		t.Errorf("got min ISR %v, want [1 1 2]; %s", got, formatPlacement(im))
	}
}

// Reassignments that do not fit in the batch are rejected, and the others succeed.
func TestReassign_FitsOneBatch(t *testing.T) {
	c, im := controller(), replicatedCluster(t, "2")
	grown, _ := c.CreatePartitions(im, &event.CreatePartitions{Topics: []event.CreatePartitionsTopic{{
		Name: "t", Count: 3, Assignment: [][]event.NodeID{{1, 2, 3}, {1, 2, 3}},
	}}})
	im = Draft(im, grown)
	req := &event.AlterPartitionReassignments{}
	for n := range int32(3) {
		r := to(4, 2, 3)
		r.Partition = n
		req.Partitions = append(req.Partitions, r)
	}
	for left := 3; left >= 0; left-- {
		records, reply := c.AlterPartitionReassignments(im, req)
		for i, d := range reply.Partitions {
			if rejected := d.Code == event.CodePolicyViolation; rejected != (i >= left) {
				t.Errorf("space for %d records: unexpected result %+v", left, d)
			}
		}
		if len(records) != left {
			t.Fatalf("space for %d records: got %d", left, len(records))
		}
		c.cfg.MaxBytes = encodedSize(records) - 1
	}
}

// Removing a replica bumps the leader epoch, so that its delayed fetches do not count if it is added back empty.
func TestReassign_RemovalBumpsLeaderEpoch(t *testing.T) {
	im := replicatedCluster(t, "2")
	epoch := func() int32 { return im.TopicNamed("t").Partition(0).LeaderEpoch }
	before := epoch()
	im = verified(move(t, im, to(1, 2)))
	if epoch() != before+1 {
		t.Errorf("after removing 3, %s: got leader epoch %d, want %d + 1", formatPlacement(im), epoch(), before)
	}
	im = move(t, im, to(1, 2, 3))
	if epoch() != before+1 {
		t.Errorf("after adding 3, %s: got leader epoch %d, want it unchanged", formatPlacement(im), epoch())
	}
}

// The move could never complete.
func TestReassign_RejectsOfflineDisk(t *testing.T) {
	im := cluster(1)
	records, _ := controller().Register(im, &event.RegisterBroker{
		Broker: 2, Incarnation: event.UUID{2}, Directories: []event.UUID{{1}, {2}}, Offline: []event.UUID{{2}},
	})
	records, reply := controller().AlterPartitionReassignments(Draft(im, records), &event.AlterPartitionReassignments{
		Partitions: []event.Reassignment{
			{PartitionNamed: event.PartitionNamed{Name: "taken.1"}, Replicas: []event.NodeID{2}},
		},
	})
	if got := reply.Partitions[0]; len(records) > 0 || !strings.Contains(got.Reason, "disk for it is offline") {
		t.Errorf("got %d records and %+v, want a rejection", len(records), got)
	}
}
