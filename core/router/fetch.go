package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// fetchWait is a fetch in progress. It first watches its partitions, then reads them.
type fetchWait struct {
	requestID  event.RequestID
	session    *session          // nil for none
	rack       string            // of the client
	full       bool              // not an incremental fetch
	items      []fetchItem       // in budget order; without the session's idle partitions
	positions  map[int]int       // in items, by ShardFetchItem.Index; nil without a session, when the two are equal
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

// fetchItem is one partition of a fetch.
type fetchItem struct {
	part   event.FetchPartition
	cached *sessionPart // nil without a session
	at     location
	want   event.ShardFetchItem
	state  event.ShardFetchState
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
		requestID: t, session: s, full: req.Session.Step != event.SessionNext, reply: &event.FetchReply{},
		max:      min(int64(max(req.MaxBytes, 0)), rt.cfg.Settings.Int64(metadata.FetchMaxBytes)),
		shards:   make([]watchState, rt.cfg.Shards),
		waitDone: req.MaxWaitMs <= 0 || req.MinBytes <= 0,
		rack:     req.Rack,
	}
	w.min, w.expired = min(int64(max(req.MinBytes, 0)), w.max), req.MaxWaitMs <= 0
	w.listItems(rt, now, req, out)
	out.Touch(len(w.items))
	w.resolve(rt, req, out)
	w.deadline = now + req.Descriptor().Timeout
	if w.waitDone { // Without a long poll, the fetch waits only for the shards' first reports.
		w.min, w.deadline = 0, event.Never
	}
	w.watch(rt, out)
	if w.unreported == 0 {
		w.fillReply(out)
		out.Reply(t, w.buildReply(rt, out))
		return
	}
	rt.purgatory.Park(t, w.deadline, w)
}

// listItems sets the partitions of w, which are not resolved yet.
func (w *fetchWait) listItems(rt *Router, now event.Time, req *event.Fetch, out *event.Buf) {
	wanted, repeats := req.Partitions, false
	if w.full { // a session's partitions are distinct
		wanted, repeats = mergeRepeated(wanted)
	}
	if repeats {
		w.reply.Named = wanted
	}
	if w.session == nil {
		w.items = make([]fetchItem, len(wanted))
		for i := range wanted {
			w.items[i].part, w.items[i].want.Index = wanted[i], i
		}
		return
	}
	listed := w.session.beginFetch(rt, now, w, req, out)
	w.items = make([]fetchItem, len(listed))
	for i, p := range listed {
		w.items[i].part, w.items[i].cached, w.items[i].want.Index = p.want, p, p.index
	}
	w.indexItems()
}

// resolve authorizes and locates the partitions.
func (w *fetchWait) resolve(rt *Router, req *event.Fetch, out *event.Buf) {
	w.authorize(rt, out, func(i int, code event.Code) {
		w.items[i].at = location{code: code, leader: event.UnknownLeader()}
	})
	for i := range w.items {
		item := &w.items[i]
		p := &item.part
		if item.at.code == event.CodeNone {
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
		if w.keepsWatches() {
			item.cached.item = *item
		}
	}
}

// item returns the item with the given ShardFetchItem.Index, or nil.
func (w *fetchWait) item(index int) *fetchItem {
	if w.session == nil {
		return &w.items[index]
	}
	if i, ok := w.positions[index]; ok {
		return &w.items[i]
	}
	return nil
}

// watch asks the shards to report the state of the partitions.
func (w *fetchWait) watch(rt *Router, out *event.Buf) {
	messages := make([]*event.ShardWatch, rt.cfg.Shards)
	for i := range w.items {
		item := &w.items[i]
		if item.at.code != event.CodeNone {
			continue
		}
		if messages[item.at.shard] == nil {
			messages[item.at.shard] = &event.ShardWatch{MinBytes: w.min}
		}
		messages[item.at.shard].Items = append(messages[item.at.shard].Items, item.want)
	}
	if w.keepsWatches() {
		w.session.extendWatches(messages, w.min)
	}
	for s, m := range messages {
		if m != nil {
			w.shards[s] = watchSent
			w.unreported++
			out.SendMachine(rt.shard(s), w.requestID, m)
		}
	}
}

// fillReply gives the response an entry for each item, with the state that its shard has reported.
func (w *fetchWait) fillReply(out *event.Buf) {
	w.reply.Partitions = event.NewFetchReply(len(w.items), event.CodeNone).Partitions
	for i := range w.items {
		item, r := &w.items[i], &w.reply.Partitions[i]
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
		}
	}
}

// mergeRepeated returns parts with each partition once, and whether any was repeated. As in Kafka, a partition has the
// place of its first entry and the values of its last.
func mergeRepeated(parts []event.FetchPartition) (merged []event.FetchPartition, repeats bool) {
	if len(parts) < 2 {
		return parts, false
	}
	places := make(map[partKey]int, len(parts))
	for i := range parts {
		if _, ok := places[keyOf(&parts[i])]; !ok {
			places[keyOf(&parts[i])] = len(places)
		}
	}
	if len(places) == len(parts) {
		return parts, false
	}
	merged = make([]event.FetchPartition, len(places))
	for i := range parts {
		merged[places[keyOf(&parts[i])]] = parts[i]
	}
	return merged, true
}

// buildReply applies the session's filter to the response and adds the endpoints for leader hints.
func (w *fetchWait) buildReply(rt *Router, out *event.Buf) *event.FetchReply {
	w.authorize(rt, out, func(i int, code event.Code) {
		w.reply.Partitions[i] = event.NewFetchReply(1, code).Partitions[0]
	})
	if w.session != nil {
		w.session.filterReply(w)
	}
	for i := range w.reply.Partitions {
		r := &w.reply.Partitions[i]
		w.reply.Leaders = rt.addLeaderEndpoint(w.requestID, w.reply.Leaders, r.Code, r.Leader)
	}
	return w.reply
}

// onState handles a shard's first or updated report.
func (w *fetchWait) onState(rt *Router, ev *event.Event, m *event.ShardState, out *event.Buf) {
	s := ev.From.Index
	if w.reading > 0 || w.shards[s] == unwatched {
		out.Hit("router/late-state")
		return
	}
	if w.session != nil {
		w.takeUpIdle(m.Items, out)
	}
	for _, state := range m.Items {
		if item := w.item(state.Index); item != nil {
			item.state = state
		}
	}
	if w.shards[s] == watchSent {
		w.shards[s] = reported
		w.unreported--
	}
	w.maybeRead(rt, out)
}

// maybeRead starts the reads once min_bytes is available, a partition needs an immediate response, or the wait has
// expired.
func (w *fetchWait) maybeRead(rt *Router, out *event.Buf) {
	if w.unreported > 0 {
		return
	}
	available, left := int64(0), w.max
	for i := range w.items {
		if s := &w.items[i].state; s.Code != event.CodeNone || s.Diverging ||
			s.HasPreferred && !w.items[i].at.follower {
			w.waitDone = true
		}
		grant, charge := w.items[i].share(left)
		available += min(w.items[i].state.Bytes, grant)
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
