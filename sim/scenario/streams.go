package scenario

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/workload"
)

// Streams runs a streams group. Its members are erratic clients until the read phase, in which new members that
// follow the protocol must come to run every task.
type Streams struct {
	Base
	final []*workload.Client // nil before the read phase, and once they have converged
	goal  cluster.Goal
}

// Configure implements Scenario.
func (*Streams) Configure(c *BrokerConfig) {
	c.Set("group."+metadata.StreamsHeartbeatInterval, "50")
	c.Set("group."+metadata.StreamsAssignmentInterval, "20")
	c.Set("group."+metadata.StreamsInitialDelay, "10")
	c.SetInt("group."+metadata.StreamsSessionTimeout, int64(c.Header.GroupSession()))
	c.SetInt("group."+metadata.StreamsStandbys, int64(c.Header.Streams.Standbys))
}

// StartFinalClients adds three members in two processes.
func (sc *Streams) StartFinalClients(r *Run) {
	const goal = property.GroupConvergence
	tp, p := cluster.GroupPartition(r.Ledger().Image(), workload.StreamsGroup)
	if p != nil && r.Skips(goal, r.CurrentDamage(tp)) {
		return // The group may have no coordinator.
	}
	if r.Skips(goal, ledger.MetadataLoss()) || sourcePartitions(r) == 0 {
		return // The group's source topic may not exist.
	}
	for _, process := range []string{"first", "first", "second"} {
		c := workload.NewFinalStreamsMember(r.NextClientID(), r.Header(), process)
		sc.final = append(sc.final, c)
		r.StartClient(c)
	}
}

// sourcePartitions returns the partition count of the group's source topic, or 0 if no broker knows it.
func sourcePartitions(r *Run) (count int) {
	for node := range r.NodeCount() {
		if im := r.Image(node); im != nil {
			if t := im.TopicNamed(r.Header().Topics[0].Name); t != nil {
				count = max(count, int(t.Count()))
			}
		}
	}
	return count
}

// Step implements Scenario.
func (sc *Streams) Step(r *Run) {
	if sc.final == nil {
		return
	}
	var members []workload.StreamsState
	waiting := int64(0)
	for _, c := range sc.final {
		m := c.StreamsState()
		members = append(members, m)
		if len(m.Active) == 0 {
			waiting++
		}
	}
	sc.goal.Observe(r.Cluster, "members without a task", waiting)
	standbys := workload.StatefulTasks * min(r.Header().Streams.Standbys, 1)
	if tasksDivided(members, sourcePartitions(r)+workload.StatefulTasks, standbys) {
		r.Count(property.GroupConvergence)
		r.Hit("world/streams-converged")
		for _, c := range sc.final {
			c.StopStreams()
		}
		sc.final = nil
	} else if sc.goal.IsStalled(r.Cluster, cluster.StallTime) {
		r.Failf(property.GroupConvergence, "streams group %s came no closer to convergence in %d s without faults: "+
			"its members are %+v", workload.StreamsGroup, cluster.StallTime/event.Second, members)
	}
}

// tasksDivided reports whether the members are in one epoch, with the given numbers of active and standby tasks. The
// active tasks must be distinct and balanced, and no process may have a task twice.
func tasksDivided(members []workload.StreamsState, active, standbys int) bool {
	type claim struct {
		subtopology, process string // process is empty for the claim to run the task
		partition            int32
	}
	claims := map[claim]bool{} // never iterated
	add := func(process string, tasks []kmsg.TaskIDs) (added int) {
		for _, ids := range tasks {
			for _, partition := range ids.Partitions {
				claims[claim{ids.SubtopologyID, process, partition}] = true
				added++
			}
		}
		return added
	}

	runs, copies := 0, 0
	for _, m := range members {
		n := add("", m.Active)
		if m.Epoch == 0 || m.Epoch != members[0].Epoch || n < active/len(members) || n > active/len(members)+1 {
			return false
		}
		runs += n
		copies += add(m.Process, m.Active) + add(m.Process, m.Standby)
	}
	return runs == active && copies == active+standbys && len(claims) == runs+copies
}
