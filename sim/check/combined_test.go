package check

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// activity records what the clients of some runs achieved.
type activity map[string]bool

// observe runs p, which must pass, and adds to a.
func (a activity) observe(t *testing.T, p *fault.Plan) {
	t.Helper()
	r := Run(p, world.Options{Hooks: world.Hooks{OnReply: a.onReply, OnEnd: a.onEnd}}, Options{})
	if r.Verdict != world.VerdictOK {
		t.Fatalf("%s: %s", r.Line(), r.Text)
	}
}

func (a activity) onReply(_ *world.World, _ int, _ event.RequestID, _, reply event.Body) {
	if r, ok := reply.(*event.ShareFetchReply); ok {
		for _, p := range r.Partitions {
			if len(p.Acquired) > 0 {
				a["share delivery"] = true
			}
		}
	}
}

func (a activity) onEnd(w *world.World, r *world.Result) {
	for _, op := range w.GroupHistory() {
		if op.Do == workload.DoCommit && op.Generation >= 0 && op.Return != 0 && !op.Rejected {
			a["member commit"] = true
		}
	}
	for _, op := range r.History {
		if op.Final || len(op.Consumed) == 0 || op.Consumed[0].From == op.Consumed[0].To {
			continue
		}
		switch group, code := op.Consumed[0].Group, event.Code(op.Code); {
		case op.Outcome == history.OK:
			a["commit in "+group] = true
		case code == event.CodeIllegalGeneration || code == event.CodeUnknownMemberID:
			a["zombie in "+group] = true
		}
	}
}

// The checkers pass trivially if one kind of client achieves nothing.
func TestCombinedProfiles_RunBothKindsOfClient(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates up to 40 runs")
	for profile, want := range map[string][]string{
		fault.GroupsShare: {"member commit", "share delivery"},
		fault.GroupsTransactions: {
			"member commit", "commit in shared",
			"commit in " + workload.ClassicProcessors, "zombie in " + workload.ClassicProcessors,
			"commit in " + workload.ConsumerProcessors, "zombie in " + workload.ConsumerProcessors,
		},
	} {
		t.Run(profile, func(t *testing.T) {
			const maxSeeds = 20
			seen, missing := activity{}, want
			for seed := uint64(1); seed <= maxSeeds && len(missing) > 0; seed++ {
				p := plan(t, seed, profile)
				p.Faults = nil // these runs are shorter
				seen.observe(t, p)
				missing = slices.DeleteFunc(missing, func(what string) bool { return seen[what] })
			}
			if len(missing) > 0 {
				t.Errorf("none of %d runs had %q", maxSeeds, missing)
			}
		})
	}
}
