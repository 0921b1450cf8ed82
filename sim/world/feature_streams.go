package world

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

// streamsFeature runs a streams group. Its members are erratic clients until the read phase, in which new members that
// follow the protocol must come to run every task.
type streamsFeature struct {
	featureDefaults
	final []*workload.Client // nil before the read phase, and once they have converged
	since event.Time         // when they started, or the last pause ended
}

func (*streamsFeature) configure(c *brokerSetup) {
	c.set("group."+metadata.StreamsHeartbeatInterval, "50")
	c.set("group."+metadata.StreamsAssignmentInterval, "20")
	c.set("group."+metadata.StreamsInitialDelay, "10")
	c.setInt("group."+metadata.StreamsSessionTimeout, int64(c.header.GroupSession()))
	c.setInt("group."+metadata.StreamsStandbys, int64(c.header.Streams.Standbys))
}

// startFinalClients adds three members in two processes.
func (f *streamsFeature) startFinalClients(w *World) {
	const goal = "streams-convergence"
	tp, p := GroupPartition(w.ledger.Image(), workload.StreamsGroup)
	if p != nil && w.waivers.Skips(goal, w.currentDamage(tp)) {
		return // The group may have no coordinator.
	}
	if w.waivers.Skips(goal, waiver.Of(waiver.Metadata)) || sourcePartitions(w) == 0 {
		return // The group's source topic may not exist.
	}
	f.since = w.now
	for _, process := range []string{"first", "first", "second"} {
		c := workload.NewFinalStreamsMember(len(w.clients), &w.plan.Header, process)
		f.final = append(f.final, c)
		w.startClient(c)
	}
}

// sourcePartitions returns the partition count of the group's source topic, or 0 if no broker knows it.
func sourcePartitions(w *World) (count int) {
	for _, n := range w.nodes {
		if im := w.Image(n.id); im != nil {
			if t := im.TopicNamed(w.plan.Header.Topics[0].Name); t != nil {
				count = max(count, int(t.Count()))
			}
		}
	}
	return count
}

func (f *streamsFeature) afterEvent(w *World) {
	if f.final == nil {
		return
	}
	if w.now < w.pausesEnd { // The coordinator's worker may be the one that is paused.
		f.since = w.now
	}
	var members []workload.StreamsState
	for _, c := range f.final {
		members = append(members, c.StreamsState())
	}
	standbys := workload.StatefulTasks * min(w.plan.Header.Streams.Standbys, 1)
	if tasksDivided(members, sourcePartitions(w)+workload.StatefulTasks, standbys) {
		w.hit("world/streams-converged")
		for _, c := range f.final {
			c.StopStreams()
		}
		f.final = nil
	} else if w.now > f.since+catchUpDeadline {
		w.Failf(property.GroupConvergence, "streams group %s did not converge within %d s without faults: its "+
			"members are %+v", workload.StreamsGroup, catchUpDeadline/event.Second, members)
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
