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
	making    []string
}

// metadata responds from the image, after auto-creating topics if needed.
func (f *Router) metadata(now event.Time, t event.RequestID, req *event.Metadata, out *event.Buf) {
	making := f.toMake(req)
	if len(making) == 0 {
		out.Reply(t, f.metadataReply(req, nil, nil))
		return
	}
	w := &metadataWait{requestID: t, req: req, making: making}
	f.room.Park(t, now+f.cfg.CreateWait, w)
	out.SendMachine(event.MetadataManager, t, &event.AutoCreate{Names: making})
}

// topicsToCreate returns the distinct unknown topic names that may be auto-created.
func (f *Router) toMake(req *event.Metadata) []string {
	if req.All || !req.AllowAutoCreate || !f.cfg.Settings.Bool("auto.create.topics.enable") {
		return nil
	}
	var names []string
	named := make(map[string]bool)
	for _, t := range req.Topics {
		if !t.ID.IsZero() || f.image.TopicNamed(t.Name) != nil || metadata.BadTopicName(t.Name) != "" {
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
func (w *metadataWait) onCreated(f *Router, _ *event.Event, m *event.AutoCreated, out *event.Buf) {
	if len(m.Codes) != len(w.making) {
		invariant.Violated("F-3: auto-creation of %d topics returned %d codes", len(w.making), len(m.Codes))
	}
	f.finish(w.requestID, f.metadataReply(w.req, w.making, m.Codes), out)
}

// expire responds with LEADER_NOT_AVAILABLE, which clients retry.
func (w *metadataWait) expire(f *Router, out *event.Buf) {
	out.Hit("front/auto-create-slow")
	codes := make([]event.Code, len(w.making))
	for i := range codes {
		codes[i] = event.CodeLeaderNotAvailable
	}
	out.Reply(w.requestID, f.metadataReply(w.req, w.making, codes))
}

// cancel does nothing: auto-creation continues without the client.
func (w *metadataWait) cancel(*Router, *event.Buf) {}

// metadataReply builds the response. tried and codes are the auto-creation attempts and their results, which are
// reported for topics missing from the image.
func (f *Router) metadataReply(req *event.Metadata, tried []string, codes []event.Code) *event.MetadataReply {
	reply := &event.MetadataReply{
		ClusterID:  f.image.ClusterID(),
		Controller: f.cfg.Node,
		Brokers:    f.brokers(false),
	}
	if req.All {
		reply.Topics = make([]event.MetadataTopicReply, 0, f.image.TopicCount())
		for t := range f.image.Topics() {
			reply.Topics = append(reply.Topics, describeTopic(f.image, t))
		}
		return reply
	}
	reply.Topics = make([]event.MetadataTopicReply, 0, len(req.Topics))
	outcome := make(map[string]event.Code, len(tried))
	for i, name := range tried {
		outcome[name] = codes[i]
	}
	for _, want := range req.Topics {
		reply.Topics = append(reply.Topics, f.metadataTopic(want, outcome))
	}
	return reply
}

// metadataTopic describes one requested topic. tried holds the auto-creation results by name.
func (f *Router) metadataTopic(want event.MetadataTopic, tried map[string]event.Code) event.MetadataTopicReply {
	t, code := f.topic(want.Name, want.ID)
	if code == event.CodeNone {
		return describeTopic(f.image, t)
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
		r.Partitions = append(r.Partitions, describePartition(im, p))
	}
	return r
}

func describePartition(im *metadata.Image, p *metadata.Partition) event.MetadataPartition {
	r := event.MetadataPartition{
		Partition: p.Number, Leader: event.Leader{Node: p.Leader, Epoch: p.LeaderEpoch}, Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR, LastELR: p.LastELR,
		Recovering: p.Recovering,
	}
	for _, node := range p.Replicas {
		if b := im.Broker(node); b == nil || b.Fenced {
			r.Offline = append(r.Offline, node)
		}
	}
	if p.Leader == metadata.NoLeader {
		r.Code = event.CodeLeaderNotAvailable
	}
	return r
}

// brokers returns the brokers' client endpoints, sorted by ID. Fenced brokers are included only on request.
func (f *Router) brokers(fenced bool) []event.Broker {
	out := make([]event.Broker, 0, f.image.BrokerCount())
	for b := range f.image.Brokers() {
		if one, ok := reach(b); ok && (!b.Fenced || fenced) {
			out = append(out, one)
		}
	}
	return out
}
