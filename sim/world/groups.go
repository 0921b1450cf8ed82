package world

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// groupConfigs returns short group timeouts and a small __consumer_offsets.
func groupConfigs(h *fault.Header, expiry bool) []event.ConfigEntry {
	configs := []event.ConfigEntry{
		{Key: "offsets.topic.num.partitions", Value: "2"},
		{Key: "offsets.topic.segment.bytes", Value: "4096"},
		{Key: "offsets.commit.timeout.ms", Value: "500"},
		{Key: "group.initial.rebalance.delay.ms", Value: "10"},
		{Key: "group.min.session.timeout.ms", Value: "1"},
		{Key: "group.consumer.heartbeat.interval.ms", Value: "50"},
		{Key: "group.consumer.assignment.interval.ms", Value: "20"},
		{Key: "group.consumer.session.timeout.ms", Value: strconv.Itoa(int(h.GroupSession()))},
	}
	if expiry {
		configs = append(configs, event.ConfigEntry{Key: "offsets.retention.check.interval.ms", Value: "150"},
			event.ConfigEntry{Key: "log.cleaner.delete.retention.ms", Value: "20"})
	}
	return configs
}

// GroupPartition returns a group's partition of __consumer_offsets. p is nil if im, which may be nil, has none.
func GroupPartition(im *metadata.Image, group string) (tp event.TP, p *metadata.Partition) {
	return coordinatorPartition(im, metadata.OffsetsTopic, group)
}

func coordinatorPartition(im *metadata.Image, topic, key string) (tp event.TP, p *metadata.Partition) {
	if im != nil {
		if t := im.TopicNamed(topic); t != nil {
			p = t.PartitionFor(key)
			tp = event.TP{Topic: t.ID, Partition: p.Number}
		}
	}
	return tp, p
}

// groupDamaged reports whether unrepairable damage may have left a group without a coordinator.
func (w *World) groupDamaged(group string) bool {
	for _, n := range w.nodes {
		if tp, p := GroupPartition(w.Image(n.id), group); p != nil {
			w.groupPartitions[group] = tp
		}
	}
	return w.Damage().Affects(w.groupPartitions[group])
}

// groupsConverged reports whether the members of every group have divided its partitions among themselves, and then
// stops them. It must be called only once the brokers have converged. It fails the run if that takes too long (O77).
func (w *World) groupsConverged() bool {
	if !w.plan.Header.Groups {
		return true
	}
	if w.groupsSince == 0 || w.now < w.pausesEnd {
		w.groupsSince = w.now
	}
	for _, group := range workload.Groups() {
		var members []workload.MemberState
		for _, c := range w.clients {
			if m, ok := c.MemberOf(group); ok {
				members = append(members, m)
			}
		}
		if !w.groupDamaged(group) && !converged(members, w.groupsSince) {
			if w.now > w.groupsSince+catchUpDeadline {
				w.Fail("O77", fmt.Sprintf("group %s did not converge within %d s without faults: its members are %+v",
					group, catchUpDeadline/event.Second, members))
			}
			return false
		}
	}
	for _, c := range w.clients {
		c.StopHeartbeats()
	}
	return true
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
	return len(members) == 0 || len(owned) == fault.GroupPartitions && len(slices.Compact(owned)) == len(owned)
}

// startFinalMembers adds a client to each group, which reads its offsets.
func (w *World) startFinalMembers() {
	for _, group := range workload.Groups() {
		id := len(w.clients)
		w.addClient(workload.NewFinalMember(id, w.plan, group, w.groupDamaged(group)), id)
		w.tickClient(id)
	}
}

// GroupHistory returns the group operations of all clients.
func (w *World) GroupHistory() (ops []workload.GroupOp) {
	for _, c := range w.clients {
		ops = append(ops, c.GroupHistory()...)
	}
	return ops
}
