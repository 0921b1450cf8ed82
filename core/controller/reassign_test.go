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

// lies is where a partition lies: its leader, its replicas, who is in sync, and who comes and goes.
func lies(im *metadata.Image) string {
	p := im.TopicNamed("t").Partition(0)
	return fmt.Sprint(p.Leader, p.Replicas, p.ISR, " +", p.Adding, " -", p.Removing)
}

// to asks for t-0 to be moved to some brokers, none to give its move up.
func to(nodes ...event.NodeID) event.Reassignment {
	return event.Reassignment{PartitionNamed: tZero, Replicas: nodes, Cancel: len(nodes) == 0}
}

func move(t *testing.T, im *metadata.Image, r event.Reassignment) *metadata.Image {
	t.Helper()
	records, reply := controller().AlterPartitionReassignments(im, &event.AlterPartitionReassignments{Partitions: []event.Reassignment{r}})
	if d := reply.Partitions[0]; d.Code != event.CodeNone {
		t.Fatalf("%+v: %+v", r, d)
	}
	return Draft(im, records)
}

// sync has the leader of t-0 see these in sync.
func sync(t *testing.T, im *metadata.Image, nodes ...event.NodeID) *metadata.Image {
	t.Helper()
	p := im.TopicNamed("t").Partition(0)
	q := event.ISRProposal{TP: event.TP{Topic: im.TopicNamed("t").ID}, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch}
	for _, n := range nodes {
		q.ISR = append(q.ISR, event.ISRMember{Node: n, BrokerEpoch: im.Broker(n).Epoch})
	}
	records, reply := controller().AlterPartition(im, &event.AlterPartition{Broker: p.Leader, Epoch: im.Broker(p.Leader).Epoch, Partitions: []event.ISRProposal{q}})
	if len(reply.Codes) != 1 || reply.Codes[0] != event.CodeNone || len(records) != 1 {
		t.Fatalf("%v in sync: %d records, %+v", nodes, len(records), reply)
	}
	return Draft(im, records)
}

// C-12.
func TestReassign_GoesAndArrives(t *testing.T) {
	type (
		image = *metadata.Image
		steps []func(image) image
	)
	mv := func(n ...event.NodeID) func(image) image {
		return func(im image) image { return move(t, im, to(n...)) }
	}
	in := func(n ...event.NodeID) func(image) image { return func(im image) image { return sync(t, im, n...) } }
	on := func(line string) func(image) image { return func(im image) image { return happen(t, im, line) } }
	tend := func(im image) image { return Draft(im, controller().Arrivals(im)) }
	for _, c := range []struct {
		name string
		do   steps
		want string
	}{
		{"another follower", steps{mv(1, 2, 4)}, "1 [1 2 3 4] [1 2 3] +[4] -[3]"},
		{"it has caught up", steps{mv(1, 2, 4), in(1, 2, 3, 4)}, "1 [1 2 4] [1 2 4] +[] -[]"},
		{"another one has not", steps{mv(1, 2, 4), in(1, 3, 4)}, "1 [1 2 3 4] [1 3 4] +[4] -[3]"},
		{"another leader", steps{mv(4, 2, 3)}, "1 [1 4 2 3] [1 2 3] +[4] -[1]"},
		{"the leader leaves", steps{mv(4, 2, 3), in(1, 2, 3, 4)}, "4 [4 2 3] [2 3 4] +[] -[]"},
		{"given up", steps{mv(4, 2, 3), mv()}, "1 [1 2 3] [1 2 3] +[] -[]"},
		{"given up in the last moment", steps{mv(4, 2, 3), in(1, 2, 4), mv()}, "1 [1 2 3] [1 2] +[] -[]"},
		{"somewhere else", steps{mv(4, 2, 3), mv(1, 4)}, "1 [1 2 3 4] [1 2 3] +[4] -[2 3]"},
		{"fewer", steps{mv(1, 3)}, "1 [1 3] [1 3] +[] -[]"},
		{"fewer, without the leader", steps{mv(3, 2)}, "3 [3 2] [2 3] +[] -[]"},
		{"fewer, one of them is behind", steps{on("-3"), mv(1, 3)}, "1 [1 2 3] [1 2] +[] -[2]"},
		{"more", steps{mv(1, 2, 3, 4)}, "1 [1 2 3 4] [1 2 3] +[4] -[]"},
		{"in another order", steps{mv(3, 2, 1)}, "1 [3 2 1] [1 2 3] +[] -[]"},
		{"in another order, and another one", steps{mv(3, 4, 1)}, "1 [3 4 1 2] [1 2 3] +[4] -[2]"},
		{"where it is", steps{mv(1, 2, 3)}, "1 [1 2 3] [1 2 3] +[] -[]"},
		{"the last one dies", steps{mv(2), on("-2 -3 -1 +2"), tend}, "2 [2] [2] +[] -[]"},
	} {
		im := quorate(t, "2")
		for _, do := range c.do {
			im = do(im)
		}
		if got := lies(im); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
		if p := im.TopicNamed("t").Partition(0); len(p.Directories) != len(p.Replicas) {
			t.Errorf("%s: %d directories for %v", c.name, len(p.Directories), p.Replicas)
		}
	}
}

func TestReassign_Refuses(t *testing.T) {
	im := happen(t, quorate(t, "2"), "-4")
	halfway := sync(t, move(t, quorate(t, "2"), to(4, 2, 3)), 1, 4)
	other := func(name string, n int32) event.Reassignment {
		return event.Reassignment{PartitionNamed: event.PartitionNamed{Name: name, Partition: n}, Replicas: []event.NodeID{1}}
	}
	none := event.Reassignment{PartitionNamed: tZero}
	for name, c := range map[string]struct {
		im     *metadata.Image
		ask    []event.Reassignment
		keep   bool
		code   event.Code
		reason string
	}{
		"no such topic":     {im, []event.Reassignment{other("u", 0)}, false, event.CodeUnknownTopicOrPartition, `"u" does not exist`},
		"no such partition": {im, []event.Reassignment{other("t", 7)}, false, event.CodeUnknownTopicOrPartition, "no partition 7"},
		"to nobody":         {im, []event.Reassignment{none}, false, event.CodeInvalidReplicaAssignment, "no replicas"},
		"one twice":         {im, []event.Reassignment{to(1, 2, 1)}, false, event.CodeInvalidReplicaAssignment, "twice"},
		"a stranger":        {im, []event.Reassignment{to(1, 9)}, false, event.CodeInvalidReplicaAssignment, "not registered"},
		"one who is away":   {im, []event.Reassignment{to(1, 4)}, false, event.CodeInvalidReplicaAssignment, "away"},
		"nothing to cancel": {im, []event.Reassignment{to()}, false, event.CodeNoReassignmentInProgress, "not being reassigned"},
		"named twice":       {im, []event.Reassignment{to(1), to(2)}, false, event.CodeInvalidRequest, "more than once"},
		"another number":    {im, []event.Reassignment{to(1, 2)}, true, event.CodeInvalidReplicationFactor, "has 3 replicas"},
		"back, and 2 and 3 are behind": {halfway, []event.Reassignment{to()}, false, event.CodeInvalidReplicaAssignment,
			"would lose its copy at [4], and have 1 in sync; it needs 2"},
	} {
		records, reply := controller().AlterPartitionReassignments(c.im, &event.AlterPartitionReassignments{Partitions: c.ask, KeepFactor: c.keep})
		for i, d := range reply.Partitions {
			if len(records) > 0 || d.Code != c.code || !strings.Contains(d.Reason, c.reason) || d.PartitionNamed != c.ask[i].PartitionNamed {
				t.Errorf("%s: %d records, %+v", name, len(records), d)
			}
		}
	}
	if records, _ := controller().AlterPartitionReassignments(im, &event.AlterPartitionReassignments{
		Partitions: []event.Reassignment{to(3, 2, 1)}, KeepFactor: true,
	}); len(records) != 1 {
		t.Errorf("another order is refused as another number: %d records", len(records))
	}
}

// Who has been away may keep its place, although it gets none.
func TestReassign_KeepsWhoIsAway(t *testing.T) {
	if got := lies(move(t, happen(t, quorate(t, "2"), "-3"), to(1, 3, 4))); got != "1 [1 2 3 4] [1 2] +[4] -[2]" {
		t.Error(got)
	}
}

// While replicas are on their way, as many have to be in sync as before: a partition with one copy that gets three takes records meanwhile.
func TestReassign_AsManyInSyncAsBefore(t *testing.T) {
	im := move(t, quorate(t, "2"), to(1))
	m := func() int {
		topic := im.TopicNamed("t")
		least := im.MinISR().Of(topic, topic.Partition(0))
		a, _ := im.Assignment(event.TP{Topic: topic.ID}, settings())
		if leads := min(int(a.Limits.MinInsyncReplicas), len(a.Replicas)); leads != least {
			t.Fatalf("the controller counts %d, the leader %d", least, leads)
		}
		return least
	}
	before := m()
	im = move(t, im, to(1, 2, 3))
	during := m()
	im = sync(t, im, 1, 2, 3)
	if got := []int{before, during, m()}; !slices.Equal(got, []int{1, 1, 2}) {
		t.Errorf("%v have to be in sync; %s", got, lies(im))
	}
}

// What a batch has no room for is refused, and the rest holds.
func TestReassign_FitsOneBatch(t *testing.T) {
	c, im := controller(), quorate(t, "2")
	grown, _ := c.CreatePartitions(im, &event.CreatePartitions{Topics: []event.GrowTopic{{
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
			if refused := d.Code == event.CodePolicyViolation; refused != (i >= left) {
				t.Errorf("room for %d: %+v", left, d)
			}
		}
		if len(records) != left {
			t.Fatalf("room for %d, and %d records", left, len(records))
		}
		c.cfg.MaxBytes = size(records) - 1
	}
}

// Who goes may come back with nothing, and what it said of its log may be on its way for long: the leader counts it in one epoch only.
func TestReassign_WhoGoesEndsTheEpoch(t *testing.T) {
	im := quorate(t, "2")
	epoch := func() int32 { return im.TopicNamed("t").Partition(0).LeaderEpoch }
	before := epoch()
	if im = move(t, im, to(1, 2)); epoch() != before+1 {
		t.Errorf("3 has gone, %s: epoch %d behind %d", lies(im), epoch(), before)
	}
	if im = move(t, im, to(1, 2, 3)); epoch() != before+1 {
		t.Errorf("3 is to come, %s: epoch %d", lies(im), epoch())
	}
}
