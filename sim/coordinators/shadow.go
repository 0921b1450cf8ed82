package coordinators

import (
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/group"
	"github.com/highwater-log/highwater/core/txn"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// A failover seldom follows the step that fails to store a change. Each coordinator therefore has a shadow, which
// replays the batches that it has loaded or committed. Whenever nothing is uncommitted, the two must agree.

// shadow is the replayed state of one partition.
type shadow struct {
	*coordinator.Shadow
	changed []string // the keys that have changed in the coordinator since the last comparison
}

// shadowFeed is a read or a write of a coordinator that has no response yet.
type shadowFeed struct {
	shadow  *shadow
	written []event.ShardProduceItem
}

// feedShadows passes the batches that the step has loaded, or learned to be committed, to their shadow.
func (c *checker) feedShadows(runtime *coordinator.Runtime, ev *event.Event, effects []event.Effect) {
	p := c.process
	switch ev.Body.(type) {
	case *event.ShardData, *event.ShardProduced:
		key := callKey{to: ev.To, id: ev.RequestID}
		p.feeds[key].complete(ev.Body)
		delete(p.feeds, key)
	}
	for i := range effects {
		key := callKey{to: ev.To, id: effects[i].RequestID}
		switch body := effects[i].Body.(type) {
		case *event.ShardListOffsets:
			p.shadows[body.TP[0]] = &shadow{Shadow: runtime.NewShadow()}
		case *event.ShardRead:
			item := &body.Items[0].Item
			if item.Offset == 0 { // The coordinator may have started its load again.
				p.shadows[item.TP] = &shadow{Shadow: runtime.NewShadow()}
			}
			p.feeds[key] = shadowFeed{shadow: p.shadows[item.TP]}
		case *event.ShardProduce:
			p.feeds[key] = shadowFeed{p.shadows[body.Items[0].TP], slices.Clone(body.Items)}
		}
	}
}

func (f shadowFeed) complete(response event.Body) {
	switch r := response.(type) {
	case *event.ShardData:
		f.shadow.Replay(r.Results[0].Records...)
	case *event.ShardProduced:
		failed := func(p event.ProducePartitionReply) bool { return p.Code != event.CodeNone }
		if slices.ContainsFunc(r.Results, failed) {
			return // The coordinator sends all of the batches again.
		}
		for i := range f.written {
			f.shadow.Replay(f.written[i].Batch)
		}
	}
}

// noteChange marks a key of p for the next comparison.
func (c *checker) noteChange(p *coordinator.Partition, key string) {
	if s := c.process.shadows[p.TP()]; !slices.Contains(s.changed, key) {
		s.changed = append(s.changed, key)
	}
}

// compareShadow calls differs for each changed key, if p has committed all of its records. differs describes how the
// replayed state is wrong, or returns "".
func (c *checker) compareShadow(p *coordinator.Partition, differs func(replayed coordinator.State, key string) string) {
	if progress := p.Progress(); progress.Committed < progress.Written {
		return
	}
	s := c.process.shadows[p.TP()]
	if s.Err != nil {
		c.failf(property.CoordinatorLoading, "the records of %s cannot be replayed: %s", p.TP(), s.Err.Error())
	}
	for _, key := range s.changed {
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
