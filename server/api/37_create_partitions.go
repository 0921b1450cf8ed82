package api

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// CreatePartitions (key 37), versions 0 to 3 (KIP-195).
//
//	v0   validate only, explicit assignment of the new partitions
//	v1   no change in layout
//	v2   flexible
//	v3   allows THROTTLING_QUOTA_EXCEEDED (KIP-599), which is never returned
//
// Every occurrence of a duplicate topic is rejected, because the request is ambiguous.
var createPartitions = handler{
	key:    kafka.KeyCreatePartitions,
	decode: decodeCreatePartitions,
	encode: encodeCreatePartitions,
}

func decodeCreatePartitions(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.CreatePartitionsRequest)
	_, shared := duplicates(len(req.Topics), func(i, j int) int {
		return strings.Compare(req.Topics[i].Topic, req.Topics[j].Topic)
	})
	n := p.indexItems(len(req.Topics), func(i int) bool { return marked(shared, i) })
	if n == 0 {
		return nil, createPartitionsResponse(p, nil)
	}
	body := &event.CreatePartitions{
		TimeoutMs: max(req.TimeoutMillis, 0), ValidateOnly: req.ValidateOnly,
		Topics: make([]event.CreatePartitionsTopic, 0, n),
	}
	for i := range req.Topics {
		if p.coreIndex(i) >= 0 {
			body.Topics = append(body.Topics, createPartitionsTopic(&req.Topics[i]))
		}
	}
	return body, nil
}

func createPartitionsTopic(t *kmsg.CreatePartitionsRequestTopic) event.CreatePartitionsTopic {
	to := event.CreatePartitionsTopic{Name: t.Topic, Count: t.Count}
	if t.Assignment == nil {
		return to
	}
	to.Assignment = make([][]event.NodeID, len(t.Assignment))
	for i, a := range t.Assignment {
		to.Assignment[i] = nodes[event.NodeID](a.Replicas)
	}
	return to
}

func encodeCreatePartitions(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return p.reply(createPartitionsResponse(p, as[*event.CreatePartitionsReply](p, reply).Topics), len(p.coreIndexes))
}

func createPartitionsResponse(p *Pending, results []event.CreatePartitionsResult) kmsg.Response {
	req := p.request.(*kmsg.CreatePartitionsRequest)
	p.checkAcceptedCount(len(results))
	resp := response(p, kmsg.NewPtrCreatePartitionsResponse)
	resp.Topics = make([]kmsg.CreatePartitionsResponseTopic, len(req.Topics))
	for i := range req.Topics {
		result := event.CreatePartitionsResult{Code: event.CodeInvalidRequest, Reason: "duplicate topic in the request"}
		if index := p.coreIndex(i); index >= 0 {
			result = results[index]
		}
		to := kmsg.NewCreatePartitionsResponseTopic()
		to.Topic, to.ErrorCode, to.ErrorMessage = req.Topics[i].Topic, int16(result.Code), text(result.Reason)
		resp.Topics[i] = to
	}
	return resp
}
