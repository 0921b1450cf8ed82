package api

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// BenchmarkProduce decodes and validates a request with one 1 MiB batch, and encodes the response.
func BenchmarkProduce(b *testing.B) {
	w := record.NewBuilder()
	for range 1000 {
		w.Add(1, nil, make([]byte, 1024))
	}
	req := example(kafka.KeyProduce, 9).(*kmsg.ProduceRequest)
	req.Topics = req.Topics[:1]
	req.Topics[0].Partitions = req.Topics[0].Partitions[:1]
	req.Topics[0].Partitions[0].Records = w.Build()
	frame := frameOf(req)
	a := New(Config{})
	reply := &event.ProduceReply{Partitions: make([]event.ProducePartitionReply, 1)}
	b.SetBytes(int64(len(frame)))
	b.ReportAllocs()
	for b.Loop() {
		a.Encode(a.Decode(requestID, frame).Pending, reply)
	}
}

// BenchmarkReplicaFetch measures a replica fetch round trip over ten topics, in which one partition returns a batch
// and every tenth has a new high watermark.
func BenchmarkReplicaFetch(b *testing.B) {
	for _, partitions := range []int{1, 1000} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			fetch, reply := &event.ReplicaFetch{Node: 2, BrokerEpoch: 9, Session: 1}, &event.ReplicaFetched{
				BrokerEpoch: 8,
			}
			for i := range partitions {
				tp := event.TP{Topic: event.UUID{byte(10 * i / partitions)}, Partition: int32(i)}
				fetch.Partitions = append(fetch.Partitions, event.ReplicaState{
					TP: tp, Offset: 40, Flushed: 30, HighWatermark: 30,
				})
				if i%10 == 0 {
					reply.Partitions = append(reply.Partitions, event.ReplicaResponse{TP: tp, HighWatermark: 40})
				}
			}
			reply.Partitions[0].Records = [][]byte{batch(1)}
			a := NewForBrokers()
			b.ReportAllocs()
			for b.Loop() {
				q := NewPeerRequest(senderID, fetch)
				out := a.Decode(requestID, q.Frame(correlation)[4:])
				bufs, _ := a.Encode(out.Pending, reply)
				if _, err := q.Response(bytes.Join(bufs, nil)[4:]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
