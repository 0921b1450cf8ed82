package coordinators

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/coordinator/txn"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// A failover seldom follows the step that fails to store a change. Each coordinator therefore has a shadow, which
// replays the batches that it has loaded or sent. Whenever nothing is uncommitted, the two must agree.

// shadow is the replayed state of one partition.
type shadow struct {
	*coordinator.Shadow
	changed []string // the keys that have changed in the coordinator since the last comparison
	sent    int64    // records of the coordinator that have been replayed
	unsent  []change // the changes whose last record has not been replayed
}

// change is a step that has changed a key, with the coordinator's count of written records before and after it.
type change struct {
	key           string
	before, after int64
}

// feedShadows passes the batches that the step has loaded to their shadow.
func (c *checker) feedShadows(runtime *coordinator.Runtime, ev *event.Event, effects []event.Effect) {
	p := c.process
	if data, ok := ev.Body.(*event.ShardData); ok {
		key := callKey{to: ev.To, id: ev.RequestID}
		p.feeds[key].Replay(data.Results[0].Records...)
		delete(p.feeds, key)
	}
	for i := range effects {
		key := callKey{to: ev.To, id: effects[i].RequestID}
		switch body := effects[i].Body.(type) {
		case *event.ShardListOffsets:
			p.shadows[c.onWorker(body.TP[0])] = &shadow{Shadow: runtime.NewShadow()}
		case *event.ShardRead:
			item := &body.Items[0].Item
			if item.Offset == 0 { // The coordinator may have started its load again.
				p.shadows[c.onWorker(item.TP)] = &shadow{Shadow: runtime.NewShadow()}
			}
			p.feeds[key] = p.shadows[c.onWorker(item.TP)]
		case *event.ShardProduce:
			_, now := c.cl.Image(c.node).StoredPartition(body.Items[0].TP)
			if now != nil && int(now.Leader) == c.node && now.LeaderEpoch > body.Items[0].LeaderEpoch {
				c.cl.Hit("check/old-coordinator-writes")
			}
		}
	}
}

// replayWrites passes the batches that p sends for the first time to its shadow. A batch can end among the records of
// one step, as between two timers of a tick. A successor may then load a state that p had only during that step, so
// replayWrites adds the shadow's state to stored.
func replayWrites[V any](c *checker, p *coordinator.Partition, effects []event.Effect, stored *storedViews[V]) {
	s := c.process.shadows[c.onWorker(p.TP())]
	for i := range effects {
		write, ok := effects[i].Body.(*event.ShardProduce)
		if !ok || write.Items[0].TP != p.TP() {
			continue
		}
		end := p.Progress().Committed
		for j := range write.Items {
			batch := record.Batch(write.Items[j].Batch)
			end += int64(batch.Count())
			if end <= s.sent {
				continue // The coordinator is repeating a write that failed.
			}
			s.Replay(batch)
			s.sent = end
			s.unsent = slices.DeleteFunc(s.unsent, func(step change) bool { return step.after <= end })
			for _, step := range s.unsent {
				if step.before < end {
					stored.addIntermediate(p, step, s.State().(viewer[V]).View(step.key))
				}
			}
		}
	}
}

// viewer is a coordinator's state machine, whose keys have views of type V.
type viewer[V any] interface {
	View(key string) V
}

// noteChange marks a key of p for the next comparison. before is the number of records written before the step.
func (c *checker) noteChange(p *coordinator.Partition, key string, before int64) {
	s := c.process.shadows[c.onWorker(p.TP())]
	if !slices.Contains(s.changed, key) {
		s.changed = append(s.changed, key)
	}
	if after := p.Progress().Written; after > before {
		s.unsent = append(s.unsent, change{key, before, after})
	}
}

// compareShadow calls differs for each changed key, if p has committed all of its records. differs describes how the
// replayed state is wrong, or returns "".
func (c *checker) compareShadow(p *coordinator.Partition, differs func(replayed coordinator.State, key string) string) {
	if progress := p.Progress(); progress.Committed < progress.Written {
		return
	}
	s := c.process.shadows[c.onWorker(p.TP())]
	if s.Err != nil {
		c.failf(property.CoordinatorLoading, "the records of %s cannot be replayed: %s", p.TP(), s.Err.Error())
	}
	for _, key := range s.changed {
		c.cl.Count(property.CoordinatorLoading)
		if text := differs(s.State(), key); text != "" {
			c.failf(property.CoordinatorLoading, "the coordinator of %q has committed all of its records, but a "+
				"successor would load another state (in memory -> replayed): %s", key, text)
		}
	}
	s.changed = s.changed[:0]
}

// differsFromReplay is the argument of compareShadow for groups.
func (gp *groupPartition) differsFromReplay(replayed coordinator.State, id string) string {
	live, loaded := storedPart(gp.groups[id].view), storedPart(replayed.(*group.Coordinator).View(id))
	if live.State == statePreparing || live.State == stateCompleting {
		// A rebalance is not stored. A successor repeats it if it finds no leader, and otherwise needs a stable state.
		var stable group.View
		if loaded.Leader != "" {
			stable = storedPart(*gp.groups[id].stable)
		} else {
			loaded = group.View{Offsets: loaded.Offsets, Staged: loaded.Staged}
		}
		stable.Offsets, stable.Staged = live.Offsets, live.Staged
		live = stable
	}
	if sameGroup(&live, &loaded) || slices.Equal(live.Staged, loaded.Staged) &&
		maps.Equal(offsetFacts(live), offsetFacts(loaded)) &&
		maps.Equal(membershipFacts(live), membershipFacts(loaded)) {
		return ""
	}
	return pretty.Diff(live, loaded)
}

// storedPart returns v without the fields that no record has.
func storedPart(v group.View) group.View {
	v.Pending = nil
	if v.Type != classicType && v.Type != shareType {
		return v
	}
	v.Members = slices.Clone(v.Members)
	for i := range v.Members {
		v.Members[i].Protocols = nil
		v.Members[i].Assigned = nil
	}
	return v
}

// differsFromReplay is the argument of compareShadow for transactional IDs.
func (tp *txnPartition) differsFromReplay(replayed coordinator.State, id string) string {
	live, loaded := tp.ids[id].view, replayed.(*txn.Coordinator).View(id)
	if isPrepared(&live) { // The log does not say which partitions have their markers.
		loaded.Partitions = slices.DeleteFunc(loaded.Partitions,
			func(p event.PartitionNamed) bool { return !slices.Contains(live.Partitions, p) })
	}
	if sameTxn(&live, &loaded) {
		return ""
	}
	return pretty.Diff(live, loaded)
}
