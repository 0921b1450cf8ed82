package controller

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestElectLeaders_Responses(t *testing.T) {
	back, gone := proposeISR(t, applyEvents(t, replicatedCluster(t, "2"), "-1 +1"), 1, 2, 3),
		applyEvents(t, replicatedCluster(t, "2"), "-1 -2 -3 +1")
	for name, c := range map[string]struct {
		im      *metadata.Image
		unclean event.NodeID // broker to elect; NoNode if unspecified; 0 for a preferred election
		code    event.Code
		reason  string
		want    string
	}{
		"preferred in sync": {back, 0, event.CodeNone, "", "1 [1 2 3] []"},
		"already leader":    {replicatedCluster(t, "2"), 0, event.CodeElectionNotNeeded, "already", ""},
		"preferred fenced": {applyEvents(t, replicatedCluster(t, "2"), "-1"), 0,
			event.CodePreferredLeaderNotAvailable, "fenced", ""},
		"preferred lagging": {applyEvents(t, replicatedCluster(t, "2"), "-1 +1"), 0,
			event.CodePreferredLeaderNotAvailable, "caught up", ""},
		"preferred shutting down": {Draft(back, controller().BeginControlledShutdown(back, 1)), 0,
			event.CodePreferredLeaderNotAvailable, "fenced", ""},
		"unclean, not needed": {back, event.NoNode, event.CodeElectionNotNeeded, "has all committed records", ""},
		"unclean, no broker": {gone, event.NoNode, event.CodeEligibleLeadersNotAvailable,
			"Start one of brokers [3 2], which hold all committed records", ""},
		"unclean, disks lost": {
			applyEvents(t, gone, "!3 !2 -3 -2"), event.NoNode, event.CodeEligibleLeadersNotAvailable,
			"highwater cluster elect t:0 --unclean-leader BROKER", "",
		},
		"unclean, not a replica": {gone, 4, event.CodeInvalidRequest, "its replicas are [1 2 3]", ""},
		"unclean, fenced broker": {gone, 2, event.CodeEligibleLeadersNotAvailable, "Broker 2 is fenced", ""},
		"unclean, has leader":    {back, 2, event.CodeElectionNotNeeded, "has all committed records", ""},
	} {
		for _, all := range []bool{false, true} {
			if all && c.unclean > 0 {
				continue // All ignores the named broker
			}
			req := &event.ElectLeaders{
				Unclean: c.unclean != 0, Leader: c.unclean, All: all, Partitions: []event.PartitionNamed{tZero},
			}
			records, reply := controller().ElectLeaders(c.im, req)
			if all && c.code == event.CodeElectionNotNeeded {
				if len(reply.Partitions)+len(records) != 0 {
					t.Errorf("%s: %d records, %+v", name, len(records), reply)
				}
				continue
			}
			d := reply.Partitions[0]
			if len(reply.Partitions) != 1 || d.PartitionNamed != tZero || d.Code != c.code ||
				!strings.Contains(d.Reason, c.reason) {
				t.Errorf("%s: %+v", name, reply)
			}
			if got := formatLeadership(Draft(c.im, records)); c.code == event.CodeNone && got != c.want ||
				c.code != event.CodeNone && len(records) > 0 {
				t.Errorf("%s: %d records, %s", name, len(records), got)
			}
		}
	}
	_, reply := controller().ElectLeaders(back, &event.ElectLeaders{
		Partitions: []event.PartitionNamed{{Name: "u"}, tZero, tZero},
	})
	for i, code := range []event.Code{event.CodeUnknownTopicOrPartition, event.CodeInvalidRequest,
		event.CodeInvalidRequest} {
		if reply.Partitions[i].Code != code {
			t.Errorf("%+v, want %d", reply.Partitions[i], code)
		}
	}
}

// After an unclean election, the ISR is only the leader, and the partition is recovering until it is full (REPL8).
func TestElectLeaders_Unclean(t *testing.T) {
	im := applyEvents(t, replicatedCluster(t, "2"), "-1 -2 -3 +1")
	elect := func(all bool) *metadata.Image {
		records, _ := controller().ElectLeaders(im, &event.ElectLeaders{
			Unclean: true, Leader: 1, All: all, Partitions: []event.PartitionNamed{tZero},
		})
		return Draft(im, records)
	}
	if got := formatLeadership(elect(true)); got != formatLeadership(im) {
		t.Errorf("a request for all partitions caused an unclean election: %s", got)
	}
	im = elect(false)
	for _, c := range []struct {
		events, want string
		in           []event.NodeID
		recovering   bool
	}{
		{"", "1 [1] []", nil, true},
		{"+2", "1 [1 2] []", []event.NodeID{1, 2}, true},
		{"-1", "2 [2] [1]", nil, true},
		{"+1 +3", "2 [1 2 3] []", []event.NodeID{1, 2, 3}, false},
		{"-3", "2 [1 2] []", nil, false},
	} {
		im = applyEvents(t, im, c.events)
		if c.in != nil {
			im = proposeISR(t, im, c.in...)
		}
		if p := im.TopicNamed("t").Partition(0); formatLeadership(im) != c.want || p.Recovering != c.recovering {
			t.Errorf("after %q: %s, recovering %t", c.events, formatLeadership(im), p.Recovering)
		}
	}
}

// C-13: the preferred leader must be electable in both images, with the same incarnation.
func TestRebalance_RequiresStablePreferredLeader(t *testing.T) {
	c := controller()
	inactive := applyEvents(t, replicatedCluster(t, "2"), "-1")
	back := proposeISR(t, applyEvents(t, inactive, "+1"), 1, 2, 3)
	for name, x := range map[string]struct {
		before, now *metadata.Image
		most, want  int
	}{
		"stable":            {back, back, 9, 1},
		"limit 0":           {back, back, 0, 0},
		"just returned":     {inactive, back, 9, 0},
		"fenced again":      {back, applyEvents(t, back, "-1"), 9, 0},
		"restarted":         {back, proposeISR(t, applyEvents(t, back, "*1"), 1, 2, 3), 9, 0},
		"already leader":    {replicatedCluster(t, "2"), replicatedCluster(t, "2"), 9, 0},
		"reassigning":       {back, move(t, back, to(1, 2, 4)), 9, 0},
		"was leader before": {replicatedCluster(t, "2"), back, 9, 0},
	} {
		records := c.Rebalance(x.now, x.before, Links{}, x.most)
		if len(records) != x.want || x.want > 0 && formatLeadership(Draft(x.now, records)) != "1 [1 2 3] []" {
			t.Errorf("%s: %d records", name, len(records))
		}
	}
}

// A broker in controlled shutdown loses its leaderships and ISR memberships, but is not fenced yet.
func TestBeginControlledShutdown(t *testing.T) {
	c, im := controller(), replicatedCluster(t, "2")
	after := Draft(im, c.BeginControlledShutdown(im, 1))
	if b := after.Broker(1); formatLeadership(after) != "2 [2 3] []" || b.Fenced || !b.InControlledShutdown {
		t.Errorf("%s, %+v", formatLeadership(after), b)
	}
	if records := c.BeginControlledShutdown(after, 1); len(records) != 0 {
		t.Errorf("repeated request: got %d records, want 0", len(records))
	}
	gone := Draft(after, c.Fence(after, 1, true))
	if formatLeadership(gone) != formatLeadership(after) || !gone.Broker(1).Fenced {
		t.Errorf("after fencing: got %s, want the partition unchanged and the broker fenced", formatLeadership(gone))
	}
	if again := applyEvents(t, gone, "*1"); !again.Broker(1).IsActive() {
		t.Errorf("after a restart: got %+v, want an active broker", again.Broker(1))
	}
}
