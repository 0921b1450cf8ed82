package torture

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
)

// patience is how long a producer waits for an answer. Others wait for 20 s: what a client of a hanging broker does is no property of a cluster.
const patience = 500 * time.Millisecond

// pause is the time between two records of a producer.
const pause = 4 * time.Millisecond

// size is how long a record is, in bytes.
func size(n uint64) int { return int(n * 7919 % 300) }

// Produce has a new client with an identity write to all partitions until ctx ends. It sends each record until it is acknowledged, and the record is
// there once all the same.
func (w *Witness) Produce(ctx context.Context) error {
	client := w.clients
	cl, err := ledger.Connect(w.seeds,
		kgo.DefaultProduceTopic(w.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(1000), kgo.UnknownTopicRetries(-1),
		kgo.ProduceRequestTimeout(patience/2), kgo.RequestTimeoutOverhead(patience/2), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.StopProducerOnDataLossDetected(), // a sequence that does not fit must be told, not healed
	)
	if err != nil {
		return err
	}
	w.clients++
	w.kafka = append(w.kafka, cl)
	w.running.Go(func() {
		for n := uint64(0); ctx.Err() == nil; n++ {
			w.send(cl, client, n)
			time.Sleep(pause)
		}
	})
	return nil
}

// send sends record n of a client, and notes its answer when it comes.
func (w *Witness) send(cl *kgo.Client, client int, n uint64) {
	v, partition := history.NewValue(client, n), int32(n%uint64(w.partitions))
	op := w.begin(&history.Op{
		Client: client, N: int(n), Kind: history.Produce, Partition: partition, Acks: -1, Values: []history.Value{v}, Offset: -1,
	})
	r := &kgo.Record{Partition: partition, Value: v.Append(nil, size(n))}
	cl.Produce(context.Background(), r, func(r *kgo.Record, err error) {
		if err != nil {
			w.fail("client %d: %v is refused: %w", client, v, err)
			return
		}
		w.end(op, history.OK, func() { op.Offset, op.PID, op.Epoch = r.Offset, r.ProducerID, r.ProducerEpoch })
	})
}

// ProduceOnce has a new client without an identity write to one partition until ctx ends. It sends each record once, whatever becomes of it: so none
// may be there twice, and none that was refused at all.
func (w *Witness) ProduceOnce(ctx context.Context, partition int32) error {
	client := w.clients
	cl, err := ledger.Connect(w.seeds, kgo.RequestTimeoutOverhead(patience/2), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		return err
	}
	w.clients++
	w.running.Go(func() {
		defer cl.Close()
		leader := int32(-1)
		for n := uint64(0); ctx.Err() == nil; time.Sleep(pause) {
			if leader < 0 {
				leader = w.leader(ctx, cl, partition)
				continue
			}
			if !w.sendOnce(cl.Broker(int(leader)), client, partition, n) {
				leader = -1
			}
			n++
		}
	})
	return nil
}

// leader asks any broker who leads a partition: -1 where it does not know, or does not answer.
func (w *Witness) leader(ctx context.Context, cl *kgo.Client, partition int32) int32 {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	topics, err := kadm.NewClient(cl).ListTopics(ctx, w.topic)
	if p, ok := topics[w.topic].Partitions[partition]; err == nil && ok {
		return p.Leader
	}
	return -1
}

// sendOnce sends a record to a broker, and reports whether it was acknowledged.
func (w *Witness) sendOnce(to *kgo.Broker, client int, partition int32, n uint64) bool {
	v, batch := history.NewValue(client, n), record.NewBuilder()
	batch.Add(time.Now().UnixMilli(), nil, v.Append(nil, size(n)))
	req, topic, part := kmsg.NewPtrProduceRequest(), kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	part.Partition, part.Records = partition, batch.Build()
	topic.Topic, topic.TopicID, topic.Partitions = w.topic, w.id, append(topic.Partitions, part)
	req.Acks, req.TimeoutMillis, req.Topics = -1, int32(patience.Milliseconds()/2), append(req.Topics, topic)
	op := w.begin(&history.Op{
		Client: client, N: int(n), Kind: history.Produce, Partition: partition, Acks: -1, Attempts: 1, Values: []history.Value{v}, Offset: -1, PID: -1,
	})
	resp, err := to.Request(context.Background(), req)
	if err != nil {
		return false // it may be there
	}
	says := &resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	switch says.ErrorCode {
	case 0:
		w.end(op, history.OK, func() { op.Offset = says.BaseOffset })
		return true
	case kerr.NotEnoughReplicas.Code: // it never will be there
		w.end(op, history.Fail, func() { op.Code = says.ErrorCode })
	}
	return false
}
