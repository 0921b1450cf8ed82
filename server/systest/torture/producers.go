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

// requestTimeout replaces the client's default of 20 s, which would dominate the downtime measured when a broker
// hangs.
const requestTimeout = 500 * time.Millisecond

// size returns the length of record n, in bytes.
func size(n uint64) int { return int(n * 7919 % 300) }

// Produce starts an idempotent producer that writes to all partitions until ctx is done. It retries each record until
// it is acknowledged.
func (w *Workload) Produce(ctx context.Context) error {
	client := w.clients
	cl, err := ledger.Connect(w.seeds,
		kgo.DefaultProduceTopic(w.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(time.Millisecond),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(1000), kgo.UnknownTopicRetries(-1),
		kgo.ProduceRequestTimeout(requestTimeout/2), kgo.RequestTimeoutOverhead(requestTimeout/2),
		kgo.MetadataMinAge(50*time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
		kgo.StopProducerOnDataLossDetected(), // surface sequence errors instead of recovering from them
	)
	if err != nil {
		return err
	}
	w.clients++
	w.kafka = append(w.kafka, cl)
	w.running.Go(func() {
		for n := uint64(0); ctx.Err() == nil; n++ {
			w.send(cl, client, n)
			time.Sleep(w.Pause)
		}
	})
	return nil
}

// send asynchronously produces a client's record n and records the result.
func (w *Workload) send(cl *kgo.Client, client int, n uint64) {
	v, partition := history.NewValue(client, n), int32(n%uint64(w.partitions))
	op := w.begin(&history.Op{
		Client: client, N: int(n), Kind: history.Produce, Partition: partition, Acks: -1, Values: []history.Value{v},
		Offset: -1,
	})
	r := &kgo.Record{Partition: partition, Value: v.Append(nil, size(n))}
	cl.Produce(context.Background(), r, func(r *kgo.Record, err error) {
		if err != nil {
			w.fail("client %d: %v was rejected: %w", client, v, err)
			return
		}
		w.end(op, history.OK, func() { op.Offset, op.PID, op.Epoch = r.Offset, r.ProducerID, r.ProducerEpoch })
	})
}

// ProduceOnce starts a non-idempotent producer that writes to one partition until ctx is done. It never retries, so
// no record may appear twice, and a definitively rejected record may not appear at all.
func (w *Workload) ProduceOnce(ctx context.Context, partition int32) error {
	client := w.clients
	cl, err := ledger.Connect(w.seeds, kgo.RequestTimeoutOverhead(requestTimeout/2),
		kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		return err
	}
	w.clients++
	w.running.Go(func() {
		defer cl.Close()
		leader := int32(-1)
		for n := uint64(0); ctx.Err() == nil; time.Sleep(w.Pause) {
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

// leader returns the leader of partition according to any broker, or -1 if it is unknown.
func (w *Workload) leader(ctx context.Context, cl *kgo.Client, partition int32) int32 {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	topics, err := kadm.NewClient(cl).ListTopics(ctx, w.topic)
	if p, ok := topics[w.topic].Partitions[partition]; err == nil && ok {
		return p.Leader
	}
	return -1
}

// sendOnce sends a record to a broker, and reports whether it was acknowledged.
func (w *Workload) sendOnce(to *kgo.Broker, client int, partition int32, n uint64) bool {
	v, batch := history.NewValue(client, n), record.NewBuilder()
	batch.Add(time.Now().UnixMilli(), nil, v.Append(nil, size(n)))
	req, topic, part := kmsg.NewPtrProduceRequest(), kmsg.NewProduceRequestTopic(),
		kmsg.NewProduceRequestTopicPartition()
	part.Partition, part.Records = partition, batch.Build()
	topic.Topic, topic.TopicID, topic.Partitions = w.topic, w.id, append(topic.Partitions, part)
	req.Acks, req.TimeoutMillis, req.Topics = -1, int32(requestTimeout.Milliseconds()/2), append(req.Topics, topic)
	op := w.begin(&history.Op{
		Client: client, N: int(n), Kind: history.Produce, Partition: partition, Acks: -1, Attempts: 1,
		Values: []history.Value{v}, Offset: -1, PID: -1,
	})
	resp, err := to.Request(context.Background(), req)
	if err != nil {
		return false // outcome unknown
	}
	result := &resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	switch result.ErrorCode {
	case 0:
		w.end(op, history.OK, func() { op.Offset = result.BaseOffset })
		return true
	case kerr.NotEnoughReplicas.Code: // rejected before the append
		w.end(op, history.Fail, func() { op.Code = result.ErrorCode })
	}
	return false
}
