package check

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// A follower is away while the only one in sync loses its disk. Where the operator has the empty one lead, the follower gives up what it knew to be committed.
func TestSurrender_AFollowerGivesUpWhatItHad(t *testing.T) {
	gaveUp := 0
	for seed := range 18 { // which node leads, and whom the operator names, is drawn
		p := fault.Cluster(3)
		p.Header.Seed = uint64(seed)
		p.Header.Topics[0].Replicas, p.Header.Topics[0].MinInsync = 2, 1
		p.Ops = slices.Repeat([]fault.Op{{Do: workload.DoProduce, Acks: -1, Records: 1, Pause: 100 * event.Millisecond}}, 100)
		p.AddFaults(
			fault.Fault{Do: fault.DoKill, For: 6 * event.Second, On: fault.Trigger{Role: fault.PlaysFollower, Point: fault.AtAsk, Nth: 40}},
			fault.Fault{Do: fault.DoKill, For: event.Second, On: fault.Trigger{Role: fault.PlaysLast, Point: fault.AtReplied, Nth: 5, After: 1}},
			fault.Fault{Do: fault.DoWipe, On: fault.Trigger{Node: seed % 3, Point: fault.AtBoot, Nth: 1, After: 2}},
		)
		r := Sampled(p)
		if r.Verdict != world.VerdictOK {
			t.Fatal(r.Line(), r.Text)
		}
		if slices.Contains(r.Probes, "shard/records-given-up") {
			gaveUp++
		}
	}
	if gaveUp == 0 {
		t.Error("nobody gave anything up")
	}
}
