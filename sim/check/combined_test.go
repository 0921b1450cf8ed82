package check_test

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// activity records what the clients of some runs achieved.
type activity map[string]bool

// observe runs p, which must pass, and adds to a.
func (a activity) observe(t *testing.T, p *fault.Plan) {
	t.Helper()
	holder := &runHolder{}
	r := world.Run(p, world.Options{Hooks: cluster.Hooks{OnReply: a.onReply}, Scenarios: []scenario.Scenario{holder}})
	if r.Verdict != world.VerdictOK {
		t.Fatalf("%s: %s", r.Line(), r.Text)
	}
	for _, c := range holder.run.Clients() {
		a.noteGroups(c.GroupHistory())
	}
	a.noteTransactions(r.History)
}

// runHolder is a scenario that keeps its run.
type runHolder struct {
	scenario.Base
	run *scenario.Run
}

func (h *runHolder) Attach(r *scenario.Run) cluster.Hooks {
	h.run = r
	return cluster.Hooks{}
}

func (a activity) onReply(_ *cluster.Cluster, _ int, _ event.RequestID, _, reply event.Body) {
	if r, ok := reply.(*event.ShareFetchReply); ok {
		for _, p := range r.Partitions {
			if len(p.Acquired) > 0 {
				a["share delivery"] = true
			}
		}
	}
}

func (a activity) noteGroups(ops []workload.GroupOp) {
	for _, op := range ops {
		if op.Do == workload.DoCommit && op.Generation >= 0 && op.Return != 0 && !op.Rejected {
			a["member commit"] = true
		}
	}
}

func (a activity) noteTransactions(ops []*history.Op) {
	for _, op := range ops {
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
		fault.Mixed: {
			"member commit", "commit in shared",
			"commit in " + workload.ClassicProcessors, "zombie in " + workload.ClassicProcessors,
			"commit in " + workload.ConsumerProcessors, "zombie in " + workload.ConsumerProcessors,
		},
	} {
		t.Run(profile, func(t *testing.T) {
			const maxSeeds = 20
			seen, missing := activity{}, want
			for seed, runs := uint64(1), 0; runs < maxSeeds && len(missing) > 0; seed++ {
				p := plan(t, seed, profile)
				h := &p.Header
				if profile == fault.Mixed && (!h.Groups || h.Transactions == nil || h.Operator != nil || p.IsMirror()) {
					continue
				}
				runs++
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
