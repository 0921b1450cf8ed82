package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

// findCoordinatorWait is a FindCoordinator request waiting for the internal topic to be created.
type findCoordinatorWait struct {
	requestID event.RequestID
	req       *event.FindCoordinator
}

// findCoordinator responds with the leader of each key's partition, after creating the internal topic if needed.
func (rt *Router) findCoordinator(now event.Time, t event.RequestID, req *event.FindCoordinator, out *event.Buf) {
	switch {
	case req.Type > 1:
		out.Reply(t, req.ErrorReply(event.Failure{
			Code: event.CodeCoordinatorNotAvailable, Reason: "The group coordinator stores share state.",
		}))
	case rt.image.TopicNamed(coordinatorTopic(req)) != nil:
		out.Reply(t, rt.coordinators(t, req))
	default:
		rt.purgatory.Park(t, now+rt.cfg.CreateWait, &findCoordinatorWait{t, req})
		out.SendMachine(event.MetadataManager, t, &event.AutoCreate{Names: []string{coordinatorTopic(req)}})
	}
}

func coordinatorTopic(req *event.FindCoordinator) string {
	if req.Type == 1 {
		return metadata.TransactionsTopic
	}
	return metadata.OffsetsTopic
}

func (rt *Router) coordinators(t event.RequestID, req *event.FindCoordinator) event.Body {
	failure := event.Failure{Code: event.CodeCoordinatorNotAvailable}
	name := coordinatorTopic(req)
	topic := rt.image.TopicNamed(name)
	if topic == nil {
		failure.Reason = "Topic " + name + " does not exist yet. Creating it needs an active controller and " +
			"as many registered brokers as " + metadata.TopicConfigPrefix(name) + "replication.factor."
		return req.ErrorReply(failure)
	}
	failure.Reason = "The key's partition of " + name + " has no leader."
	reply := req.ErrorReply(failure).(*event.FindCoordinatorReply)
	for i, key := range req.Keys {
		if b, ok := rt.endpoint(t, rt.image.Broker(topic.PartitionFor(key).Leader)); ok {
			reply.Coordinators[i] = event.CoordinatorReply{Key: key, Node: b.Node, Host: b.Host, Port: b.Port}
		}
	}
	return reply
}

// autoCreateWaiter is a request that waits for an AutoCreated message.
type autoCreateWaiter interface {
	waiter
	onCreated(*Router, *event.Event, *event.AutoCreated, *event.Buf)
}

func (w *findCoordinatorWait) onCreated(rt *Router, _ *event.Event, _ *event.AutoCreated, out *event.Buf) {
	rt.finish(w.requestID, rt.coordinators(w.requestID, w.req), out)
}

func (w *findCoordinatorWait) expire(rt *Router, out *event.Buf) {
	w.cancel(rt, out)
	out.Reply(w.requestID, rt.coordinators(w.requestID, w.req))
}

// cancel withdraws the creation, so that retries do not accumulate while there is no controller.
func (w *findCoordinatorWait) cancel(_ *Router, out *event.Buf) {
	out.SendMachine(event.MetadataManager, w.requestID, &event.CancelRequest{})
}

// coordinatorWait is a request waiting for one or more coordinators, which enforce the timeouts.
type coordinatorWait struct {
	requestID event.RequestID
	results   []event.Body
	remaining int
	merge     func(results []event.Body) event.Body
	claims    []endClaim
}

// sendToCoordinators passes each part of req to the worker that leads its partition of the named topic.
func (rt *Router) sendToCoordinators(name string, t event.RequestID, req event.Request, out *event.Buf) {
	w, topic := &coordinatorWait{requestID: t}, rt.image.TopicNamed(name)
	switch req := req.(type) {
	case event.KeyedRequest:
		w.merge = func(results []event.Body) event.Body { return results[0] }
		w.callByKey(rt, topic, req, out)
	case *event.GroupBatch:
		w.merge = func(results []event.Body) event.Body { return &event.GroupBatchReply{Items: results} }
		for _, item := range req.Items {
			w.callByKey(rt, topic, item, out)
		}
	case *event.EnforceFences:
		w.enforceFences(rt, topic, req, out)
	case *event.ListGroups:
		w.merge = mergeGroupLists
		w.callAll(rt, topic, req, out)
	case *event.ListTransactions:
		w.merge = mergeTransactionLists
		w.callAll(rt, topic, req, out)
	default:
		invariant.Violated("F-0: no coordinator for %T", req)
	}
	w.park(rt, out)
}

// park waits for the remaining results, if there are any.
func (w *coordinatorWait) park(rt *Router, out *event.Buf) {
	if w.remaining == 0 {
		out.Reply(w.requestID, w.merge(w.results))
		return
	}
	rt.purgatory.Park(w.requestID, event.Never, w)
}

// callAll calls the coordinator of each partition that this broker leads.
func (w *coordinatorWait) callAll(rt *Router, topic *metadata.Topic, req event.Rejectable, out *event.Buf) {
	if topic != nil {
		for p := range topic.Partitions() {
			if p.Leader == rt.cfg.Node {
				w.call(rt, topic, p, req, out)
			}
		}
	}
}

func (w *coordinatorWait) callByKey(rt *Router, topic *metadata.Topic, req event.KeyedRequest, out *event.Buf) {
	var p *metadata.Partition
	if topic != nil {
		p = topic.PartitionFor(req.CoordinatorKey())
	}
	w.call(rt, topic, p, req, out)
}

func (w *coordinatorWait) call(
	rt *Router, topic *metadata.Topic, p *metadata.Partition, req event.Rejectable, out *event.Buf,
) {
	if p == nil || p.Leader != rt.cfg.Node {
		w.results = append(w.results, req.ErrorReply(event.Failure{Code: event.CodeNotCoordinator}))
		return
	}
	shard := uint8(rt.shardOf(topic.ID, p))
	role := event.RoleGroups
	if topic.Name == metadata.TransactionsTopic {
		role = event.RoleTransactions
	}
	out.SendMachine(event.Machine{Role: role, Index: shard}, w.requestID, &event.CoordinatorCall{
		Index: len(w.results), Partition: p.Number, Request: req, Principal: rt.principal(w.requestID.Conn),
	})
	// For stable offsets, the coordinator confirms its leadership with a write.
	if fetch, ok := req.(*event.OffsetFetch); ok && !fetch.RequireStable {
		for _, c := range rt.claimEnd(nil, len(w.results), topic.TP(p.Number)) {
			c.offsets = fetch
			w.claims = append(w.claims, c)
		}
	}
	w.results = append(w.results, nil)
	w.remaining++
}

// mergeGroupLists concatenates the lists of this broker's partitions. It fails rather than return a partial list.
func mergeGroupLists(results []event.Body) event.Body {
	all := &event.ListGroupsReply{}
	for _, result := range results {
		r := result.(*event.ListGroupsReply)
		if r.Code != event.CodeNone {
			return &event.ListGroupsReply{Code: listErrorCode(r.Code)}
		}
		all.Groups = append(all.Groups, r.Groups...)
	}
	return all
}

// listErrorCode returns the error of a list for which one coordinator has failed with code. A coordinator that cannot
// write responds with NOT_COORDINATOR although no other broker may list its keys, so the client must ask again.
func listErrorCode(code event.Code) event.Code {
	if code == event.CodeNotCoordinator {
		return event.CodeCoordinatorLoadInProgress
	}
	return code
}

func (w *coordinatorWait) onResult(rt *Router, _ *event.Event, m *event.CoordinatorResult, out *event.Buf) {
	w.results[m.Index] = m.Reply
	w.remaining--
	if w.remaining > 0 {
		return
	}
	hasFailed := func(c endClaim) bool { return w.results[c.index].(*event.OffsetFetchReply).Code != event.CodeNone }
	rt.unpark(w.requestID)
	rt.replyConfirmed(w.requestID, w.merge(w.results), slices.DeleteFunc(w.claims, hasFailed), out)
}

func (w *coordinatorWait) expire(*Router, *event.Buf) {
	invariant.Violated("F-1: a coordinator wait expired, but it has no deadline")
}

// cancel does nothing: group membership does not depend on connections.
func (w *coordinatorWait) cancel(*Router, *event.Buf) {}
