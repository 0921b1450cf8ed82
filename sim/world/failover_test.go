package world_test

import (
	"os"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// The onceInOrder invariant holds under random faults. docs/testing/applications.md uses this file as a tutorial.
func TestFailover_KeepsWhatWasAcknowledged(t *testing.T) {
	fired, stale := 0, 0
	rapid.Check(t, func(t *rapid.T) {
		r := failover(t)
		fired, stale = fired+r.Faults, stale+len(r.Stale)
	})
	t.Logf("%d faults fired, %d never fired", fired, stale)
}

func failover(t *rapid.T) *world.Result {
	plan := fault.Cluster(3)
	plan.Header.Clients[0].Idempotent = rapid.Bool().Draw(t, "idempotent producer")
	plan.Ops = rapid.SliceOfN(rapid.Custom(aBatch), 10, 50).Draw(t, "operations")
	plan.AddFaults(rapid.SliceOfN(rapid.Custom(aFault), 1, 5).Draw(t, "faults")...)

	r := world.Run(plan, world.Options{})
	t.Logf("faults that never fired: %v", r.Stale)
	if r.Verdict != world.VerdictOK {
		t.Fatalf("%s: %s\n%s", r.Checker, r.Text, savePlan(t, plan))
	}
	if err := onceInOrder(r.History); err != nil {
		t.Fatalf("%v\n%s", err, savePlan(t, plan))
	}
	if r.Faults == 0 {
		t.Skip("no fault fired") // rapid draws another case, and fails if it must skip most
	}
	return r
}

func aBatch(t *rapid.T) fault.Op {
	return fault.Op{
		Do: "produce", Acks: -1, Records: 1,
		Pause: event.Time(rapid.IntRange(0, 5).Draw(t, "pause")) * 100 * event.Millisecond,
	}
}

func aFault(t *rapid.T) fault.Fault {
	f := fault.Fault{
		Do: rapid.SampledFrom([]string{fault.DoKill, fault.DoPowerLoss, fault.DoPause, fault.DoPartition,
			fault.DoWipe}).Draw(t, "do"),
		For: event.Time(rapid.IntRange(0, 5).Draw(t, "for")) * event.Second,
		On: fault.Trigger{
			Role: rapid.SampledFrom([]string{fault.RoleLeader, fault.RoleFollower}).Draw(t, "role"),
			Point: rapid.SampledFrom([]fault.Point{fault.AtReplied, fault.AtSubmitted, fault.AtPeerRequest}).Draw(t,
				"point"),
			Nth: rapid.IntRange(1, 20).Draw(t, "nth"),
		},
	}
	switch f.Do {
	case fault.DoPartition:
		f.Isolate = true // only clients can reach the broker
	case fault.DoWipe: // the broker restarts with an empty disk
		f.On = fault.Trigger{Node: rapid.IntRange(0, 2).Draw(t, "node"), Point: fault.AtBoot, Nth: 2}
	}
	return f
}

// savePlan writes the plan to a file and returns the command that explains it. Rapid runs the smallest failing case
// last, so that is the plan left in the file.
func savePlan(t *rapid.T, plan *fault.Plan) (hint string) {
	name := filepath.Join(os.TempDir(), "failover.plan")
	f, err := os.Create(name)
	if err == nil {
		err = fault.Write(f, plan)
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = f.Close()
	return "highwater sim report " + name
}
