package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// fetchWait is a fetch in progress. It first watches its partitions, then reads them.
type fetchWait struct {
	requestID  event.RequestID
	session    *session // nil for none
	full       bool     // not an incremental fetch
	parts      []event.FetchPartition
	items      []fetchItem // parallel to parts
	reply      *event.FetchReply
	min        int64        // readable bytes that complete the wait
	max        int64        // response size limit in bytes
	shards     []watchState // by shard
	unreported int          // shards that have not sent their first ShardState
	reading    int          // shards that have not sent their ShardData; 0 while watching
	deadline   event.Time   // the end of max_wait; event.Never without a long poll
	loading    bool         // a shard has reported ShardData.Loading
	waitDone   bool         // read as soon as every shard has reported
	expired    bool         // max_wait has elapsed
	order      []int        // items with a budget; used only by a mutant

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
	at    location
	want  event.ShardFetchItem
	state event.ShardFetchState
}

// fetch starts watching the requested partitions. An error on one partition ends the wait, but the others still
// return the data they have.
func (rt *Router) fetch(now event.Time, t event.RequestID, req *event.Fetch, out *event.Buf) {
	if req.Throttled {
		rt.throttleFetch(now, t, *req, out)
		return
	}
	s, wanted, ok := rt.openFetch(now, t, req, out)
	if !ok {
		return
	}
	out.Touch(len(wanted))
	repeats := false
	if req.Session.Step != event.SessionNext { // a session's partitions are distinct
		wanted, repeats = mergeRepeated(wanted)
	}
	w := &fetchWait{
		requestID: t, session: s, full: req.Session.Step != event.SessionNext, parts: wanted,
		items:    make([]fetchItem, len(wanted)),
		reply:    event.NewFetchReply(len(wanted), event.CodeNone),
		max:      min(int64(max(req.MaxBytes, 0)), rt.cfg.Settings.Int64(metadata.FetchMaxBytes)),
		shards:   make([]watchState, rt.cfg.Shards),
		waitDone: req.MaxWaitMs <= 0 || req.MinBytes <= 0,
	}
	w.min, w.expired = min(int64(max(req.MinBytes, 0)), w.max), req.MaxWaitMs <= 0
	if repeats {
		w.reply.Named = wanted
	}
	w.authorize(rt, out)
	for i := range wanted {
		p := &wanted[i]
		at := rt.locateForFetch(p, req.Rack)
		if denied := w.reply.Partitions[i].Code; denied != event.CodeNone {
			at = location{code: denied, leader: event.UnknownLeader()}
		}
		w.items[i].at = at
		if at.code != event.CodeNone {
			w.reply.Partitions[i].Code, w.reply.Partitions[i].Leader = at.code, at.leader
			w.waitDone = true
			continue
		}
		w.items[i].want = event.ShardFetchItem{
			Index: i, TP: at.tp, CurrentEpoch: p.CurrentEpoch, LastFetchedEpoch: p.LastFetchedEpoch,
			Offset: p.Offset, MaxBytes: max(p.MaxBytes, 0), AllowFollower: at.inRack, RackReplicas: at.rackReplicas,
			ReadCommitted: req.ReadCommitted,
		}
	}
	w.deadline = now + req.Descriptor().Timeout
	if w.waitDone { // Without a long poll, the fetch waits only for the shards' first reports.
		w.min, w.deadline = 0, event.Never
	}
	w.watch(rt, out)
	if w.unreported == 0 {
		out.Reply(t, w.buildReply(rt, out))
		return
	}
	rt.purgatory.Park(t, w.deadline, w)
}

// watch asks the shards to report the state of the partitions.
func (w *fetchWait) watch(rt *Router, out *event.Buf) {
	parts := make([][]event.ShardFetchItem, rt.cfg.Shards)
	for i := range w.items {
		if item := &w.items[i]; item.at.code == event.CodeNone {
			parts[item.at.shard] = append(parts[item.at.shard], item.want)
		}
	}
	for s, items := range parts {
		if len(items) > 0 {
			w.shards[s] = watchSent
			w.unreported++
			out.SendMachine(rt.shard(s), w.requestID, &event.ShardWatch{Items: items, MinBytes: w.min})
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
	w.authorize(rt, out)
	if w.session != nil {
		w.session.filterReply(w.parts, w.full, w.reply)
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
	for _, state := range m.Items {
		w.items[state.Index].state = state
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
