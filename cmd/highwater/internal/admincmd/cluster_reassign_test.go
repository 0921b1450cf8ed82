package admincmd

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/server/admin"
)

func TestReassign_ParsesInput(t *testing.T) {
	all := []admin.Assignment{
		{Topic: "t", Partition: 0, Replicas: []int32{1}},
		{Topic: "t", Partition: 1, Replicas: []int32{1}},
		{Topic: "t", Partition: 2, Replicas: []int32{1}},
		{Topic: "u", Partition: 0, Replicas: []int32{1}},
	}
	for arg, want := range map[string]string{
		"t=4,5": "[{t 0 [4 5]} {t 1 [5 4]} {t 2 [4 5]}]", "t:1=4,5": "[{t 1 [4 5]}]", "u = 1": "", "t": "", "t:x=1": "",
		"t:-1=1": "", "=1": "", "t=": "", "t=1,b": "",
	} {
		move, err := parseMove(arg)
		if err != nil {
			if want != "" {
				t.Errorf("%s: %v", arg, err)
			}
			continue
		}
		if moves, err := move.Expand(all); want == "" && err == nil || want != "" && fmt.Sprint(moves) != want {
			t.Errorf("%s: %v, %v, want %s", arg, moves, err, want)
		}
	}
}
