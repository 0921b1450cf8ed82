package api

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// CreateTopics (key 19), versions 2 to 7.
//
//	v2   validate only, error message, throttle time
//	v3   no change in layout
//	v4   -1 partitions or replicas mean the broker's default (KIP-464)
//	v5   flexible; partitions, replicas and configuration in the reply (KIP-525)
//	v6   no change in layout
//	v7   topic id in the reply
//
// Every occurrence of a duplicate topic name is rejected, because the request is ambiguous.
var createTopics = handler{
	key:    kafka.KeyCreateTopics,
	decode: decodeCreateTopics,
	encode: encodeCreateTopics,
}

func decodeCreateTopics(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.CreateTopicsRequest)
	body := &event.CreateTopics{TimeoutMs: max(req.TimeoutMillis, 0), ValidateOnly: req.ValidateOnly}
	_, shared := duplicates(len(req.Topics), func(i, j int) int {
		return strings.Compare(req.Topics[i].Topic, req.Topics[j].Topic)
	})
	n := p.indexItems(len(req.Topics), func(i int) bool { return marked(shared, i) })
	if n == 0 {
		return nil, createTopicsResponse(p, nil)
	}
	body.Topics = make([]event.CreateTopic, 0, n)
	for i := range req.Topics {
		if p.coreIndex(i) >= 0 {
			body.Topics = append(body.Topics, createTopic(&req.Topics[i]))
		}
	}
	return body, nil
}

func createTopic(t *kmsg.CreateTopicsRequestTopic) event.CreateTopic {
	to := event.CreateTopic{
		Name: t.Topic, Partitions: t.NumPartitions, Replicas: t.ReplicationFactor,
		Assignment: make([]event.PartitionAssignment, 0, len(t.ReplicaAssignment)),
		Restore:    restoredTopic(t),
		Configs:    make([]event.ConfigEntry, 0, len(t.Configs)),
	}
	for _, a := range t.ReplicaAssignment {
		placed := event.PartitionAssignment{Partition: a.Partition, Replicas: nodes[event.NodeID](a.Replicas)}
		to.Assignment = append(to.Assignment, placed)
	}
	for _, c := range t.Configs {
		to.Configs = append(to.Configs, event.ConfigEntry{Key: c.Name, Value: value(c.Value), Null: c.Value == nil})
	}
	return to
}

func encodeCreateTopics(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return p.reply(createTopicsResponse(p, as[*event.CreateTopicsReply](p, reply).Topics), len(p.coreIndexes))
}

func createTopicsResponse(p *Pending, results []event.CreateTopicReply) kmsg.Response {
	req := p.request.(*kmsg.CreateTopicsRequest)
	p.checkAcceptedCount(len(results))
	resp := response(p, kmsg.NewPtrCreateTopicsResponse)
	resp.Topics = make([]kmsg.CreateTopicsResponseTopic, len(req.Topics))
	for i := range req.Topics {
		result := event.CreateTopicReply{Code: event.CodeInvalidRequest, Reason: "duplicate topic in the request"}
		if index := p.coreIndex(i); index >= 0 {
			result = results[index]
		}
		result.Name = req.Topics[i].Topic
		resp.Topics[i] = createdTopic(&result)
	}
	return resp
}

func createdTopic(r *event.CreateTopicReply) kmsg.CreateTopicsResponseTopic {
	to := kmsg.NewCreateTopicsResponseTopic()
	to.Topic, to.ErrorCode, to.ErrorMessage = r.Name, int16(r.Code), text(r.Reason)
	to.Configs = []kmsg.CreateTopicsResponseTopicConfig{}
	if r.Code != event.CodeNone {
		return to
	}
	to.TopicID, to.NumPartitions, to.ReplicationFactor = r.ID, r.Partitions, r.Replicas
	if r.Hidden {
		to.ConfigErrorCode = int16(event.CodeTopicAuthorizationFailed)
	}
	for i := range r.Configs {
		from, c := &r.Configs[i], kmsg.NewCreateTopicsResponseTopicConfig()
		c.Name, c.ReadOnly, c.Source = from.Key, from.ReadOnly, from.Source
		c.Value, c.IsSensitive = redactedValue(from)
		to.Configs = append(to.Configs, c)
	}
	return to
}
