package admin

import "testing"

// An unclean election candidate must have the most complete log. If its log is unreadable, the operator's choice
// stands.
func TestMostCompleteLog(t *testing.T) {
	p := &Partition{Logs: []ReplicaLog{
		{Node: 1, End: 100, Epoch: 1}, {Node: 2, End: 90, Epoch: 2}, {Node: 3, End: 95, Epoch: 2},
		{Node: 4, End: -1, Epoch: -1, Error: "damaged"}, {Node: 5, End: 95, Epoch: 2},
	}}
	for node, want := range map[int32]int32{1: 3, 2: 3, 3: 3, 4: 4, 5: 5, 6: 3} {
		if got := p.mostCompleteLog(node); got.Node != want {
			t.Errorf("candidate %d: got broker %d, want %d", node, got.Node, want)
		}
	}
}

func TestPreviewElection_PreferredReplicaMustBeInTheISR(t *testing.T) {
	p := &Partition{Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}, ELR: []int32{1}}
	if e := previewElection("t", p, 1, false); e.Error == "" {
		t.Errorf("got %+v, want the refusal of the controller", e)
	}
}
