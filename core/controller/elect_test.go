package controller

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestElectLeaders_Answers(t *testing.T) {
	back, gone := sync(t, happen(t, quorate(t, "2"), "-1 +1"), 1, 2, 3), happen(t, quorate(t, "2"), "-1 -2 -3 +1")
	for name, c := range map[string]struct {
		im      *metadata.Image
		unclean event.NodeID // who shall lead whatever it lacks, NoNode for somebody; 0 for no such election
		code    event.Code
		reason  string
		want    string
	}{
		"it is back":            {back, 0, event.CodeNone, "", "1 [1 2 3] []"},
		"it leads":              {quorate(t, "2"), 0, event.CodeElectionNotNeeded, "already", ""},
		"it is away":            {happen(t, quorate(t, "2"), "-1"), 0, event.CodePreferredLeaderNotAvailable, "away", ""},
		"it lags":               {happen(t, quorate(t, "2"), "-1 +1"), 0, event.CodePreferredLeaderNotAvailable, "caught up", ""},
		"it is about to stop":   {Draft(back, controller().Dismiss(back, 1)), 0, event.CodePreferredLeaderNotAvailable, "away", ""},
		"unclean, and it leads": {back, event.NoNode, event.CodeElectionNotNeeded, "has all that is committed", ""},
		"unclean, by nobody":    {gone, event.NoNode, event.CodeEligibleLeadersNotAvailable, "Start one of brokers [3 2], who have all its records", ""},
		"unclean, and all is lost": {
			happen(t, gone, "!3 !2 -3 -2"), event.NoNode, event.CodeEligibleLeadersNotAvailable, "highwater cluster elect t:0 --unclean-leader BROKER", "",
		},
		"unclean, by a stranger":      {gone, 4, event.CodeInvalidRequest, "its replicas are [1 2 3]", ""},
		"unclean, by one who is away": {gone, 2, event.CodeEligibleLeadersNotAvailable, "Broker 2 is away", ""},
		"unclean, though one leads":   {back, 2, event.CodeElectionNotNeeded, "has all that is committed", ""},
	} {
		for _, all := range []bool{false, true} {
			if all && c.unclean > 0 {
				continue // nobody is named for all
			}
			req := &event.ElectLeaders{Unclean: c.unclean != 0, Leader: c.unclean, All: all, Partitions: []event.PartitionNamed{tZero}}
			records, reply := controller().ElectLeaders(c.im, req)
			if all && c.code == event.CodeElectionNotNeeded {
				if len(reply.Partitions)+len(records) != 0 {
					t.Errorf("%s: %d records, %+v", name, len(records), reply)
				}
				continue
			}
			d := reply.Partitions[0]
			if len(reply.Partitions) != 1 || d.PartitionNamed != tZero || d.Code != c.code || !strings.Contains(d.Reason, c.reason) {
				t.Errorf("%s: %+v", name, reply)
			}
			if got := told(Draft(c.im, records)); c.code == event.CodeNone && got != c.want || c.code != event.CodeNone && len(records) > 0 {
				t.Errorf("%s: %d records, %s", name, len(records), got)
			}
		}
	}
	_, reply := controller().ElectLeaders(back, &event.ElectLeaders{Partitions: []event.PartitionNamed{{Name: "u"}, tZero, tZero}})
	for i, code := range []event.Code{event.CodeUnknownTopicOrPartition, event.CodeInvalidRequest, event.CodeInvalidRequest} {
		if reply.Partitions[i].Code != code {
			t.Errorf("%+v, want %d", reply.Partitions[i], code)
		}
	}
}

// Whoever an operator names leads alone, and is recovering until all others have followed (REPL8).
func TestElectLeaders_GivesRecordsUp(t *testing.T) {
	im := happen(t, quorate(t, "2"), "-1 -2 -3 +1")
	order := func(all bool) *metadata.Image {
		records, _ := controller().ElectLeaders(im, &event.ElectLeaders{Unclean: true, Leader: 1, All: all, Partitions: []event.PartitionNamed{tZero}})
		return Draft(im, records)
	}
	if got := told(order(true)); got != told(im) {
		t.Errorf("an order that names no partition gives records up: %s", got)
	}
	im = order(false)
	for _, c := range []struct {
		happens, want string
		in            []event.NodeID
		recovering    bool
	}{
		{"", "1 [1] []", nil, true},
		{"+2", "1 [1 2] []", []event.NodeID{1, 2}, true},
		{"-1", "2 [2] [1]", nil, true},
		{"+1 +3", "2 [1 2 3] []", []event.NodeID{1, 2, 3}, false},
		{"-3", "2 [1 2] []", nil, false},
	} {
		if im = happen(t, im, c.happens); c.in != nil {
			im = sync(t, im, c.in...)
		}
		if p := im.TopicNamed("t").Partition(0); told(im) != c.want || p.Recovering != c.recovering {
			t.Errorf("after %q: %s, recovering %t", c.happens, told(im), p.Recovering)
		}
	}
}

// C-13: who comes back leads again when it was there at two looks, in one life.
func TestRebalance_WhoIsThereForAWhile(t *testing.T) {
	c := controller()
	away := happen(t, quorate(t, "2"), "-1")
	back := sync(t, happen(t, away, "+1"), 1, 2, 3)
	for name, x := range map[string]struct {
		before, now *metadata.Image
		most, want  int
	}{
		"all the time":     {back, back, 9, 1},
		"nobody may":       {back, back, 0, 0},
		"just now":         {away, back, 9, 0},
		"not any more":     {back, happen(t, back, "-1"), 9, 0},
		"started again":    {back, sync(t, happen(t, back, "*1"), 1, 2, 3), 9, 0},
		"it leads already": {quorate(t, "2"), quorate(t, "2"), 9, 0},
		"on its way":       {back, move(t, back, to(1, 2, 4)), 9, 0},
		"it led then":      {quorate(t, "2"), back, 9, 0},
	} {
		records := c.Rebalance(x.now, x.before, x.most)
		if len(records) != x.want || x.want > 0 && told(Draft(x.now, records)) != "1 [1 2 3] []" {
			t.Errorf("%s: %d records", name, len(records))
		}
	}
}

// Who is about to stop is as good as fenced to everybody, but it is not yet.
func TestDismiss(t *testing.T) {
	c, im := controller(), quorate(t, "2")
	after := Draft(im, c.Dismiss(im, 1))
	if b := after.Broker(1); told(after) != "2 [2 3] []" || b.Fenced || !b.ControlledStop {
		t.Errorf("%s, %+v", told(after), b)
	}
	if records := c.Dismiss(after, 1); len(records) != 0 {
		t.Errorf("dismissed again, with %d records", len(records))
	}
	gone := Draft(after, c.Fence(after, 1, true))
	if told(gone) != told(after) || !gone.Broker(1).Fenced {
		t.Errorf("it has gone: %s", told(gone))
	}
	if again := happen(t, gone, "*1"); !up(again.Broker(1)) {
		t.Errorf("it is back: %+v", again.Broker(1))
	}
}
