package check_test

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/mutation"
	"github.com/highwater-log/highwater/sim/world"
)

// The checkers would also pass runs in which no transaction ever commits.
func TestTransactions_ProfilesProcessInput(t *testing.T) {
	testsize.Require(t, testsize.CI, "simulates long or many runs")
	for _, profile := range []string{fault.Transactions, fault.TransactionsCluster} {
		p, err := world.Generate(1, profile)
		if err != nil {
			t.Fatal(err)
		}
		p.Faults = nil
		r := mutation.Sampled(p)
		if r.Verdict != world.VerdictOK || !slices.ContainsFunc(r.History, func(op *history.Op) bool {
			return op.Final && len(op.Consumed) > 0 && op.Consumed[0].From > 0
		}) {
			t.Errorf("%s: %s %s after %d commits, want a pass with committed offsets",
				profile, r.Line(), r.Text, r.Acked)
		}
	}
}
