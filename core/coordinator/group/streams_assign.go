package group

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator/streams"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// maxStreamsPartitions limits the input partitions of a streams group, and so the time that an assignment takes.
const maxStreamsPartitions = 100_000

// placement holds the group configs on which the assignment depends.
type placement struct {
	standbys int
	tags     string // separated by commas
}

// tagKeys returns the keys of the rack tags in a new slice.
func (p placement) tagKeys() []string {
	return strings.FieldsFunc(p.tags, func(r rune) bool { return r == ',' })
}

// refresh starts a new epoch if the topics or the configs have changed. If one has begun in this step, it amends that.
func (g *streamsGroup) refresh(epochIsNew bool) {
	layout := g.currentLayout()
	current := placement{
		standbys: int(g.configured(g.cfg.standbys)),
		tags:     g.runtime.Image().GroupText(g.group.id, metadata.StreamsRackTags, g.cfg.rackTags),
	}
	if layout.Hash == g.topicsHash && layout.Ready() == g.ready && current == g.placement {
		return
	}
	g.topicsHash = layout.Hash
	g.ready = layout.Ready()
	g.placement = current
	if epochIsNew {
		g.writeEpoch()
	} else {
		g.bumpEpoch()
	}
}

// assignIfDue computes new targets if they are out of date. If it has to wait, it names the config that says so.
func (g *streamsGroup) assignIfDue() (delay string, _ event.Failure) {
	switch {
	case g.epoch == g.assignmentEpoch:
		return "", event.Failure{}
	case g.runtime.Scheduled(&g.initialDelay):
		return "initial rebalance delay", event.Failure{}
	case g.assignedRecently(g.configuredNow(g.kind.assignmentInterval)):
		return "assignment interval", event.Failure{}
	case g.oversized.epoch == g.epoch && g.oversized.failure.Code != event.CodeNone:
		return "", g.oversized.failure
	}

	layout := g.currentLayout()
	members := g.sortedMembers()
	g.checkTotals(members)
	tasks, stateful, inputs := layout.Size()
	copies := tasks + stateful*min(g.placement.standbys, len(members)-1)
	if inputs > maxStreamsPartitions {
		return "", failure(event.CodeGroupMaxSizeReached, "Group %s consumes %d partitions, but at most %d are "+
			"allowed: divide the application.", g.group.id, inputs, maxStreamsPartitions)
	}
	if !g.group.canGrow((copies - g.targeted) * taskBytes) {
		return "", outOfMemory(event.CodeGroupMaxSizeReached, g.group.id)
	}

	var targets []partitions
	for _, target := range layout.Assign(g.assignorInput(members), g.placement.standbys) {
		if g.recordSize(target) > g.runtime.MaxRecord()/2 {
			g.oversized = oversizedAssignment{g.epoch, failure(event.CodeUnknownServer,
				"An assignment of %d tasks is too large to store: add members to the group.", len(target))}
			return "", g.oversized.failure
		}
		targets = append(targets, target)
	}
	g.checkTaskTargets(members, targets, tasks)
	g.storeTargets(members, targets)
	g.recount(members)
	return "", event.Failure{}
}

// recount updates the totals that the removal of a member leaves too high.
func (g *streamsGroup) recount(members []*consumerMember) {
	g.targeted = 0
	g.reported = 0
	for _, m := range members {
		g.targeted += len(m.target)
		g.reported += len(m.offsets) + len(m.endOffsets)
	}
}

func (g *streamsGroup) assignorInput(members []*consumerMember) []streams.Member {
	input := make([]streams.Member, len(members))
	keys := g.placement.tagKeys()
	for i, m := range members {
		input[i] = streams.Member{Process: m.process.id, Previous: m.target}
		for _, key := range keys {
			value, _ := m.process.tag(key)
			input[i].Tags = append(input[i].Tags, value)
		}
		for _, o := range m.offsets {
			task := event.TP{Topic: streams.Key(o.Subtopology, streams.Active), Partition: o.Partition}
			input[i].Stored = append(input[i].Stored, task)
		}
	}
	return input
}

// checkTaskTargets checks the result of the assignor, given the number of tasks (G-16).
func (g *streamsGroup) checkTaskTargets(members []*consumerMember, targets []partitions, tasks int) {
	type copyOf struct {
		task    event.TP
		process string
	}
	copies := map[copyOf]bool{}
	active := map[event.TP]bool{}
	for i, target := range targets {
		for _, task := range target {
			key := copyOf{streams.As(streams.Active, task), members[i].process.id}
			if copies[key] || active[task] || !g.layout.Has(task) {
				invariant.Violated("G-16: group %q assigns task %s twice, or although it does not exist",
					g.group.id, task)
			}
			copies[key] = true
			if streams.RoleOf(task) == streams.Active {
				active[task] = true
			}
		}
	}
	if len(active) != tasks {
		invariant.Violated("G-16: group %q has %d tasks, but its targets have %d", g.group.id, tasks, len(active))
	}
}

// holds reports whether m is assigned a task in exactly that role, or is revoking it.
func (m *consumerMember) holds(task event.TP) bool {
	return m.assigned.has(task) || m.revoking.has(task)
}

// inEitherRole adds to a member's report the tasks that it has in another role than it believes. It has missed the
// response that changed the role, and has not released the task.
func inEitherRole(m *consumerMember, owned partitions) partitions {
	if len(owned) == 0 {
		return owned
	}
	all := slices.Clone(owned)
	for _, task := range owned {
		if !m.holds(task) {
			all = append(all, streams.As(streams.Active, task), streams.As(streams.Standby, task))
		}
	}
	return newPartitions(all)
}

// keeps lets a member keep a standby task that is to become active, so that its state stays open and current.
func (*streamsGroup) keeps(m *consumerMember, task event.TP) bool {
	return m.target.has(task) || m.target.has(streams.As(streams.Active, task))
}

func (g *streamsGroup) isFree(m *consumerMember, task event.TP) bool {
	owner := g.owners[task] // nil for a standby task
	if mutant.Enabled(mutant.StreamsSkipsRevocation) {
		if owner != m {
			owner = nil
		}
	}
	return owner == nil && !slices.Contains(g.standbys[task], m) && !g.siblingHolds(m, task)
}

// siblingHolds reports whether another member of m's process has a task in any role. They share its state directory.
func (g *streamsGroup) siblingHolds(m *consumerMember, task event.TP) bool {
	if mutant.Enabled(mutant.StreamsSharesProcess) {
		return false
	}
	isSibling := func(other *consumerMember) bool {
		return other != nil && other != m && other.process.id == m.process.id
	}
	return isSibling(g.owners[streams.As(streams.Active, task)]) ||
		slices.ContainsFunc(g.standbys[streams.As(streams.Standby, task)], isSibling)
}

func (g *streamsGroup) acquire(m *consumerMember, wanted partitions) partitions {
	if m.since == nil {
		m.since = map[event.TP]int32{}
	}
	var assigned []event.TP
	for _, task := range wanted {
		standby := streams.As(streams.Standby, task)
		if g.isFree(m, task) {
			g.own(m, task)
			if task != standby {
				m.since[task] = m.epoch
			}
		}
		switch {
		case g.owners[task] == m:
			g.release(m, partitions{standby}) // if it has one, that has become the active task
			assigned = append(assigned, task)
		case slices.Contains(g.standbys[standby], m):
			assigned = append(assigned, standby)
		}
	}
	return newPartitions(assigned)
}

// replace turns the active tasks that m must release into standby tasks, if those are in its target.
func (g *streamsGroup) replace(m *consumerMember) partitions {
	assigned := slices.Clone(m.assigned)
	for _, task := range m.revoking {
		if standby := streams.As(streams.Standby, task); m.target.has(standby) && g.isFree(m, standby) {
			g.own(m, standby)
			assigned = append(assigned, standby)
		}
	}
	return newPartitions(assigned)
}

func (g *streamsGroup) own(m *consumerMember, task event.TP) {
	if streams.RoleOf(task) == streams.Active {
		g.owners[task] = m
	} else {
		g.standbys[task] = append(g.standbys[task], m)
	}
}

func (g *streamsGroup) release(m *consumerMember, released partitions) {
	for _, task := range released {
		delete(g.owners, task)
		delete(m.since, task)
		others := slices.DeleteFunc(g.standbys[task], func(owner *consumerMember) bool { return owner == m })
		if len(others) == 0 {
			delete(g.standbys, task)
		} else {
			g.standbys[task] = others
		}
	}
}

// releaseConflicts takes from m the tasks that its new process already has. It can do so only if m is joining, and so
// runs no task. Otherwise the next assignment resolves the conflict.
func (g *streamsGroup) releaseConflicts(m *consumerMember, joining bool) {
	conflicts := m.assigned.without(func(task event.TP) bool { return !g.siblingHolds(m, task) })
	if !joining || len(conflicts) == 0 {
		return
	}
	g.release(m, conflicts)
	m.assigned = m.assigned.without(conflicts.has)
	if m.state == memberStable {
		m.state = memberUnreleased
	}
	g.writeAssignment(m)
}

func (g *streamsGroup) heldSince(m *consumerMember, topic *metadata.Topic, partition int32) (epoch int32, held bool) {
	if mutant.Enabled(mutant.StreamsCommitAnyTask) {
		return 0, true
	}
	if task, ok := g.topology.Reader(topic.Name, partition); ok {
		epoch, held = m.since[task]
	}
	return epoch, held
}
