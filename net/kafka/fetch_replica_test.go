package kafka

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

// These tests use kmsg as the reference encoder and decoder.

var replicaHeader = Header{Key: KeyFetch, Version: 18, Correlation: 77, Flexible: true}

// drawTP draws from a small set, so that topics repeat both consecutively and with gaps.
func drawTP(t *rapid.T) event.TP {
	return event.TP{
		Topic:     event.UUID{byte(rapid.IntRange(1, 3).Draw(t, "topic"))},
		Partition: rapid.Int32Range(0, 9).Draw(t, "partition"),
	}
}

func drawReplicaFetch(t *rapid.T) *event.ReplicaFetch {
	b := &event.ReplicaFetch{
		Node: event.NodeID(rapid.Int32Range(0, 9).Draw(t, "node")), BrokerEpoch: rapid.Int64().Draw(t, "broker epoch"),
		From: rapid.Byte().Draw(t, "from"), To: rapid.Byte().Draw(t, "to"), CatchUp: rapid.Bool().Draw(t, "bulk"),
		Session:  rapid.Int32Range(1, math.MaxInt32).Draw(t, "session"),
		Epoch:    rapid.Int32Range(0, math.MaxInt32).Draw(t, "session epoch"),
		MaxWait:  event.Time(rapid.IntRange(0, 500).Draw(t, "wait")) * event.Millisecond,
		MaxBytes: rapid.Int32Range(0, math.MaxInt32).Draw(t, "bytes"),

		LazyWatermarks: rapid.Bool().Draw(t, "lazy"),
		Depth:          rapid.Byte().Draw(t, "depth"),
		RoundTrip:      drawMicroseconds(t),
		Transit:        drawMicroseconds(t),
	}
	seen := map[event.TP]bool{}
	for range rapid.IntRange(0, 12).Draw(t, "partitions") {
		s := event.ReplicaState{
			TP: drawTP(t), LeaderEpoch: rapid.Int32().Draw(t, "epoch"), Offset: rapid.Int64().Draw(t, "offset"),
			LastEpoch: rapid.Int32().Draw(t, "last epoch"), LogStart: rapid.Int64().Draw(t, "start"),
			HighWatermark: rapid.SampledFrom([]int64{-1, 0, 7, math.MaxInt64}).Draw(t, "high watermark"),
		}
		s.Stream = rapid.Int32().Draw(t, "stream")
		s.Space = event.Space(rapid.IntRange(0, 2).Draw(t, "space"))
		s.Flushed = s.Offset
		if rapid.Bool().Draw(t, "behind") {
			s.Flushed = rapid.Int64Range(math.MinInt64, s.Offset).Draw(t, "flushed")
		}
		if !seen[s.TP] {
			b.Partitions = append(b.Partitions, s)
		}
		seen[s.TP] = true
	}
	for range rapid.IntRange(0, 3).Draw(t, "ranges") {
		b.Ranges = append(b.Ranges, event.RangeChecksum{
			TP: drawTP(t), From: rapid.Int64().Draw(t, "from"), To: rapid.Int64().Draw(t, "to"),
			Checksum: rapid.Uint64().Draw(t, "sum"),
		})
	}
	return b
}

func drawMicroseconds(t *rapid.T) event.Time {
	return event.Time(rapid.Int32Min(0).Draw(t, "microseconds")) * event.Microsecond
}

func appendMicroseconds(p []byte, d event.Time) []byte {
	return binary.BigEndian.AppendUint32(p, uint32(d/event.Microsecond))
}

func streamTag(tags *kmsg.Tags, stream int32) {
	if stream != 0 {
		tags.Set(tagStream, binary.BigEndian.AppendUint32(nil, uint32(stream)))
	}
}

func int64Tag(tags *kmsg.Tags, number uint32, n int64) {
	e := encoder{}
	e.int64(n)
	tags.Set(number, e.buf)
}

// fetchOfKmsg converts b to a kmsg request.
func fetchOfKmsg(b *event.ReplicaFetch) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = replicaHeader.Version
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(b.MaxWait/event.Millisecond), 1, b.MaxBytes
	req.ReplicaState.ID, req.ReplicaState.Epoch = int32(b.Node), b.BrokerEpoch
	req.SessionID, req.SessionEpoch = b.Session, b.Epoch
	req.UnknownTags.Set(tagFetcher, []byte{b.From, b.To})
	if flags := map[[2]bool]byte{{true, false}: 1, {false, true}: 2, {true, true}: 3}; b.CatchUp || b.LazyWatermarks {
		req.UnknownTags.Set(tagFetcher, []byte{b.From, b.To, flags[[2]bool{b.CatchUp, b.LazyWatermarks}]})
	}
	if b.Depth != 0 || b.RoundTrip != 0 || b.Transit != 0 {
		value := appendMicroseconds([]byte{b.Depth}, b.RoundTrip)
		req.UnknownTags.Set(tagPipeline, appendMicroseconds(value, b.Transit))
	}
	if len(b.Ranges) > 0 {
		e := encoder{}
		for _, x := range b.Ranges {
			e.buf = append(e.buf, x.TP.Topic[:]...)
			e.int32(x.TP.Partition)
			e.int64(x.From)
			e.int64(x.To)
			e.int64(int64(x.Checksum))
		}
		req.UnknownTags.Set(tagRanges, e.buf)
	}
	for i := range b.Partitions {
		s := &b.Partitions[i]
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.CurrentLeaderEpoch, part.FetchOffset, part.LastFetchedEpoch = s.TP.Partition,
			s.LeaderEpoch, s.Offset, s.LastEpoch
		part.LogStartOffset, part.PartitionMaxBytes, part.HighWatermark = s.LogStart, b.MaxBytes, s.HighWatermark
		if s.Flushed != s.Offset {
			int64Tag(&part.UnknownTags, tagFlushed, s.Flushed)
		}
		streamTag(&part.UnknownTags, s.Stream)
		if s.Space != event.SpaceAmple {
			part.UnknownTags.Set(tagSpace, []byte{byte(s.Space)})
		}
		n := len(req.Topics)
		if n == 0 || req.Topics[n-1].TopicID != s.TP.Topic {
			topic := kmsg.NewFetchRequestTopic()
			topic.TopicID = s.TP.Topic
			req.Topics = append(req.Topics, topic)
			n++
		}
		req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, part)
	}
	return req
}

// X-3 for replica fetch requests. They must also pass Check and round-trip, and fail to decode if truncated.
func TestReplicaFetch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := drawReplicaFetch(t)
		frame := EncodeReplicaFetch(replicaHeader, want)
		if byKmsg := EncodeRequest(replicaHeader, fetchOfKmsg(want)); !bytes.Equal(frame, byKmsg) {
			t.Fatalf("encode %+v:\ngot  %x\nwant %x", want, frame, byKmsg)
		}
		_, body, err := BrokerAPIs().ReadHeader(frame[4:])
		if err != nil || Check(replicaHeader, body) != nil {
			t.Fatalf("%x: %v, %v", frame, err, Check(replicaHeader, body))
		}
		got := new(event.ReplicaFetch)
		if err := DecodeReplicaFetch(replicaHeader, body, got); err != nil {
			t.Fatal(err)
		}
		if len(got.Partitions) == 0 {
			got.Partitions = nil
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("encoded %+v, decoded %+v", want, got)
		}
		if cut := rapid.IntRange(0, len(body)-1).Draw(t, "cut"); DecodeReplicaFetch(replicaHeader, body[:cut],
			new(event.ReplicaFetch)) == nil {
			t.Fatalf("accepted a body truncated to %d of %d bytes", cut, len(body))
		}
	})
}

// A mutated request is either rejected or decoded as kmsg decodes it.
func TestReplicaFetch_MutatedMatchesKmsg(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		body := fetchOfKmsg(drawReplicaFetch(t)).AppendTo(nil)
		flip(t, body)
		got, req := new(event.ReplicaFetch), kmsg.NewPtrFetchRequest()
		req.Version = replicaHeader.Version
		if DecodeReplicaFetch(replicaHeader, body, got) != nil || Check(replicaHeader, body) != nil ||
			req.ReadFrom(body) != nil {
			return
		}
		if req.ReplicaState.ID != int32(got.Node) || req.ReplicaState.Epoch != got.BrokerEpoch ||
			max(req.MaxBytes, 0) != got.MaxBytes {
			t.Fatalf("decode %x: got %+v, want %+v", body, got, req)
		}
		if a, b := statesOfKmsg(req), statesOfKmsg(fetchOfKmsg(got)); !reflect.DeepEqual(a, b) {
			t.Fatalf("decode %x:\ngot  %+v\nwant %+v", body, b, a)
		}
	})
}

// flip changes some bytes.
func flip(t *rapid.T, body []byte) {
	for range rapid.IntRange(1, 3).Draw(t, "flips") {
		body[rapid.IntRange(0, len(body)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
	}
}

// statesOfKmsg returns the partitions of req, clearing the fields that are not compared.
func statesOfKmsg(req *kmsg.FetchRequest) (list []kmsg.FetchRequestTopicPartition) {
	for i := range req.Topics {
		for _, part := range req.Topics[i].Partitions {
			part.UnknownTags, part.ReplicaDirectoryID, part.PartitionMaxBytes = kmsg.Tags{}, [16]byte{}, 0
			list = append(list, part)
		}
	}
	return list
}

func TestReplicaFetch_RejectsInvalid(t *testing.T) {
	base := &event.ReplicaFetch{
		Session: 1, Partitions: []event.ReplicaState{{TP: event.TP{Topic: event.UUID{1}}, Offset: 5, Flushed: 5}},
	}
	for name, test := range map[string]struct {
		change func(*kmsg.FetchRequest)
		want   error
	}{
		"valid":                 {func(*kmsg.FetchRequest) {}, nil},
		"no session":            {func(r *kmsg.FetchRequest) { r.SessionID, r.SessionEpoch = 0, -1 }, errSession},
		"unassigned session ID": {func(r *kmsg.FetchRequest) { r.SessionID, r.SessionEpoch = 0, 0 }, errSession},
		"final session epoch":   {func(r *kmsg.FetchRequest) { r.SessionEpoch = -1 }, errSession},
		"forgotten topics": {func(r *kmsg.FetchRequest) {
			r.ForgottenTopics = make([]kmsg.FetchRequestForgottenTopic, 1)
		}, errSession},
		"a consumer": {func(r *kmsg.FetchRequest) {
			r.ReplicaState = kmsg.NewFetchRequestReplicaState()
		}, errNoShard},
		"no shard": {func(r *kmsg.FetchRequest) { r.UnknownTags = kmsg.Tags{} }, errNoShard},
		"invalid catch-up flag": {func(r *kmsg.FetchRequest) {
			r.UnknownTags.Set(tagFetcher, []byte{1, 2, 0})
		}, errNoShard},
		"truncated range": {func(r *kmsg.FetchRequest) {
			r.UnknownTags.Set(tagRanges, make([]byte, rangeSize+1))
		}, errRanges},
		"truncated shard pair": {func(r *kmsg.FetchRequest) { r.UnknownTags.Set(tagFetcher, []byte{1}) }, errNoShard},
		"flushed offset above log end": {func(r *kmsg.FetchRequest) {
			int64Tag(&r.Topics[0].Partitions[0].UnknownTags, tagFlushed, 6)
		}, errFlushed},
		"truncated flushed offset": {func(r *kmsg.FetchRequest) {
			r.Topics[0].Partitions[0].UnknownTags.Set(tagFlushed, []byte{6})
		}, errShort},
	} {
		req := fetchOfKmsg(base)
		test.change(req)
		if err := DecodeReplicaFetch(replicaHeader, req.AppendTo(nil), new(event.ReplicaFetch)); !errors.Is(err,
			test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

// drawReplicaFetchResponse draws a response. Its records are arbitrary bytes, since decoding does not validate them.
func drawReplicaFetchResponse(t *rapid.T) *event.ReplicaFetched {
	r := &event.ReplicaFetched{BrokerEpoch: rapid.Int64().Draw(t, "broker epoch")}
	r.Code = rapid.SampledFrom([]event.Code{event.CodeNone, event.CodeFetchSessionIDNotFound}).Draw(t, "top-level code")
	r.Waited = drawMicroseconds(t)
	for range rapid.IntRange(0, 12).Draw(t, "partitions") {
		a := event.ReplicaResponse{
			TP: drawTP(t), Code: event.Code(rapid.Int16().Draw(t, "code")),
			LeaderEpoch: rapid.Int32Range(-1, 3).Draw(t, "epoch"),
			Offset:      rapid.Int64().Draw(t, "offset"), LastEpoch: rapid.Int32().Draw(t, "last epoch"),
			LogStart: rapid.Int64().Draw(t, "start"), HighWatermark: rapid.Int64().Draw(t, "high watermark"),
		}
		a.Diverging = rapid.Bool().Draw(t, "diverging")
		if a.Diverging {
			a.DivergingEpoch, a.DivergingEnd = rapid.Int32Range(-1, 3).Draw(t, "diverging epoch"),
				rapid.Int64Range(0, math.MaxInt64).Draw(t, "end")
		}
		a.Records = rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 0, 200), 0, 3).Draw(t, "records")
		if rapid.Bool().Draw(t, "known") {
			a.Producers = rapid.SliceOfN(rapid.Byte(), 1, 300).Draw(t, "producers")
		}
		a.Stream = rapid.Int32().Draw(t, "stream")
		a.Behind = rapid.Bool().Draw(t, "behind")
		a.Complete = rapid.Bool().Draw(t, "complete")
		a.HasStartEpoch = rapid.Bool().Draw(t, "has start epoch")
		if a.HasStartEpoch {
			a.StartEpoch = rapid.Int32Range(0, 3).Draw(t, "start epoch")
		}
		r.Partitions = append(r.Partitions, a)
	}
	return r
}

// responseOfKmsg converts r to a kmsg response.
func responseOfKmsg(r *event.ReplicaFetched) *kmsg.FetchResponse {
	resp := kmsg.NewPtrFetchResponse()
	resp.Version, resp.ErrorCode = replicaHeader.Version, int16(r.Code)
	int64Tag(&resp.UnknownTags, tagBrokerEpoch, r.BrokerEpoch)
	if r.Waited != 0 {
		resp.UnknownTags.Set(tagWaited, appendMicroseconds(nil, r.Waited))
	}
	for i := range r.Partitions {
		a := &r.Partitions[i]
		part := kmsg.NewFetchResponseTopicPartition()
		part.Partition, part.ErrorCode, part.HighWatermark, part.LogStartOffset = a.TP.Partition, int16(a.Code),
			a.HighWatermark, a.LogStart
		part.CurrentLeader.LeaderEpoch, part.RecordBatches = a.LeaderEpoch,
			append([]byte{}, bytes.Join(a.Records, nil)...)
		if a.Diverging {
			part.DivergingEpoch.Epoch, part.DivergingEpoch.EndOffset = a.DivergingEpoch, a.DivergingEnd
		}
		e := encoder{}
		e.int64(a.Offset)
		e.int32(a.LastEpoch)
		part.UnknownTags.Set(tagFetchPosition, e.buf)
		if a.Producers != nil {
			part.UnknownTags.Set(tagProducers, a.Producers)
		}
		if a.HasStartEpoch {
			epoch := encoder{}
			epoch.int32(a.StartEpoch)
			part.UnknownTags.Set(tagStartEpoch, epoch.buf)
		}
		streamTag(&part.UnknownTags, a.Stream)
		if a.Behind {
			part.UnknownTags.Set(tagBehind, []byte{})
		}
		if a.Complete {
			part.UnknownTags.Set(tagComplete, []byte{})
		}
		n := len(resp.Topics)
		if n == 0 || resp.Topics[n-1].TopicID != a.TP.Topic {
			topic := kmsg.NewFetchResponseTopic()
			topic.TopicID = a.TP.Topic
			resp.Topics = append(resp.Topics, topic)
			n++
		}
		resp.Topics[n-1].Partitions = append(resp.Topics[n-1].Partitions, part)
	}
	return resp
}

// joinRecords concatenates each partition's records, which is how the decoder returns them.
func joinRecords(r *event.ReplicaFetched) *event.ReplicaFetched {
	for i := range r.Partitions {
		a := &r.Partitions[i]
		all := bytes.Join(a.Records, nil)
		a.Records = nil
		if len(all) > 0 {
			a.Records = [][]byte{all}
		}
	}
	if len(r.Partitions) == 0 {
		r.Partitions = nil
	}
	return r
}

// X-3 for replica fetch responses. They must also round-trip, and encoding must not copy records.
func TestReplicaFetchResponse(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := drawReplicaFetchResponse(t)
		bufs := EncodeReplicaFetchResponse(replicaHeader, want)
		frame := bytes.Join(bufs, nil)
		if byKmsg := Encode(replicaHeader, responseOfKmsg(want), 0); !bytes.Equal(frame, byKmsg) {
			t.Fatalf("encode %+v:\ngot  %x\nwant %x", want, frame, byKmsg)
		}
		for i := range want.Partitions {
			for _, piece := range want.Partitions[i].Records {
				if len(piece) > 0 && !containsAlias(bufs, piece) {
					t.Fatal("records were copied")
				}
			}
		}
		body, err := ReadResponse(replicaHeader, frame[4:])
		if err != nil || CheckResponse(replicaHeader, body) != nil {
			t.Fatalf("%x: %v, %v", frame, err, CheckResponse(replicaHeader, body))
		}
		got, err := DecodeReplicaFetchResponse(replicaHeader, body)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := joinRecords(got), joinRecords(want); !reflect.DeepEqual(got, want) {
			t.Fatalf("encoded %+v, decoded %+v", want, got)
		}
		if cut := rapid.IntRange(0, len(body)-1).Draw(t, "cut"); !rejectsResponse(body[:cut]) {
			t.Fatalf("accepted a body truncated to %d of %d bytes", cut, len(body))
		}
	})
}

// containsAlias reports whether one of bufs is the same memory as piece.
func containsAlias(bufs [][]byte, piece []byte) bool {
	for _, b := range bufs {
		if len(b) == len(piece) && &b[0] == &piece[0] {
			return true
		}
	}
	return false
}

func rejectsResponse(body []byte) bool {
	_, err := DecodeReplicaFetchResponse(replicaHeader, body)
	return err != nil
}

// A mutated response is either rejected or decoded as kmsg decodes it.
func TestReplicaFetchResponse_MutatedMatchesKmsg(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		body := responseOfKmsg(drawReplicaFetchResponse(t)).AppendTo(nil)
		flip(t, body)
		got, err := DecodeReplicaFetchResponse(replicaHeader, body)
		resp := kmsg.NewPtrFetchResponse()
		resp.Version = replicaHeader.Version
		if err != nil || CheckResponse(replicaHeader, body) != nil || resp.ReadFrom(body) != nil {
			return
		}
		if a, b := partitionsOfKmsg(resp), partitionsOfKmsg(responseOfKmsg(got)); !reflect.DeepEqual(a, b) {
			t.Fatalf("decode %x:\ngot  %+v\nwant %+v", body, b, a)
		}
	})
}

// partitionsOfKmsg returns the partitions of resp, with only the fields that followers read.
func partitionsOfKmsg(resp *kmsg.FetchResponse) (list []kmsg.FetchResponseTopicPartition) {
	for i := range resp.Topics {
		for _, from := range resp.Topics[i].Partitions {
			part := kmsg.NewFetchResponseTopicPartition()
			part.Partition, part.ErrorCode, part.HighWatermark, part.LogStartOffset = from.Partition, from.ErrorCode,
				from.HighWatermark, from.LogStartOffset
			part.CurrentLeader.LeaderEpoch, part.RecordBatches = from.CurrentLeader.LeaderEpoch,
				append([]byte{}, from.RecordBatches...)
			if d := &from.DivergingEpoch; d.EndOffset >= 0 {
				part.DivergingEpoch.Epoch, part.DivergingEpoch.EndOffset = d.Epoch, d.EndOffset
			}
			list = append(list, part)
		}
	}
	return list
}

func TestReplicaFetchResponse_RejectsInvalid(t *testing.T) {
	base := &event.ReplicaFetched{
		Partitions: []event.ReplicaResponse{{TP: event.TP{Topic: event.UUID{1}}}, {TP: event.TP{Topic: event.UUID{2}}}},
	}
	for name, test := range map[string]struct {
		change func(*kmsg.FetchResponse)
		want   error
	}{
		"valid":                    {func(*kmsg.FetchResponse) {}, nil},
		"no topics":                {func(r *kmsg.FetchResponse) { r.Topics = nil }, nil},
		"topic without partitions": {func(r *kmsg.FetchResponse) { r.Topics[0].Partitions = nil }, nil},
		"no broker epoch":          {func(r *kmsg.FetchResponse) { r.UnknownTags = kmsg.Tags{} }, errNoBrokerEpoch},
		"no fetch position": {func(r *kmsg.FetchResponse) {
			r.Topics[1].Partitions[0].UnknownTags = kmsg.Tags{}
		}, errNoFetchPosition},
		"truncated fetch position": {func(r *kmsg.FetchResponse) {
			r.Topics[1].Partitions[0].UnknownTags.Set(tagFetchPosition, make([]byte, 8))
		}, errShort},
		"transactions": {func(r *kmsg.FetchResponse) { abort(&r.Topics[0].Partitions[0]) }, errAborted},
	} {
		resp := responseOfKmsg(base)
		test.change(resp)
		if _, err := DecodeReplicaFetchResponse(replicaHeader, resp.AppendTo(nil)); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}

func abort(p *kmsg.FetchResponseTopicPartition) {
	p.AbortedTransactions = make([]kmsg.FetchResponseTopicPartitionAbortedTransaction, 1)
}

// An empty page tells the follower to ask for the producer state later, and no page that there is none.
func TestReplicaFetchResponse_DistinguishesEmptyPageFromNone(t *testing.T) {
	for _, page := range [][]byte{nil, {}} {
		frame := bytes.Join(EncodeReplicaFetchResponse(replicaHeader, &event.ReplicaFetched{
			Partitions: []event.ReplicaResponse{{Code: event.CodeOffsetOutOfRange, LogStart: 8, Producers: page}},
		}), nil)
		body, err := ReadResponse(replicaHeader, frame[4:])
		if err != nil {
			t.Fatal(err)
		}
		r, err := DecodeReplicaFetchResponse(replicaHeader, body)
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Partitions[0].Producers; (got == nil) != (page == nil) {
			t.Errorf("got the page %#v, want %#v", got, page)
		}
	}
}
