package kafka

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
)

// The reference for the Produce decoder is the path that other APIs take: Check, then kmsg.

// produceByKmsg decodes body as Check and kmsg do.
func produceByKmsg(h Header, body []byte) (*kmsg.ProduceRequest, error) {
	if err := Check(h, body); err != nil {
		return nil, err
	}
	req := kmsg.NewPtrProduceRequest()
	req.Version = h.Version
	return req, req.ReadFrom(body)
}

// diffProduce describes how got differs from want, or returns "".
func diffProduce(got *ProduceRequest, want *kmsg.ProduceRequest) string {
	if got.Acks != want.Acks || got.TimeoutMs != max(want.TimeoutMillis, 0) || len(got.Topics) != len(want.Topics) {
		return fmt.Sprintf("acks %d, timeout %d, %d topics", got.Acks, got.TimeoutMs, len(got.Topics))
	}
	var partitions []event.ProducePartition
	for i, topic := range want.Topics {
		if t := got.Topics[i]; t != (ProduceTopic{topic.Topic, topic.TopicID, len(topic.Partitions)}) {
			return fmt.Sprintf("topic %d is %+v", i, t)
		}
		for _, p := range topic.Partitions {
			partitions = append(partitions, event.ProducePartition{
				Name: topic.Topic, ID: topic.TopicID, Partition: p.Partition, Batch: p.Records,
			})
		}
	}
	if len(partitions) != len(got.Partitions) || len(partitions) > 0 && !reflect.DeepEqual(partitions, got.Partitions) {
		return fmt.Sprintf("partitions %+v, want %+v", got.Partitions, partitions)
	}
	return ""
}

// compareProduce checks that both decoders return the same request or the same error.
func compareProduce(t interface{ Fatalf(string, ...any) }, h Header, body []byte, names *Interner) {
	want, wantErr := produceByKmsg(h, body)
	got := new(ProduceRequest)
	switch err := got.Decode(h, body, names); {
	case (err == nil) != (wantErr == nil) || err != nil && err.Error() != wantErr.Error():
		t.Fatalf("v%d %x: %v, want %v", h.Version, body, err, wantErr)
	case err == nil:
		if diff := diffProduce(got, want); diff != "" {
			t.Fatalf("v%d %x: %s", h.Version, body, diff)
		}
	}
}

// eachProduce runs f for every version of Produce.
func eachProduce(f func(h Header)) {
	api, _ := Lookup(KeyProduce)
	for v := api.Served; v <= api.Max; v++ {
		f(Header{Key: KeyProduce, Version: v, Correlation: 7, Flexible: api.IsFlexible(v)})
	}
}

// drawTags draws unknown tagged fields.
func drawTags(t *rapid.T, tags *kmsg.Tags) {
	for range rapid.SampledFrom([]int{0, 0, 0, 1, 2, 9}).Draw(t, "tags") {
		tags.Set(rapid.Uint32().Draw(t, "tag"), rapid.SliceOfN(rapid.Byte(), 0, 9).Draw(t, "value"))
	}
}

// drawProduce draws the body of a request.
func drawProduce(t *rapid.T, version int16) []byte {
	req := kmsg.NewPtrProduceRequest()
	fill(t, reflect.ValueOf(req).Elem())
	req.Version = version
	req.TimeoutMillis = rapid.Int32().Draw(t, "timeout")
	if rapid.Bool().Draw(t, "one") {
		req.Topics = make([]kmsg.ProduceRequestTopic, 1)
		req.Topics[0].Partitions = make([]kmsg.ProduceRequestTopicPartition, 1)
		fill(t, reflect.ValueOf(&req.Topics[0]).Elem())
	}
	drawTags(t, &req.UnknownTags)
	for i := range req.Topics {
		drawTags(t, &req.Topics[i].UnknownTags)
		for j := range req.Topics[i].Partitions {
			p := &req.Topics[i].Partitions[j]
			drawTags(t, &p.UnknownTags)
			if rapid.IntRange(0, 3).Draw(t, "records") == 0 {
				p.Records = nil
			}
		}
	}
	return req.AppendTo(nil)
}

func TestProduceDecodesAsKmsgDoes(t *testing.T) {
	var names Interner
	eachProduce(func(h Header) {
		rapid.Check(t, func(t *rapid.T) {
			body := drawProduce(t, h.Version)
			compareProduce(t, h, body, &names)
			if got := new(ProduceRequest); got.Decode(h, body, &names) != nil {
				t.Fatalf("v%d: valid request rejected", h.Version)
			}
			compareProduce(t, h, append(body, 1, 2, 3), &names)
		})
	})
}

func TestProduceRejectsAsKmsgDoes(t *testing.T) {
	var names Interner
	eachProduce(func(h Header) {
		rapid.Check(t, func(t *rapid.T) {
			body := drawProduce(t, h.Version)
			compareProduce(t, h, body[:rapid.IntRange(0, len(body)).Draw(t, "cut")], &names)
			for range rapid.IntRange(1, 3).Draw(t, "changes") {
				at := rapid.IntRange(0, len(body)-1).Draw(t, "at")
				body[at] = rapid.OneOf(rapid.SampledFrom([]byte{0, 1, 2, 0x7f, 0x80, 0xfe, 0xff}), rapid.Byte()).Draw(t,
					"byte")
			}
			compareProduce(t, h, body, &names)
		})
	})
}

// Extreme counts and lengths are written at every position of a request.
func TestProduceInvalidLengths(t *testing.T) {
	var names Interner
	badLengths := [][]byte{
		{0x7f, 0xff, 0xff, 0xff}, {0x80, 0, 0, 0}, {0xff, 0xff, 0xff, 0xff}, {0xff, 0xff, 0xff, 0xfe},
		{0x00, 0x10, 0, 0},
		{0x7f, 0xff}, {0x80, 0x00}, {0xff, 0xff}, {0xff, 0xff, 0xff, 0xff, 0x0f}, {0xff, 0xff, 0xff, 0xff, 0x1f},
		{0x80, 0x80, 0x80, 0x80, 0x80, 0}, {0xff, 0x7f}, {2, 5, 0, 4, 0}, {2, 5, 0, 5, 0}, {0}, {1}, {3},
	}
	eachProduce(func(h Header) {
		req := kmsg.NewPtrProduceRequest()
		req.Version = h.Version
		for i := range 2 {
			topic := kmsg.NewProduceRequestTopic()
			topic.Topic, topic.TopicID = "orders", [16]byte{1, byte(i)}
			for j := range 2 {
				p := kmsg.NewProduceRequestTopicPartition()
				p.Partition, p.Records = int32(j), []byte("not a batch")
				topic.Partitions = append(topic.Partitions, p)
			}
			req.Topics = append(req.Topics, topic)
		}
		valid := req.AppendTo(nil)
		for at := range valid {
			for _, bad := range badLengths {
				body := bytes.Clone(valid)
				copy(body[at:], bad)
				compareProduce(t, h, body, &names)
			}
		}
	})
}

// The Produce decoder enforces the same memory and element limits as Check.
func TestProduceBudgets(t *testing.T) {
	testsize.Require(t, testsize.CI, "decodes requests of the largest size")
	var names Interner
	eachProduce(func(h Header) {
		many := func(topics, partitions, tags int) []byte {
			req := kmsg.NewPtrProduceRequest()
			req.Version = h.Version
			req.Topics = make([]kmsg.ProduceRequestTopic, topics)
			for i := range req.Topics {
				req.Topics[i].Partitions = make([]kmsg.ProduceRequestTopicPartition, partitions)
				for j := range req.Topics[i].Partitions {
					for tag := range tags {
						req.Topics[i].Partitions[j].UnknownTags.Set(uint32(tag), nil)
					}
				}
			}
			return req.AppendTo(nil)
		}
		for _, body := range [][]byte{
			many(3000, 0, 0), many(3000, 1, 0), many(1, 3000, 0), many(3000, 3, 1), many(2, 3000, 9),
			many(1, MaxElements+1, 0),
		} {
			compareProduce(t, h, body, &names)
		}
	})
}

// produceResponseByKmsg encodes the response with kmsg.
func produceResponseByKmsg(h Header, req *ProduceRequest, reply *event.ProduceReply, faults []InvalidRecord) []byte {
	text := func(s string) *string {
		if s == "" {
			return nil
		}
		return &s
	}
	resp := kmsg.NewPtrProduceResponse()
	resp.Version = h.Version
	for _, b := range since(h.Version, hintVersion, reply.Leaders) {
		resp.Brokers = append(resp.Brokers, kmsg.ProduceResponseBroker{
			NodeID: int32(b.Node), Host: b.Host, Port: b.Port, Rack: text(b.Rack),
		})
	}
	item := 0
	for _, from := range req.Topics {
		topic := kmsg.NewProduceResponseTopic()
		topic.Topic, topic.TopicID = from.Name, from.ID
		for range from.Partitions {
			p, r := kmsg.NewProduceResponseTopicPartition(), &reply.Partitions[item]
			p.Partition, p.ErrorCode, p.LogStartOffset = req.Partitions[item].Partition, int16(r.Code), r.LogStart
			p.BaseOffset, p.LogAppendTime = r.BaseOffset, r.LogAppendTime
			if r.Code != event.CodeNone {
				p.BaseOffset, p.LogAppendTime, p.ErrorMessage = -1, -1, text(r.Reason)
				if h.Version >= 10 && r.Code.WrongLeader() && r.Leader.Node >= 0 {
					p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = int32(r.Leader.Node), r.Leader.Epoch
				}
			}
			for _, f := range faults {
				if f.Item == item {
					e := kmsg.NewProduceResponseTopicPartitionErrorRecord()
					e.RelativeOffset, e.ErrorMessage = f.Record, text(f.Reason)
					p.ErrorRecords = append(p.ErrorRecords, e)
				}
			}
			topic.Partitions = append(topic.Partitions, p)
			item++
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return Encode(h, resp, 64)
}

// since returns list, or nil before version first. kmsg would write these tags in any flexible version.
func since[T any](version, first int16, list []T) []T {
	if version < first {
		return nil
	}
	return list
}

// drawLeaders draws leader endpoints.
func drawLeaders(t *rapid.T) (brokers []event.Broker) {
	for range rapid.IntRange(0, 3).Draw(t, "leaders") {
		brokers = append(brokers, event.Broker{
			Node: event.NodeID(rapid.Int32Range(0, 9).Draw(t, "node")),
			Host: rapid.StringMatching("[a-z]{0,200}").Draw(t, "host"),
			Port: rapid.Int32().Draw(t, "port"), Rack: rapid.StringMatching("[a-z]{0,200}").Draw(t, "rack"),
		})
	}
	return brokers
}

func drawProduceResponse(t *rapid.T) (req *ProduceRequest, reply *event.ProduceReply, faults []InvalidRecord) {
	req, reply = new(ProduceRequest), &event.ProduceReply{Leaders: drawLeaders(t)}
	for range rapid.IntRange(0, 3).Draw(t, "topics") {
		topic := ProduceTopic{
			Name: rapid.StringMatching("[a-z]{0,200}").Draw(t, "name"), ID: event.UUID{rapid.Byte().Draw(t, "id")},
			Partitions: rapid.IntRange(0, 4).Draw(t, "partitions"),
		}
		for range topic.Partitions {
			for range rapid.IntRange(0, 2).Draw(t, "faults") {
				faults = append(faults, InvalidRecord{
					len(reply.Partitions), rapid.Int32().Draw(t, "record"),
					rapid.StringMatching("[a-z]{0,200}").Draw(t, "reason"),
				})
			}
			req.Partitions = append(req.Partitions, event.ProducePartition{
				Partition: rapid.Int32().Draw(t, "partition"),
			})
			reply.Partitions = append(reply.Partitions, event.ProducePartitionReply{
				Code: rapid.SampledFrom([]event.Code{
					event.CodeNone, event.CodeNone, event.CodeInvalidRecord, event.CodeNotLeaderOrFollower,
					event.CodeFencedLeaderEpoch, event.CodeUnknownServer,
				}).Draw(t, "code"),
				BaseOffset: rapid.Int64().Draw(t, "base"), LogAppendTime: rapid.Int64().Draw(t, "time"),
				LogStart: rapid.Int64().Draw(t, "start"), Reason: rapid.StringN(0, 9, 300).Draw(t, "reason"),
				Leader: event.Leader{
					Node:  event.NodeID(rapid.Int32Range(-1, 3).Draw(t, "leader")),
					Epoch: rapid.Int32().Draw(t, "epoch"),
				},
			})
		}
		req.Topics = append(req.Topics, topic)
	}
	return req, reply, faults
}

// X-3 for Produce responses.
func TestProduceResponseMatchesKmsg(t *testing.T) {
	eachProduce(func(h Header) {
		rapid.Check(t, func(t *rapid.T) {
			req, reply, faults := drawProduceResponse(t)
			want := produceResponseByKmsg(h, req, reply, faults)
			size := ProduceResponseSize(req, reply, faults)
			before := []byte("before")
			got := AppendProduceResponse(append(make([]byte, 0, len(before)+size), before...), h, req, reply, faults)
			if !bytes.Equal(got, append(before, want...)) {
				t.Fatalf("v%d:\n%x\n%x", h.Version, got[len(before):], want)
			}
			if cap(got) != len(before)+size {
				t.Fatalf("v%d: got %d bytes, want at most %d", h.Version, len(got)-len(before), size)
			}
			resp := kmsg.NewPtrProduceResponse()
			resp.Version = h.Version
			skip := 8
			if h.Flexible {
				skip++
			}
			if err := resp.ReadFrom(want[skip:]); err != nil || int(binary.BigEndian.Uint32(want)) != len(want)-4 {
				t.Fatalf("v%d: %v", h.Version, err)
			}
		})
	})
}

// Decoding and answering a single-partition request does not allocate once its topic name is interned.
func TestOneProduceDoesNotAllocate(t *testing.T) {
	var names Interner
	eachProduce(func(h Header) {
		req := kmsg.NewPtrProduceRequest()
		req.Version = h.Version
		topic := kmsg.NewProduceRequestTopic()
		topic.Topic, topic.TopicID = "orders", [16]byte{1}
		topic.Partitions = append(topic.Partitions, kmsg.NewProduceRequestTopicPartition())
		req.Topics = append(req.Topics, topic)
		body := req.AppendTo(nil)
		call, buf := new(ProduceRequest), make([]byte, 0, 1024)
		reply := &event.ProduceReply{Partitions: make([]event.ProducePartitionReply, 1)}
		if n := testing.AllocsPerRun(100, func() {
			if err := call.Decode(h, body, &names); err != nil {
				t.Fatal(err)
			}
			AppendProduceResponse(buf, h, call, reply, nil)
		}); n > 0 {
			t.Errorf("v%d: got %v allocations, want 0", h.Version, n)
		}
	})
}

// interning does not depend on earlier names, and does not alias its input.
func TestInterner(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var names Interner
		for range rapid.IntRange(1, 200).Draw(t, "names") {
			b := []byte(rapid.StringN(0, 2, 2*maxTopicName).Draw(t, "name"))
			if rapid.IntRange(0, 9).Draw(t, "long") == 0 {
				b = bytes.Repeat([]byte("x"), maxTopicName+rapid.IntRange(0, 1).Draw(t, "more"))
			}
			want := string(b)
			got := names.Intern(b)
			clear(b)
			if got != want {
				t.Fatalf("%q, want %q", got, want)
			}
		}
	})
}
