package kafka

import (
	"bytes"
	"reflect"
	"testing"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

// drawFetch draws a request and a matching reply.
func drawFetch(t *rapid.T) (*kmsg.FetchRequest, *event.FetchReply) {
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = int8(rapid.IntRange(0, 1).Draw(t, "isolation"))
	reply := &event.FetchReply{
		Code: event.Code(rapid.SampledFrom([]int16{0, 0, 70}).Draw(t, "code")), Leaders: drawLeaders(t),
	}
	for i := range rapid.IntRange(0, 3).Draw(t, "topics") {
		topic := kmsg.NewFetchRequestTopic()
		topic.Topic = rapid.StringMatching("[a-z]{0,200}").Draw(t, "name")
		topic.TopicID = [16]byte{rapid.Byte().Draw(t, "id"), byte(i)}
		for range rapid.IntRange(1, 4).Draw(t, "partitions") {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition = rapid.Int32().Draw(t, "partition")
			topic.Partitions = append(topic.Partitions, p)
			reply.Partitions = append(reply.Partitions, drawPartitionReply(t))
		}
		req.Topics = append(req.Topics, topic)
	}
	return req, reply
}

func drawPartitionReply(t *rapid.T) event.FetchPartitionReply {
	r := event.FetchPartitionReply{
		Code: rapid.SampledFrom([]event.Code{
			event.CodeNone, event.CodeNone, event.CodeOffsetOutOfRange, event.CodeNotLeaderOrFollower,
			event.CodeFencedLeaderEpoch, event.CodeUnknownServer,
		}).Draw(t, "code"),
		HighWatermark: rapid.Int64().Draw(t, "hw"),
		LastStable:    rapid.Int64().Draw(t, "lso"),
		LogStart:      rapid.Int64().Draw(t, "start"),
		Leader: event.Leader{
			Node: event.NodeID(rapid.Int32Range(-1, 3).Draw(t, "leader")), Epoch: rapid.Int32().Draw(t, "epoch"),
		},
	}
	if rapid.Bool().Draw(t, "diverging") {
		r.Diverging, r.DivergingEpoch, r.DivergingEnd = true, rapid.Int32Min(0).Draw(t, "diverging epoch"),
			rapid.Int64Min(0).Draw(t, "diverging end")
	}
	r.HasPreferred, r.Preferred = rapid.Bool().Draw(t, "elsewhere"),
		event.NodeID(rapid.Int32Range(0, 3).Draw(t, "preferred"))
	for range rapid.IntRange(0, 3).Draw(t, "pieces") {
		r.Records = append(r.Records, bytes.Repeat([]byte{7}, rapid.IntRange(0, 300).Draw(t, "piece")))
	}
	return r
}

// fetchByKmsg builds the equivalent kmsg response.
func fetchByKmsg(version int16, req *kmsg.FetchRequest, reply *event.FetchReply) *kmsg.FetchResponse {
	resp := kmsg.NewPtrFetchResponse()
	resp.Version = version
	resp.ErrorCode = int16(reply.Code)
	for _, b := range since(version, endpointsVersion, reply.Leaders) {
		broker := kmsg.FetchResponseBroker{NodeID: int32(b.Node), Host: b.Host, Port: b.Port}
		if b.Rack != "" {
			broker.Rack = &b.Rack
		}
		resp.Brokers = append(resp.Brokers, broker)
	}
	results := reply.Partitions
	for _, t := range req.Topics {
		topic := kmsg.NewFetchResponseTopic()
		topic.Topic, topic.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			a, to := results[0], kmsg.NewFetchResponseTopicPartition()
			results = results[1:]
			to.Partition, to.ErrorCode = p.Partition, int16(a.Code)
			to.HighWatermark, to.LastStableOffset, to.LogStartOffset = a.HighWatermark, a.LastStable, a.LogStart
			to.RecordBatches = append([]byte{}, bytes.Join(a.Records, nil)...)
			if req.IsolationLevel == 1 {
				to.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{}
			}
			if a.Code.WrongLeader() && a.Leader.Node >= 0 {
				to.CurrentLeader.LeaderID, to.CurrentLeader.LeaderEpoch = int32(a.Leader.Node), a.Leader.Epoch
			}
			if a.HasPreferred {
				to.PreferredReadReplica = int32(a.Preferred)
			}
			if a.Diverging {
				to.DivergingEpoch.Epoch, to.DivergingEpoch.EndOffset = a.DivergingEpoch, a.DivergingEnd
			}
			topic.Partitions = append(topic.Partitions, to)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// X-3 for consumer Fetch responses.
func TestEncodeFetchMatchesKmsg(t *testing.T) {
	var e FetchEncoder
	for version := int16(4); version <= 18; version++ {
		rapid.Check(t, func(t *rapid.T) {
			req, reply := drawFetch(t)
			h := Header{Key: KeyFetch, Version: version, Correlation: 5, Flexible: version >= 12}
			want := Encode(h, fetchByKmsg(version, req, reply), 0)
			if got := bytes.Join(e.Encode(h, fetchOf(req), reply), nil); !bytes.Equal(got, want) {
				t.Fatalf("version %d:\ngot  %x\nwant %x", version, got, want)
			}
		})
	}
}

func TestFetchSplicesRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		req, reply := drawFetch(t)
		bufs := new(FetchEncoder).Encode(Header{Key: KeyFetch, Version: 16, Flexible: true}, fetchOf(req), reply)
		for _, p := range reply.Partitions {
			for _, piece := range p.Records {
				for len(bufs) > 0 && len(piece) > 0 && unsafe.SliceData(bufs[0]) != unsafe.SliceData(piece) {
					bufs = bufs[1:]
				}
				if len(bufs) == 0 {
					t.Fatal("records were copied")
				}
			}
		}
	})
}

// fetchOf converts a request that kmsg has decoded.
func fetchOf(req *kmsg.FetchRequest) *FetchRequest {
	r := &FetchRequest{Fetch: event.Fetch{
		ReplicaID: -1, MaxWaitMs: max(req.MaxWaitMillis, 0), MinBytes: max(req.MinBytes, 0),
		MaxBytes: max(req.MaxBytes, 0), Session: fetchSession(req.SessionID, req.SessionEpoch),
		ByID: req.Version >= 13, Rack: req.Rack, ReadCommitted: req.IsolationLevel == 1,
	}}
	_, r.Copying = Tag(&req.UnknownTags, TagCompaction)
	for _, topic := range req.Topics {
		for _, p := range topic.Partitions {
			r.Partitions = append(r.Partitions, event.FetchPartition{
				Name: topic.Topic, ID: topic.TopicID, Partition: p.Partition, CurrentEpoch: p.CurrentLeaderEpoch,
				LastFetchedEpoch: p.LastFetchedEpoch, Offset: p.FetchOffset, MaxBytes: max(p.PartitionMaxBytes, 0),
			})
		}
	}
	if r.Session.Step == event.SessionNext {
		for _, topic := range req.ForgottenTopics {
			r.Forgotten = append(r.Forgotten, event.FetchForgotten{
				Name: topic.Topic, ID: topic.TopicID, Partitions: append([]int32{}, topic.Partitions...),
			})
		}
	}
	return r
}

// one FetchRequest decodes every body, intact or damaged, like Check and kmsg.
func TestFetchDecodesAsKmsgDoes(t *testing.T) {
	var names Interner
	var reused FetchRequest
	for version := int16(4); version <= 18; version++ {
		h := Header{Key: KeyFetch, Version: version, Flexible: version >= 12}
		rapid.Check(t, func(t *rapid.T) {
			req := kmsg.NewPtrFetchRequest()
			fill(t, reflect.ValueOf(req).Elem())
			req.Version, req.IsolationLevel = version, int8(rapid.IntRange(0, 2).Draw(t, "isolation"))
			if rapid.Bool().Draw(t, "copying") {
				req.UnknownTags.Set(TagCompaction, nil)
			}
			body := req.AppendTo(nil)
			if rapid.Bool().Draw(t, "damaged") {
				body[rapid.IntRange(0, len(body)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
			}

			req = kmsg.NewPtrFetchRequest()
			req.Version = version
			wantErr := Check(h, body)
			if wantErr == nil {
				wantErr = req.ReadFrom(body)
			}
			err := reused.Decode(h, body, &names)
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("version %d: got error %v, want %v", version, err, wantErr)
			}
			got := reused
			got.Partitions = append([]event.FetchPartition(nil), got.Partitions...)
			if want := fetchOf(req); err == nil && !reflect.DeepEqual(&got, want) {
				t.Fatalf("version %d:\ngot  %+v\nwant %+v", version, &got, want)
			}
		})
	}
}

func BenchmarkEncodeFetch(b *testing.B) {
	req := kmsg.NewPtrFetchRequest()
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic = "orders"
	topic.Partitions = append(topic.Partitions, kmsg.NewFetchRequestTopicPartition())
	req.Topics = append(req.Topics, topic)
	reply := &event.FetchReply{Partitions: []event.FetchPartitionReply{{Records: [][]byte{make([]byte, 1<<20)}}}}
	h := Header{Key: KeyFetch, Version: 12, Flexible: true}
	e, decoded := new(FetchEncoder), fetchOf(req)
	b.ReportAllocs()
	for b.Loop() {
		e.Encode(h, decoded, reply)
	}
}
