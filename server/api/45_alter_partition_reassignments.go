package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AlterPartitionReassignments (key 45), versions 0 and 1, both flexible (KIP-455).
//
//	v0   replicas for each partition, or null to cancel
//	v1   option to forbid replication factor changes (KIP-860)
//
// Errors are reported per partition. A denial also sets the top-level error.
var alterPartitionReassignments = handler{
	key:    kafka.KeyAlterReassignments,
	decode: decodeReassignments,
	encode: encodeReassignments,
}

func decodeReassignments(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AlterPartitionAssignmentsRequest)
	body := &event.AlterPartitionReassignments{
		TimeoutMs: max(req.TimeoutMillis, 0), KeepFactor: req.Version > 0 && !req.AllowReplicationFactorChange,
	}
	for i := range req.Topics {
		for _, from := range req.Topics[i].Partitions {
			to := event.Reassignment{Cancel: from.Replicas == nil}
			to.Name, to.Partition = req.Topics[i].Topic, from.Partition
			for _, id := range from.Replicas {
				to.Replicas = append(to.Replicas, event.NodeID(id))
			}
			body.Partitions = append(body.Partitions, to)
		}
	}
	return body, nil
}

func encodeReassignments(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, results := p.request.(*kmsg.AlterPartitionAssignmentsRequest),
		as[*event.AlterPartitionReassignmentsReply](p, reply).Partitions
	resp, n := response(p, kmsg.NewPtrAlterPartitionAssignmentsResponse), 0
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	p.checkCount(len(results), n)
	if n > 0 && results[0].Code == event.CodeClusterAuthorizationFailed {
		resp.ErrorCode, resp.ErrorMessage = int16(results[0].Code), text(results[0].Reason)
	}
	for i := range req.Topics {
		t := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		t.Topic = req.Topics[i].Topic
		for range req.Topics[i].Partitions {
			part := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			part.Partition, part.ErrorCode, part.ErrorMessage = results[0].Partition, int16(results[0].Code),
				p.itemText(results[0].Code, results[0].Reason)
			t.Partitions, results = append(t.Partitions, part), results[1:]
		}
		resp.Topics = append(resp.Topics, t)
	}
	return p.reply(resp, n)
}
