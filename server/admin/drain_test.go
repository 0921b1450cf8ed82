package admin

import (
	"fmt"
	"testing"
)

func TestChooseReplacements(t *testing.T) {
	brokers := []Broker{{Node: 1, Rack: "a"}, {Node: 2, Rack: "b"}, {Node: 3, Rack: "b"}, {Node: 4, Rack: "c"},
		{Node: 5, Rack: "c", Fenced: true}, {Node: 6, Rack: "d"}}
	at := func(n int32, replicas ...int32) Assignment { return Assignment{"t", n, replicas} }
	for name, c := range map[string]struct {
		node        int32
		all         []Assignment
		want, stuck string
	}{
		"no replicas":          {3, []Assignment{at(0, 1, 2)}, "[]", "[]"},
		"prefers another rack": {1, []Assignment{at(0, 1, 2), at(1, 4, 2)}, "[{t 0 [4 2]}]", "[]"},
		"keeps replica order":  {2, []Assignment{at(0, 4, 2, 1)}, "[{t 0 [4 3 1]}]", "[]"},
		"balances leaders":     {1, []Assignment{at(0, 1), at(1, 2), at(2, 4, 3)}, "[{t 0 [3]}]", "[]"},
		"counts earlier moves": {1, []Assignment{at(0, 1), at(1, 1), at(2, 1)}, "[{t 0 [2]} {t 1 [3]} {t 2 [4]}]",
			"[]"},
		"no candidate":               {1, []Assignment{at(0, 1, 2, 3, 4), at(1, 1)}, "[{t 1 [2]}]", "[t-0]"},
		"drains a fenced broker":     {5, []Assignment{at(0, 5, 4)}, "[{t 0 [1 4]}]", "[]"},
		"reuses a rack if necessary": {4, []Assignment{at(0, 4, 1, 2)}, "[{t 0 [3 1 2]}]", "[]"},
	} {
		before := fmt.Sprint(c.all)
		moves, stuck := chooseReplacements(c.node, brokers, map[int32]bool{6: true}, c.all, &ShardMap{})
		if fmt.Sprint(moves) != c.want || fmt.Sprint(stuck) != c.stuck || fmt.Sprint(c.all) != before {
			t.Errorf("%s: got %v, stuck %v; want %s, stuck %s", name, moves, stuck, c.want, c.stuck)
		}
	}
}
