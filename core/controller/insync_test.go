package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// quorate is a cluster of brokers 1 to 4 that are up, and one partition, t-0, on 1, 2 and 3, whose topic wants m of them in sync.
func quorate(t testing.TB, m string) *metadata.Image { return quorateAfter(t, m, "") }

// quorateAfter is the same, but something happens before the topic is made.
func quorateAfter(t testing.TB, m, before string) *metadata.Image {
	c := controller()
	im := cluster(4)
	im = Draft(im, append(c.Fence(im, 4, false), &metadata.RemoveTopicRecord{Topic: im.TopicNamed("taken.1").ID}))
	im = happen(t, im, before)
	records, reply := c.CreateTopics(im, &event.CreateTopics{Topics: []event.CreateTopic{{
		Name: "t", Partitions: -1, Replicas: -1, Assignment: assignment([]event.NodeID{1, 2, 3}),
		Configs: []event.ConfigEntry{{Key: "min.insync.replicas", Value: m}},
	}}})
	if reply.Topics[0].Code != event.CodeNone {
		t.Fatalf("%+v", reply)
	}
	return Draft(im, records)
}

// told is a partition in a few words: its leader, who is in sync, who is eligible.
func told(im *metadata.Image) string {
	p := im.TopicNamed("t").Partition(0)
	return fmt.Sprint(p.Leader, p.ISR, p.ELR)
}

// happen does what a line says: "-1" fences broker 1, "+1" unfences it, "*1" starts it again, "!1" with an empty directory, "~1" forgets it.
func happen(t testing.TB, im *metadata.Image, line string) *metadata.Image {
	c := controller()
	for i, word := range strings.Fields(line) {
		n := event.NodeID(word[1] - '0')
		var records []metadata.Record
		switch word[0] {
		case '-', '+':
			records = c.Fence(im, n, word[0] == '-')
		case '*', '!':
			r := &event.RegisterBroker{Broker: n, Incarnation: event.UUID{0xee, byte(i)}, Directories: []event.UUID{{0xee, byte(i)}}, Previous: heard(im, n)}
			if word[0] == '*' {
				r.Directories = im.Broker(n).Directories
			}
			records, _ = c.Register(im, r)
		case '~':
			var says *event.Decided
			if records, says = c.UnregisterBroker(im, &event.UnregisterBroker{Broker: n}); says.Code != event.CodeNone {
				t.Logf("%s: %s", word, says.Reason)
			}
		}
		im = Draft(im, records)
	}
	return im
}

// C-7, C-8.
func TestFence_WhoLeadsAndWhoMay(t *testing.T) {
	for _, c := range []struct{ m, happens, want string }{
		{"2", "", "1 [1 2 3] []"},
		{"2", "-3", "1 [1 2] []"},
		{"2", "-1", "2 [2 3] []"},
		{"2", "-4", "1 [1 2 3] []"},
		{"2", "-1 +1", "2 [2 3] []"},
		{"2", "-1 -2", "3 [3] [2]"},            // 1 left while records were still committed, 2 did not
		{"2", "-1 -2 +1", "3 [3] [2]"},         // and lacks them
		{"2", "-1 -2 -3", "-1 [3] [2]"},        // the last one stays
		{"2", "-1 -2 -3 +1", "-1 [3] [2]"},     // nobody leads who may lack something
		{"2", "-1 -2 -3 +2", "2 [2] [3]"},      // but one who lacks nothing does
		{"2", "-1 -2 -3 +3", "3 [3] [2]"},      //
		{"2", "-1 -2 -3 *2", "2 [2] [3]"},      // also with a new registration
		{"2", "-1 -2 -3 !2", "-1 [3] []"},      // unless his directory is lost
		{"2", "-1 -2 -3 !3", "-1 [2] []"},      // who is left has it, and is in sync, whoever comes back first
		{"2", "-1 -2 -3 !3 +2", "2 [2] []"},    //
		{"2", "-1 -2 -3 !3 !2 +1", "-1 [] []"}, // WAL8
		{"2", "-1 -2 +2 -3", "2 [2] [3]"},      // 2 is back and not in sync yet when the last one goes
		{"3", "-1", "2 [2 3] [1]"},
		{"3", "-1 -2 -3 +1", "1 [1] [2 3]"},
		{"3", "-3 -2", "1 [1] [2 3]"},
		{"1", "-1 -2", "3 [3] []"},
		{"1", "-1 -2 -3 +2", "-1 [3] []"},
		{"9", "-1", "2 [2 3] [1]"}, // never more than there are replicas
		{"2", "*1", "1 [1 2 3] []"},
		{"2", "-1 -2 ~2", "3 [3] []"},
		{"2", "-1 -2 -3 ~3", "-1 [2] []"},    // 2 is a holder too
		{"2", "-1 -2 -3 ~2 ~3", "-1 [3] []"}, // 3 is the last one then: it is not forgotten
		{"2", "-1 -2 -3 ~1", "-1 [3] [2]"},
	} {
		if got := told(happen(t, quorate(t, c.m), c.happens)); got != c.want {
			t.Errorf("m = %s, %s: %s, want %s", c.m, c.happens, got, c.want)
		}
	}
}

// C-7, C-8: who is away when a partition begins lacks nothing of it, until enough are in sync that records are committed.
func TestCreateTopics_WhileBrokersAreAway(t *testing.T) {
	for _, c := range []struct{ m, before, happens, want string }{
		{"2", "-1", "", "2 [2 3] []"},
		{"2", "-2 -3", "", "1 [1] [2 3]"},
		{"2", "-1 -3", "", "2 [2] [1 3]"},
		{"2", "-2 -3", "-1 !1", "-1 [2] [3]"}, // the only one in sync lost its disk: nothing is gone
		{"2", "-2 -3", "-1 !1 +3", "3 [3] [2]"},
		{"2", "-2 -3", "-1 +2", "2 [2] [1 3]"},
		{"2", "-2 -3", "!2 +2", "1 [1] [3]"},
		{"3", "-1", "", "2 [2 3] [1]"},
		{"1", "-2 -3", "", "1 [1] []"}, // it commits alone
		{"1", "-2 -3", "-1 !1 +2", "-1 [] []"},
	} {
		if got := told(happen(t, quorateAfter(t, c.m, c.before), c.happens)); got != c.want {
			t.Errorf("m = %s, %s, then %s: %s, want %s", c.m, c.before, c.happens, got, c.want)
		}
	}
}

// Who is not concerned hears nothing: a record raises the partition epoch, and what its leader proposed meanwhile is void.
func TestFence_ChangesWhatIsConcernedOnly(t *testing.T) {
	im := quorate(t, "2")
	for n, want := range map[event.NodeID]int{3: 2, 4: 1} { // 3 is a follower of t-0; nobody has anything on 4
		if records := controller().Fence(im, n, true); len(records) != want {
			t.Errorf("a fencing of %d yields %d records, want %d", n, len(records), want)
		}
	}
	epoch := im.TopicNamed("t").Partition(0).LeaderEpoch
	if got := happen(t, im, "-3").TopicNamed("t").Partition(0).LeaderEpoch; got != epoch {
		t.Errorf("a follower is fenced, and the leader epoch goes from %d to %d", epoch, got)
	}
	if got := happen(t, im, "-1").TopicNamed("t").Partition(0).LeaderEpoch; got != epoch+1 {
		t.Errorf("the leader is fenced, and the leader epoch goes from %d to %d", epoch, got)
	}
}

// C-8: a change of m ends the eligibility of those without whom records are committed from then on, in the batch that has the change.
func TestAlterConfigs_EndsEligibility(t *testing.T) {
	all := func(name, m string) event.ConfigAlteration { return broker(name, set("min.insync.replicas", m)) }
	own := func(op event.ConfigOp) event.ConfigAlteration {
		return event.ConfigAlteration{Type: event.ResourceTopic, Name: "t", Ops: []event.ConfigOp{op}}
	}
	for name, c := range map[string]struct {
		before, change event.ConfigAlteration
		want           string
	}{
		"none":                       {own(set("min.insync.replicas", "3")), own(set("retention.ms", "9")), "1 [1] [2 3]"},
		"enough are in sync":         {own(set("min.insync.replicas", "3")), own(set("min.insync.replicas", "1")), "1 [1] []"},
		"still too few":              {own(set("min.insync.replicas", "3")), own(set("min.insync.replicas", "2")), "1 [1] [2 3]"},
		"the default is enough":      {all("", "1"), own(unset("min.insync.replicas")), "1 [1] []"},
		"the default is not":         {all("", "2"), own(unset("min.insync.replicas")), "1 [1] [2 3]"},
		"what a file says, may vary": {own(set("min.insync.replicas", "3")), own(unset("min.insync.replicas")), "1 [1] []"},
	} {
		c1 := New(Config{Settings: settings(event.ConfigEntry{Key: "min.insync.replicas", Value: "3"}), MaxBytes: 64 << 10, MaxTopics: 10})
		im := quorate(t, "3")
		for _, r := range []event.ConfigAlteration{c.before, c.change} {
			records, reply := c1.AlterConfigs(im, &event.AlterConfigs{Resources: []event.ConfigAlteration{r}})
			if reply.Resources[0].Code != event.CodeNone {
				t.Fatalf("%s: %+v", name, reply)
			}
			if im = Draft(im, records); told(im) == "1 [1 2 3] []" {
				im = happen(t, im, "-2 -3")
			}
		}
		if got := told(im); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// A default that brokers have in common, or one of them has alone, counts for the topics that set nothing.
func TestAlterConfigs_EndsEligibilityByDefault(t *testing.T) {
	c := controller()
	im := quorate(t, "3")
	for _, step := range []struct {
		r    event.ConfigAlteration
		want string
	}{
		{broker("", set("min.insync.replicas", "3")), "1 [1] [2 3]"},
		{event.ConfigAlteration{Type: event.ResourceTopic, Name: "t", Ops: []event.ConfigOp{unset("min.insync.replicas")}}, "1 [1] [2 3]"},
		{broker("4", set("min.insync.replicas", "2")), "1 [1] [2 3]"},
		{broker("4", set("min.insync.replicas", "1")), "1 [1] []"},
	} {
		if told(im) == "1 [1 2 3] []" {
			im = happen(t, im, "-2 -3")
		}
		records, _ := c.AlterConfigs(im, &event.AlterConfigs{Resources: []event.ConfigAlteration{step.r}})
		if im = Draft(im, records); told(im) != step.want {
			t.Errorf("%+v: %s, want %s", step.r, told(im), step.want)
		}
	}
	c.cfg.MaxBytes = 60 // room for a configuration, and not for the partition that it concerns
	im = happen(t, quorate(t, "3"), "-2 -3")
	lower := event.ConfigAlteration{Type: event.ResourceTopic, Name: "t", Ops: []event.ConfigOp{set("min.insync.replicas", "1")}}
	records, reply := c.AlterConfigs(im, &event.AlterConfigs{Resources: []event.ConfigAlteration{lower}})
	if len(records) != 0 || reply.Resources[0].Code != event.CodePolicyViolation {
		t.Errorf("more than a batch holds: %d records, %+v", len(records), reply.Resources[0])
	}
}
