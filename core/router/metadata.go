package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

// metadataWait is a Metadata request waiting for topics to be auto-created.
type metadataWait struct {
	requestID event.RequestID
	req       *event.Metadata
	creating  []string
}

// metadata responds from the image, after auto-creating topics if needed.
func (rt *Router) metadata(now event.Time, t event.RequestID, req *event.Metadata, out *event.Buf) {
	creating := rt.topicsToCreate(req)
	if len(creating) == 0 {
		out.Reply(t, rt.metadataReply(t, req, nil, nil, out))
		return
	}
	w := &metadataWait{requestID: t, req: req, creating: creating}
	rt.purgatory.Park(t, now+rt.cfg.CreateWait, w)
	rt.forward(t, &event.AutoCreate{Names: creating}, out)
}

// topicsToCreate returns the distinct unknown topic names that may be auto-created.
func (rt *Router) topicsToCreate(req *event.Metadata) []string {
	if req.All || !req.AllowAutoCreate || !rt.cfg.Settings.Bool(metadata.AutoCreateTopics) {
		return nil
	}
	var names []string
	named := make(map[string]bool)
	for _, t := range req.Topics {
		if !t.ID.IsZero() || rt.image.TopicNamed(t.Name) != nil || metadata.BadTopicName(t.Name) != "" {
			continue
		}
		if !named[t.Name] {
			named[t.Name] = true
			names = append(names, t.Name)
		}
	}
	return names
}

// onCreated sends the response. The image with the new topics has already arrived (K-3).
func (w *metadataWait) onCreated(rt *Router, _ *event.Event, m *event.AutoCreated, out *event.Buf) {
	if len(m.Codes) != len(w.creating) {
		invariant.Violated("F-3: auto-creation of %d topics returned %d codes", len(w.creating), len(m.Codes))
	}
	rt.finish(w.requestID, rt.metadataReply(w.requestID, w.req, w.creating, m.Codes, out), out)
}

// expire responds with LEADER_NOT_AVAILABLE, which clients retry.
func (w *metadataWait) expire(rt *Router, out *event.Buf) {
	out.Hit("router/auto-create-slow")
	codes := make([]event.Code, len(w.creating))
	for i := range codes {
		codes[i] = event.CodeLeaderNotAvailable
	}
	out.Reply(w.requestID, rt.metadataReply(w.requestID, w.req, w.creating, codes, out))
}

// cancel does nothing: auto-creation continues without the client.
func (w *metadataWait) cancel(*Router, *event.Buf) {}

// metadataReply builds the response. tried and codes are the auto-creation attempts and their results, which are
// reported for topics missing from the image.
func (rt *Router) metadataReply(
	t event.RequestID, req *event.Metadata, tried []string, codes []event.Code, out *event.Buf,
) *event.MetadataReply {
	reply := &event.MetadataReply{
		ClusterID:  rt.image.ClusterID(),
		Controller: rt.cfg.Node,
		Brokers:    rt.brokers(t, false),
	}
	if req.All {
		reply.Topics = make([]event.MetadataTopicReply, 0, rt.image.TopicCount())
		for t := range rt.image.Topics() {
			reply.Topics = append(reply.Topics, describeTopic(rt.image, t))
			out.Touch(int(t.Count()))
		}
		return rt.hideUnreachableLeaders(t, reply)
	}
	reply.Topics = make([]event.MetadataTopicReply, 0, len(req.Topics))
	outcome := make(map[string]event.Code, len(tried))
	for i, name := range tried {
		outcome[name] = codes[i]
	}
	for _, want := range req.Topics {
		described := rt.metadataTopic(want, outcome)
		out.Touch(len(described.Partitions))
		reply.Topics = append(reply.Topics, described)
	}
	return rt.hideUnreachableLeaders(t, reply)
}

// metadataTopic describes one requested topic. tried holds the auto-creation results by name.
func (rt *Router) metadataTopic(want event.MetadataTopic, tried map[string]event.Code) event.MetadataTopicReply {
	t, code := rt.topic(want.Name, want.ID)
	if code == event.CodeNone {
		return describeTopic(rt.image, t)
	}
	if reason := tried[want.Name]; want.ID.IsZero() && reason != event.CodeNone {
		code = reason
	}
	if want.ID.IsZero() && metadata.BadTopicName(want.Name) != "" {
		code = event.CodeInvalidTopic
	}
	return event.MetadataTopicReply{Code: code, Name: want.Name, ID: want.ID}
}

func describeTopic(im *metadata.Image, t *metadata.Topic) event.MetadataTopicReply {
	r := event.MetadataTopicReply{
		Name: t.Name, ID: t.ID, Internal: metadata.InternalTopic(t.Name),
		Partitions: make([]event.MetadataPartition, 0, t.Count()),
	}
	for p := range t.Partitions() {
		r.Partitions = append(r.Partitions, describePartition(im, t, p))
	}
	return r
}

func describePartition(im *metadata.Image, t *metadata.Topic, p *metadata.Partition) event.MetadataPartition {
	r := event.MetadataPartition{
		Partition: p.Number, Leader: event.Leader{Node: p.Leader, Epoch: p.LeaderEpoch}, Replicas: p.Replicas,
		ISR: p.ISR, ELR: p.ELR, LastELR: p.LastELR,
		Recovering: p.Recovering,
	}
	for _, node := range p.Replicas {
		if b := im.Broker(node); b == nil || b.Fenced || im.IsOffline(node, t.TP(p.Number)) {
			r.Offline = append(r.Offline, node)
		}
	}
	if p.Leader == metadata.NoLeader {
		r.Code = event.CodeLeaderNotAvailable
	}
	return r
}

// brokers returns the brokers' client endpoints, sorted by ID. Fenced brokers are included only on request.
func (rt *Router) brokers(t event.RequestID, fenced bool) []event.Broker {
	out := make([]event.Broker, 0, rt.image.BrokerCount())
	for b := range rt.image.Brokers() {
		if one, ok := rt.endpoint(t, b); ok && (!b.Fenced || fenced) && !b.ControllerOnly() {
			out = append(out, one)
		}
	}
	return out
}
