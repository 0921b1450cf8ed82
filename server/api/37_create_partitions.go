package api

import (
	"slices"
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
func createPartitions() handler {
	return handler{
		key:     kafka.KeyCreatePartitions,
		request: func() kmsg.Request { return kmsg.NewPtrCreatePartitionsRequest() },
		decode:  decodeCreatePartitions,
		encode:  encodeCreatePartitions,
		senders: []asking{{
			accepts: isType[*event.CreatePartitions],
			request: createPartitionsRequest,
			answer:  createPartitionsAnswer,
		}},
	}
}

func decodeCreatePartitions(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.CreatePartitionsRequest)
	_, shared := duplicates(len(req.Topics), func(i, j int) int {
		return strings.Compare(req.Topics[i].Topic, req.Topics[j].Topic)
	})
	n := p.placeItems(len(req.Topics), func(i int) bool { return marked(shared, i) })
	if n == 0 {
		return nil, createdPartitions(p, nil)
	}
	body := &event.CreatePartitions{
		TimeoutMs: max(req.TimeoutMillis, 0), ValidateOnly: req.ValidateOnly, Topics: make([]event.GrowTopic, 0, n),
	}
	for i := range req.Topics {
		if p.place(i) >= 0 {
			body.Topics = append(body.Topics, growTopic(&req.Topics[i]))
		}
	}
	return body, nil
}

func growTopic(t *kmsg.CreatePartitionsRequestTopic) event.GrowTopic {
	to := event.GrowTopic{Name: t.Topic, Count: t.Count}
	if t.Assignment == nil {
		return to
	}
	to.Assignment = make([][]event.NodeID, len(t.Assignment))
	for i, a := range t.Assignment {
		to.Assignment[i] = make([]event.NodeID, len(a.Replicas))
		for j, id := range a.Replicas {
			to.Assignment[i][j] = event.NodeID(id)
		}
	}
	return to
}

func encodeCreatePartitions(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return p.reply(createdPartitions(p, as[*event.CreatePartitionsReply](p, reply).Topics), len(p.places))
}

func createdPartitions(p *Pending, answers []event.GrowTopicReply) kmsg.Response {
	req := p.request.(*kmsg.CreatePartitionsRequest)
	p.alignedPlaces(len(answers))
	resp := response(p, kmsg.NewPtrCreatePartitionsResponse)
	resp.Topics = make([]kmsg.CreatePartitionsResponseTopic, len(req.Topics))
	for i := range req.Topics {
		answer := event.GrowTopicReply{Code: event.CodeInvalidRequest, Reason: "named more than once"}
		if place := p.place(i); place >= 0 {
			answer = answers[place]
		}
		to := kmsg.NewCreatePartitionsResponseTopic()
		to.Topic, to.ErrorCode, to.ErrorMessage = req.Topics[i].Topic, int16(answer.Code), text(answer.Reason)
		resp.Topics[i] = to
	}
	return resp
}

func createPartitionsRequest(asked event.Body) kmsg.Request {
	b, req := asked.(*event.CreatePartitions), kmsg.NewPtrCreatePartitionsRequest()
	req.TimeoutMillis, req.ValidateOnly = b.TimeoutMs, b.ValidateOnly
	for i := range b.Topics {
		from, t := &b.Topics[i], kmsg.NewCreatePartitionsRequestTopic()
		t.Topic, t.Count = from.Name, from.Count
		if from.Assignment != nil {
			t.Assignment = make([]kmsg.CreatePartitionsRequestTopicAssignment, len(from.Assignment))
			for j, replicas := range from.Assignment {
				t.Assignment[j].Replicas = nodes(replicas)
			}
		}
		req.Topics = append(req.Topics, t)
	}
	return req
}

func createPartitionsAnswer(asked event.Body, answer kmsg.Response) event.Body {
	resp := answer.(*kmsg.CreatePartitionsResponse)
	named := func(t event.GrowTopic, r kmsg.CreatePartitionsResponseTopic) bool { return t.Name == r.Topic }
	if !slices.EqualFunc(asked.(*event.CreatePartitions).Topics, resp.Topics, named) {
		return nil
	}
	r := &event.CreatePartitionsReply{Topics: make([]event.GrowTopicReply, len(resp.Topics))}
	for i := range resp.Topics {
		from := &resp.Topics[i]
		r.Topics[i] = event.GrowTopicReply{Code: event.Code(from.ErrorCode), Reason: value(from.ErrorMessage), Name: from.Topic}
	}
	return r
}
