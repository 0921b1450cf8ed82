package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// fetchWait is a fetch in progress. It first watches its partitions, then reads them.
type fetchWait struct {
	requestID  event.RequestID
	session    *session          // nil for none
	rack       string            // of the client
	full       bool              // not an incremental fetch
	items      []*fetchItem      // without the session's idle partitions; in budget order unless unsorted is set
	unsorted   bool              // an idle partition has been appended
	reply      *event.FetchReply // gets its partitions when the watching ends
	min        int64             // readable bytes that complete the wait
	max        int64             // response size limit in bytes
	shards     []watchState      // by shard
	unreported int               // shards that have not sent their first ShardState
	reading    int               // shards that have not sent their ShardData; 0 while watching
	deadline   event.Time        // the end of max_wait; event.Never without a long poll
	loading    bool              // a shard has reported ShardData.Loading
	waitDone   bool              // read as soon as every shard has reported
	expired    bool              // max_wait has elapsed
	order      []int             // items with a budget; used only by a mutant

	authorized *metadata.Image // of the last authorization
}

// watchState is a fetch's progress on one shard.
type watchState uint8

const (
	unwatched watchState = iota // not involved, or finished
	watchSent                   // ShardWatch sent
	reported                    // ShardState received
	readSent                    // ShardRead sent
)

// fetchItem is one partition of a fetch. The fetch that has the watches of a session uses the session's items.
type fetchItem struct {
	part   event.FetchPartition
	cached *sessionPart // nil without a session
	at     location
	want   event.ShardFetchItem
	state  event.ShardFetchState

	position int // in fetchWait.items and in the response, once the watching has ended
}

// fetch starts watching the requested partitions. An error on one partition ends the wait, but the others still
// return the data they have.
func (rt *Router) fetch(now event.Time, t event.RequestID, req *event.Fetch, out *event.Buf) {
	if req.Throttled {
		rt.throttleFetch(now, t, *req, out)
		return
	}
	s, ok := rt.openFetch(now, t, req, out)
	if !ok {
		return
	}
	w := &fetchWait{
		requestID: t, session: s, full: req.Session.Step != event.SessionNext, reply: req.Spare,
		max:      min(int64(max(req.MaxBytes, 0)), rt.cfg.Settings.Int64(metadata.FetchMaxBytes)),
		shards:   make([]watchState, rt.cfg.Shards),
		waitDone: req.MaxWaitMs <= 0 || req.MinBytes <= 0,
		rack:     req.Rack,
	}
	if w.reply == nil {
		w.reply = &event.FetchReply{}
	}
	w.min, w.expired = min(int64(max(req.MinBytes, 0)), w.max), req.MaxWaitMs <= 0
	w.listItems(rt, now, req, out)
	out.Touch(len(w.items))
	w.resolve(rt, req, out)
	w.deadline = now + req.Descriptor().Timeout
	if w.waitDone { // Without a long poll, the fetch waits only for the shards' first reports.
		w.min, w.deadline = 0, event.Never
	}
	if w.keepsWatches() {
		s.dropRemoved(rt, w)
	}
	w.watch(rt, out)
	if w.unreported == 0 {
		w.fillReply(rt, out)
		w.respond(rt, out)
		return
	}
	rt.purgatory.Park(t, w.deadline, w)
}

// listItems sets the partitions of w.
func (w *fetchWait) listItems(rt *Router, now event.Time, req *event.Fetch, out *event.Buf) {
	wanted := req.Partitions
	if w.full { // a session's partitions are distinct
		w.reply.Named = mergeRepeated(wanted)
		if w.reply.Named != nil {
			wanted = w.reply.Named
		}
	}
	switch s := w.session; {
	case s == nil:
		w.items = newItems(len(wanted))
		for i, item := range w.items {
			item.part = wanted[i]
		}
	case s.watch.fetch != nil: // The earlier fetch has the session's items and watches, so w gets its own.
		out.Hit("router/session-pipelined")
		s.watch.imageSeq = 0
		w.items = newItems(len(s.parts))
		for i, p := range slices.SortedFunc(slices.Values(s.parts), compareParts) {
			w.items[i].part, w.items[i].cached = p.want, p
		}
	default:
		s.beginFetch(rt, now, w, req, out)
	}
}

// newItems returns n items that belong to one fetch, and are identified by their positions.
func newItems(n int) []*fetchItem {
	memory, items := make([]fetchItem, n), make([]*fetchItem, n)
	for i := range items {
		items[i] = &memory[i]
		items[i].want.Index = i
	}
	return items
}

// resolve authorizes the partitions, and locates those that an earlier fetch of the session has not.
func (w *fetchWait) resolve(rt *Router, req *event.Fetch, out *event.Buf) {
	w.authorize(rt, out, func(i int, code event.Code) {
		w.items[i].at = location{code: code, leader: event.UnknownLeader()}
	})
	for _, item := range w.items {
		p := &item.part
		if item.at.code == event.CodeNone && item.at.topic == "" {
			item.at = rt.locateForFetch(p, req.Rack)
		}
		if item.at.code != event.CodeNone {
			w.waitDone = true
			continue
		}
		item.want = event.ShardFetchItem{
			Index: item.want.Index, TP: item.at.tp, CurrentEpoch: p.CurrentEpoch, LastFetchedEpoch: p.LastFetchedEpoch,
			Offset: p.Offset, MaxBytes: max(p.MaxBytes, 0), AllowFollower: item.at.inRack,
			RackReplicas: item.at.rackReplicas, ReadCommitted: req.ReadCommitted,
		}
	}
}

// item returns the item with the given ShardFetchItem.Index. It may be an idle one of the session.
func (w *fetchWait) item(index int) *fetchItem {
	if w.hasSessionItems() {
		return w.session.watch.byIndex[index]
	}
	return w.items[index]
}

// watch asks the shards to report the state of the partitions. That includes each shard that has only idle partitions,
// because the fetch must not miss a change that happened before it arrived.
func (w *fetchWait) watch(rt *Router, out *event.Buf) {
	for _, item := range w.items {
		if item.at.code == event.CodeNone {
			m := rt.watches.to(item.at.shard, w)
			m.Items = append(m.Items, item.want)
		}
	}
	for shard := range w.shards {
		if w.keepsWatches() && w.session.watch.shards.has(shard) {
			rt.watches.to(shard, w)
		}
		m := rt.watches.takeUnsent(shard)
		if m == nil {
			continue
		}
		m.MinBytes = w.min
		if w.keepsWatches() {
			m.Session = w.session.id
			w.session.watch.shards.add(shard)
		}
		w.shards[shard] = watchSent
		w.unreported++
		out.SendMachine(rt.shard(shard), w.requestID, m)
	}
}

// fillReply gives the response an entry for each item, with the state that its shard has reported.
func (w *fetchWait) fillReply(rt *Router, out *event.Buf) {
	w.reply.Partitions = slices.Grow(w.reply.Partitions[:0], len(w.items))[:len(w.items)]
	for i, item := range w.items {
		item.position = i
		r := &w.reply.Partitions[i]
		*r = event.FetchPartitionReply{HighWatermark: -1, LastStable: -1, LogStart: -1}
		if item.at.code != event.CodeNone {
			r.Code, r.Leader = item.at.code, item.at.leader
			continue
		}
		s := &item.state
		r.Code, r.Leader = s.Code, s.Leader
		r.HighWatermark, r.LastStable, r.LogStart = s.HighWatermark, s.LastStable, s.LogStart
		r.Diverging, r.DivergingEpoch, r.DivergingEnd = s.Diverging, s.DivergingEpoch, s.DivergingEnd
		r.HasPreferred, r.Preferred = s.HasPreferred, s.Preferred
		switch {
		case s.HasPreferred:
			out.Hit("router/preferred-replica")
		case item.at.follower && w.expired && s.Code == event.CodeNone && item.want.Offset > s.HighWatermark:
			out.Hit("router/offset-not-available")
			r.Code = event.CodeOffsetNotAvailable // this follower's high watermark lags
		case s.Code == event.CodeOffsetOutOfRange && item.want.Offset > s.HighWatermark:
			r.Code = rt.stale.reviseUnknownPosition(s.Code, out)
		}
	}
}

// mergeRepeated returns parts with each partition once, or nil if none is repeated. As in Kafka, a partition has the
// place of its first entry and the values of its last.
func mergeRepeated(parts []event.FetchPartition) []event.FetchPartition {
	if len(parts) < 2 {
		return nil
	}
	places := make(map[partKey]int, len(parts))
	for i := range parts {
		if _, ok := places[keyOf(&parts[i])]; !ok {
			places[keyOf(&parts[i])] = len(places)
		}
	}
	if len(places) == len(parts) {
		return nil
	}
	merged := make([]event.FetchPartition, len(places))
	for i := range parts {
		merged[places[keyOf(&parts[i])]] = parts[i]
	}
	return merged
}

// respond applies the session's filter to the response, adds the endpoints for leader hints, and sends it.
func (w *fetchWait) respond(rt *Router, out *event.Buf) {
	w.authorize(rt, out, func(i int, code event.Code) {
		w.reply.Partitions[i] = event.NewFetchReply(1, code).Partitions[0]
	})
	var outOfRange []fetchItem // The filter keeps the errors in their order, but takes back the items.
	for i, item := range w.items {
		if w.reply.Partitions[i].Code == event.CodeOffsetOutOfRange {
			outOfRange = append(outOfRange, *item)
		}
	}
	if w.session != nil {
		w.session.filterReply(w)
	}
	var claims []endClaim
	for i := range w.reply.Partitions {
		r := &w.reply.Partitions[i]
		if r.Code == event.CodeOffsetOutOfRange {
			if want := &outOfRange[0].want; want.Offset > r.HighWatermark {
				claims = rt.claimEnd(claims, i, want.TP)
			}
			outOfRange = outOfRange[1:]
		}
		w.reply.Leaders = rt.addLeaderEndpoint(w.requestID, w.reply.Leaders, r.Code, r.Leader)
	}
	rt.replyConfirmed(w.requestID, w.reply, claims, out)
}

// onState handles a shard's first or updated report.
func (w *fetchWait) onState(rt *Router, ev *event.Event, m *event.ShardState, out *event.Buf) {
	s := ev.From.Index
	// A fetch that watches again can receive a report of its earlier watch. The shard's first report repeats that.
	isLate := w.shards[s] == watchSent && m.Watch == nil
	if mutant.Enabled(mutant.LateReportTakenForFirst) {
		isLate = false
	}
	if w.reading > 0 || w.shards[s] == unwatched || isLate {
		out.Hit("router/late-state")
		return
	}
	for i := range m.Items {
		item := w.item(m.Items[i].Index)
		item.state = m.Items[i]
		if w.hasSessionItems() {
			w.takeUpIdle(item, out)
		}
	}
	if w.shards[s] == watchSent {
		w.shards[s] = reported
		w.unreported--
	}
	if m.Watch != nil {
		rt.watches.put(m.Watch, w.requestID)
	}
	w.maybeRead(rt, out)
}

// maybeRead starts the reads once min_bytes is available, a partition needs an immediate response, or the wait has
// expired.
func (w *fetchWait) maybeRead(rt *Router, out *event.Buf) {
	if w.unreported > 0 {
		return
	}
	if w.unsorted {
		slices.SortFunc(w.items, compareItems)
		w.unsorted = false
	}
	available, left := int64(0), w.max
	for _, item := range w.items {
		s := &item.state
		if s.Code != event.CodeNone || s.Diverging || s.HasPreferred && !item.at.follower {
			w.waitDone = true
		}
		grant, charge := item.share(left)
		available += min(s.Bytes, grant)
		left -= charge
	}
	if w.waitDone || available >= w.min {
		w.startReads(rt, out)
	}
}

// expire reads whatever is available. The fetch is parked again until the reads complete.
func (w *fetchWait) expire(rt *Router, out *event.Buf) {
	if w.reading > 0 {
		w.checkStalledReads(rt, out)
		return
	}
	rt.purgatory.Park(w.requestID, event.Never, w)
	w.waitDone, w.expired = true, true
	w.maybeRead(rt, out)
}

// cancel ends the watches and returns the buffers received so far. Buffers still in flight are returned on arrival.
func (w *fetchWait) cancel(rt *Router, out *event.Buf) {
	for s, at := range w.shards {
		if at == watchSent || at == reported {
			out.SendMachine(rt.shard(s), w.requestID, &event.ShardUnwatch{})
		}
	}
	event.Return(w.reply.Held, func(back event.Event) { out.SendMachine(back.To, w.requestID, back.Body) })
}
