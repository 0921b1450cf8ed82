package router

import (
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

// staleLookups counts the recent lookups of each connection. It is nil while the image is current.
type staleLookups map[event.ConnID]lookupCount

type lookupCount struct {
	n    int
	last event.Time
}

func (rt *Router) onImageStale(m *event.ImageStale) {
	rt.staleLookups = nil
	if m.Stale {
		rt.staleLookups = staleLookups{}
	}
}

// revise returns the result of a batch as its producer should see it. A leader that has been replaced without learning
// of it misses markers, and then rejects each later transaction of their producers. That error makes a client abort and
// begin again at the same broker, so a router with a stale image sends the client to look for the leader instead.
func (s staleLookups) revise(r event.ProducePartitionReply) event.ProducePartitionReply {
	if s != nil && r.Code == event.CodeInvalidTxnState {
		r.Code, r.CutOff = event.CodeNotLeaderOrFollower, true
		r.Reason = "this broker is cut off from the active controller and may lack markers; nothing was appended"
	}
	return r
}

// count notes a Metadata or FindCoordinator request, and closes its connection if it has sent too many.
func (s staleLookups) count(now event.Time, c event.ConnID, out *event.Buf) {
	if mutant.Enabled(mutant.StaleBrokerKeepsClients) {
		return
	}
	if s == nil {
		return
	}
	seen := s[c]
	if now-seen.last > lookupGap {
		seen.n = 0
	}
	s[c] = lookupCount{seen.n + 1, now}
	if s[c].n == maxStaleLookups {
		out.Hit("router/stale-lookups")
		out.CloseConn(c, "this broker's metadata may be out of date: the client should ask another broker")
	}
}
