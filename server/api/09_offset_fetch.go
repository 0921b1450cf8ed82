package api

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// OffsetFetch (key 9), versions 1 to 10.
//
//	v1   errors per partition only
//	v2   null topics means all; top-level error
//	v3   throttle time
//	v5   leader epoch
//	v6   flexible
//	v7   require stable offsets (KIP-447)
//	v8   several groups at once (KIP-709)
//	v9   member id and epoch (KIP-848)
//	v10  topics by id
//
// Duplicate groups and partitions get one result, because each can carry kilobytes of metadata.
var offsetFetch = handler{
	key:    kafka.KeyOffsetFetch,
	decode: decodeOffsetFetch,
	encode: encodeOffsetFetch,
}

func decodeOffsetFetch(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.OffsetFetchRequest)
	if req.Version < 8 {
		body := &event.OffsetFetch{GroupID: event.GroupID(req.Group), MemberEpoch: -1, RequireStable: req.RequireStable}
		body.All = req.Version >= 2 && req.Topics == nil
		body.Topics = distinctPartitions(len(req.Topics), func(i int) (event.MetadataTopic, []int32) {
			return event.MetadataTopic{Name: req.Topics[i].Topic}, req.Topics[i].Partitions
		})
		return body, nil
	}
	req.Groups = deduplicate(req.Groups, func(a, b *kmsg.OffsetFetchRequestGroup) int {
		return strings.Compare(a.Group, b.Group)
	})
	body := &event.GroupBatch{Items: make([]event.KeyedRequest, len(req.Groups))}
	for i, g := range req.Groups {
		body.Items[i] = &event.OffsetFetch{
			GroupID: event.GroupID(g.Group), MemberID: value(g.MemberID), MemberEpoch: g.MemberEpoch,
			All: g.Topics == nil, RequireStable: req.RequireStable,
			Topics: distinctPartitions(len(g.Topics), func(j int) (event.MetadataTopic, []int32) {
				return nameOrID(&g.Topics[j].Topic, g.Topics[j].TopicID), g.Topics[j].Partitions
			}),
		}
	}
	return body, nil
}

// distinctPartitions merges n topic entries so that each topic and partition appears once, in request order.
func distinctPartitions(n int, entry func(int) (event.MetadataTopic, []int32)) []event.TopicPartitions {
	var topics []event.TopicPartitions
	index := map[event.MetadataTopic]int{}
	for i := range n {
		topic, partitions := entry(i)
		at, ok := index[topic]
		if !ok {
			at, index[topic] = len(topics), len(topics)
			topics = append(topics, event.TopicPartitions{MetadataTopic: topic})
		}
		topics[at].Partitions = append(topics[at].Partitions, partitions...)
	}
	for i := range topics {
		topics[i].Partitions = deduplicate(topics[i].Partitions, func(a, b *int32) int { return cmp.Compare(*a, *b) })
	}
	return topics
}

func encodeOffsetFetch(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, resp := p.request.(*kmsg.OffsetFetchRequest), response(p, kmsg.NewPtrOffsetFetchResponse)
	if req.Version >= 8 {
		resp.Groups = make([]kmsg.OffsetFetchResponseGroup, len(req.Groups))
		for i, r := range groupResults[*event.OffsetFetchReply](p, reply, len(req.Groups)) {
			g := &resp.Groups[i]
			g.Group, g.ErrorCode = req.Groups[i].Group, int16(r.Code)
			for _, t := range r.Topics {
				g.Topics = append(g.Topics, kmsg.OffsetFetchResponseGroupTopic{
					Topic: t.Name, TopicID: t.ID,
					Partitions: fetchedOffsets[kmsg.OffsetFetchResponseGroupTopicPartition](t.Partitions),
				})
			}
		}
		return p.reply(resp, len(resp.Groups))
	}
	r := as[*event.OffsetFetchReply](p, reply)
	resp.ErrorCode = int16(r.Code)
	topics := r.Topics
	if req.Version < 2 && r.Code != event.CodeNone {
		topics = make([]event.TopicOffsets, len(req.Topics))
		for i, t := range req.Topics {
			topics[i].Name, topics[i].Partitions = t.Topic, make([]event.PartitionOffset, len(t.Partitions))
			for j, partition := range t.Partitions {
				topics[i].Partitions[j] = event.PartitionOffset{Partition: partition, Offset: -1, Code: r.Code}
			}
		}
	}
	resp.Topics = make([]kmsg.OffsetFetchResponseTopic, len(topics))
	for i, t := range topics {
		resp.Topics[i].Topic = t.Name
		resp.Topics[i].Partitions = fetchedOffsets[kmsg.OffsetFetchResponseTopicPartition](t.Partitions)
	}
	return p.reply(resp, len(topics))
}

func fetchedOffsets[P kmsg.OffsetFetchResponseTopicPartition | kmsg.OffsetFetchResponseGroupTopicPartition](
	offsets []event.PartitionOffset,
) []P {
	results := make([]P, len(offsets))
	for i := range offsets {
		o := &offsets[i]
		results[i] = P(kmsg.OffsetFetchResponseTopicPartition{
			Partition: o.Partition, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: &o.Metadata,
			ErrorCode: int16(o.Code),
		})
	}
	return results
}
