package check_test

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/mutation"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// The last in-sync replica is down while a stale one is up.
func TestUncleanElection_FollowsTopicConfig(t *testing.T) {
	for _, enabled := range []bool{false, true} {
		p := fault.Cluster(3)
		topic := &p.Header.Topics[0]
		topic.Replicas, topic.MinInsync, topic.Unclean = 2, 1, enabled
		p.Ops = slices.Repeat([]fault.Op{{
			Do: workload.DoProduce, Acks: -1, Records: 1, Pause: 200 * event.Millisecond,
		}}, 100)
		p.AddFaults(
			fault.Fault{
				Do: fault.DoKill, For: 8 * event.Second,
				On: fault.Trigger{Role: fault.RoleFollower, Point: fault.AtPeerRequest, Nth: 40},
			},
			fault.Fault{
				Do: fault.DoKill, For: 12 * event.Second,
				On: fault.Trigger{Role: fault.RoleLastInSync, Point: fault.AtReplied, Nth: 5, After: 1},
			},
		)
		r := mutation.Sampled(p)
		if r.Verdict != world.VerdictOK {
			t.Fatal(r.Line(), r.Text)
		}
		for _, probe := range []string{"broker/unclean-election", "shard/unclean-truncation"} {
			if slices.Contains(r.Probes, probe) != enabled {
				t.Errorf("enabled=%t, but reached %s=%t", enabled, probe, !enabled)
			}
		}
	}
}
