package mirror

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// transaction is one that an actor runs. Its methods send one request each, and return its error code or noResponse.
type transaction struct {
	id       string
	producer event.Producer
	writes   bool // it has a record in accountsTopic
}

// transactionCoordinator returns the coordinator of a transactional ID, or -1.
func (a *client) transactionCoordinator(c *site, id string) int {
	if t := c.topic(metadata.TransactionsTopic); t != nil {
		return int(t.PartitionFor(id).Leader)
	}
	a.exchange(c.Dial, a.rand.IntN(c.brokers),
		&kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{id}})
	return -1
}

func (t *transaction) init(a *client, c *site, timeoutMs int32) event.Code {
	resp := request[*kmsg.InitProducerIDResponse](a, c, a.transactionCoordinator(c, t.id), &kmsg.InitProducerIDRequest{
		TransactionalID: &t.id, TransactionTimeoutMillis: timeoutMs, ProducerID: -1, ProducerEpoch: -1,
	})
	if resp == nil {
		return noResponse
	}
	t.producer = event.Producer{ID: resp.ProducerID, Epoch: resp.ProducerEpoch}
	return event.Code(resp.ErrorCode)
}

func (t *transaction) commitOffset(a *client, c *site, group string, at place, offset int64) event.Code {
	topic := c.topic(at.topic)
	if topic == nil {
		return noResponse
	}
	resp := request[*kmsg.TxnOffsetCommitResponse](a, c, a.coordinator(c, group), &kmsg.TxnOffsetCommitRequest{
		TransactionalID: t.id, Group: group, ProducerID: t.producer.ID, ProducerEpoch: t.producer.Epoch,
		Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: at.topic, TopicID: topic.ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
				{Partition: at.partition, Offset: offset, LeaderEpoch: -1},
			},
		}},
	})
	if resp == nil {
		return noResponse
	}
	return event.Code(resp.Topics[0].Partitions[0].ErrorCode)
}

func (t *transaction) commit(a *client, c *site) event.Code {
	resp := request[*kmsg.EndTxnResponse](a, c, a.transactionCoordinator(c, t.id), &kmsg.EndTxnRequest{
		TransactionalID: t.id, ProducerID: t.producer.ID, ProducerEpoch: t.producer.Epoch, Commit: true,
	})
	if resp == nil {
		return noResponse
	}
	return event.Code(resp.ErrorCode)
}
