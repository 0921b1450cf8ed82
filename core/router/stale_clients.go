package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A client that keeps asking for leaders or coordinators is not being served by those that it is told. If the image is
// stale, another broker may know better, but many clients ask over a connection that they already have. The router
// therefore closes the connection at the lookup number maxStaleLookups. It responds to the earlier ones, because
// without a controller every broker is stale, and the known leaders still serve.
const (
	maxStaleLookups = 3
	lookupGap       = 5 * event.Second // a longer time between two lookups restarts the count
)

// A leader that has been replaced without learning of it looks idle to its consumers. The router therefore closes a
// connection whose fetches have returned no records for some time, which makes the client refresh its metadata. That
// time is a quarter of the time for which the image has been stale, within these limits, so that idle consumers
// reconnect rarely during a long loss of the quorum.
const (
	minStaleIdle = event.Second
	maxStaleIdle = 30 * event.Second
)

// staleClients sends clients to other brokers while the image is stale. It is nil while the image is current.
type staleClients struct {
	since   event.Time
	lookups map[event.ConnID]lookupCount
	// idleSince is the arrival of a connection's first fetch after the last one that returned records, or
	// event.Never until that fetch arrives.
	idleSince map[event.ConnID]event.Time
}

type lookupCount struct {
	n    int
	last event.Time
}

func (rt *Router) onImageStale(now event.Time, m *event.ImageStale) {
	rt.stale = nil
	if m.Stale {
		rt.stale = &staleClients{now, map[event.ConnID]lookupCount{}, map[event.ConnID]event.Time{}}
	}
}

// forget drops the state of a closed connection.
func (s *staleClients) forget(c event.ConnID) {
	if s != nil {
		delete(s.lookups, c)
		delete(s.idleSince, c)
	}
}

// revise returns the result of a batch as its producer should see it. A leader that has been replaced without learning
// of it misses markers, and then rejects each later transaction of their producers. That error makes a client abort and
// begin again at the same broker, so a router with a stale image sends the client to look for the leader instead.
func (s *staleClients) revise(r event.ProducePartitionReply) event.ProducePartitionReply {
	if s != nil && r.Code == event.CodeInvalidTxnState {
		r.Code, r.CutOff = event.CodeNotLeaderOrFollower, true
		r.Reason = "this broker is cut off from the active controller and may lack markers; nothing was appended"
	}
	return r
}

// reviseUnknownPosition returns the code for a consumer whose offset or leader epoch is beyond the log. A leader that
// has been replaced without learning of it lacks what its successor has written. The given code would make the
// consumer reset its position, and repeat or skip records.
func (s *staleClients) reviseUnknownPosition(code event.Code, out *event.Buf) event.Code {
	if mutant.Enabled(mutant.StaleBrokerResetsReaders) {
		return code
	}
	if s == nil {
		return code
	}
	out.Hit("router/stale-position")
	return event.CodeNotLeaderOrFollower
}

// countLookup notes a Metadata or FindCoordinator request, and closes its connection if it has sent too many.
func (s *staleClients) countLookup(now event.Time, c event.ConnID, out *event.Buf) {
	if mutant.Enabled(mutant.StaleBrokerKeepsClients) {
		return
	}
	if s == nil {
		return
	}
	seen := s.lookups[c]
	if now-seen.last > lookupGap {
		seen.n = 0
	}
	s.lookups[c] = lookupCount{seen.n + 1, now}
	if s.lookups[c].n == maxStaleLookups {
		out.Hit("router/stale-lookups")
		out.CloseConn(c, "this broker's metadata may be out of date: the client should ask another broker")
	}
}

// admitFetch reports whether to serve a Fetch or ShareFetch, and otherwise closes its connection. The first fetch of a
// connection is always served, so that a consumer can still find the end of a partition.
func (s *staleClients) admitFetch(now event.Time, c event.ConnID, out *event.Buf) bool {
	if mutant.Enabled(mutant.StaleBrokerKeepsReaders) {
		return true
	}
	if s == nil {
		return true
	}
	idleSince, known := s.idleSince[c]
	if !known || idleSince == event.Never {
		s.idleSince[c] = now
		return true
	}
	if now-idleSince < min(max((now-s.since)/4, minStaleIdle), maxStaleIdle) {
		return true
	}
	out.Hit("router/stale-fetches")
	out.CloseConn(c, "this broker has no records and its metadata may be out of date: the leader may have changed")
	return false
}

// noteFetches updates the idle times from the responses among a step's effects.
func (s *staleClients) noteFetches(effects []event.Effect) {
	if s == nil {
		return
	}
	for i := range effects {
		e := &effects[i]
		if e.Op != event.OpReply {
			continue
		}
		c := e.RequestID.Conn
		_, known := s.idleSince[c]
		switch isFetch, hasRecords := inspectFetch(e.Body); {
		case hasRecords:
			s.idleSince[c] = event.Never
		case isFetch && !known: // The fetch has waited since before the image became stale.
			s.idleSince[c] = s.since
		}
	}
}

// inspectFetch reports whether reply is the response to a Fetch or ShareFetch, and whether it has records.
func inspectFetch(reply event.Body) (isFetch, hasRecords bool) {
	switch r := reply.(type) {
	case *event.FetchReply:
		delivers := func(p event.FetchPartitionReply) bool { return len(p.Records) > 0 }
		return true, slices.ContainsFunc(r.Partitions, delivers)
	case *event.ShareFetchReply:
		delivers := func(p event.ShareFetchResult) bool { return len(p.Records) > 0 }
		return true, slices.ContainsFunc(r.Partitions, delivers)
	}
	return false, false
}
