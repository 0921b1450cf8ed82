package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

// findCoordinatorWait is a FindCoordinator request waiting for the offsets topic to be created.
type findCoordinatorWait struct {
	requestID event.RequestID
	req       *event.FindCoordinator
}

// findCoordinator responds with the leader of each group's partition, after creating the offsets topic if needed.
func (rt *Router) findCoordinator(now event.Time, t event.RequestID, req *event.FindCoordinator, out *event.Buf) {
	switch {
	case req.Type != 0:
		out.Reply(t, req.ErrorReply(event.Failure{
			Code: event.CodeCoordinatorNotAvailable, Reason: "Transactions and share groups are not supported yet.",
		}))
	case rt.image.TopicNamed(metadata.OffsetsTopic) != nil:
		out.Reply(t, rt.groupCoordinators(t, req))
	default:
		rt.purgatory.Park(t, now+rt.cfg.CreateWait, &findCoordinatorWait{t, req})
		out.SendMachine(event.MetadataManager, t, &event.AutoCreate{Names: []string{metadata.OffsetsTopic}})
	}
}

func (rt *Router) groupCoordinators(t event.RequestID, req *event.FindCoordinator) event.Body {
	failure := event.Failure{Code: event.CodeCoordinatorNotAvailable}
	topic := rt.image.TopicNamed(metadata.OffsetsTopic)
	if topic == nil {
		failure.Reason = "Topic __consumer_offsets does not exist yet. Creating it needs an active controller and " +
			"as many registered brokers as offsets.topic.replication.factor."
		return req.ErrorReply(failure)
	}
	failure.Reason = "The group's partition of __consumer_offsets has no leader."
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
	rt.finish(w.requestID, rt.groupCoordinators(w.requestID, w.req), out)
}

func (w *findCoordinatorWait) expire(rt *Router, out *event.Buf) {
	w.cancel(rt, out)
	out.Reply(w.requestID, rt.groupCoordinators(w.requestID, w.req))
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
}

// sendToGroups passes each part of req to the worker that leads the group's partition.
func (rt *Router) sendToGroups(t event.RequestID, req event.Request, out *event.Buf) {
	w, topic := &coordinatorWait{requestID: t}, rt.image.TopicNamed(metadata.OffsetsTopic)
	switch req := req.(type) {
	case event.KeyedRequest:
		w.merge = func(results []event.Body) event.Body { return results[0] }
		w.callByKey(rt, topic, req, out)
	case *event.GroupBatch:
		w.merge = func(results []event.Body) event.Body { return &event.GroupBatchReply{Items: results} }
		for _, item := range req.Items {
			w.callByKey(rt, topic, item, out)
		}
	case *event.ListGroups:
		w.merge = mergeGroupLists
		if topic != nil {
			for p := range topic.Partitions() {
				w.call(rt, topic, p, req, out)
			}
		}
	default:
		invariant.Violated("F-0: no coordinator for %T", req)
	}
	if w.remaining == 0 {
		out.Reply(t, w.merge(w.results))
		return
	}
	rt.purgatory.Park(t, event.Never, w)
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
	shard := metadata.ShardOf(event.TP{Topic: topic.ID, Partition: p.Number}, rt.cfg.Shards)
	out.SendMachine(event.Machine{Role: event.RoleGroups, Index: shard}, w.requestID,
		&event.CoordinatorCall{Index: len(w.results), Partition: p.Number, Request: req})
	w.results = append(w.results, nil)
	w.remaining++
}

// mergeGroupLists concatenates the lists of this broker's partitions. It fails rather than return a partial list.
func mergeGroupLists(results []event.Body) event.Body {
	all := &event.ListGroupsReply{}
	for _, result := range results {
		r := result.(*event.ListGroupsReply)
		if r.Code != event.CodeNone && r.Code != event.CodeNotCoordinator {
			return r
		}
		all.Groups = append(all.Groups, r.Groups...)
	}
	return all
}

func (w *coordinatorWait) onResult(rt *Router, _ *event.Event, m *event.CoordinatorResult, out *event.Buf) {
	w.results[m.Index] = m.Reply
	if w.remaining--; w.remaining == 0 {
		rt.finish(w.requestID, w.merge(w.results), out)
	}
}

func (w *coordinatorWait) expire(*Router, *event.Buf) {
	invariant.Violated("F-1: a coordinator wait expired, but it has no deadline")
}

// cancel does nothing: group membership does not depend on connections.
func (w *coordinatorWait) cancel(*Router, *event.Buf) {}
