package heal

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
)

func TestInvariants_AreChecked(t *testing.T) {
	x := newCluster(t, "aaaaa", on(1, 2, 3))
	x.voters = on(1, 2, 3, 4)
	x.fence(5, true)
	x.run(1)
	in := Input{Now: x.now, Image: x.im, Outages: &x.outages, Quorum: x}
	v := &Pass{Input: in, h: x.healer, timeout: timeout * event.Second, byID: map[event.NodeID]*node{}}
	v.survey()
	p := &v.partitions[0]
	violation.Expect(t, "HL-2", func() { v.setTarget(p, on(1, 2, 5), event.MoveBalance) })
	v.node(3).report.diverged = true
	p.Partition = new(*p.Partition)
	p.ISR = on(1, 2)
	violation.Expect(t, "HL-7", func() { v.setTarget(p, on(1, 2, 4), event.MoveFillingDisk) })
	p.hold.until = event.Never
	violation.Expect(t, "HL-3", func() { v.setTarget(p, on(1, 2, 4), event.MoveLostReplica) })
	p.changed = true
	violation.Expect(t, "HL-1", func() { v.setTarget(p, on(3, 2, 1), event.MoveBalance) })
	violation.Expect(t, "HL-4", func() { v.changeVoter(x.Members()[0].ID, false, 1, "") })
	violation.Expect(t, "HL-4", func() { v.changeVoter(x.Members()[4].ID, true, 1, "") })
}
