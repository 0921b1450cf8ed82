package coordinators

import (
	"encoding/hex"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/coordinator/txn"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/ledger"
)

// storedViews holds the states that the log of a coordinator's partition may have for each key. V is a view, whose zero
// value is a key that does not exist.
type storedViews[V any] struct {
	writer    *coordinator.Partition // the latest to load the log
	epoch     int32
	loadedAt  uint64 // event number
	committed int64  // records of writer
	versions  map[string][]version[V]
	// abandoned has the states of earlier writers. Their replicas may be elected again, with records that were never
	// committed, until a later writer has committed one.
	abandoned map[string][]version[V]
}

// version is the state of a key once its coordinator had written the given number of records.
type version[V any] struct {
	view    V
	written int64
}

// add records that the state of a key has become view.
func (s *storedViews[V]) add(p *coordinator.Partition, key string, view V) {
	if p != s.writer {
		s.abandoned[key] = append(s.abandoned[key], version[V]{view: view})
		return
	}
	list := s.possible(key)
	s.versions[key] = append(list, version[V]{view, p.Progress().Written})
}

// addIntermediate records a state that a key had during a step whose result has been added. It remains possible until
// all records of the step are committed.
func (s *storedViews[V]) addIntermediate(p *coordinator.Partition, step change, view V) {
	if p != s.writer {
		s.add(p, step.key, view)
		return
	}
	list := s.versions[step.key]
	result := slices.IndexFunc(list, func(v version[V]) bool { return v.written == step.after })
	s.versions[step.key] = slices.Insert(list, result, version[V]{view, step.after})
}

// advance notes how many records p has committed.
func (s *storedViews[V]) advance(p *coordinator.Partition) {
	if committed := p.Progress().Committed; p == s.writer && committed > s.committed {
		s.committed = committed
		clear(s.abandoned)
	}
}

// possible returns the last committed version of a key, and all later ones.
func (s *storedViews[V]) possible(key string) []version[V] {
	list := s.versions[key]
	if list == nil {
		return make([]version[V], 1)
	}
	for len(list) > 1 && list[1].written <= s.committed {
		list = list[1:]
	}
	return list
}

// facts is the stored part of a view, divided into what one record holds. A nil result means that the log may hold a
// state that no view shows.
type facts map[string]string

// load checks the views with which p starts, and makes it the writer unless a later one has loaded the log. A prefix
// of a step's records may commit alone, so each fact is compared by itself.
func (s *storedViews[V]) load(c *checker, p *coordinator.Partition, views map[string]V, parts ...func(V) facts) {
	if s.writer != nil && p.Epoch() < s.epoch {
		return
	}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(views)), maps.Keys(s.versions))
	slices.Sort(keys)
	keys = slices.Compact(keys)
	abandoned := map[string][]version[V]{}
	maps.Copy(abandoned, s.abandoned)
	for _, key := range keys {
		c.cl.Count(property.CoordinatorLoading)
		abandoned[key] = slices.Concat(s.possible(key), abandoned[key])
		for _, part := range parts {
			var candidates []facts
			for _, v := range abandoned[key] {
				candidates = append(candidates, part(v.view))
			}
			if name, ok := unexplained(part(views[key]), candidates); ok {
				var stored []string
				for _, f := range candidates {
					stored = append(stored, f[name])
				}
				text := fmt.Sprintf("broker %d, %s in leader epoch %d: %q is loaded with %s %q, but was stored as one "+
					"of %q", c.node, p.TP(), p.Epoch(), key, name, part(views[key])[name], slices.Compact(stored))
				c.cl.Report(property.CoordinatorLoading, text, ledger.MetadataLoss(),
					c.cl.Ledger().Partition(p.TP()).Loss().Since(s.loadedAt))
			}
		}
	}

	*s = storedViews[V]{
		writer: p, epoch: p.Epoch(), loadedAt: c.cl.Event(), versions: map[string][]version[V]{}, abandoned: abandoned,
	}
	for _, key := range keys {
		s.versions[key] = []version[V]{{view: views[key]}}
	}
}

// unexplained returns the name of a fact, or of a missing one, in which loaded differs from all candidates.
func unexplained(loaded facts, candidates []facts) (name string, found bool) {
	if slices.ContainsFunc(candidates, func(f facts) bool { return f == nil }) {
		return "", false
	}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(loaded)), slices.Sorted(maps.Keys(candidates[0]))) {
		if !slices.ContainsFunc(candidates, func(f facts) bool { return f[name] == loaded[name] }) {
			return name, true
		}
	}
	return "", false
}

func offsetFacts(v group.View) facts {
	f := facts{}
	for _, o := range v.Offsets {
		if o.ExpiresAt >= 0 { // the only record format with an expiry time lacks these fields
			o.TopicID, o.LeaderEpoch = event.UUID{}, -1
		}
		o.ExpiresAt = max(o.ExpiresAt, -1) // a time before 1970 stands for none
		f[fmt.Sprintf("offset of %s-%d", o.Topic, o.Partition)] = fmt.Sprintf("%+v", o)
	}
	return f
}

func membershipFacts(v group.View) facts {
	f := facts{}
	switch {
	case v.Type == classicType && v.State != stateStable && v.State != stateEmpty:
		return nil // a rebalance is not stored
	case v.Type == classicType && v.Epoch > 0:
		f["generation"] = fmt.Sprintln(v.Epoch, v.State, v.ProtocolType, v.Protocol, v.Leader, v.StateChangedAt)
	case isIncremental(&v):
		f["assignment epoch"] = fmt.Sprint(v.AssignmentEpoch)
		f["epoch"] = fmt.Sprint(v.Epoch)
	case v.Type == shareType:
		f["share epoch"] = fmt.Sprint(v.Epoch)
	}
	for i := range v.Members {
		m := &v.Members[i]
		f["member "+m.MemberID] = fmt.Sprintln(m.InstanceID, m.Classic, m.SessionMs, m.RebalanceMs, m.Topics, m.Regex,
			m.Assignor, hex.EncodeToString(m.Metadata), hex.EncodeToString(m.Assignment))
		if v.Type == streamsType {
			f["process of "+m.MemberID] = m.Process
		}
		if isIncremental(&v) {
			f["target of "+m.MemberID] = fmt.Sprint(m.Target)
			f["assignment of "+m.MemberID] = fmt.Sprintln(m.Epoch, m.PreviousEpoch, m.Assigned, m.Revoking, m.Since)
		}
	}
	if v.Topology != nil {
		f["topology"] = fmt.Sprint(v.Topology.Topics())
	}
	for i := range v.Shares {
		f["state of "+v.Shares[i].TP.String()] = fmt.Sprintf("%+v", v.Shares[i].ShareState)
	}
	return f
}

// txnFacts treats a prepared transaction as complete, because loading may complete it at once.
func txnFacts(v txn.View) facts {
	switch v.State {
	case event.TxnPrepareCommit, event.TxnCompleteCommit:
		v.State, v.Partitions, v.UpdatedAt = event.TxnCompleteCommit, nil, 0
	case event.TxnPrepareAbort, event.TxnCompleteAbort:
		v.State, v.Partitions, v.UpdatedAt = event.TxnCompleteAbort, nil, 0
	}
	if v.Exists && v.NextID >= 0 {
		v.Producer, v.NextID = event.Producer{ID: v.NextID}, -1
	}
	return facts{"state": fmt.Sprintf("%+v", v)}
}
