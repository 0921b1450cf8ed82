package admin

import (
	"strings"
	"testing"
)

func TestPlanReconciliation(t *testing.T) {
	for _, c := range []struct {
		name       string
		leader     ReplicaLog
		minISR     int
		keepLeader bool
		to         int32
		loss       string
	}{
		{"the leader has a prefix", ReplicaLog{End: 100}, 2, false, 3, ""},
		{"the leader has written since", ReplicaLog{End: 400, Epoch: 1}, 2, false, 3, "[100, 400)"},
		{"the leader has its records back", ReplicaLog{End: 300}, 2, false, 3, ""},
		{"the leader has more of them", ReplicaLog{End: 400}, 2, false, 3, "400)"},
		{"the leader can commit", ReplicaLog{End: 100}, 1, false, 3, "still accepts writes"},
		{"the leader does not respond", ReplicaLog{Error: "timeout"}, 2, false, 3, "cannot be compared"},
		{"the leader is kept", ReplicaLog{End: 100}, 2, true, 1, "[100, 300)"},
	} {
		c.leader.Node = 1
		p := Partition{
			Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1},
			Logs: []ReplicaLog{c.leader, {Node: 2, End: 200}, {Node: 3, End: 300}},
		}
		r := p.planReconciliation([]stoppedReplica{{2, 100, 1}, {3, 100, 1}}, c.minISR, c.keepLeader)
		losses := strings.Join(r.Losses, "; ")
		if r.To != c.to || !strings.Contains(losses, c.loss) || c.loss == "" && losses != "" {
			t.Errorf("%s: got broker %d and the losses %q, want %d and %q", c.name, r.To, losses, c.to, c.loss)
		}
	}
}
