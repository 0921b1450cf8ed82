package check_test

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/mutation"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// The only in-sync replica loses its disk while a follower is down. If the operator elects the empty replica, the
// follower must discard committed records.
func TestUncleanElection_FollowerDiscardsCommittedRecords(t *testing.T) {
	testsize.Require(t, testsize.CI, "searches the seeds of a cluster profile")
	unclean := 0
	for seed := range 18 { // the initial leader and the elected replica depend on the seed
		p := fault.Cluster(3)
		p.Header.Seed = uint64(seed)
		p.Header.Topics[0].Replicas, p.Header.Topics[0].MinInsync = 2, 1
		p.Ops = slices.Repeat([]fault.Op{{
			Do: workload.DoProduce, Acks: -1, Records: 1, Pause: 100 * event.Millisecond,
		}}, 100)
		p.AddFaults(
			fault.Fault{
				Do: fault.DoKill, For: 6 * event.Second,
				On: fault.Trigger{Role: fault.RoleFollower, Point: fault.AtPeerRequest, Nth: 40},
			},
			fault.Fault{
				Do: fault.DoKill, For: event.Second,
				On: fault.Trigger{Role: fault.RoleLastInSync, Point: fault.AtReplied, Nth: 5, After: 1},
			},
			fault.Fault{Do: fault.DoWipe, On: fault.Trigger{Node: seed % 3, Point: fault.AtBoot, Nth: 1, After: 2}},
		)
		r := mutation.Sampled(p)
		if r.Verdict != world.VerdictOK {
			t.Fatal(r.Line(), r.Text)
		}
		if slices.Contains(r.Probes, "shard/unclean-truncation") {
			unclean++
		}
	}
	if unclean == 0 {
		t.Error("no follower discarded committed records in any seed")
	}
}
