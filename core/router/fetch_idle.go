package router

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// An incremental fetch costs what has changed, and not what its session holds
// (docs/internals/design/io.md#fetch-sessions). A partition is idle once a response has found it unchanged and read to
// its end. The shards keep watching it between fetches, so a later fetch lists only the other partitions, and takes up
// an idle one when its shard reports a change.

// sessionWatch is a session's view of the watches that the shards keep for it.
type sessionWatch struct {
	active  []*fetchItem       // those that the next fetch must list; it may include removed ones
	spare   []*fetchItem       // the memory of the last fetch's list
	removed []*fetchItem       // since the last fetch
	byIndex map[int]*fetchItem // those that a shard may report
	shards  shardSet           // those that have a watch
	fetch   *fetchWait         // the fetch in progress that uses the watches and the items, or nil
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
		s.watch.active = append(s.watch.active, &p.item)
	}
}

func compareParts(a, b *sessionPart) int { return cmp.Compare(a.order, b.order) }

func compareItems(a, b *fetchItem) int { return compareParts(a.cached, b.cached) }

// beginFetch lends the session's items to w until filterReply, and lists those that are not idle.
func (s *session) beginFetch(rt *Router, now event.Time, w *fetchWait, req *event.Fetch, out *event.Buf) {
	sw, identity := &s.watch, rt.identity(w.requestID)
	w.items = slices.DeleteFunc(sw.active, func(item *fetchItem) bool { return item.cached.gone })
	if sw.imageSeq != rt.imageSeq || sw.identity != identity || sw.rack != req.Rack ||
		sw.readCommitted != req.ReadCommitted || req.Rack != "" && now >= sw.resolvedAt+rackRefresh {
		s.endWatches(rt, out)
		*sw = sessionWatch{
			byIndex: make(map[int]*fetchItem, len(s.parts)), imageSeq: rt.imageSeq, identity: identity, rack: req.Rack,
			readCommitted: req.ReadCommitted, resolvedAt: now,
		}
		w.items = make([]*fetchItem, len(s.parts))
		for i, p := range s.parts {
			w.items[i] = &p.item
			if mutant.Enabled(mutant.SessionKeepsLocations) {
				sw.byIndex[p.item.want.Index] = &p.item
				continue
			}
			p.item.at = location{}
		}
	} else if len(w.items) < len(s.parts) {
		out.Hit("router/idle-partitions-skipped")
	}
	for _, item := range w.items {
		p := item.cached
		if p.listed {
			invariant.Violated("F-6: two fetches of session %d list partition %d", s.id, p.want.Partition)
		}
		p.active, p.listed, item.part = false, true, p.want
		if item.at.topic == "" || item.at.code != event.CodeNone {
			item.at, item.state = location{}, event.ShardFetchState{}
			sw.byIndex[item.want.Index] = item
		}
	}
	sw.active, sw.spare, sw.fetch = sw.spare, nil, w
	slices.SortFunc(w.items, compareItems)
}

// hasSessionItems reports whether the items of w belong to its session.
func (w *fetchWait) hasSessionItems() bool { return w.session != nil && w.session.watch.fetch == w }

// keepsWatches reports whether the shards keep the watches of w for its session.
func (w *fetchWait) keepsWatches() bool { return w.hasSessionItems() && !w.session.ended }

// dropRemoved adds the partitions that have left the session to the unsent ShardWatch messages of w.
func (s *session) dropRemoved(rt *Router, w *fetchWait) {
	sw := &s.watch
	for _, item := range sw.removed {
		delete(sw.byIndex, item.want.Index)
		if sw.shards.has(item.at.shard) {
			m := rt.watches.to(item.at.shard, w)
			m.Removed = append(m.Removed, item.want.Index)
		}
	}
	sw.removed = nil
}

// endWatches tells the shards to drop the session's watches.
func (s *session) endWatches(rt *Router, out *event.Buf) {
	for shard := range rt.cfg.Shards {
		if s.watch.shards.has(shard) {
			out.SendMachine(rt.shard(shard), event.RequestID{}, &event.ShardUnwatch{Session: s.id})
		}
	}
	s.watch.shards = shardSet{}
}

// takeUpIdle lists an item that its shard has reported, if it was idle. A later request may have removed it.
func (w *fetchWait) takeUpIdle(item *fetchItem, out *event.Buf) {
	if p := item.cached; !p.listed && !p.gone {
		out.Hit("router/idle-partition-changed")
		p.listed, w.unsorted = true, true
		w.items = append(w.items, item)
	}
}

// isIdle reports whether a later fetch would return the same r without records, until the shard reports a change.
func (x *fetchItem) isIdle(r *event.FetchPartitionReply) bool {
	end := r.HighWatermark
	if x.want.ReadCommitted {
		end = r.LastStable
	}
	return !endsWait(r) && x.want.Offset == end && len(x.want.RackReplicas) == 0
}
