package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ListPartitionReassignments (key 46), version 0, flexible (KIP-455). The response lists only ongoing reassignments.
var listPartitionReassignments = handler{
	key: kafka.KeyListReassignments,
	decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
		req := p.request.(*kmsg.ListPartitionReassignmentsRequest)
		body := &event.ListPartitionReassignments{All: req.Topics == nil}
		for i := range req.Topics {
			body.Partitions = appendPartitions(body.Partitions, req.Topics[i].Topic, req.Topics[i].Partitions)
		}
		return body, nil
	},
	encode: encodeListReassignments,
}

func encodeListReassignments(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r := as[*event.ListPartitionReassignmentsReply](p, reply)
	moving, resp := r.Partitions, response(p, kmsg.NewPtrListPartitionReassignmentsResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	for i := range moving {
		from, n := &moving[i], len(resp.Topics)-1
		if n < 0 || resp.Topics[n].Topic != from.Name {
			t := kmsg.NewListPartitionReassignmentsResponseTopic()
			t.Topic = from.Name
			resp.Topics = append(resp.Topics, t)
			n++
		}
		part := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
		part.Partition, part.Replicas = from.Partition, nodes[int32](from.Replicas)
		part.AddingReplicas, part.RemovingReplicas = nodes[int32](from.Adding), nodes[int32](from.Removing)
		resp.Topics[n].Partitions = append(resp.Topics[n].Partitions, part)
	}
	return p.reply(resp, len(moving))
}
