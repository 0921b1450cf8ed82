package trial

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

func firstPlan(t *testing.T, text string, kind clusterfile.Failure) *Plan {
	t.Helper()
	f, err := clusterfile.Parse("cluster.yaml", []byte(text), nil)
	if err != nil {
		t.Fatal(err)
	}
	a := analysis.New(f)
	return NewPlan(a, uint64(1+slices.IndexFunc(a.Cases, func(c analysis.Case) bool { return c.Failure == kind })))
}

func TestCompare_FindsDisagreementsInBothDirections(t *testing.T) {
	p := firstPlan(t, "brokers: 3", clusterfile.Disk)
	safe := p.Targets[0].Class
	single, lax, crowded := safe, safe, safe
	single.Replicas, single.MinISRLow, single.MinISRHigh = 1, 1, 1
	lax.MinISRLow = 1
	crowded.Struck = 2
	for _, c := range []struct {
		effect Effect
		name   property.Name
		text   string
	}{
		{Effect{Class: safe, Observed: safe, Lost: 1}, property.LostRecord, "lost 1"},
		{Effect{Class: safe, Observed: safe, Lasting: true}, property.Liveness, "stalled"},
		{Effect{Class: safe, Observed: lax}, property.ConfigValue, "needs 1 to 2"},
		{Effect{Class: safe, Observed: crowded}, "", "2 replicas on the failed nodes"},
		{Effect{Class: single, Observed: single}, "", "lost nothing"},
		{Effect{Class: single, Observed: single, Lost: 1}, "", "did not stall"},
	} {
		bug := p.compare([]Effect{c.effect})
		if bug == nil || bug.Property != c.name || !strings.Contains(bug.Text, c.text) {
			t.Errorf("got %+v, want the property %q and %q", bug, c.name, c.text)
		}
	}
}

func TestAwaitHealth_IsUnknownWithoutAcknowledgements(t *testing.T) {
	run := newTrial(firstPlan(t, "brokers: 1", clusterfile.Broker))
	if err := run.start(); err != nil {
		t.Fatal(err)
	}
	run.cluster.Inject(fault.NewCrash(false, 1), cluster.On(0))
	if run.awaitHealth("before the failure") || !strings.Contains(run.unknown, "acknowledged nothing") {
		t.Errorf("the run counts as healthy, or its reason is %q", run.unknown)
	}
}
