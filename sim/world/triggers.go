package world

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
)

// triggers injects the faults of a plan when their triggers fire, and counts all faults in the result.
type triggers struct {
	plan      *fault.Plan
	scheduler *fault.Scheduler
	pinner    *fault.Pinner // nil without Options.Pin
	roles     []knownRoles  // by node
	result    *Result
}

func newTriggers(plan *fault.Plan, pin bool, result *Result) *triggers {
	t := &triggers{
		plan: plan, scheduler: fault.NewScheduler(plan.Faults), roles: make([]knownRoles, plan.Header.NodeCount()),
		result: result,
	}
	if pin {
		t.pinner = &fault.Pinner{}
	}
	return t
}

// attach returns the hooks with which t follows a cluster.
func (t *triggers) attach(cl *cluster.Cluster) cluster.Hooks {
	t.scheduler.HasRole = func(node int, trigger *fault.Trigger) bool { return t.hasRole(cl, node, trigger) }
	t.scheduler.Leads = func(node int) bool {
		_, leads := cl.Leads(node)
		return leads
	}
	return cluster.Hooks{
		OnPoint: t.onPoint, OnReply: t.countAcks,
		OnFault: func(_ *cluster.Cluster, _ int, f *fault.Fault) { t.result.countInjected(f.Do) },
		OnCrash: func(*cluster.Cluster, int, bool) { t.result.Crashes++ },
	}
}

func (t *triggers) onPoint(cl *cluster.Cluster, p *fault.Occurrence) {
	f := t.scheduler.Observe(p)
	if t.pinner != nil {
		t.pinner.Observe(*p, f)
	}
	if f == nil {
		return
	}
	applied := cl.Inject(f, *p)
	if !applied {
		t.result.Stale = append(t.result.Stale, f.ID)
	} else if t.scheduler.Acks() >= fault.LoadedAcks {
		t.result.LoadedFaults++
	}
}

// countAcks tells the scheduler of each batch that a response acknowledges.
func (t *triggers) countAcks(cl *cluster.Cluster, _ int, _ event.RequestID, request, reply event.Body) {
	req, ok := request.(*event.Produce)
	resp, isProduce := reply.(*event.ProduceReply)
	if !ok || !isProduce || req.Acks == 0 {
		return
	}
	for i := range min(len(req.Partitions), len(resp.Partitions)) {
		if resp.Partitions[i].Code == event.CodeNone {
			t.scheduler.CountAck(cl.Event())
		}
	}
}

// finish adds the faults that never fired to the result.
func (t *triggers) finish() {
	r := t.result
	r.Stale = append(r.Stale, t.scheduler.Stale()...)
	r.Faults = len(t.plan.Faults) - len(r.Stale)
}

// pinnedPlan computes Result.Pinned.
func (t *triggers) pinnedPlan(r *scenario.Run) *fault.Plan {
	p := &fault.Plan{Header: t.plan.Header, Faults: t.pinner.Faults}
	p.Header.FaultsUntil = cmp.Or(r.HealedAt(), 2*r.Now())
	var due [][]event.Time // by client, of the operations that are left
	for _, c := range r.Clients() {
		due = append(due, c.DueTimes())
	}
	for _, op := range t.plan.Ops {
		if op.Operator {
			p.Ops = append(p.Ops, op)
		} else if times := due[op.Client]; len(times) > 0 {
			op.Pause, op.NotBefore = 0, times[0]
			due[op.Client] = times[1:]
			p.Ops = append(p.Ops, op)
		}
	}
	return p
}

// hasRole reports whether a node has the partition role that a trigger requires, according to its own metadata.
func (t *triggers) hasRole(cl *cluster.Cluster, node int, trigger *fault.Trigger) bool {
	im, roles := cl.Image(node), &t.roles[node]
	if im != roles.image {
		*roles = knownRoles{im, roles.list[:0]}
	}
	for _, known := range roles.list {
		if known.trigger == trigger {
			return known.has
		}
	}
	_, p := cl.TriggerPartition(im, trigger)
	has := p != nil && hasRoleIn(p, event.NodeID(node), trigger)
	roles.list = append(roles.list, knownRole{trigger, has})
	return has
}

// knownRoles holds the results of hasRole for one image. A trigger may ask for one at every step.
type knownRoles struct {
	image *metadata.Image
	list  []knownRole
}

type knownRole struct {
	trigger *fault.Trigger
	has     bool
}

func hasRoleIn(p *metadata.Partition, me event.NodeID, t *fault.Trigger) bool {
	switch t.Role {
	case fault.RoleLeader:
		return p.Leader == me
	case fault.RoleFollower:
		return p.Leader != me && slices.Contains(p.Replicas, me)
	}
	return len(p.Replicas) > 1 && len(p.ISR) == 1 && p.ISR[0] == me
}
