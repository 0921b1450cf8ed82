package trial

import (
	"bytes"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/clusterfile"
)

// write is an acknowledged write.
type write struct {
	number int64 // It grows from one write of a canary to the next.
	offset int64
}

// writer has the requests with which clients write to one partition.
type writer interface {
	// request returns the write with the given number, at a wall time in Unix milliseconds.
	request(number, nowMs int64) kmsg.Request
	// parse interprets the response to that request.
	parse(number int64, resp kmsg.Response) (write, event.Code)
	// readBack asks the leader, and returns whether a write is lost. It returns nil if the leader could not tell.
	readBack(call func(kmsg.Request) kmsg.Response) (isLost func(write) bool)
}

func newWriter(topic *metadata.Topic, partition int32, acks string) writer {
	switch {
	case topic.Name == metadata.OffsetsTopic:
		return committer(keyOf(topic, partition))
	case topic.Name == metadata.TransactionsTopic:
		return transactor(keyOf(topic, partition))
	case acks == clusterfile.AcksLeader:
		return producer{topic.Name, partition, 1}
	}
	return producer{topic.Name, partition, -1}
}

// keyOf returns a group or transactional ID whose state is in the given partition.
func keyOf(topic *metadata.Topic, partition int32) string {
	for i := 0; ; i++ {
		if key := fmt.Sprintf("canary-%d", i); topic.PartitionFor(key).Number == partition {
			return key
		}
	}
}

// producer writes one record with each request.
type producer struct {
	topic     string
	partition int32
	acks      int16
}

func (p producer) value(number int64) []byte {
	return fmt.Appendf(nil, "%s-%d acks=%d write %d.", p.topic, p.partition, p.acks, number)
}

func (p producer) request(number, nowMs int64) kmsg.Request {
	b := record.NewBuilder()
	b.Add(nowMs, nil, p.value(number))
	return &kmsg.ProduceRequest{Version: 8, Acks: p.acks, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: p.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.partition, Records: b.Build()}},
	}}}
}

func (producer) parse(number int64, resp kmsg.Response) (write, event.Code) {
	got := &resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	return write{number, got.BaseOffset}, event.Code(got.ErrorCode)
}

func (p producer) readBack(call func(kmsg.Request) kmsg.Response) func(write) bool {
	const maxBytes = 1 << 20
	batches := map[int64]record.Batch{}
	for next := int64(0); ; {
		resp, ok := call(&kmsg.FetchRequest{
			Version: 6, ReplicaID: -1, MaxBytes: maxBytes, Topics: []kmsg.FetchRequestTopic{{
				Topic: p.topic, Partitions: []kmsg.FetchRequestTopicPartition{
					{Partition: p.partition, FetchOffset: next, PartitionMaxBytes: maxBytes},
				},
			}},
		}).(*kmsg.FetchResponse)
		if !ok || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return nil
		}
		got, from := &resp.Topics[0].Partitions[0], next
		for b, rest, err := record.Parse(got.RecordBatches); err == nil; b, rest, err = record.Parse(rest) {
			batches[b.BaseOffset()], next = b, b.NextOffset()
		}
		if next >= got.HighWatermark {
			return func(w write) bool { return !bytes.Contains(batches[w.offset], p.value(w.number)) }
		}
		if next == from {
			return nil
		}
	}
}

// committer is a consumer group, which commits growing offsets.
type committer string

func (c committer) request(number, _ int64) kmsg.Request {
	return &kmsg.OffsetCommitRequest{
		Version: 6, Group: string(c), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: metadata.OffsetsTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: number}},
		}},
	}
}

func (committer) parse(number int64, resp kmsg.Response) (write, event.Code) {
	return write{number: number}, event.Code(resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

func (c committer) readBack(call func(kmsg.Request) kmsg.Response) func(write) bool {
	resp, ok := call(&kmsg.OffsetFetchRequest{
		Version: 5, Group: string(c),
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: metadata.OffsetsTopic, Partitions: []int32{0}}},
	}).(*kmsg.OffsetFetchResponse)
	if !ok || resp.ErrorCode != 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		return nil
	}
	return func(w write) bool { return w.number > resp.Topics[0].Partitions[0].Offset }
}

// transactor is a transactional ID, whose producer keeps restarting. Each start must get a later epoch.
type transactor string

func (t transactor) request(_, _ int64) kmsg.Request {
	return &kmsg.InitProducerIDRequest{Version: 1, TransactionalID: new(string(t)), TransactionTimeoutMillis: 1}
}

func (transactor) parse(_ int64, resp kmsg.Response) (write, event.Code) {
	got := resp.(*kmsg.InitProducerIDResponse)
	return write{number: got.ProducerID<<16 | int64(got.ProducerEpoch)}, event.Code(got.ErrorCode)
}

func (t transactor) readBack(call func(kmsg.Request) kmsg.Response) func(write) bool {
	resp := call(t.request(0, 0))
	if resp == nil {
		return nil
	}
	last, code := t.parse(0, resp)
	if code != event.CodeNone {
		return nil
	}
	return func(w write) bool { return w.number>>16 != last.number>>16 || w.number >= last.number }
}
