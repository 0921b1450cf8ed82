package apply

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/server/clusterfile"
)

func TestCompareShape_ShowsAndComparesAPlacement(t *testing.T) {
	wanted := &clusterfile.Topic{Name: "a", Partitions: 2, Placement: [][]int32{{1, 2}, {2, 3}}}
	var created Plan
	created.compareShape(nil, wanted)
	isPlacement := func(f Field) bool { return f.Key == "placement" && *f.After == "[[1 2] [2 3]]" }
	if !slices.ContainsFunc(created.Changes[0].Fields, isPlacement) {
		t.Errorf("a new topic has the fields %+v, want its placement too", created.Changes[0].Fields)
	}
	for replicas, problems := range map[int]int{1: 1, 2: 0} {
		var p Plan
		p.compareShape(&clusterfile.Topic{Name: "a", Partitions: 2, Replicas: replicas}, wanted)
		if len(p.Problems) != problems || len(p.Changes) > 0 {
			t.Errorf("with %d replica(s): got the problems %q and %d change(s)", replicas, p.Problems, len(p.Changes))
		}
	}
}
