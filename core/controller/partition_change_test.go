package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// replicatedCluster returns active brokers 1 to 4, and partition t-0 on 1, 2 and 3 with min.insync.replicas m.
func replicatedCluster(t testing.TB, m string) *metadata.Image {
	return replicatedClusterAfter(t, m, "")
}

// replicatedClusterAfter is like replicatedCluster, but applies the events in before prior to creating the topic.
func replicatedClusterAfter(t testing.TB, m, before string) *metadata.Image {
	c := controller()
	im := cluster(4)
	unfence := c.Fence(im, 4, false)
	im = Draft(im, append(unfence, &metadata.RemoveTopicRecord{Topic: im.TopicNamed("taken.1").ID}))
	im = applyEvents(t, im, before)
	records, reply := c.CreateTopics(im, &event.CreateTopics{Topics: []event.CreateTopic{{
		Name: "t", Partitions: -1, Replicas: -1, Assignment: assignment([]event.NodeID{1, 2, 3}),
		Configs: []event.ConfigEntry{{Key: "min.insync.replicas", Value: m}},
	}}})
	if reply.Topics[0].Code != event.CodeNone {
		t.Fatalf("%+v", reply)
	}
	return Draft(im, records)
}

// formatLeadership prints the leader, ISR and ELR of t-0.
func formatLeadership(im *metadata.Image) string {
	p := im.TopicNamed("t").Partition(0)
	return fmt.Sprint(p.Leader, p.ISR, p.ELR)
}

// applyEvents applies broker events: "-1" fences broker 1, "+1" unfences it, "*1" restarts it, "!1" restarts it with
// an empty directory, and "~1" unregisters it.
func applyEvents(t testing.TB, im *metadata.Image, line string) *metadata.Image {
	c := controller()
	for i, word := range strings.Fields(line) {
		n := event.NodeID(word[1] - '0')
		var records []metadata.Record
		switch word[0] {
		case '-', '+':
			records = c.Fence(im, n, word[0] == '-')
		case '*', '!':
			r := &event.RegisterBroker{
				Broker: n, Incarnation: event.UUID{0xee, byte(i)}, Directories: []event.UUID{{0xee, byte(i)}},
				Previous: lastBrokerEpoch(im, n),
			}
			if word[0] == '*' {
				r.Directories = im.Broker(n).Directories
			}
			records, _ = c.Register(im, r)
		case '~':
			var resp *event.AdminReply
			records, resp = c.UnregisterBroker(im, &event.UnregisterBroker{Broker: n})
			if resp.Code != event.CodeNone {
				t.Logf("%s: %s", word, resp.Reason)
			}
		}
		im = Draft(im, records)
	}
	return im
}

// C-7, C-8.
func TestFence_LeaderISRAndELR(t *testing.T) {
	for _, c := range []struct{ m, events, want string }{
		{"2", "", "1 [1 2 3] []"},
		{"2", "-3", "1 [1 2] []"},
		{"2", "-1", "2 [2 3] []"},
		{"2", "-4", "1 [1 2 3] []"},
		{"2", "-1 +1", "2 [2 3] []"},
		{"2", "-1 -2", "3 [3] [2]"},            // commits continued after 1 left, but not after 2 left
		{"2", "-1 -2 +1", "3 [3] [2]"},         // so 1 is not eligible
		{"2", "-1 -2 -3", "-1 [3] [2]"},        // the last ISR member stays
		{"2", "-1 -2 -3 +1", "-1 [3] [2]"},     // 1 may lack committed records
		{"2", "-1 -2 -3 +2", "2 [2] [3]"},      // an ELR member is elected
		{"2", "-1 -2 -3 +3", "3 [3] [2]"},      //
		{"2", "-1 -2 -3 *2", "2 [2] [3]"},      // also after a restart
		{"2", "-1 -2 -3 !2", "-1 [3] []"},      // unless it lost its directory
		{"2", "-1 -2 -3 !3", "-1 [2] []"},      // the ELR member replaces the lost ISR member
		{"2", "-1 -2 -3 !3 +2", "2 [2] []"},    //
		{"2", "-1 -2 -3 !3 !2 +1", "-1 [] []"}, // WAL8
		{"2", "-1 -2 +2 -3", "2 [2] [3]"},      // 2 has not rejoined the ISR when 3 is fenced
		{"3", "-1", "2 [2 3] [1]"},
		{"3", "-1 -2 -3 +1", "1 [1] [2 3]"},
		{"3", "-3 -2", "1 [1] [2 3]"},
		{"1", "-1 -2", "3 [3] []"},
		{"1", "-1 -2 -3 +2", "-1 [3] []"},
		{"9", "-1", "2 [2 3] [1]"}, // capped at the replication factor
		{"2", "*1", "1 [1 2 3] []"},
		{"2", "-1 -2 ~2", "3 [3] []"},
		{"2", "-1 -2 -3 ~3", "-1 [2] []"},    // 2 also has all records
		{"2", "-1 -2 -3 ~2 ~3", "-1 [3] []"}, // the last complete replica cannot be unregistered
		{"2", "-1 -2 -3 ~1", "-1 [3] [2]"},
	} {
		if got := formatLeadership(applyEvents(t, replicatedCluster(t, c.m), c.events)); got != c.want {
			t.Errorf("m = %s, %s: %s, want %s", c.m, c.events, got, c.want)
		}
	}
}

// C-7, C-8: a replica that is fenced at creation is eligible as long as the ISR is too small to commit.
func TestCreateTopics_WithFencedBrokers(t *testing.T) {
	for _, c := range []struct{ m, before, events, want string }{
		{"2", "-1", "", "2 [2 3] []"},
		{"2", "-2 -3", "", "1 [1] [2 3]"},
		{"2", "-1 -3", "", "2 [2] [1 3]"},
		{"2", "-2 -3", "-1 !1", "-1 [2] [3]"}, // the only ISR member lost its disk, with nothing committed
		{"2", "-2 -3", "-1 !1 +3", "3 [3] [2]"},
		{"2", "-2 -3", "-1 +2", "2 [2] [1 3]"},
		{"2", "-2 -3", "!2 +2", "1 [1] [3]"},
		{"3", "-1", "", "2 [2 3] [1]"},
		{"1", "-2 -3", "", "1 [1] []"}, // broker 1 can commit alone
		{"1", "-2 -3", "-1 !1 +2", "-1 [] []"},
	} {
		if got := formatLeadership(applyEvents(t, replicatedClusterAfter(t, c.m, c.before), c.events)); got != c.want {
			t.Errorf("m = %s, %s, then %s: %s, want %s", c.m, c.before, c.events, got, c.want)
		}
	}
}

// Unaffected partitions get no record, which would bump the partition epoch and invalidate pending proposals.
func TestFence_ChangesOnlyAffectedPartitions(t *testing.T) {
	im := replicatedCluster(t, "2")
	for n, want := range map[event.NodeID]int{3: 2, 4: 1} { // 3 follows t-0; 4 has no replicas
		if records := controller().Fence(im, n, true); len(records) != want {
			t.Errorf("fencing %d: got %d records, want %d", n, len(records), want)
		}
	}
	epoch := im.TopicNamed("t").Partition(0).LeaderEpoch
	if got := applyEvents(t, im, "-3").TopicNamed("t").Partition(0).LeaderEpoch; got != epoch {
		t.Errorf("fencing a follower changed the leader epoch from %d to %d", epoch, got)
	}
	if got := applyEvents(t, im, "-1").TopicNamed("t").Partition(0).LeaderEpoch; got != epoch+1 {
		t.Errorf("fencing the leader: leader epoch went from %d to %d, want an increment", epoch, got)
	}
}

// C-8: if lowering min.insync.replicas lets commits resume, the ELR is cleared in the same batch.
func TestAlterConfigs_EndsEligibility(t *testing.T) {
	all := func(name, m string) event.ConfigAlteration { return broker(name, set("min.insync.replicas", m)) }
	own := func(op event.ConfigOp) event.ConfigAlteration {
		return event.ConfigAlteration{Type: event.ResourceTopic, Name: "t", Ops: []event.ConfigOp{op}}
	}
	for name, c := range map[string]struct {
		before, change event.ConfigAlteration
		want           string
	}{
		"none": {own(set("min.insync.replicas", "3")), own(set("retention.ms", "9")),
			"1 [1] [2 3]"},
		"enough are in sync": {own(set("min.insync.replicas", "3")), own(set("min.insync.replicas", "1")),
			"1 [1] []"},
		"still too few": {own(set("min.insync.replicas", "3")), own(set("min.insync.replicas", "2")),
			"1 [1] [2 3]"},
		"default is satisfied":     {all("", "1"), own(unset("min.insync.replicas")), "1 [1] []"},
		"default is not satisfied": {all("", "2"), own(unset("min.insync.replicas")), "1 [1] [2 3]"},
		"static config is ignored": {own(set("min.insync.replicas", "3")), own(unset("min.insync.replicas")),
			"1 [1] []"},
	} {
		c1 := New(Config{
			Settings: settings(event.ConfigEntry{Key: "min.insync.replicas", Value: "3"}), MaxBytes: 64 << 10,
			MaxTopics: 10,
		})
		im := replicatedCluster(t, "3")
		for _, r := range []event.ConfigAlteration{c.before, c.change} {
			records, reply := c1.AlterConfigs(im, &event.AlterConfigs{Resources: []event.ConfigAlteration{r}})
			if reply.Resources[0].Code != event.CodeNone {
				t.Fatalf("%s: %+v", name, reply)
			}
			im = Draft(im, records)
			if formatLeadership(im) == "1 [1 2 3] []" {
				im = applyEvents(t, im, "-2 -3")
			}
		}
		if got := formatLeadership(im); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// Both cluster-wide and per-broker defaults apply to topics without an override.
func TestAlterConfigs_EndsEligibilityByDefault(t *testing.T) {
	c := controller()
	im := replicatedCluster(t, "3")
	for _, step := range []struct {
		r    event.ConfigAlteration
		want string
	}{
		{broker("", set("min.insync.replicas", "3")), "1 [1] [2 3]"},
		{event.ConfigAlteration{Type: event.ResourceTopic, Name: "t",
			Ops: []event.ConfigOp{unset("min.insync.replicas")}}, "1 [1] [2 3]"},
		{broker("4", set("min.insync.replicas", "2")), "1 [1] [2 3]"},
		{broker("4", set("min.insync.replicas", "1")), "1 [1] []"},
	} {
		if formatLeadership(im) == "1 [1 2 3] []" {
			im = applyEvents(t, im, "-2 -3")
		}
		records, _ := c.AlterConfigs(im, &event.AlterConfigs{Resources: []event.ConfigAlteration{step.r}})
		im = Draft(im, records)
		if formatLeadership(im) != step.want {
			t.Errorf("%+v: %s, want %s", step.r, formatLeadership(im), step.want)
		}
	}
	c.cfg.MaxBytes = 60 // fits the config record but not the partition change
	im = applyEvents(t, replicatedCluster(t, "3"), "-2 -3")
	lower := event.ConfigAlteration{
		Type: event.ResourceTopic, Name: "t", Ops: []event.ConfigOp{set("min.insync.replicas", "1")},
	}
	records, reply := c.AlterConfigs(im, &event.AlterConfigs{Resources: []event.ConfigAlteration{lower}})
	if len(records) != 0 || reply.Resources[0].Code != event.CodePolicyViolation {
		t.Errorf("more than a batch holds: %d records, %+v", len(records), reply.Resources[0])
	}
}
