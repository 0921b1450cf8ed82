package controller

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// A slow leader is asked to hand over, and is replaced without its confirmation only when that is overdue.
func TestHandover_OfASlowLeader(t *testing.T) {
	c, before := controller(), replicatedCluster(t, "2")
	before = Draft(before, []metadata.Record{c.MarkSlow(before.Broker(1), true)})
	topic := before.TopicNamed("t")
	handovers, rest, _ := PlanHandovers(before, c.AvoidSlowLeader(before, topic, topic.Partition(0), Links{}))
	pending := Draft(before, append(handovers, rest...))
	for name, x := range map[string]struct {
		records []metadata.Record
		leader  event.NodeID
	}{
		"recent":    {c.ExpireHandovers(pending, before), 1},
		"confirmed": {confirmHandovers(pending), 2},
		"overdue":   {c.ExpireHandovers(pending, pending), 2},
	} {
		p := Draft(pending, x.records).TopicNamed("t").Partition(0)
		if p.Leader != x.leader || p.Handover.Pending != (x.leader == 1) {
			t.Errorf("%s: got leader %d and handover %+v, want leader %d", name, p.Leader, p.Handover, x.leader)
		}
	}
}
