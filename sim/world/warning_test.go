package world

import (
	"testing"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

func TestFail_OnlyPredictionsOfLenientRunsAreWarnings(t *testing.T) {
	p, err := Generate(1, "calm")
	if err != nil {
		t.Fatal(err)
	}
	idle := &fault.Plan{Header: p.Header}
	whole := Run(idle, Options{})
	for _, c := range []struct {
		name           property.Name
		lenient, fails bool
	}{
		{property.BytesRead, true, false},
		{property.BytesRead, false, true},
		{property.LostRecord, true, true},
		{property.SingleLeader, true, true},
	} {
		hooks := cluster.Hooks{OnStepped: func(cl *cluster.Cluster, _ int) { cl.Fail(c.name, "violated") }}
		r := Run(idle, Options{Lenient: c.lenient, Hooks: hooks})
		if failed := r.Verdict != VerdictOK; failed != c.fails {
			t.Errorf("%+v: got %s", c, r.Line())
		}
		if !c.fails && (len(r.Warnings) != 1 || r.Warnings[0].Checker != c.name || r.Digest != whole.Digest) {
			t.Errorf("%+v: got %s with warnings %v, want %s with one", c, r.Line(), r.Warnings, whole.Line())
		}
	}
}
