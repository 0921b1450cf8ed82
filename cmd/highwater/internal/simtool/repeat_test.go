package simtool

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/sweep"
)

// stoppedShards returns the results of shards that have run the given numbers of seeds.
func stoppedShards(counts ...int) (shards []*sweepReport) {
	list, _ := sweep.ParseList("3,11-20000")
	for i, n := range counts {
		r := newSweepReport("c", fault.Mixed, list, sweep.Shard{Index: uint16(i + 1), Count: uint16(len(counts))})
		r.Command, r.Seeds, r.Stopped = "sweep --seeds 3,11-20000 --strict", n, stoppedByTime
		shards = append(shards, r)
	}
	return shards
}

func TestRepeatCommands_RunTheSeedsThatRan(t *testing.T) {
	for want, shards := range map[string][]*sweepReport{
		"":                               stoppedShards(0),
		"sweep --seeds 3,11-14 --strict": stoppedShards(5),
		"sweep --seeds 3,11-13,14,16,18 --strict":    stoppedShards(5, 2),
		"sweep --seeds 3,11 --strict --shard 2/2":    stoppedShards(0, 1),
		"sweep --seeds 3,11-13 --strict --shard 2/2": stoppedShards(5, 2)[1:],

		"sweep --seeds 3,11-1008 --strict --shard 1/2; sweep --seeds 3,11 --strict --shard 2/2": stoppedShards(500, 1),
	} {
		if got := strings.Join(repeatCommands(shards...), "; "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestMinSeeds_FailsTheShardAndItsMerge(t *testing.T) {
	shards := stoppedShards(100, 9)
	for floor, outcome := range map[int]string{9: "passed", 10: "is incomplete"} {
		shards[0].MinSeeds, shards[1].MinSeeds = floor, floor
		total, err := sumShards(shards)
		if shards[0].verdict() != nil || shards[1].outcome() != outcome || total.outcome() != outcome ||
			(err == nil) != (outcome == "passed") {
			t.Errorf("floor %d: the shard %s, and the merge %s with the error %v",
				floor, shards[1].outcome(), total.outcome(), err)
		}
		if got := total.describe(); !strings.HasSuffix(got, "shards=2 stopped=time-limit after 109 of 19991 seeds") {
			t.Errorf("floor %d: got %q", floor, got)
		}
	}
}
