package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
)

// watch is a consumer fetch that is waiting for its minimum bytes.
type watch struct {
	from      event.Machine
	requestID event.RequestID
	min       int64
	items     []watchItem
	measuring bool // a read for an exact position is in flight
	due       bool // an item has an unreported change of size, error or divergence
	listed    bool // listed in Shard.changedWatches
}

// watchItem is the current state of one partition in a watch.
type watchItem struct {
	item     event.ShardFetchItem
	part     *partition // nil if the shard does not hold the partition
	state    event.ShardFetchState
	changed  bool
	measured measured
}

// watcher is a partition's reference to item i of a watch.
type watcher struct {
	w *watch
	i int
}

// onWatch reports the current state of the requested partitions and registers for changes.
func (s *Shard) onWatch(ev *event.Event, m *event.ShardWatch, out *event.Buf) {
	s.unwatch(ev.RequestID)
	out.Touch(len(m.Items))
	w := &watch{from: ev.From, requestID: ev.RequestID, min: m.MinBytes, items: make([]watchItem, len(m.Items))}
	for i := range m.Items {
		x := &w.items[i]
		x.item, x.part, x.changed = m.Items[i], s.partitions[m.Items[i].TP], true
		x.state = s.fetchState(x.part, &x.item, nil)
		if x.part != nil {
			x.part.watchers = append(x.part.watchers, watcher{w, i})
		}
	}
	s.watches[ev.RequestID] = w
	w.measure(s, out)
	s.reportWatch(w, out)
}

// fetchState returns what a consumer fetch would find in p. Both p and known may be nil.
func (s *Shard) fetchState(p *partition, item *event.ShardFetchItem, known *measured) event.ShardFetchState {
	st := event.ShardFetchState{
		Index: item.Index, HighWatermark: -1, LastStable: -1, LogStart: -1, Leader: unknownLeader(),
	}
	if p == nil || p.deleted {
		st.Code = codeNotHosted
		return st
	}
	log := p.log.Log()
	st.HighWatermark, st.LogStart = p.replica.HighWatermark(), p.logStart()
	if mutant.Enabled(mutant.ReadUncommitted) {
		st.HighWatermark = log.End()
	}
	st.LastStable = p.lastStable(st.HighWatermark)
	st.Code = checkReadable(p, item.CurrentEpoch, item.AllowFollower)
	switch {
	case st.Code != event.CodeNone:
		st.Leader = p.replica.LeaderHint()
	case p.replica.Role() == replica.Follower:
		s.followerFetchState(p, item, known, &st)
		return st
	case damagedAt(p, item.Offset):
		st.Code = event.CodeKafkaStorageError
	case item.ReadCommitted && p.checkTxnState() != event.CodeNone:
		st.Code = p.checkTxnState()
	case item.Offset < st.LogStart:
		st.Code = event.CodeOffsetOutOfRange
	case item.LastFetchedEpoch >= 0:
		checkDivergence(p, item.LastFetchedEpoch, item.Offset, &st)
	}
	switch {
	case st.Code != event.CodeNone || st.Diverging:
	case item.Offset < log.Start():
		remoteFetchState(p, item, &st)
	case item.Offset > log.End():
		st.Code = event.CodeOffsetOutOfRange
	default:
		st.Preferred, st.HasPreferred = s.preferredReadReplica(p, item)
		if !st.HasPreferred {
			st.Bytes, st.Slack = known.size(p, item.Offset, readableEnd(item, &st))
		}
	}
	return st
}

// damagedAt reports whether offset is in or after the first damaged range of p. Such offsets must get a storage
// error: any other response could move a consumer past acknowledged records.
func damagedAt(p *partition, offset int64) bool {
	d := p.log.Damaged()
	return len(d) > 0 && offset >= d[0].From
}

// checkLeader returns CodeNone if p is the leader for a client whose leader epoch is current. A former leader returns
// NOT_LEADER_OR_FOLLOWER rather than FENCED_LEADER_EPOCH, because not every client follows the leader hint on the
// latter (KIP-951).
func checkLeader(p *partition, current int32) event.Code {
	code := p.replica.CheckEpoch(current)
	if p.replica.Role() != replica.Leader && code != event.CodeUnknownLeaderEpoch || p.divergesFromTier() {
		return event.CodeNotLeaderOrFollower
	}
	return code
}

// refreshWatches recomputes the state of every watch on p.
func (s *Shard) refreshWatches(p *partition) {
	for _, at := range p.watchers {
		s.updateWatch(at.w, at.i)
	}
}

// detachWatches updates the watches on p after it has been removed.
func (s *Shard) detachWatches(p *partition) {
	for _, at := range p.watchers {
		at.w.items[at.i].part = nil
		s.updateWatch(at.w, at.i)
	}
	p.watchers = nil
}

// updateWatch recomputes the state of item i and marks the watch as changed.
func (s *Shard) updateWatch(w *watch, i int) {
	x := &w.items[i]
	st := s.fetchState(x.part, &x.item, &x.measured)
	if st == x.state {
		return
	}
	w.due = w.due || st.Bytes != x.state.Bytes || st.Slack != x.state.Slack ||
		st.Code != event.CodeNone && st.Code != x.state.Code || st.Diverging && !x.state.Diverging
	x.state, x.changed = st, true
	if !w.listed {
		w.listed = true
		s.changedWatches = append(s.changedWatches, w)
	}
}

// reportChangedWatches reports each watch whose change could complete its fetch. That includes any growth:
// only the router knows the total over all shards, and at max_wait it reads what has been reported.
func (s *Shard) reportChangedWatches(out *event.Buf) {
	for _, w := range s.changedWatches {
		w.measure(s, out)
		w.listed = false
		if w.due {
			s.reportWatch(w, out)
		}
	}
	clear(s.changedWatches)
	s.changedWatches = s.changedWatches[:0]
}

// reportWatch sends the items that changed since the last report. The first report has all items.
func (s *Shard) reportWatch(w *watch, out *event.Buf) {
	m := &event.ShardState{}
	for i := range w.items {
		if x := &w.items[i]; x.changed {
			m.Items = append(m.Items, x.state)
			x.changed = false
		}
	}
	w.due = false
	out.SendMachine(w.from, w.requestID, m)
}

// unwatch ends the watch of a request, if it has one.
func (s *Shard) unwatch(t event.RequestID) {
	if w := s.watches[t]; w != nil {
		delete(s.watches, t)
		s.unlinkWatch(w)
	}
}

// unlinkWatch removes w from its partitions and from the list of changed watches.
func (s *Shard) unlinkWatch(w *watch) {
	for i := range w.items {
		p := w.items[i].part
		if p == nil {
			continue
		}
		at := slices.Index(p.watchers, watcher{w, i})
		last := len(p.watchers) - 1
		p.watchers[at] = p.watchers[last]
		p.watchers[last] = watcher{}
		p.watchers = p.watchers[:last]
	}
	if w.listed {
		s.changedWatches = slices.DeleteFunc(s.changedWatches, func(c *watch) bool { return c == w })
	}
}
