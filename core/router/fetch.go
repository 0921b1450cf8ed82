package router

import (
	"github.com/highwater-log/highwater/core/event"
)

// fetchWait is a fetch in progress. It first watches its partitions, then reads them.
type fetchWait struct {
	requestID event.RequestID
	session   *session // nil for none
	full      bool     // not an incremental fetch
	parts     []event.FetchPartition
	items     []fetchItem // parallel to parts
	reply     *event.FetchReply
	min       int64   // readable bytes that complete the wait
	max       int64   // response size limit in bytes
	shards    []watch // by shard
	unheard   int     // shards that have not sent their first ShardState
	reading   int     // shards that have not sent their ShardData; 0 while watching
	over      bool    // read as soon as every shard has reported
	waited    bool    // max_wait has elapsed
	order     []int   // items with a budget; used only by a mutant
}

// watchState is a fetch's progress on one shard.
type watch uint8

const (
	unwatched watch = iota // not involved, or finished
	asked                  // ShardWatch sent
	heard                  // ShardState received
	granted                // ShardRead sent
)

// fetchItem is one partition of a fetch.
type fetchItem struct {
	at    place
	want  event.ShardFetchItem
	state event.ShardFetchState
}

// fetch starts watching the requested partitions. An error on one partition ends the wait, but the others still
// return the data they have.
func (f *Router) fetch(now event.Time, t event.RequestID, req *event.Fetch, out *event.Buf) {
	s, asks, ok := f.openFetch(now, t, req, out)
	if !ok {
		return
	}
	out.Touch(len(asks))
	w := &fetchWait{
		requestID: t, session: s, full: req.Session.Step != event.SessionNext, parts: asks,
		items:  make([]fetchItem, len(asks)),
		reply:  event.NewFetchReply(len(asks), event.CodeNone),
		max:    min(int64(max(req.MaxBytes, 0)), f.cfg.Settings.Int64("fetch.max.bytes")),
		shards: make([]watch, f.cfg.Shards),
		over:   req.MaxWaitMs <= 0 || req.MinBytes <= 0,
	}
	w.min, w.waited = min(int64(max(req.MinBytes, 0)), w.max), req.MaxWaitMs <= 0
	parts := make([][]event.ShardFetchItem, f.cfg.Shards)
	for i := range asks {
		p := &asks[i]
		at := f.readable(p, req.Rack)
		w.items[i].at = at
		if at.code != event.CodeNone {
			w.reply.Partitions[i].Code, w.reply.Partitions[i].Leader = at.code, at.leader
			w.over = true
			continue
		}
		w.items[i].want = event.ShardFetchItem{
			Index: i, TP: at.tp, CurrentEpoch: p.CurrentEpoch, LastFetchedEpoch: p.LastFetchedEpoch,
			Offset: p.Offset, MaxBytes: max(p.MaxBytes, 0), Near: at.follows, Nearer: at.nearer,
		}
		parts[at.shard] = append(parts[at.shard], w.items[i].want)
	}
	for s, items := range parts {
		if len(items) > 0 {
			w.shards[s] = asked
			w.unheard++
			out.SendMachine(f.shard(s), t, &event.ShardWatch{Items: items, MinBytes: w.min})
		}
	}
	if w.unheard == 0 {
		out.Reply(t, w.answer(f))
		return
	}
	deadline := event.Never // without a long poll, wait only for the shards' first reports
	if !w.over {
		deadline = now + req.Descriptor().Timeout
	}
	f.room.Park(t, deadline, w)
}

// buildReply applies the session's filter to the response and adds the endpoints for leader hints.
func (w *fetchWait) answer(f *Router) *event.FetchReply {
	if w.session != nil {
		w.session.news(w.parts, w.full, w.reply)
	}
	for i := range w.reply.Partitions {
		r := &w.reply.Partitions[i]
		w.reply.Leaders = f.hint(w.reply.Leaders, r.Code, r.Leader)
	}
	return w.reply
}

// onState handles a shard's first or updated report.
func (w *fetchWait) onState(f *Router, ev *event.Event, m *event.ShardState, out *event.Buf) {
	s := ev.From.Index
	if w.reading > 0 || w.shards[s] == unwatched {
		out.Hit("front/late-state")
		return
	}
	for _, state := range m.Items {
		w.items[state.Index].state = state
	}
	if w.shards[s] == asked {
		w.shards[s] = heard
		w.unheard--
	}
	w.consider(f, out)
}

// maybeRead starts the reads once min_bytes is available, a partition needs an immediate response, or the wait has
// expired.
func (w *fetchWait) consider(f *Router, out *event.Buf) {
	if w.unheard > 0 {
		return
	}
	there := int64(0)
	for i := range w.items {
		if s := &w.items[i].state; s.Code != event.CodeNone || s.Diverging || s.Elsewhere && !w.items[i].at.follows {
			w.over = true
		}
		there += min(w.items[i].state.Bytes, int64(w.items[i].want.MaxBytes))
	}
	if w.over || there >= w.min {
		w.grant(f, out)
	}
}

// expire reads whatever is available. The fetch is parked again until the reads complete.
func (w *fetchWait) expire(f *Router, out *event.Buf) {
	f.room.Park(w.requestID, event.Never, w)
	w.over, w.waited = true, true
	w.consider(f, out)
}

// cancel ends the watches and returns the buffers received so far. Buffers still in flight are returned on arrival.
func (w *fetchWait) cancel(f *Router, out *event.Buf) {
	for s, at := range w.shards {
		if at == asked || at == heard {
			out.SendMachine(f.shard(s), w.requestID, &event.ShardUnwatch{})
		}
	}
	event.Return(w.reply.Held, func(back event.Event) { out.SendMachine(back.To, w.requestID, back.Body) })
}
