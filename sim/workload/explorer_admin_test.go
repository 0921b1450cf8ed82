package workload

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// Self-healing and the operator's drains move every topic, including the explorer's own.
func TestExplorer_CancellationMaySucceedOnlyIfSomethingMovesReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		header fault.Header
		want   bool
	}{
		"alone":    {fault.Header{Nodes: 4}, false},
		"healing":  {fault.Header{Nodes: 4, Healing: &fault.HealingSetup{}}, true},
		"operator": {fault.Header{Nodes: 4, Operator: &fault.OperatorSetup{}}, true},
	} {
		e := &explorer{header: &c.header, Seq: fault.KnobHeader.Rand(1).Seq()}
		got := false
		for range 20 {
			x := e.reassign()
			p := x.req.(*kmsg.AlterPartitionAssignmentsRequest).Topics[0].Partitions[0]
			got = got || p.Replicas == nil && slices.Contains(x.want, event.CodeNone)
		}
		if got != c.want {
			t.Errorf("%s: got that a cancellation may succeed: %t, want %t", name, got, c.want)
		}
	}
}
