package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// beginTransaction writes one record to a cluster of one broker, in a transaction that times out after three seconds.
func beginTransaction(a *client, at place) {
	id := "open"
	a.exchange(a.source.Dial, 0, &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKeys: []string{id}})
	a.sleep(event.Second)
	producer := request[*kmsg.InitProducerIDResponse](a, a.source, 0, &kmsg.InitProducerIDRequest{
		TransactionalID: &id, TransactionTimeoutMillis: 3000, ProducerID: -1, ProducerEpoch: -1,
	})
	w := &record.Builder{ProducerID: producer.ProducerID, ProducerEpoch: producer.ProducerEpoch, Transactional: true}
	w.Add(a.wallMs(), nil, nil)
	a.exchange(a.source.Dial, 0, &kmsg.ProduceRequest{
		TransactionID: &id, Acks: -1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{{
			TopicID: a.source.topic(at.topic).ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: w.Build()}},
		}},
	})
}

func TestHasNoOpenTransaction_InAPartitionWithoutRecords(t *testing.T) {
	r := &run{plan: fault.Cluster(1)}
	c := &site{Cluster: cluster.New(cluster.Production(0, r.wallMs(), []string{"a:9092"}, nil))}
	c.Launch()
	r.source = c
	at := place{topic: "events"}

	client := r.spawn(func(a *client) {
		deleteAndCheck := func(end int64, want bool) {
			a.deleteRecords(c, at, event.HighWatermark)
			got := a.read(c, at)
			if got.start != end || got.stable != end || a.hasNoOpenTransaction(c, at, got) != want {
				t.Errorf("read %+v, want an empty log at offset %d and the result %t", got, end, want)
			}
		}
		a.exchange(c.Dial, 0, &kmsg.CreateTopicsRequest{TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: at.topic, NumPartitions: 1, ReplicationFactor: 1},
		}})
		beginTransaction(a, at)
		deleteAndCheck(1, false)
		a.sleep(15 * event.Second)
		deleteAndCheck(2, true)
	})
	for began := c.Now(); !client.ended; r.now += ms {
		c.AdvanceTo(began + r.now)
		r.resumeActors()
	}
	if checker, text := c.Failure(); checker != "" {
		t.Errorf("%s: %s", checker, text)
	}
}
