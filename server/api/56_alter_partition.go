package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AlterPartition (key 56), version 3, between brokers (KIP-497).
//
//	v2  topics by id (KIP-516)
//	v3  ISR members with their broker epochs (KIP-903)
//
// The response carries only error codes; the leader learns the committed ISR from the metadata log. Custom tagged
// fields give the metadata offset of the result, and mark a top-level error that means the request was not processed.
func alterPartition() handler {
	return handler{
		key:     kafka.KeyAlterPartition,
		request: func() kmsg.Request { return kmsg.NewPtrAlterPartitionRequest() },
		decode:  decodeAlterPartition,
		encode:  encodeAlterPartition,
		senders: []sender{{
			accepts: isForward[*event.AlterPartition],
			request: alterPartitionRequest,
			parse:   parseAlterPartitionResponse,
		}},
	}
}

func alterPartitionRequest(sent event.Body) kmsg.Request {
	b := sent.(*event.Forward).Request.(*event.AlterPartition)
	req := kmsg.NewPtrAlterPartitionRequest()
	req.BrokerID, req.BrokerEpoch = int32(b.Broker), b.Epoch
	for i := range b.Partitions {
		from := &b.Partitions[i]
		part := kmsg.NewAlterPartitionRequestTopicPartition()
		part.Partition, part.LeaderEpoch, part.PartitionEpoch = from.TP.Partition, from.LeaderEpoch, from.PartitionEpoch
		for _, m := range from.ISR {
			member := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
			member.BrokerID, member.BrokerEpoch = int32(m.Node), m.BrokerEpoch
			part.NewEpochISR = append(part.NewEpochISR, member)
		}
		if from.Intact {
			part.UnknownTags.Set(tagIntact, nil)
		}
		n := len(req.Topics) - 1
		if n < 0 || req.Topics[n].TopicID != from.TP.Topic {
			topic := kmsg.NewAlterPartitionRequestTopic()
			topic.TopicID = from.TP.Topic
			req.Topics = append(req.Topics, topic)
			n++
		}
		req.Topics[n].Partitions = append(req.Topics[n].Partitions, part)
	}
	return req
}

func decodeAlterPartition(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AlterPartitionRequest)
	b := &event.AlterPartition{Broker: event.NodeID(req.BrokerID), Epoch: req.BrokerEpoch}
	for i := range req.Topics {
		topic := &req.Topics[i]
		for j := range topic.Partitions {
			from := &topic.Partitions[j]
			to := event.ISRProposal{
				TP:          event.TP{Topic: topic.TopicID, Partition: from.Partition},
				LeaderEpoch: from.LeaderEpoch, PartitionEpoch: from.PartitionEpoch,
			}
			_, to.Intact = tagged(&from.UnknownTags, tagIntact, 0)
			for k := range from.NewEpochISR {
				m := &from.NewEpochISR[k]
				to.ISR = append(to.ISR, event.ISRMember{Node: event.NodeID(m.BrokerID), BrokerEpoch: m.BrokerEpoch})
			}
			b.Partitions = append(b.Partitions, to)
		}
	}
	return &event.Forward{Broker: b.Broker, Request: b}, nil
}

func encodeAlterPartition(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.Forwarded](p, reply), response(p, kmsg.NewPtrAlterPartitionResponse)
	items := 0
	if r.Code != event.CodeNone {
		resp.ErrorCode = int16(r.Code)
		resp.UnknownTags.Set(tagUndecided, nil)
	} else {
		decided := as[*event.AlterPartitionReply](p, r.Reply)
		resp.ErrorCode = int16(decided.Code)
		if decided.Code == event.CodeNone {
			items = len(decided.Codes)
			resp.Topics = alterPartitionTopics(p, decided.Codes)
		}
	}
	setInt64(&resp.UnknownTags, tagOffset, r.Offset)
	return p.reply(resp, items)
}

// alterPartitionTopics pairs each requested partition with its code.
func alterPartitionTopics(p *Pending, codes []event.Code) []kmsg.AlterPartitionResponseTopic {
	req := p.request.(*kmsg.AlterPartitionRequest)
	topics, n := make([]kmsg.AlterPartitionResponseTopic, len(req.Topics)), 0
	for i := range req.Topics {
		topics[i].TopidID = req.Topics[i].TopicID
		for j := range req.Topics[i].Partitions {
			part := kmsg.NewAlterPartitionResponseTopicPartition()
			part.Partition = req.Topics[i].Partitions[j].Partition
			part.LeaderID, part.LeaderEpoch, part.PartitionEpoch = -1, -1, -1
			if n < len(codes) {
				part.ErrorCode = int16(codes[n])
			}
			topics[i].Partitions = append(topics[i].Partitions, part)
			n++
		}
	}
	p.checkCount(len(codes), n)
	return topics
}

func parseAlterPartitionResponse(sent event.Body, result kmsg.Response) event.Body {
	resp := result.(*kmsg.AlterPartitionResponse)
	offset, ok := taggedInt64(&resp.UnknownTags, tagOffset)
	if !ok {
		return nil
	}
	r, code := &event.Forwarded{Offset: offset}, event.Code(resp.ErrorCode)
	if _, undecided := tagged(&resp.UnknownTags, tagUndecided, 0); undecided {
		r.Code = code
		return r
	}
	decided := &event.AlterPartitionReply{Code: code}
	if code == event.CodeNone {
		decided.Codes, ok = alterPartitionCodes(sent.(*event.Forward).Request.(*event.AlterPartition).Partitions,
			resp.Topics)
		if !ok {
			return nil
		}
	}
	r.Reply = decided
	return r
}

// alterPartitionCodes extracts the codes from a response. ok is false if its partitions differ from the request's.
func alterPartitionCodes(
	sent []event.ISRProposal, topics []kmsg.AlterPartitionResponseTopic,
) (codes []event.Code, ok bool) {
	for i := range topics {
		for j := range topics[i].Partitions {
			part := &topics[i].Partitions[j]
			n := len(codes)
			if n == len(sent) || sent[n].TP != (event.TP{Topic: topics[i].TopidID, Partition: part.Partition}) {
				return nil, false
			}
			codes = append(codes, event.Code(part.ErrorCode))
		}
	}
	return codes, len(codes) == len(sent)
}
