package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeProducers (key 61), version 0 (KIP-664). Followers respond too, from their own log.
var describeProducers = handler{
	key:    kafka.KeyDescribeProducers,
	decode: decodeDescribeProducers,
	encode: encodeDescribeProducers,
}

func countProducersPartitions(req *kmsg.DescribeProducersRequest) (n int) {
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	return n
}

func decodeDescribeProducers(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeProducersRequest)
	body := &event.DescribeProducers{Partitions: make([]event.ProducersPartition, 0, countProducersPartitions(req))}
	for _, topic := range req.Topics {
		for _, n := range topic.Partitions {
			body.Partitions = append(body.Partitions, event.ProducersPartition{Name: topic.Topic, Partition: n})
		}
	}
	return body, nil
}

func encodeDescribeProducers(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req := p.request.(*kmsg.DescribeProducersRequest)
	results := as[*event.DescribeProducersReply](p, reply).Partitions
	items := countProducersPartitions(req)
	p.checkCount(len(results), items)
	resp := response(p, kmsg.NewPtrDescribeProducersResponse)
	resp.Topics = make([]kmsg.DescribeProducersResponseTopic, len(req.Topics))
	for i, from := range req.Topics {
		to := &resp.Topics[i]
		to.Topic, to.Partitions = from.Topic, make([]kmsg.DescribeProducersResponseTopicPartition, len(from.Partitions))
		for j, n := range from.Partitions {
			r, part := results[0], &to.Partitions[j]
			results = results[1:]
			part.Partition, part.ErrorCode, part.ErrorMessage = n, int16(r.Code), text(r.Reason)
			part.ActiveProducers = make([]kmsg.DescribeProducersResponseTopicPartitionActiveProducer, len(r.Producers))
			for k, s := range r.Producers {
				part.ActiveProducers[k] = kmsg.DescribeProducersResponseTopicPartitionActiveProducer{
					ProducerID: s.ID, ProducerEpoch: int32(s.Epoch), LastSequence: s.LastSequence,
					LastTimestamp: s.LastTimestamp, CoordinatorEpoch: s.CoordinatorEpoch,
					CurrentTxnStartOffset: s.TxnStart,
				}
			}
		}
	}
	return p.reply(resp, items)
}
