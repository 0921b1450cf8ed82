package protocol

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mirror"
)

// EncodeFailback is EncodeBackup for a request of core/mirror/failback.
func EncodeFailback(body event.Body) kmsg.Request {
	b, isShare := body.(*event.ShareOffsets)
	if !isShare || b.Action == event.DescribeOffsets {
		return EncodeBackup(body)
	}
	req, t := kmsg.NewPtrAlterShareGroupOffsetsRequest(), b.Topics[0] // one partition
	req.GroupID = string(b.GroupID)
	req.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: t.Name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{
			{Partition: t.Partitions[0].Partition, StartOffset: t.Partitions[0].Start},
		},
	}}
	return req
}

// DecodeFailback is DecodeBackup for the response to EncodeFailback(sent). It leaves the headers of batches as they are
// stored. The Code of a ShareOffsetsReply is the first error at any level.
func DecodeFailback(sent event.Body, resp kmsg.Response) event.MirrorResult {
	switch r := resp.(type) {
	case *kmsg.FetchResponse:
		if r.Version >= minFetchVersion {
			return event.MirrorResult{Reply: decodeFetch(sent.(*event.Fetch), r, mirror.Split)}
		}
	case *kmsg.AlterShareGroupOffsetsResponse:
		code := missing
		if len(r.Topics) == 1 && len(r.Topics[0].Partitions) == 1 {
			code = event.Code(r.Topics[0].Partitions[0].ErrorCode)
		}
		failure := event.Failure{Code: cmp.Or(event.Code(r.ErrorCode), code)}
		return event.MirrorResult{Reply: &event.ShareOffsetsReply{Failure: failure}}
	}
	return DecodeBackup(sent, resp)
}

func decodeShareOffsets(r *kmsg.DescribeShareGroupOffsetsResponse) *event.ShareOffsetsReply {
	reply := &event.ShareOffsetsReply{Failure: event.Failure{Code: missing}}
	if len(r.Groups) != 1 {
		return reply
	}
	reply.Code = event.Code(r.Groups[0].ErrorCode)
	for _, t := range r.Groups[0].Topics {
		topic := event.ShareTopicOffsets{MetadataTopic: event.MetadataTopic{Name: t.Topic}}
		for _, p := range t.Partitions {
			reply.Code = cmp.Or(reply.Code, event.Code(p.ErrorCode))
			topic.Partitions = append(topic.Partitions, event.ShareOffset{Partition: p.Partition, Start: p.StartOffset})
		}
		reply.Topics = append(reply.Topics, topic)
	}
	return reply
}
