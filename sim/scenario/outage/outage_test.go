package outage

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

func TestChooseBroken(t *testing.T) {
	type ids = []event.NodeID
	down := func(brokers int) fault.Outage { return fault.Outage{Kind: fault.OutageDown, Brokers: brokers} }
	for name, tc := range map[string]struct {
		outage       fault.Outage
		nodes, first int
		working      ids // of three voters
		want         []int
	}{
		"the preferred victim":       {down(1), 3, 2, ids{0, 1, 2}, []int{2}},
		"only a minority":            {down(2), 3, 0, ids{0, 1, 2}, []int{0}},
		"a voter and an observer":    {down(2), 5, 0, ids{0, 1, 2}, []int{0, 3}},
		"the voter that cannot vote": {down(1), 3, 0, ids{0, 1}, []int{2}},
		"no majority":                {down(1), 3, 0, ids{0}, nil},
		"a link costs one end":       {fault.Outage{Kind: fault.OutageLink}, 3, 2, ids{0, 1, 2}, []int{2, 0}},
		"a link needs two ends":      {fault.Outage{Kind: fault.OutageLink}, 3, 0, ids{0, 1}, nil},
	} {
		if got := chooseBroken(&tc.outage, tc.nodes, tc.first, tc.working, 2); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}
