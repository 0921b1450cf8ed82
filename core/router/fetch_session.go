package router

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
)

// Rand generates fetch session IDs. They are random so that an ID from before a restart does not match a new session.
type Rand interface{ Uint64() uint64 }

// SessionEntryBytes is about the memory that a fetch session takes for each partition, in the router and in the shard.
// The session itself counts as sessionEntries partitions.
const SessionEntryBytes = 1024

const sessionEntries = 2

// session is an incremental fetch session (KIP-227): a client's partitions and the state last reported for each. It
// is tied to one connection; a client that reconnects starts a new session.
type session struct {
	id    int32
	epoch int32 // expected in the next request
	conn  event.ConnID
	owner string // principal
	byID  bool
	used  event.Time
	ended bool
	older *session // LRU list
	newer *session

	parts   []*sessionPart // in no particular order
	byKey   map[partKey]*sessionPart
	counter int // the source of ShardFetchItem.Index, which is never reused, and of sessionPart.order
	watch   sessionWatch
}

// partKey identifies a partition by topic name or ID, whichever the client uses.
type partKey struct {
	name      string
	id        event.UUID
	partition int32
}

func keyOf(p *event.FetchPartition) partKey { return partKey{p.Name, p.ID, p.Partition} }

// sessionPart is a partition in a session, with its last reported state.
type sessionPart struct {
	want  event.FetchPartition // as of the latest request
	item  fetchItem            // as its shard watches it; only sessionWatch.fetch changes it
	order int                  // in the budget; partitions that returned data move to the end
	at    int                  // in session.parts

	highWatermark, lastStable, logStart int64

	reported bool
	active   bool // listed in sessionWatch.active
	listed   bool // in the items of sessionWatch.fetch
	gone     bool // removed from the session
}

// sessions is a router's bounded cache of fetch sessions.
type sessions struct {
	byID    map[int32]*session
	byConn  map[event.ConnID][]*session
	oldest  *session // LRU list
	newest  *session
	entries fair.Pool // in units of SessionEntryBytes
}

// openFetch applies req's session operation and returns the session, if any. If ok is false, it has sent an error
// response.
func (rt *Router) openFetch(now event.Time, t event.RequestID, req *event.Fetch, out *event.Buf) (s *session, ok bool) {
	s = rt.sessions.byID[req.Session.ID]
	if s != nil && s.conn != t.Conn {
		s = nil
	}
	if req.Session.Step != event.SessionNext {
		if s != nil {
			rt.endSession(s, out)
		}
		if req.Session.Step == event.SessionNew {
			return rt.newSession(now, t.Conn, req, out), true
		}
		return nil, true
	}
	code := event.CodeNone
	switch {
	case s == nil:
		code = event.CodeFetchSessionIDNotFound
	case s.epoch != req.Session.Epoch:
		code = event.CodeInvalidFetchSessionEpoch
	case s.byID != req.ByID:
		code = event.CodeFetchSessionTopicID
	case !rt.fitsSession(s.owner, len(req.Partitions), req) && !rt.fitsSession(s.owner, s.countNew(req), req):
		rt.endSession(s, out) // the client falls back to a full fetch
		code = event.CodeFetchSessionIDNotFound
	}
	if code != event.CodeNone {
		out.Hit("router/session-refused")
		out.Reply(t, &event.FetchReply{Code: code, Named: []event.FetchPartition{}})
		return nil, false
	}
	rt.sessions.touch(s, now)
	rt.sessions.update(s, req)
	if len(s.parts) == 0 {
		rt.endSession(s, out)
	}
	return s, true
}

// countNew returns how many of req's partitions s lacks.
func (s *session) countNew(req *event.Fetch) (n int) {
	for i := range req.Partitions {
		if s.byKey[keyOf(&req.Partitions[i])] == nil {
			n++
		}
	}
	return n
}

// newSession creates a session for req, evicting idle ones if needed. It returns nil if the session does not fit.
func (rt *Router) newSession(now event.Time, c event.ConnID, req *event.Fetch, out *event.Buf) *session {
	ss, entries := &rt.sessions, sessionEntries+len(req.Partitions)
	for len(ss.byID) > 0 && int(ss.entries.Used())+entries > rt.cfg.MaxSessionEntries {
		if now < ss.oldest.used+rt.cfg.SessionIdle {
			out.Hit("router/session-cache-full")
			return nil
		}
		out.Hit("router/session-evicted")
		rt.endSession(ss.oldest, out)
	}
	owner := rt.principal(c)
	if len(req.Partitions) == 0 || !rt.fitsSession(owner, entries, req) {
		return nil
	}
	if ss.byID == nil {
		ss.byID, ss.byConn = map[int32]*session{}, map[event.ConnID][]*session{}
	}
	if own := ss.byConn[c]; len(own) == maxConnSessions {
		rt.endSession(slices.MinFunc(own, func(a, b *session) int { return cmp.Compare(a.used, b.used) }), out)
	}
	s := &session{conn: c, owner: owner, byID: req.ByID, epoch: 1, used: now, byKey: map[partKey]*sessionPart{}}
	for s.id == 0 || ss.byID[s.id] != nil {
		s.id = int32(rt.cfg.Rand.Uint64() & (1<<31 - 1))
	}
	ss.byID[s.id] = s
	ss.byConn[c] = append(ss.byConn[c], s)
	ss.entries.Add(owner, sessionEntries)
	ss.link(s)
	ss.update(s, req)
	return s
}

const (
	// maxConnSessions limits the sessions of one connection. A client needs one, and abandons it after some errors.
	maxConnSessions = 16
	// maxTopicName is the length of the longest valid topic name. Sessions do not cache longer names.
	maxTopicName = 249
)

// fitsSession reports whether a principal may add that many entries to the cache, for the partitions of req.
func (rt *Router) fitsSession(principal string, entries int, req *event.Fetch) bool {
	pool := &rt.sessions.entries
	room := rt.poolShare.Room(principal, int64(rt.cfg.MaxSessionEntries), pool.Used(), pool.Held(principal))
	return int64(entries) <= max(room, 0) &&
		!slices.ContainsFunc(req.Partitions, func(p event.FetchPartition) bool { return len(p.Name) > maxTopicName })
}

// update applies req's added, changed and forgotten partitions to s.
func (ss *sessions) update(s *session, req *event.Fetch) {
	for i := range req.Partitions {
		want := &req.Partitions[i]
		p := s.byKey[keyOf(want)]
		if p == nil {
			s.counter++
			p = &sessionPart{order: s.counter, at: len(s.parts)}
			p.item.cached, p.item.want.Index = p, s.counter
			s.byKey[keyOf(want)] = p
			s.parts = append(s.parts, p)
			ss.entries.Add(s.owner, 1)
		}
		p.want = *want
		s.activate(p)
	}
	for i := range req.Forgotten {
		for _, partition := range req.Forgotten[i].Partitions {
			if p := s.byKey[partKey{req.Forgotten[i].Name, req.Forgotten[i].ID, partition}]; p != nil {
				s.remove(p)
				ss.entries.Add(s.owner, -1)
			}
		}
	}
	// Throttled requests change the session without a fetch, which would let these lists grow.
	if sw := &s.watch; len(sw.active)+len(sw.removed) > 2*len(s.parts) {
		sw.active, sw.removed, sw.imageSeq = nil, nil, 0
	}
}

func (s *session) remove(p *sessionPart) {
	last := s.parts[len(s.parts)-1]
	s.parts[p.at], last.at = last, p.at
	s.parts = slices.Delete(s.parts, len(s.parts)-1, len(s.parts))
	delete(s.byKey, keyOf(&p.want))
	p.gone = true
	s.watch.removed = append(s.watch.removed, &p.item)
}

// touch advances the session's epoch and marks it most recently used.
func (ss *sessions) touch(s *session, now event.Time) {
	s.used = now
	s.epoch++
	if s.epoch < 0 { // wrapped around
		s.epoch = 1
	}
	ss.unlink(s)
	ss.link(s)
}

func (ss *sessions) link(s *session) {
	s.older, s.newer = ss.newest, nil
	if ss.newest != nil {
		ss.newest.newer = s
	} else {
		ss.oldest = s
	}
	ss.newest = s
}

func (ss *sessions) unlink(s *session) {
	if s.older != nil {
		s.older.newer = s.newer
	} else {
		ss.oldest = s.newer
	}
	if s.newer != nil {
		s.newer.older = s.older
	} else {
		ss.newest = s.older
	}
}

// endSession removes a session. A fetch in progress still gets its response.
func (rt *Router) endSession(s *session, out *event.Buf) {
	ss := &rt.sessions
	s.ended = true
	s.endWatches(rt, out)
	ss.unlink(s)
	ss.entries.Add(s.owner, -int64(sessionEntries+len(s.parts)))
	delete(ss.byID, s.id)
	ss.byConn[s.conn] = slices.DeleteFunc(ss.byConn[s.conn], func(other *session) bool { return other == s })
	if len(ss.byConn[s.conn]) == 0 {
		delete(ss.byConn, s.conn)
	}
}

// dropSessions ends the sessions of a connection.
func (rt *Router) dropSessions(c event.ConnID, out *event.Buf) {
	for _, s := range slices.Clone(rt.sessions.byConn[c]) {
		rt.endSession(s, out)
	}
}

// filterReply records the state that w reports and, unless it is a full fetch, removes unchanged partitions from its
// response. It moves the partitions that returned data to the end, so that busy ones cannot starve the others.
func (s *session) filterReply(w *fetchWait) {
	reply := w.reply
	if !s.ended {
		reply.Session = s.id
	}
	borrowed, kept := w.hasSessionItems(), 0
	if !w.full && reply.Named == nil {
		reply.Named = make([]event.FetchPartition, 0, len(w.items))
	}
	for i, item := range w.items {
		p, r := item.cached, &reply.Partitions[i]
		include := w.full || endsWait(r) || !p.reported ||
			r.HighWatermark != p.highWatermark || r.LastStable != p.lastStable || r.LogStart != p.logStart
		p.reported = r.Code == event.CodeNone // the first success after an error must be reported too
		p.highWatermark, p.lastStable, p.logStart = r.HighWatermark, r.LastStable, r.LogStart
		if len(r.Records) > 0 {
			s.counter++
			p.order = s.counter
		}
		if !item.isIdle(r) {
			s.activate(p)
		}
		if include {
			reply.Partitions[kept] = *r
			kept++
		}
		if include && !w.full {
			reply.Named = append(reply.Named, item.part)
		}
		p.listed = p.listed && !borrowed
	}
	reply.Partitions = slices.Delete(reply.Partitions, kept, len(reply.Partitions))
	if borrowed {
		s.watch.fetch, s.watch.spare, w.items = nil, event.Emptied(w.items), nil
	} else {
		s.watch.imageSeq = 0 // The shards' watches do not know what this response reports.
	}
}
