package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
)

// watches holds the watches of a shard. Its maps are never iterated.
type watches struct {
	byRequest map[event.RequestID]*watch
	bySession map[sessionKey]*watch
	changed   []*watch // those with unreported changes, oldest first
}

// sessionKey identifies a fetch session.
type sessionKey struct {
	router event.Machine
	id     int32
}

// watch follows the partitions of a consumer fetch that is waiting for its minimum bytes. That of a fetch session is
// paused between requests, when it only notes which partitions the next one must examine.
type watch struct {
	key       sessionKey // its id is 0 if the watch ends with the request
	requestID event.RequestID
	min       int64
	items     []*watchItem
	byIndex   map[int]*watchItem // nil without a session
	// current lists the items that the request has named, or that have changed during it or since.
	current   []*watchItem
	paused    bool
	measuring *measurement // the read for an exact position that is in flight, or nil
	due       bool         // an item has an unreported change of size, error or divergence
	listed    bool         // listed in watches.changed
}

// watchItem is the current state of one partition in a watch.
type watchItem struct {
	watch    *watch
	item     event.ShardFetchItem
	part     *partition // nil if the shard does not hold the partition
	state    event.ShardFetchState
	measured measured

	inWatch, inPart int // its positions in watch.items and part.watchers

	current bool // listed in watch.current
	changed bool // since the last report
	// unconfirmed is set by a change after a request's first report. The router may have responded before it learned of
	// that, so the next request reports the item again.
	unconfirmed bool
}

// onWatch reports the current state of the requested partitions and registers for changes.
func (s *Shard) onWatch(ev *event.Event, m *event.ShardWatch, out *event.Buf) {
	checkLease(&m.Lease, ev.RequestID)
	s.unwatch(ev.RequestID)
	key := sessionKey{ev.From, m.Session}
	w := s.watches.bySession[key]
	switch {
	case w == nil:
		w = &watch{key: key}
	case !w.paused:
		invariant.Violated("H-2: fetch session %d has two requests in progress", m.Session)
	}
	if m.Session != 0 && w.byIndex == nil {
		w.byIndex, s.watches.bySession[key] = map[int]*watchItem{}, w
	}
	w.requestID, w.min, w.paused = ev.RequestID, m.MinBytes, false
	s.watches.byRequest[ev.RequestID] = w
	for _, index := range m.Removed {
		if x := w.byIndex[index]; x != nil {
			w.remove(x)
		}
	}
	w.current = slices.DeleteFunc(w.current, func(x *watchItem) bool {
		x.current, x.unconfirmed = x.unconfirmed, false
		return !x.current
	})
	w.put(s, m.Items)
	out.Touch(len(w.current))
	for _, x := range w.current {
		x.state, x.changed, x.measured = s.fetchState(x.part, &x.item, nil), true, measured{}
	}
	w.measure(s, out)
	m.State.Watch = m
	w.report(&m.State, out)
}

// put adds or replaces items, and lists them as current.
func (w *watch) put(s *Shard, items []event.ShardFetchItem) {
	var unused []watchItem
	if w.byIndex == nil { // One allocation serves items that end together.
		unused = make([]watchItem, len(items))
		w.items, w.current = make([]*watchItem, 0, len(items)), make([]*watchItem, 0, len(items))
	}
	for i := range items {
		x := w.byIndex[items[i].Index]
		if x == nil {
			if w.byIndex == nil {
				x = &unused[i]
			} else {
				x = &watchItem{}
				w.byIndex[items[i].Index] = x
			}
			x.watch, x.inWatch = w, len(w.items)
			w.items = append(w.items, x)
		}
		x.item = items[i]
		if x.part == nil || x.part.TP() != x.item.TP { // detachWatches clears a partition that is removed.
			x.follow(s.partitions[x.item.TP])
		}
		x.makeCurrent()
	}
}

func (w *watch) remove(x *watchItem) {
	x.follow(nil)
	x.unconfirmed = false
	delete(w.byIndex, x.item.Index)
	last := w.items[len(w.items)-1]
	w.items[x.inWatch], last.inWatch = last, x.inWatch
	w.items = slices.Delete(w.items, len(w.items)-1, len(w.items))
}

// follow makes x a watcher of p, which may be nil, and of no other partition.
func (x *watchItem) follow(p *partition) {
	if old := x.part; old != nil && old != p {
		last := old.watchers[len(old.watchers)-1]
		old.watchers[x.inPart], last.inPart = last, x.inPart
		old.watchers = slices.Delete(old.watchers, len(old.watchers)-1, len(old.watchers))
	}
	if p != nil && p != x.part {
		x.inPart = len(p.watchers)
		p.watchers = append(p.watchers, x)
	}
	x.part = p
}

func (x *watchItem) makeCurrent() {
	if !x.current {
		x.current = true
		x.watch.current = append(x.watch.current, x)
	}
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
	log := p.Log()
	st.HighWatermark, st.LogStart = p.Replica().HighWatermark(), p.logStart()
	if mutant.Enabled(mutant.ReadUncommitted) {
		st.HighWatermark = log.End()
	}
	st.LastStable = p.lastStable(st.HighWatermark)
	st.Code = checkReadable(p, item.CurrentEpoch, item.AllowFollower)
	switch {
	case st.Code != event.CodeNone:
		st.Leader = p.Replica().LeaderHint()
	case p.Replica().Role() == replica.Follower:
		s.followerFetchState(p, item, known, &st)
		return st
	case p.Stored().DamagedAt(item.Offset):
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
	resetsConsumer := st.Diverging || st.Code == event.CodeOffsetOutOfRange
	if resetsConsumer && item.Offset > log.End() && p.Replica().IsUnconfirmed() {
		// The consumer may have read records that only a stopped replica still has.
		st.Code, st.Diverging = event.CodeOffsetNotAvailable, false
	}
	return st
}

// checkLeader returns CodeNone if p is the leader for a client whose leader epoch is current. A former leader returns
// NOT_LEADER_OR_FOLLOWER rather than FENCED_LEADER_EPOCH, because not every client follows the leader hint on the
// latter (KIP-951).
func checkLeader(p *partition, current int32) event.Code {
	code := p.Replica().CheckEpoch(current)
	if (p.Replica().Role() != replica.Leader || p.isSuspended()) && code != event.CodeUnknownLeaderEpoch {
		return event.CodeNotLeaderOrFollower
	}
	return code
}

// isSuspended reports whether p leads, but must serve no client because its log may lack committed records.
func (p *partition) isSuspended() bool { return p.Replica().IsComparing() || p.divergesFromTier() }

// refreshWatches recomputes the state of every watch on p.
func (s *Shard) refreshWatches(p *partition) {
	for _, x := range p.watchers {
		s.updateWatch(x)
	}
}

// detachWatches updates the watches on p after it has been removed.
func (s *Shard) detachWatches(p *partition) {
	for _, x := range p.watchers {
		x.part = nil
		s.updateWatch(x)
	}
	p.watchers = nil
}

// updateWatch recomputes the state of x and marks its watch as changed.
func (s *Shard) updateWatch(x *watchItem) {
	w := x.watch
	if w.paused {
		if mutant.Enabled(mutant.PausedWatchMissesChanges) {
			return
		}
		x.unconfirmed = true
		x.makeCurrent()
		return
	}
	st := s.fetchState(x.part, &x.item, &x.measured)
	if st == x.state {
		return
	}
	w.due = w.due || st.Bytes != x.state.Bytes || st.Slack != x.state.Slack ||
		st.Code != event.CodeNone && st.Code != x.state.Code || st.Diverging && !x.state.Diverging
	x.state, x.changed, x.unconfirmed = st, true, true
	if mutant.Enabled(mutant.LateReportLost) {
		x.unconfirmed = false
	}
	x.makeCurrent()
	if !w.listed {
		w.listed = true
		s.watches.changed = append(s.watches.changed, w)
	}
}

// reportChangedWatches reports each watch whose change could complete its fetch. That includes any growth:
// only the router knows the total over all shards, and at max_wait it reads what has been reported.
func (s *Shard) reportChangedWatches(out *event.Buf) {
	for _, w := range s.watches.changed {
		w.measure(s, out)
		w.listed = false
		if w.due {
			w.report(&event.ShardState{}, out)
		}
	}
	clear(s.watches.changed)
	s.watches.changed = s.watches.changed[:0]
}

// report sends m with the items that changed since the last report. The first report has all current items.
func (w *watch) report(m *event.ShardState, out *event.Buf) {
	changed := 0
	for _, x := range w.current {
		if x.changed {
			changed++
		}
	}
	m.Items = slices.Grow(m.Items[:0], changed)
	for _, x := range w.current {
		if x.changed {
			m.Items = append(m.Items, x.state)
			x.changed = false
		}
	}
	w.due = false
	out.SendMachine(w.key.router, w.requestID, m)
}

func (s *Shard) onUnwatch(ev *event.Event, m *event.ShardUnwatch) {
	if m.Session == 0 {
		s.unwatch(ev.RequestID)
		return
	}
	key := sessionKey{ev.From, m.Session}
	if w := s.watches.bySession[key]; w != nil {
		delete(s.watches.bySession, key)
		w.key.id = 0
		if w.paused {
			w.unlink()
		}
	}
}

// unwatch ends or pauses the watch of a request, if it has one.
func (s *Shard) unwatch(t event.RequestID) {
	w := s.watches.byRequest[t]
	if w == nil {
		return
	}
	delete(s.watches.byRequest, t)
	w.paused, w.measuring = true, nil
	if w.listed {
		w.listed = false
		s.watches.changed = slices.DeleteFunc(s.watches.changed, func(c *watch) bool { return c == w })
	}
	if w.key.id == 0 {
		w.unlink()
	}
}

// unlink removes w from its partitions.
func (w *watch) unlink() {
	for _, x := range w.items {
		x.follow(nil)
	}
}
