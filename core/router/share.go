package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// shareFetch passes a request to the share manager of its group, which also authorizes the partitions.
func (rt *Router) shareFetch(t event.RequestID, req *event.ShareFetch, out *event.Buf) {
	req.Identity, rt.sharing[t.Conn] = rt.identity(t), true
	out.SendMachine(metadata.ShareMachine(req.Group, rt.cfg.Shards), t, &event.CoordinatorCall{Request: req})
	w := &coordinatorWait{requestID: t, results: make([]event.Body, 1), remaining: 1}
	w.merge = func(results []event.Body) event.Body {
		r := results[0].(*event.ShareFetchReply)
		for i := range r.Partitions {
			r.Leaders = rt.addLeaderEndpoint(t, r.Leaders, r.Partitions[i].Code, r.Partitions[i].Leader)
		}
		return r
	}
	w.park(rt, out)
}

// closeShareSessions reports a closed connection to the share managers, if it has used any.
func (rt *Router) closeShareSessions(c event.ConnID, out *event.Buf) {
	for i := 0; rt.sharing[c] && i < rt.cfg.Shards; i++ {
		to := event.Machine{Role: event.RoleShare, Index: uint8(i)}
		out.SendMachine(to, event.RequestID{Conn: c}, &event.CancelRequest{})
	}
	delete(rt.sharing, c)
}
