package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
)

// Rand generates fetch session IDs. They are random so that an ID from before a restart does not match a new session.
type Rand interface{ Uint64() uint64 }

// session is an incremental fetch session (KIP-227): a client's partitions and the state last reported for each. It
// is tied to one connection; a client that reconnects starts a new session.
type session struct {
	id    int32
	epoch int32 // expected in the next request
	conn  event.ConnID
	owner string // principal
	byID  bool
	used  event.Time
	parts []*sessionPart // in budget order; partitions that returned data move to the end
	byKey map[partKey]*sessionPart
	older *session // LRU list
	newer *session
	ended bool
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
	want          event.FetchPartition
	reported      bool
	highWatermark int64
	lastStable    int64
	logStart      int64
	gone          bool
}

// sessions is a router's bounded cache of fetch sessions.
type sessions struct {
	byID   map[int32]*session
	oldest *session // LRU list
	newest *session
	count  fair.Pool // sessions
	parts  fair.Pool // partitions in sessions
}

// openFetch applies req's session operation and returns the session, if any, and the partitions to fetch. If ok is
// false, it has sent an error response.
func (rt *Router) openFetch(now event.Time, t event.RequestID, req *event.Fetch, out *event.Buf) (
	s *session, parts []event.FetchPartition, ok bool,
) {
	s = rt.sessions.byID[req.Session.ID]
	if s != nil && s.conn != t.Conn {
		s = nil
	}
	if req.Session.Step != event.SessionNext {
		if s != nil {
			rt.sessions.end(s)
		}
		if req.Session.Step == event.SessionNew {
			s = rt.newSession(now, t.Conn, req, out)
		} else {
			s = nil
		}
		return s, req.Partitions, true
	}
	code := event.CodeNone
	switch {
	case s == nil:
		code = event.CodeFetchSessionIDNotFound
	case s.epoch != req.Session.Epoch:
		code = event.CodeInvalidFetchSessionEpoch
	case s.byID != req.ByID:
		code = event.CodeFetchSessionTopicID
	case !rt.fitsSession(s.owner, req):
		rt.sessions.end(s) // the client falls back to a full fetch
		code = event.CodeFetchSessionIDNotFound
	}
	if code != event.CodeNone {
		out.Hit("router/session-refused")
		out.Reply(t, &event.FetchReply{Code: code, Named: []event.FetchPartition{}})
		return nil, nil, false
	}
	rt.sessions.touch(s, now)
	rt.sessions.update(s, req)
	if len(s.parts) == 0 {
		rt.sessions.end(s)
	}
	parts = make([]event.FetchPartition, len(s.parts))
	for i, p := range s.parts {
		parts[i] = p.want
	}
	return s, parts, true
}

// newSession creates a session for req, evicting idle ones if needed. It returns nil if the session does not fit.
func (rt *Router) newSession(now event.Time, c event.ConnID, req *event.Fetch, out *event.Buf) *session {
	ss := &rt.sessions
	for len(ss.byID) > 0 &&
		(len(ss.byID) >= rt.cfg.MaxSessions || int(ss.parts.Used())+len(req.Partitions) > rt.cfg.MaxSessionPartitions) {
		if now < ss.oldest.used+rt.cfg.SessionIdle {
			out.Hit("router/session-cache-full")
			return nil
		}
		out.Hit("router/session-evicted")
		ss.end(ss.oldest)
	}
	owner := rt.principal(c)
	overShare := rt.sessionRoom(&ss.count, rt.cfg.MaxSessions, owner) < 1
	if len(req.Partitions) == 0 || overShare || !rt.fitsSession(owner, req) {
		return nil
	}
	if ss.byID == nil {
		ss.byID = map[int32]*session{}
	}
	s := &session{conn: c, owner: owner, byID: req.ByID, epoch: 1, used: now, byKey: map[partKey]*sessionPart{}}
	for s.id == 0 || ss.byID[s.id] != nil {
		s.id = int32(rt.cfg.Rand.Uint64() & (1<<31 - 1))
	}
	ss.byID[s.id] = s
	ss.count.Add(owner, 1)
	ss.link(s)
	ss.update(s, req)
	return s
}

// maxTopicName is the length of the longest valid topic name. Sessions do not cache longer names.
const maxTopicName = 249

// sessionRoom returns how much more of a pool of the cache a principal may take.
func (rt *Router) sessionRoom(pool *fair.Pool, limit int, principal string) int {
	return int(rt.poolShare.Room(principal, int64(limit), pool.Used(), pool.Held(principal)))
}

// fitsSession reports whether a principal may add req's partitions to the cache.
func (rt *Router) fitsSession(principal string, req *event.Fetch) bool {
	return len(req.Partitions) <= max(rt.sessionRoom(&rt.sessions.parts, rt.cfg.MaxSessionPartitions, principal), 0) &&
		!slices.ContainsFunc(req.Partitions, func(p event.FetchPartition) bool { return len(p.Name) > maxTopicName })
}

// update applies req's added, changed and forgotten partitions to s.
func (ss *sessions) update(s *session, req *event.Fetch) {
	for i := range req.Partitions {
		want := &req.Partitions[i]
		if p := s.byKey[keyOf(want)]; p != nil {
			p.want = *want
			continue
		}
		p := &sessionPart{want: *want}
		s.byKey[keyOf(want)] = p
		s.parts = append(s.parts, p)
		ss.parts.Add(s.owner, 1)
	}
	if len(req.Forgotten) == 0 {
		return
	}
	for i := range req.Forgotten {
		for _, partition := range req.Forgotten[i].Partitions {
			key := partKey{req.Forgotten[i].Name, req.Forgotten[i].ID, partition}
			if p := s.byKey[key]; p != nil {
				p.gone = true
				delete(s.byKey, key)
				ss.parts.Add(s.owner, -1)
			}
		}
	}
	s.parts = slices.DeleteFunc(s.parts, func(p *sessionPart) bool { return p.gone })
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

// end removes a session. A fetch in progress still gets its response.
func (ss *sessions) end(s *session) {
	if s.ended {
		return
	}
	s.ended = true
	ss.unlink(s)
	ss.count.Add(s.owner, -1)
	ss.parts.Add(s.owner, -int64(len(s.parts)))
	delete(ss.byID, s.id)
}

// drop ends the sessions of a connection.
func (ss *sessions) drop(c event.ConnID) {
	for s := ss.oldest; s != nil; {
		next := s.newer
		if s.conn == c {
			ss.end(s)
		}
		s = next
	}
}

// filterReply records the state being reported and, unless all is set, removes unchanged partitions from reply.
func (s *session) filterReply(parts []event.FetchPartition, all bool, reply *event.FetchReply) {
	if !s.ended {
		reply.Session = s.id
	}
	var served []*sessionPart
	kept := reply.Partitions[:0]
	named := make([]event.FetchPartition, 0, len(parts))
	for i := range parts {
		r := &reply.Partitions[i]
		p := s.byKey[keyOf(&parts[i])]
		if p == nil { // removed while the fetch was waiting
			p = &sessionPart{}
		}
		include := all || len(r.Records) > 0 || r.Code != event.CodeNone || r.Diverging || r.HasPreferred ||
			!p.reported ||
			r.HighWatermark != p.highWatermark || r.LastStable != p.lastStable || r.LogStart != p.logStart
		p.reported = r.Code == event.CodeNone // the first success after an error must be reported too
		p.highWatermark, p.lastStable, p.logStart = r.HighWatermark, r.LastStable, r.LogStart
		if len(r.Records) > 0 {
			served = append(served, p)
		}
		if include {
			kept, named = append(kept, *r), append(named, parts[i])
		}
	}
	reply.Partitions = kept
	if !all {
		reply.Named = named
	}
	s.rotate(served)
}

// rotate moves the partitions that returned data to the end, so that busy partitions cannot starve the others.
func (s *session) rotate(served []*sessionPart) {
	if len(served) == 0 || len(served) == len(s.parts) {
		return
	}
	for _, p := range served {
		p.gone = true
	}
	var last []*sessionPart
	first := s.parts[:0]
	for _, p := range s.parts {
		if p.gone {
			last = append(last, p)
		} else {
			first = append(first, p)
		}
	}
	s.parts = append(first, last...)
	for _, p := range served {
		p.gone = false
	}
}
