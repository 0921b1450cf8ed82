package api

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// Metadata (key 3), versions 0 to 13.
//
//	v0   an empty list of topics means all
//	v1   null means all, an empty list none; rack, controller, internal
//	v2   cluster id
//	v3   throttle time
//	v4   the client may forbid auto-creation
//	v5   offline replicas
//	v6   no change in layout
//	v7   leader epoch
//	v8   authorized operations (KIP-430)
//	v9   flexible
//	v10  topic ids in the reply (KIP-516)
//	v11  authorized operations of the cluster moved to DescribeCluster
//	v12  topics by id
//	v13  top-level error (KIP-1102)
//
// Fenced brokers are omitted. Duplicate topics are described once, as in Kafka.
var metadata = handler{
	key:    kafka.KeyMetadata,
	decode: decodeMetadata,
	encode: encodeMetadata,
}

func decodeMetadata(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.MetadataRequest)
	body := &event.Metadata{
		All:             req.Topics == nil || req.Version == 0 && len(req.Topics) == 0,
		AllowAutoCreate: req.AllowAutoTopicCreation || req.Version < 4,
		Topics:          make([]event.MetadataTopic, len(req.Topics)),
	}
	for i := range req.Topics {
		body.Topics[i] = nameOrID(req.Topics[i].Topic, req.Topics[i].TopicID)
	}
	body.Topics = deduplicate(body.Topics, func(a, b *event.MetadataTopic) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), a.ID.Compare(b.ID))
	})
	return body, nil
}

// nameOrID identifies a topic by ID if one is set, and by name otherwise.
func nameOrID(name *string, id event.UUID) event.MetadataTopic {
	if !id.IsZero() {
		return event.MetadataTopic{ID: id}
	}
	return event.MetadataTopic{Name: value(name)}
}

func encodeMetadata(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r := as[*event.MetadataReply](p, reply)
	resp := response(p, kmsg.NewPtrMetadataResponse)
	req := p.request.(*kmsg.MetadataRequest)
	resp.AuthorizedOperations = authorizedOperations(req.IncludeClusterAuthorizedOperations, clusterOperations,
		r.Denied)
	resp.ClusterID = &r.ClusterID
	resp.ControllerID = int32(r.Controller)
	resp.Brokers = make([]kmsg.MetadataResponseBroker, 0, len(r.Brokers))
	for i := range r.Brokers {
		if b := &r.Brokers[i]; !b.Fenced {
			to := kmsg.NewMetadataResponseBroker()
			to.NodeID, to.Host, to.Port = int32(b.Node), b.Host, b.Port
			if b.Rack != "" {
				to.Rack = &b.Rack
			}
			resp.Brokers = append(resp.Brokers, to)
		}
	}
	resp.Topics = make([]kmsg.MetadataResponseTopic, len(r.Topics))
	items := len(r.Brokers) + len(r.Topics)
	for i := range r.Topics {
		items += len(r.Topics[i].Partitions)
		resp.Topics[i] = describedTopic(&r.Topics[i], p.Version())
		resp.Topics[i].AuthorizedOperations = authorizedOnTopic(req.IncludeTopicAuthorizedOperations, &r.Topics[i])
	}
	return p.reply(resp, items)
}

func describedTopic(t *event.MetadataTopicReply, version int16) kmsg.MetadataResponseTopic {
	to := kmsg.NewMetadataResponseTopic()
	to.ErrorCode, to.Topic, to.TopicID, to.IsInternal = int16(t.Code), &t.Name, t.ID, t.Internal
	if t.Name == "" && !t.ID.IsZero() {
		to.Topic = nil // unknown topic ID
	}
	to.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	total := 0
	for i := range t.Partitions {
		total += len(t.Partitions[i].Replicas) + len(t.Partitions[i].ISR) + len(t.Partitions[i].Offline)
	}
	shared := make([]int32, 0, total) // one allocation for all lists of the topic
	list := func(ids []event.NodeID) []int32 {
		start := len(shared)
		for _, id := range ids {
			shared = append(shared, int32(id))
		}
		return shared[start:]
	}
	for i := range t.Partitions {
		from, p := &t.Partitions[i], kmsg.NewMetadataResponseTopicPartition()
		p.ErrorCode, p.Partition = int16(from.Code), from.Partition
		if from.Code == event.CodeListenerNotFound && version < 6 {
			p.ErrorCode = int16(event.CodeLeaderNotAvailable)
		}
		p.Leader, p.LeaderEpoch = int32(from.Leader.Node), from.Leader.Epoch
		p.Replicas, p.ISR, p.OfflineReplicas = list(from.Replicas), list(from.ISR), list(from.Offline)
		to.Partitions[i] = p
	}
	return to
}

// nodes converts node IDs to or from their wire type.
func nodes[To, From ~int32](ids []From) []To {
	out := make([]To, len(ids))
	for i, id := range ids {
		out[i] = To(id)
	}
	return out
}
