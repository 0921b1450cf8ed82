package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// Envelope (key 58), version 0, between brokers (KIP-590). It wraps a complete client request, including its header,
// for the active controller, and the complete response.
//
// Custom tagged fields carry the forwarding broker's ID and, in the response, the metadata offset of the result.
// Auto-creation is sent as CreateTopics with a marker tag. The principal is null for a broker's own requests.
func envelope() handler {
	return handler{
		key:     kafka.KeyEnvelope,
		request: func() kmsg.Request { return kmsg.NewPtrEnvelopeRequest() },
		decode:  decodeEnvelope,
		encode:  encodeEnvelope,
		senders: []sender{{
			accepts: needsEnvelope,
			request: envelopeRequest,
			parse:   parseEnvelopeResponse,
		}},
	}
}

// needsEnvelope accepts a Forward of a request that a client API can carry.
func needsEnvelope(body event.Body) bool {
	f, ok := body.(*event.Forward)
	if ok {
		inner, _ := toClientRequest(f.Request)
		_, ok = clientHandlers.senderFor(inner)
	}
	return ok
}

// forwardable reports whether requests with key are accepted inside an Envelope.
func forwardable(key kafka.Key) bool {
	h := clientHandlers.lookup(key)
	return h != nil && len(h.senders) > 0
}

func envelopeRequest(sent event.Body) kmsg.Request {
	f := sent.(*event.Forward)
	req := kmsg.NewPtrEnvelopeRequest()
	body, auto := toClientRequest(f.Request)
	inner := clientHandlers.mustSenderFor(body)
	req.RequestData = inner.frame(kafka.APIs(), 0, body)[4:]
	setInt64(&req.UnknownTags, tagBroker, int64(f.Broker))
	setClient(req, f.Client)
	if auto {
		req.UnknownTags.Set(tagAutoCreate, nil)
	}
	return req
}

func decodeEnvelope(a *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.EnvelopeRequest)
	broker, named := taggedInt64(&req.UnknownTags, tagBroker)
	header, _, err := kafka.ReadHeader(req.RequestData)
	client, valid := clientOf(req)
	if err != nil || !valid || !named || !forwardable(header.Key) {
		return nil, nil
	}
	out := a.forwarded.Decode(p.RequestID, req.RequestData)
	if out.Close {
		return nil, nil
	}
	if out.Body == nil {
		return nil, envelopeResponse(p, &event.Forwarded{Offset: -1}, out.Response)
	}
	p.inner = out.Pending
	f := &event.Forward{Broker: event.NodeID(broker), Client: client, Request: out.Body}
	if topics, ok := out.Body.(*event.CreateTopics); ok && p.isAutoCreate() {
		f.Request = toAutoCreate(topics)
	}
	return f, nil
}

// isAutoCreate reports whether the envelope's CreateTopics request stands for auto-creation.
func (p *Pending) isAutoCreate() bool {
	_, auto := tagged(&p.request.(*kmsg.EnvelopeRequest).UnknownTags, tagAutoCreate, 0)
	return auto
}

func encodeEnvelope(a *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r := as[*event.Forwarded](p, reply)
	var result [][]byte
	if r.Code == event.CodeNone {
		inner := r.Reply
		if created, ok := inner.(*event.AutoCreated); ok {
			inner = toCreateTopicsReply(created)
		}
		result, _ = a.forwarded.Encode(p.inner, inner)
	}
	return p.reply(envelopeResponse(p, r, result), 1+size(result)/replyItem)
}

// envelopeResponse wraps the encoded inner response.
func envelopeResponse(p *Pending, r *event.Forwarded, result [][]byte) kmsg.Response {
	resp := response(p, kmsg.NewPtrEnvelopeResponse)
	resp.ErrorCode = int16(r.Code)
	for _, part := range result {
		resp.ResponseData = append(resp.ResponseData, part...)
	}
	if len(result) > 0 {
		resp.ResponseData = resp.ResponseData[4:] // strip the length prefix
	}
	setInt64(&resp.UnknownTags, tagOffset, r.Offset)
	return resp
}

func parseEnvelopeResponse(sent event.Body, result kmsg.Response) event.Body {
	resp := result.(*kmsg.EnvelopeResponse)
	offset, ok := taggedInt64(&resp.UnknownTags, tagOffset)
	if !ok {
		return nil
	}
	r := &event.Forwarded{Code: event.Code(resp.ErrorCode), Offset: offset}
	if r.Code != event.CodeNone {
		return r
	}
	body, auto := toClientRequest(sent.(*event.Forward).Request)
	inner := clientHandlers.mustSenderFor(body)
	reply, err := inner.read(kafka.APIs(), resp.ResponseData, body)
	if err != nil {
		return nil
	}
	r.Reply = reply
	if auto {
		r.Reply = toAutoCreated(reply.(*event.CreateTopicsReply))
	}
	return r
}

func size(bufs [][]byte) (n int) {
	for _, b := range bufs {
		n += len(b)
	}
	return n
}

// toClientRequest converts AutoCreate to CreateTopics and reports whether it did. Other requests are returned
// unchanged.
func toClientRequest(body event.Body) (request event.Body, auto bool) {
	b, auto := body.(*event.AutoCreate)
	if !auto {
		return body, false
	}
	topics := make([]event.CreateTopic, len(b.Names))
	for i, name := range b.Names {
		topics[i] = event.CreateTopic{Name: name, Partitions: -1, Replicas: -1}
	}
	return &event.CreateTopics{Topics: topics}, true
}

// toAutoCreate reverses toClientRequest.
func toAutoCreate(b *event.CreateTopics) *event.AutoCreate {
	names := make([]string, len(b.Topics))
	for i := range b.Topics {
		names[i] = b.Topics[i].Name
	}
	return &event.AutoCreate{Names: names}
}

func toCreateTopicsReply(b *event.AutoCreated) *event.CreateTopicsReply {
	topics := make([]event.CreateTopicReply, len(b.Codes))
	for i, code := range b.Codes {
		topics[i].Code = code
	}
	return &event.CreateTopicsReply{Topics: topics}
}

func toAutoCreated(b *event.CreateTopicsReply) *event.AutoCreated {
	codes := make([]event.Code, len(b.Topics))
	for i := range b.Topics {
		codes[i] = b.Topics[i].Code
	}
	return &event.AutoCreated{Codes: codes}
}
