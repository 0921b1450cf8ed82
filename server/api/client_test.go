package api

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/conn"
)

// fakeBroker is a minimal in-memory broker with one single-partition topic.
type fakeBroker struct {
	requests chan fakeRequest
	batches  []record.Batch
}

type fakeRequest struct {
	body  event.Body
	reply chan event.Body
}

const fakeTopic = "orders"

var fakeTopicID = event.UUID{1, 15: 9}

func newFakeBroker(t *testing.T) *fakeBroker {
	c := &fakeBroker{requests: make(chan fakeRequest)}
	ctx := t.Context()
	go func() {
		for {
			select {
			case r := <-c.requests:
				r.reply <- c.handle(r.body)
			case <-ctx.Done():
				return
			}
		}
	}()
	return c
}

func (c *fakeBroker) end() int64 {
	if len(c.batches) == 0 {
		return 0
	}
	return c.batches[len(c.batches)-1].NextOffset()
}

func (c *fakeBroker) handle(body event.Body) event.Body {
	broker := event.Broker{Node: 1, Host: "tiny", Port: 9092}
	switch b := body.(type) {
	case *event.CheckIdentity:
		return &event.AdminReply{}
	case *event.Metadata:
		return &event.MetadataReply{ClusterID: "tiny", Controller: 1, Brokers: []event.Broker{broker},
			Topics: []event.MetadataTopicReply{{Name: fakeTopic, ID: fakeTopicID,
				Partitions: []event.MetadataPartition{{
					Leader: event.Leader{Node: 1}, Replicas: []event.NodeID{1}, ISR: []event.NodeID{1},
				}}}}}
	case *event.InitProducerID:
		return &event.InitProducerIDReply{ProducerID: 7}
	case *event.Produce:
		r := &event.ProduceReply{}
		for _, p := range b.Partitions {
			if p.Rejected != event.CodeNone {
				r.Partitions = append(r.Partitions, event.ProducePartitionReply{Code: p.Rejected, Reason: p.Reason})
				continue
			}
			stamped := record.Batch(bytes.Clone(p.Batch))
			stamped.Stamp(c.end(), 0)
			c.batches = append(c.batches, stamped)
			r.Partitions = append(r.Partitions, event.ProducePartitionReply{
				BaseOffset: stamped.BaseOffset(), LogAppendTime: -1,
			})
		}
		return r
	case *event.Fetch:
		r := &event.FetchReply{}
		for _, p := range b.Partitions {
			got := event.FetchPartitionReply{HighWatermark: c.end(), LastStable: c.end()}
			for _, batch := range c.batches {
				if batch.NextOffset() > p.Offset {
					got.Records = append(got.Records, batch)
				}
			}
			r.Partitions = append(r.Partitions, got)
		}
		return r
	case *event.ListOffsets:
		r := &event.ListOffsetsReply{}
		for _, p := range b.Partitions {
			r.Partitions = append(r.Partitions, c.lookup(p.Timestamp))
		}
		return r
	case *event.DescribeCluster:
		return &event.DescribeClusterReply{ClusterID: "tiny", Controller: 1, Brokers: []event.Broker{broker}}
	}
	return nil
}

func (c *fakeBroker) lookup(ts int64) event.ListOffsetsPartitionReply {
	switch ts {
	case event.TimestampLatest:
		return event.ListOffsetsPartitionReply{Offset: c.end(), Timestamp: -1}
	case event.TimestampEarliest:
		return event.ListOffsetsPartitionReply{Timestamp: -1}
	}
	for _, batch := range c.batches {
		if batch.MaxTimestamp() >= ts {
			return event.ListOffsetsPartitionReply{Batch: batch}
		}
	}
	return event.ListOffsetsPartitionReply{Offset: -1, Timestamp: -1}
}

// serveConn serves one connection, as the server would.
func (c *fakeBroker) serveConn(ctx context.Context, socket net.Conn) {
	defer socket.Close()
	framer, a := conn.New(1, conn.Limits{}), New(Config{})
	for {
		n, err := socket.Read(framer.Space())
		if err != nil || framer.Filled(n) != nil {
			return
		}
		for {
			seq, frame, ok := framer.Next()
			if !ok {
				break
			}
			out := a.Decode(event.RequestID{Conn: framer.ID(), Seq: seq}, frame)
			switch {
			case out.Close:
				return
			case out.Response != nil:
				framer.Respond(seq, out.Response, nil)
			default:
				reply := make(chan event.Body, 1)
				select {
				case c.requests <- fakeRequest{out.Body, reply}:
				case <-ctx.Done():
					return
				}
				bufs, closing := a.Encode(out.Pending, <-reply)
				if closing {
					return
				}
				framer.Respond(seq, bufs, nil)
			}
			replies := net.Buffers(slices.Clone(framer.Output()))
			if _, err := replies.WriteTo(socket); err != nil {
				return
			}
		}
	}
}

// client returns an unmodified franz-go client connected to c.
func (c *fakeBroker) client(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	dial := func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go c.serveConn(t.Context(), far)
		return near, nil
	}
	opts = append(opts, kgo.SeedBrokers("tiny:9092"), kgo.Dialer(dial), kgo.DefaultProduceTopic(fakeTopic))
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// A real client produces with every codec and with acks=0, then reads the records back.
func TestClientRoundTrip(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	c := newFakeBroker(t)
	var want []string
	send := func(name string, cl *kgo.Client) {
		for i := range 3 {
			value := fmt.Sprintf("%s %d %s", name, i, bytes.Repeat([]byte("again "), 100))
			r := &kgo.Record{Value: []byte(value), Timestamp: time.UnixMilli(int64(1000 * (len(want) + 1)))}
			if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			want = append(want, value)
		}
	}
	for name, codec := range map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	} {
		send(name, c.client(t, kgo.ProducerBatchCompression(codec)))
	}
	send("acks of 0", c.client(t, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite()))

	start := map[string]map[int32]kgo.Offset{fakeTopic: {0: kgo.NewOffset().AtStart()}}
	reader := c.client(t, kgo.ConsumePartitions(start))
	var got []string
	for len(got) < len(want) {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	for i := range want {
		if got[i] != want[i] {
			t.Fatalf("record %d: %.20q, want %.20q", i, got[i], want[i])
		}
	}

	admin := kadm.NewClient(reader)
	offsets, err := admin.ListOffsetsAfterMilli(ctx, 4500, fakeTopic)
	if o, _ := offsets.Lookup(fakeTopic, 0); err != nil || o.Offset != 4 || o.Timestamp != 5000 {
		t.Errorf("first after 4500: %+v, %v", o, err)
	}
	if o, err := admin.ListEndOffsets(ctx, fakeTopic); err != nil || o[fakeTopic][0].Offset != int64(len(want)) {
		t.Errorf("end: %+v, %v", o, err)
	}
}
