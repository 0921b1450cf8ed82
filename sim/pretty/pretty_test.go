package pretty

import (
	"errors"
	"strings"
	"testing"
)

type ring struct{ Next *ring }

type item struct {
	Name  *string
	Index int
}

type state struct {
	Epoch  int
	Leader string
	Items  []item
}

func TestFormats(t *testing.T) {
	a, b := item{Name: new("a")}, item{Index: 1}
	cycle := &ring{}
	cycle.Next = cycle
	for _, c := range []struct{ got, want string }{
		{Sprintf("%v at %d", &state{Items: []item{a}}, 7), `state{Epoch:0 Items:[{Name:"a" Index:0}]} at 7`},
		{Value(nil), "none"},
		{Value(make([]int, 34)), "[" + strings.Repeat("0 ", 32) + "and 2 more]"},
		{Sprintf("100%% %T %d %s %v %+v", a, []int{1}, []byte("x"), errors.New("e"), a),
			`100% pretty.item [1] x e {Name:"a" Index:0}`},
		{Value(cycle), "ring{Next:{Next:{Next:{...}}}}"},
		{Diff(state{Epoch: 1, Leader: "x"}, state{Epoch: 2, Leader: "x"}), "Epoch 1 -> 2"},
		{Diff(state{Items: []item{a, b}}, state{Items: []item{a}}), "Items loses {Index:1}"},
		{Diff(state{Items: []item{b}}, state{Items: []item{{Index: 2}}}), "Items[0].Index 1 -> 2"},
		{Diff(a, item{Name: new("a")}), "nothing"},
	} {
		if c.got != c.want {
			t.Errorf("got %s, want %s", c.got, c.want)
		}
	}
}
