package controller

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller/placement"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// This file records what self-healing should restore, and what it must leave as an operator has chosen
// (docs/internals/design/cluster.md#self-healing).

// spreadGoals returns the goals of the new partitions of t, numbered from first, that the controller has spread over
// fewer racks than it would have if all brokers were active.
func spreadGoals(im *metadata.Image, t *metadata.Topic, first int32, plan [][]event.NodeID) (goals []metadata.Record) {
	brokers := slices.DeleteFunc(slices.Collect(im.Brokers()), func(b *metadata.Broker) bool {
		return b.ControllerOnly() || im.IsCordoned(b.Node)
	})
	best := placement.WidestSpread(im, brokers, len(plan[0]))
	for i, replicas := range plan {
		if best > 0 && im.Spread(replicas) < best {
			goals = append(goals, &metadata.SpreadGoalRecord{TP: t.TP(first + int32(i)), Spread: best})
		}
	}
	return goals
}

// dropSpreadGoal returns the record, if any is needed, that keeps p where an operator has put it.
func dropSpreadGoal(t *metadata.Topic, p *metadata.Partition) []metadata.Record {
	if p.SpreadGoal == 0 {
		return nil
	}
	return []metadata.Record{&metadata.SpreadGoalRecord{TP: t.TP(p.Number)}}
}

// RecordVoterChoice returns the record, if any is needed, that says that an operator adds or removes the vote of node.
func RecordVoterChoice(im *metadata.Image, node event.NodeID, add bool) []metadata.Record {
	old := im.QuorumGoal()
	if len(old.Voters) == 0 && slices.Contains(old.Removed, node) != add {
		return nil
	}
	// Dropping the unregistered nodes bounds the list.
	removed := slices.DeleteFunc(without(old.Removed, node), func(n event.NodeID) bool { return im.Broker(n) == nil })
	if !add {
		removed = append(removed, node)
	}
	return []metadata.Record{&metadata.QuorumGoalRecord{Removed: removed}}
}
