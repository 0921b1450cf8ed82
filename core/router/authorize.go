package router

import (
	"fmt"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
)

// authorize returns the part of req to serve. If there is none, it ends the request and returns nil.
func (rt *Router) authorize(t event.RequestID, req event.Request, out *event.Buf) event.Request {
	if heartbeat, ok := req.(*event.StreamsHeartbeat); ok {
		heartbeat.Identity = rt.identity(t) // its internal topics are created on the client's behalf
	}
	if rt.guard == nil {
		switch req.(type) {
		case *event.DescribeACLs, *event.CreateACLs, *event.DeleteACLs:
			out.Reply(t, req.(event.Rejectable).ErrorReply(event.Failure{
				Code:   event.CodeSecurityDisabled,
				Reason: "ACLs are not enforced: set authorizer.class.name=" + acl.StandardAuthorizer + ".",
			}))
			return nil
		}
		return req
	}
	client := rt.identity(t)
	if heartbeat, ok := req.(*event.ConsumerHeartbeat); ok {
		heartbeat.Identity = client
	}
	d := rt.guard.Screen(rt.image, client, req, out)
	switch {
	case d.Reply != nil:
		out.Reply(t, d.Reply)
	case d.Request == nil:
		out.CloseConn(t.Conn, fmt.Sprintf("%T has no authorization rule", req))
	case d.NeedsFinish():
		rt.screened[t] = d
	}
	rt.guard.AuditRequest(client, d.Request, out)
	return d.Request
}

// finishScreened completes the responses among a step's effects, so that no handler can omit it.
func (rt *Router) finishScreened(effects []event.Effect) {
	for i := 0; i < len(effects) && len(rt.screened) > 0; i++ {
		if e := &effects[i]; e.Op == event.OpReply {
			rt.screened[e.RequestID].Finish(e.Body)
			delete(rt.screened, e.RequestID)
		}
	}
}

// authorize calls deny for the items that the client may not read. It runs when a fetch starts and, if the image has
// changed, again before the response, so that a long poll does not outlast a permission.
func (w *fetchWait) authorize(rt *Router, out *event.Buf, deny func(i int, code event.Code)) {
	if rt.guard == nil || w.authorized == rt.image {
		return
	}
	w.authorized = rt.image
	part := func(i int) *event.FetchPartition { return &w.items[i].part }
	rt.guard.CheckFetch(rt.image, rt.identity(w.requestID), len(w.items), part, out, deny)
}

func (rt *Router) describeACLs(req *event.DescribeACLs) *event.MatchedACLs {
	found, _, failure := acl.Find(rt.image, req.Filter)
	reply := &event.MatchedACLs{Failure: failure, ACLs: make([]event.ACL, len(found))}
	for i, r := range found {
		reply.ACLs[i] = r.ACL
	}
	return reply
}
