package router

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// An incremental fetch costs what has changed, and not what its session holds (ADR 0117). A partition is idle once a
// response has found it unchanged and read to its end. The shards keep watching it between fetches, so a later fetch
// lists only the other partitions, and takes up an idle one when its shard reports a change.

// sessionWatch is a session's view of the watches that the shards keep for it.
type sessionWatch struct {
	active  []*sessionPart // those that the next fetch must list; it may include removed ones
	removed []*sessionPart // since the last fetch
	shards  []bool         // those that have a watch
	fetch   *fetchWait     // the fetch in progress that uses the watches, or nil
	// The partitions were resolved and authorized for these. An imageSeq of 0 makes the next fetch list all of them.
	imageSeq      uint64 // see Router.imageSeq; the image itself would stay in memory for an idle session
	identity      *event.Identity
	rack          string
	readCommitted bool
	resolvedAt    event.Time
}

// rackRefresh is how often a fetch from a rack lists all partitions. A follower sends a consumer back to the leader
// when it has not heard from it for some time, and no change of the partition announces that.
const rackRefresh = event.Second

func (s *session) activate(p *sessionPart) {
	if !p.active {
		p.active = true
		s.watch.active = append(s.watch.active, p)
	}
}

func compareOrder(a, b *sessionPart) int { return cmp.Compare(a.order, b.order) }

// beginFetch returns the partitions that w must list, in budget order.
func (s *session) beginFetch(
	rt *Router, now event.Time, w *fetchWait, req *event.Fetch, out *event.Buf,
) []*sessionPart {
	sw := &s.watch
	if sw.fetch != nil { // The earlier fetch has the watches, so w gets its own.
		out.Hit("router/session-pipelined")
		sw.imageSeq = 0
		return slices.SortedFunc(slices.Values(s.parts), compareOrder)
	}
	identity := rt.identity(w.requestID)
	listed := slices.DeleteFunc(sw.active, func(p *sessionPart) bool { return p.gone })
	if sw.imageSeq != rt.imageSeq || sw.identity != identity || sw.rack != req.Rack ||
		sw.readCommitted != req.ReadCommitted || req.Rack != "" && now >= sw.resolvedAt+rackRefresh {
		s.endWatches(rt, out)
		listed = slices.Clone(s.parts)
		*sw = sessionWatch{
			shards: make([]bool, rt.cfg.Shards), imageSeq: rt.imageSeq, identity: identity, rack: req.Rack,
			readCommitted: req.ReadCommitted, resolvedAt: now,
		}
	} else if len(listed) < len(s.parts) {
		out.Hit("router/idle-partitions-skipped")
	}
	for _, p := range listed {
		p.active = false
	}
	sw.active, sw.fetch = nil, w
	slices.SortFunc(listed, compareOrder)
	return listed
}

// keepsWatches reports whether w uses the watches of its session.
func (w *fetchWait) keepsWatches() bool {
	return w.session != nil && w.session.watch.fetch == w && !w.session.ended
}

// extendWatches makes the messages of a fetch, by shard, continue the session's watches. It adds one for each shard
// that has only idle partitions, because the fetch must not miss a change that happened before it arrived.
func (s *session) extendWatches(messages []*event.ShardWatch, minBytes int64) {
	sw := &s.watch
	for shard := range messages {
		if messages[shard] == nil && sw.shards[shard] {
			messages[shard] = &event.ShardWatch{MinBytes: minBytes}
		}
		if messages[shard] != nil {
			messages[shard].Session, sw.shards[shard] = s.id, true
		}
	}
	for _, p := range sw.removed {
		if m := messages[p.item.at.shard]; m != nil {
			m.Removed = append(m.Removed, p.index)
		}
	}
	sw.removed = nil
}

// endWatches tells the shards to drop the session's watches.
func (s *session) endWatches(rt *Router, out *event.Buf) {
	for shard, watched := range s.watch.shards {
		if watched {
			out.SendMachine(rt.shard(shard), event.RequestID{}, &event.ShardUnwatch{Session: s.id})
		}
	}
	clear(s.watch.shards)
}

// takeUpIdle adds the idle partitions that a shard has reported to the items of w.
func (w *fetchWait) takeUpIdle(states []event.ShardFetchState, out *event.Buf) {
	listed := len(w.items)
	for i := range states {
		if _, known := w.positions[states[i].Index]; known {
			continue
		}
		if p := w.session.byIndex[states[i].Index]; p != nil { // A later request may have removed it.
			w.items = append(w.items, p.item)
		}
	}
	if len(w.items) > listed {
		out.Hit("router/idle-partition-changed")
		slices.SortFunc(w.items, func(a, b fetchItem) int { return compareOrder(a.cached, b.cached) })
		w.indexItems()
	}
}

func (w *fetchWait) indexItems() {
	w.positions = make(map[int]int, len(w.items))
	for i := range w.items {
		w.positions[w.items[i].want.Index] = i
	}
}

// isIdle reports whether a later fetch would return the same r without records, until the shard reports a change.
func (x *fetchItem) isIdle(r *event.FetchPartitionReply) bool {
	end := r.HighWatermark
	if x.want.ReadCommitted {
		end = r.LastStable
	}
	return !endsWait(*r) && x.want.Offset == end && len(x.want.RackReplicas) == 0
}
