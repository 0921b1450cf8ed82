package fault

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
)

// GroupPartitions is the partition count of the topic to which groups subscribe.
const GroupPartitions = 3

// AimAtGroups redirects about half of the faults that target a partition to a group's partition of
// __consumer_offsets, and half of those that target a client to a member. It also adds failures of coordinators just
// before and after their responses. members are the IDs of the clients that belong to a group.
func (p *Plan) AimAtGroups(members []int) {
	h := &p.Header
	g := &generator{Seq: KnobGroupFaults.Rand(h.Seed).Seq(), faults: p.Faults}
	group, redirect := h.Clients[Pick(g.Seq, members...)].Group, g.OneIn(2)
	for i := range g.faults {
		switch f := &g.faults[i]; {
		case f.On.Role != "" && redirect:
			f.On.Group = group
			if f.On.Point == AtProduce {
				f.On.Point, f.On.Nth = AtRequest, 10*f.On.Nth
			}
		case f.Family == Net && g.OneIn(2):
			f.Client = Pick(g.Seq, members...)
			f.On.Client = f.Client
		}
	}
	if len(g.faults) > 0 && g.OneIn(2) {
		g.addCoordinatorFaults(h, members)
	}
	p.Faults = g.faults
}

// Coordinator is the family of the faults that AimAtGroups adds.
const Coordinator Family = "coordinator"

func (g *generator) addCoordinatorFaults(h *Header, members []int) {
	g.spec = &familySpec{family: Coordinator, base: 7500}
	for range g.Between(1, 5) {
		var f *Fault
		if h.NodeCount() > 1 {
			f = g.add(g.drawNodeFault())
		} else {
			f = g.addCrash(Pick(g.Seq, DoKill, DoPowerLoss))
		}
		client := Pick(g.Seq, members...)
		f.On = Trigger{
			Role: RoleLeader, Group: h.Clients[client].Group, Point: Pick(g.Seq, AtRequest, AtReply, AtReplied),
			ByClient: true, Client: client, Nth: g.Between(1, 50),
		}
	}
}

const defaultGroupSessionMs = 400

// GroupSession returns the session and rebalance timeout of group members, in milliseconds.
func (h *Header) GroupSession() int32 { return cmp.Or(h.GroupSessionMs, defaultGroupSessionMs) }

// fitGroupSession extends the session on a slow network. A coordinator responds only once its records are replicated,
// which can take several round trips. A member whose session ends before that could never join.
func fitGroupSession(h *Header) {
	if ms := int32(12 * h.PeerDelay() / event.Millisecond); ms > h.GroupSession() {
		h.GroupSessionMs = ms
	}
}
