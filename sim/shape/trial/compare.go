package trial

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/sim/shape/analysis"
)

// compare returns a bug if the effects of a run disagree with the analysis, or else nil.
func (p *Plan) compare(effects []Effect) *Bug {
	for i := range effects {
		e := &effects[i]
		if name, text := p.findDisagreement(e, effects); text != "" {
			return &Bug{name, "the analysis and the simulation disagree: " + e.Partition + " " + text, e.Timeline}
		}
	}
	return nil
}

func (p *Plan) findDisagreement(e *Effect, all []Effect) (_ property.Name, text string) {
	want, got := e.Class, e.Observed
	low, high := min(want.MinISRLow, want.Replicas), min(want.MinISRHigh, want.Replicas)
	possible := analysis.Predict(&p.Case, got)
	switch {
	case got.Replicas != want.Replicas || got.MinISRLow < low || got.MinISRHigh > high:
		return property.ConfigValue, fmt.Sprintf("has %d replicas and needs %d to %d in sync, not %d and %d to %d",
			got.Replicas, got.MinISRLow, got.MinISRHigh, want.Replicas, low, high)
	case got.Struck > want.Struck:
		return "", fmt.Sprintf("has %d replicas on the failed nodes, not at most %d", got.Struck, want.Struck)
	case e.Lost > 0 && possible.Loss == nil:
		return property.LostRecord,
			fmt.Sprintf("lost %d acknowledged writes, although its settings promise to keep them", e.Lost)
	case e.Lasting && possible.Stall == nil:
		return property.Liveness,
			fmt.Sprintf("stalled for %s, although enough replicas and voters were left", Seconds(e.Stall))
	case p.Round > 0 || p.Case.Lagging != nil: // The run may have missed the worst partition.
		return "", ""
	}
	certain := analysis.Predict(&p.Case, want)
	lost := func(other Effect) bool { return other.Class == want && other.Lost > 0 }
	stalled := func(other Effect) bool { return other.Class == want && other.Stall >= clusterfile.DefaultStall }
	switch {
	case certain.MustLose && !slices.ContainsFunc(all, lost):
		return "", "lost nothing, although " + certain.Loss[0].Setting
	case certain.MustStall && !slices.ContainsFunc(all, stalled):
		return "", "did not stall, although " + certain.Stall[0].Setting
	}
	return "", ""
}
