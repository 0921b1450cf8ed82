package scenario

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

// Groups runs the members of consumer groups.
type Groups struct {
	Base
	since      event.Time // when the run began to wait for the groups to converge
	goal       cluster.Goal
	partitions map[string]event.TP // by group ID, for when no node has metadata; never iterated
}

// Configure implements Scenario.
func (*Groups) Configure(c *BrokerConfig) {
	c.SetGroupCoordinator()
	if c.Header.GroupExpiry && c.Start.Background {
		c.Set("offsets.retention.check.interval.ms", "150")
		c.Set("log.cleaner.delete.retention.ms", "20")
	}
}

// SetGroupCoordinator sets short group timeouts and a small __consumer_offsets.
func (c *BrokerConfig) SetGroupCoordinator() {
	c.Set("offsets.topic.num.partitions", "2")
	c.Set("offsets.topic.segment.bytes", "4096")
	c.Set("offsets.commit.timeout.ms", "500")
	c.Set("group.initial.rebalance.delay.ms", "10")
	c.Set("group.min.session.timeout.ms", "1")
	c.Set("group.consumer.heartbeat.interval.ms", "50")
	c.Set("group.consumer.assignment.interval.ms", "20")
	c.SetInt("group.consumer.session.timeout.ms", int64(c.Header.GroupSession()))
}

// damaged reports whether unrepairable damage may have left a group without a coordinator.
func (sc *Groups) damaged(r *Run, group string) bool {
	if sc.partitions == nil {
		sc.partitions = map[string]event.TP{}
	}
	for node := range r.NodeCount() {
		if tp, p := cluster.GroupPartition(r.Image(node), group); p != nil {
			sc.partitions[group] = tp
		}
	}
	return r.Skips(property.GroupConvergence, r.CurrentDamage(sc.partitions[group]))
}

// Pending waits until the members of every group have divided its partitions among themselves, and then stops them.
func (sc *Groups) Pending(r *Run) string {
	if sc.since == 0 || !r.CanAct() {
		sc.since = r.Now()
	}
	for _, group := range workload.Groups() {
		var members []workload.MemberState
		for _, c := range r.Clients() {
			if m, ok := c.MemberOf(group); ok {
				members = append(members, m)
			}
		}
		if sc.damaged(r, group) || len(members) == 0 {
			continue
		}
		r.Count(property.GroupConvergence)
		if !converged(members, sc.since) {
			owned := 0
			for _, m := range members {
				owned += len(m.Owned)
			}
			sc.goal.Observe(r.Cluster, group, int64(max(0, fault.GroupPartitions-owned)))
			if sc.goal.IsStalled(r.Cluster, cluster.StallTime) {
				r.Failf(property.GroupConvergence,
					"group %s came no closer to convergence in %d s without faults: its members are %+v", group,
					cluster.StallTime/event.Second, members)
			}
			return "the members of group " + group + " have not divided its partitions"
		}
	}
	r.Hit("world/groups-converged")
	for _, c := range r.Clients() {
		c.StopHeartbeats()
	}
	return ""
}

// converged reports whether all members were confirmed in one generation after since, with one owner per partition.
func converged(members []workload.MemberState, since event.Time) bool {
	var owned []int32
	for _, m := range members {
		if m.Confirmed <= since || m.Generation != members[0].Generation {
			return false
		}
		owned = append(owned, m.Owned...)
	}
	slices.Sort(owned)
	return len(owned) == fault.GroupPartitions && len(slices.Compact(owned)) == len(owned)
}

// StartFinalClients adds a client to each group, which reads its offsets.
func (sc *Groups) StartFinalClients(r *Run) {
	h := r.Header()
	skewed := slices.ContainsFunc(h.Skews, func(ms int64) bool { return max(ms, -ms) > 1000 })
	awaitsExpiry := h.GroupExpiry && !skewed && !r.Skips(property.OffsetLifetime, waiver.Of(waiver.Clock))
	for _, group := range workload.Groups() {
		r.StartClient(workload.NewFinalMember(r.NextClientID(), h, group, awaitsExpiry, sc.damaged(r, group)))
	}
}
