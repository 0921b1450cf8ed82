package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeShareGroupOffsets (key 90), versions 0 and 1.
//
//	v0   start offsets (KIP-932)
//	v1   lag (KIP-1226)
//
// Unlike in Kafka, a partition without an error has an error message while its dead letters cannot be written.
var describeShareGroupOffsets = handler{
	key:    kafka.KeyDescribeShareGroupOffsets,
	decode: decodeDescribeShareGroupOffsets,
	encode: encodeDescribeShareGroupOffsets,
}

func decodeDescribeShareGroupOffsets(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeShareGroupOffsetsRequest)
	req.Groups = deduplicate(req.Groups, func(a, b *kmsg.DescribeShareGroupOffsetsRequestGroup) int {
		return cmp.Compare(a.GroupID, b.GroupID)
	})
	body := &event.GroupBatch{Items: make([]event.KeyedRequest, len(req.Groups))}
	for i, g := range req.Groups {
		item := &event.ShareOffsets{GroupID: event.GroupID(g.GroupID), Action: event.DescribeOffsets}
		if g.Topics != nil {
			item.Topics = make([]event.ShareTopicOffsets, len(g.Topics))
		}
		for j, t := range g.Topics {
			to := &item.Topics[j]
			to.Name, to.Partitions = t.Topic, make([]event.ShareOffset, len(t.Partitions))
			for k, partition := range t.Partitions {
				to.Partitions[k] = event.ShareOffset{Partition: partition, Start: -1, Lag: -1}
			}
		}
		body.Items[i] = item
	}
	return body, nil
}

func encodeDescribeShareGroupOffsets(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req := p.request.(*kmsg.DescribeShareGroupOffsetsRequest)
	resp := response(p, kmsg.NewPtrDescribeShareGroupOffsetsResponse)
	resp.Groups = make([]kmsg.DescribeShareGroupOffsetsResponseGroup, len(req.Groups))
	for i, r := range groupResults[*event.ShareOffsetsReply](p, reply, len(req.Groups)) {
		g := &resp.Groups[i]
		g.GroupID, g.ErrorCode, g.ErrorMessage = req.Groups[i].GroupID, int16(r.Code), text(r.Reason)
		for _, t := range r.Topics {
			to := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{Topic: t.Name, TopicID: t.ID}
			for _, o := range t.Partitions {
				to.Partitions = append(to.Partitions, kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{
					Partition: o.Partition, StartOffset: o.Start, LeaderEpoch: o.LeaderEpoch, Lag: o.Lag,
					ErrorCode:    int16(cmp.Or(t.Code, o.Code)),
					ErrorMessage: p.itemText(t.Code, cmp.Or(t.Reason, o.Blocked)),
				})
			}
			g.Topics = append(g.Topics, to)
		}
	}
	return p.reply(resp, len(resp.Groups))
}
