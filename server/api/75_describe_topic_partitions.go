package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeTopicPartitions (key 75), version 0, flexible (KIP-966).
//
//	v0   paginated in topic name order; includes eligible leader replicas
//
// An empty topic list selects all topics; otherwise the list must include the cursor's topic. A custom tagged field
// marks partitions that are recovering from an unclean leader election.
var describeTopicPartitions = handler{
	key:    kafka.KeyDescribeTopicPartitions,
	decode: decodeDescribeTopicPartitions,
	encode: encodeDescribeTopicPartitions,
}

// maxPagePartitions limits the partitions per response, like Kafka's max.request.partition.size.limit.
const maxPagePartitions = 2000

func decodeDescribeTopicPartitions(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeTopicPartitionsRequest)
	body := &event.DescribeTopicPartitions{
		All: len(req.Topics) == 0, Limit: min(max(req.ResponsePartitionLimit, 1), maxPagePartitions),
	}
	for i := range req.Topics {
		body.Names = append(body.Names, req.Topics[i].Topic)
	}
	slices.Sort(body.Names)
	body.Names = slices.Compact(body.Names)
	if c := req.Cursor; c != nil {
		if _, named := slices.BinarySearch(body.Names, c.Topic); c.Partition < 0 || !body.All && !named {
			return nil, invalidCursorResponse(p, body.Names)
		}
		body.From = event.TopicCursor{Name: c.Topic, Partition: c.Partition}
	}
	return body, nil
}

// invalidCursorResponse sets INVALID_REQUEST on every topic, because the response has no top-level error.
func invalidCursorResponse(p *Pending, names []string) kmsg.Response {
	resp := response(p, kmsg.NewPtrDescribeTopicPartitionsResponse)
	for i := range names {
		t := kmsg.NewDescribeTopicPartitionsResponseTopic()
		t.ErrorCode, t.Topic = int16(event.CodeInvalidRequest), &names[i]
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func encodeDescribeTopicPartitions(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r := as[*event.DescribeTopicPartitionsReply](p, reply)
	resp := response(p, kmsg.NewPtrDescribeTopicPartitionsResponse)
	items := len(r.Topics)
	for i := range r.Topics {
		from, t := &r.Topics[i], kmsg.NewDescribeTopicPartitionsResponseTopic()
		t.ErrorCode, t.Topic, t.TopicID, t.IsInternal = int16(from.Code), &from.Name, from.ID, from.Internal
		t.AuthorizedOperations = authorizedOnTopic(true, from)
		t.Partitions = make([]kmsg.DescribeTopicPartitionsResponseTopicPartition, len(from.Partitions))
		for j := range from.Partitions {
			t.Partitions[j] = pagedPartition(&from.Partitions[j])
		}
		items += len(from.Partitions)
		resp.Topics = append(resp.Topics, t)
	}
	if r.Next != nil {
		next := kmsg.NewDescribeTopicPartitionsResponseNextCursor()
		next.Topic, next.Partition = r.Next.Name, r.Next.Partition
		resp.NextCursor = &next
	}
	return p.reply(resp, items)
}

func pagedPartition(from *event.MetadataPartition) kmsg.DescribeTopicPartitionsResponseTopicPartition {
	to := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
	to.ErrorCode, to.Partition = int16(from.Code), from.Partition
	to.LeaderID, to.LeaderEpoch = int32(from.Leader.Node), from.Leader.Epoch
	to.Replicas, to.ISR = nodes[int32](from.Replicas), nodes[int32](from.ISR)
	to.OfflineReplicas = nodes[int32](from.Offline)
	to.EligibleLeaderReplicas, to.LastKnownELR = nodes[int32](from.ELR), nodes[int32](from.LastELR)
	if from.Recovering {
		to.UnknownTags.Set(kafka.TagRecovering, nil)
	}
	return to
}

// Recovering reports whether p had an unclean leader election and not all replicas have followed the new leader yet.
func Recovering(p *kmsg.DescribeTopicPartitionsResponseTopicPartition) bool {
	_, is := tagged(&p.UnknownTags, kafka.TagRecovering, 0)
	return is
}
