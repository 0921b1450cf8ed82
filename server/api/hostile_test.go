package api

import (
	"bytes"
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/klauspost/compress/gzip"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// Decoding may allocate memoryFloor bytes plus memoryPerByte for each byte of the frame.
const (
	memoryPerByte = 64
	memoryFloor   = 16 << 10
)

// allocatedBy returns the number of bytes that f allocates.
func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// validOutcome reports whether exactly one of the three outcomes is set.
func validOutcome(o Outcome) bool {
	n := 0
	for _, is := range []bool{o.Body != nil, o.Response != nil, o.Close} {
		if is {
			n++
		}
	}
	return n == 1 && (o.Pending != nil) == (o.Body != nil) && o.Close == (o.Reason != "")
}

// serve decodes a frame and encodes a random response to it.
func serve(t failer, a *API, frame []byte) Outcome {
	t.Helper()
	out := a.Decode(requestID, frame)
	if !validOutcome(out) {
		t.Fatalf("outcome %+v of %x", out, frame)
	}
	if out.Body != nil {
		a.Encode(out.Pending, newGenerator(uint64(len(frame))).reply(out.Body))
	}
	return out
}

func TestTruncatedRequests(t *testing.T) {
	a := New(Config{})
	eachVersion(func(row kafka.API, v int16) {
		frame := frameOf(example(row.Key, v))
		for n := range frame {
			if out := serve(t, a, frame[:n:n]); !out.Close {
				t.Fatalf("%s v%d: accepted a request truncated to %d of %d bytes: %+v", row.Name, v, n, len(frame), out)
			}
		}
		if out := serve(t, a, append(bytes.Clone(frame), 1, 2, 3)); out.Close {
			t.Fatalf("%s v%d: rejected trailing bytes: %s", row.Name, v, out.Reason)
		}
	})
}

// A corrupted request still yields a valid outcome.
func TestMutatedRequests(t *testing.T) {
	a := New(Config{})
	eachVersion(func(row kafka.API, v int16) {
		valid := frameOf(example(row.Key, v))
		rapid.Check(t, func(t *rapid.T) {
			frame := bytes.Clone(valid)
			for range rapid.IntRange(1, 3).Draw(t, "changes") {
				at := rapid.IntRange(4, len(frame)-1).Draw(t, "at")
				frame[at] = rapid.SampledFrom([]byte{0, 1, 2, 0x7f, 0x80, 0xfe, 0xff}).Draw(t, "byte")
			}
			serve(t, a, frame)
		})
	})
}

// Extreme counts and lengths at any position of any request do not cause large allocations.
func TestForgedCounts(t *testing.T) {
	testsize.Require(t, testsize.CI, "forges every count of every request")
	a := New(Config{})
	serve(t, a, frameOf(example(kafka.KeyProduce, 9)))
	forgeries := [][]byte{
		{0x7f, 0xff, 0xff, 0xff}, {0x80, 0, 0, 0}, {0xff, 0xff, 0xff, 0xfe}, {0x00, 0x10, 0, 0}, {0x7f, 0xff},
		{0x80, 0x00},
		{0xff, 0xff, 0xff, 0xff, 0x0f}, {0xff, 0xff, 0xff, 0xff, 0x07}, {0x80, 0x80, 0x80, 0x01}, {0xff, 0x7f},
	}
	eachVersion(func(row kafka.API, v int16) {
		valid := frameOf(example(row.Key, v))
		for at := 8; at < len(valid); at++ {
			took := allocatedBy(func() {
				for _, forged := range forgeries {
					frame := bytes.Clone(valid)
					copy(frame[at:], forged)
					a.Decode(requestID, frame)
				}
			})
			if allowed := memoryPerByte*uint64(len(valid)) + memoryFloor; took > uint64(len(forgeries))*allowed {
				t.Fatalf("%s v%d: allocated %d bytes for forged counts at byte %d of %d",
					row.Name, v, took, at, len(valid))
			}
		}
	})
}

// TestMemoryPerByte measures worst-case memory amplification by filling each array with minimal elements.
func TestMemoryPerByte(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills every array of every request version")
	race := debug.BuildSetting{Key: "-race", Value: "true"}
	if build, ok := debug.ReadBuildInfo(); ok && slices.Contains(build.Settings, race) {
		t.Skip("the race detector turns off optimizations, so the code allocates more than in the released binary")
	}
	a := New(Config{})
	worst, where := 0.0, ""
	eachVersion(func(row kafka.API, v int16) {
		for path := range arraysOf(reflect.TypeOf(example(row.Key, v)).Elem()) {
			req := example(row.Key, v)
			fillArray(reflect.ValueOf(req).Elem(), path, 20_000)
			frame := frameOf(req)
			if len(frame) < 10_000 {
				continue // the version has no such array
			}
			var out Outcome
			took := allocatedBy(func() { out = a.Decode(requestID, frame) })
			if out.Close && !strings.Contains(out.Reason, "too much memory") {
				t.Fatalf("%s v%d %s: %s", row.Name, v, path, out.Reason)
			}
			if per := float64(took) / float64(len(frame)); per > worst {
				worst, where = per, fmt.Sprintf("%s v%d %s", row.Name, v, path)
			}
		}
	})
	t.Logf("at most %.1f bytes of memory per byte of input (%s)", worst, where)
	if worst > memoryPerByte {
		t.Errorf("%.1f bytes of memory per byte of input: %s", worst, where)
	}
}

// arraysOf returns the paths of a request's arrays: "Topics", "Topics.Partitions", ...
func arraysOf(typ reflect.Type) map[string]bool {
	paths := map[string]bool{}
	for i := range typ.NumField() {
		f := typ.Field(i)
		if f.Type.Kind() != reflect.Slice || f.Type.Elem().Kind() == reflect.Uint8 {
			continue
		}
		paths[f.Name] = true
		if f.Type.Elem().Kind() == reflect.Struct {
			for inner := range arraysOf(f.Type.Elem()) {
				paths[f.Name+"."+inner] = true
			}
		}
	}
	return paths
}

// fillArray puts n empty elements in the array at path, and one in each enclosing array.
func fillArray(v reflect.Value, path string, n int) {
	name, inner, nested := path, "", false
	for i := range len(path) {
		if path[i] == '.' {
			name, inner, nested = path[:i], path[i+1:], true
			break
		}
	}
	f := v.FieldByName(name)
	if nested {
		f.Set(reflect.MakeSlice(f.Type(), 1, 1))
		fillArray(f.Index(0), inner, n)
		return
	}
	f.Set(reflect.MakeSlice(f.Type(), n, n))
}

// The memory budget admits large requests with realistic names.
func TestLargeValidRequests(t *testing.T) {
	testsize.Require(t, testsize.CI, "decodes requests of the largest size")
	a := New(Config{})
	eachVersion(func(row kafka.API, v int16) {
		for path := range arraysOf(reflect.TypeOf(example(row.Key, v)).Elem()) {
			req := example(row.Key, v)
			fillArray(reflect.ValueOf(req).Elem(), path, 3000)
			fillStrings(reflect.ValueOf(req).Elem(), new(int))
			if out := a.Decode(requestID, frameOf(req)); out.Close {
				t.Errorf("%s v%d %s: %s", row.Name, v, path, out.Reason)
			}
		}
	})
}

// fillStrings sets every string in a request to a short unique value.
func fillStrings(v reflect.Value, count *int) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Name != "UnknownTags" {
				fillStrings(v.Field(i), count)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			fillStrings(v.Index(i), count)
		}
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.String {
			v.Set(reflect.New(v.Type().Elem()))
			fillStrings(v.Elem(), count)
		}
	case reflect.String:
		*count++
		v.SetString(strconv.FormatInt(int64(*count), 36))
	}
}

// Unknown tagged fields are ignored, in bounded memory.
func TestUnknownTagsAreSkipped(t *testing.T) {
	a := New(Config{})
	req := example(kafka.KeyMetadata, 12).(*kmsg.MetadataRequest)
	req.UnknownTags.Set(7, []byte("from the future"))
	req.Topics[0].UnknownTags.Set(9, nil)
	if out := serve(t, a, frameOf(req)); out.Body == nil {
		t.Fatalf("%+v", out)
	}
	for range 20_000 {
		topic := kmsg.NewMetadataRequestTopic()
		topic.UnknownTags.Set(1000, nil)
		req.Topics = append(req.Topics, topic)
	}
	frame := frameOf(req)
	took := allocatedBy(func() { a.Decode(requestID, frame) })
	if per := took / uint64(len(frame)); per > memoryPerByte {
		t.Errorf("%d bytes of memory per byte of tags", per)
	}
}

// The response to many invalid partitions is linear in the size of the request.
func TestRejectedPartitionsStayCheap(t *testing.T) {
	a := New(Config{})
	req := example(kafka.KeyProduce, 9).(*kmsg.ProduceRequest)
	req.Topics[0].Partitions = make([]kmsg.ProduceRequestTopicPartition, 50_000)
	bad := batch(1)
	bad[len(bad)-1] = 1 // declare a header that is missing
	sealed(bad)
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].Partition = int32(i)
		req.Topics[0].Partitions[i].Records = bad
	}
	frame := frameOf(req)
	out := a.Decode(requestID, frame)
	body := out.Body.(*event.Produce)
	if p := body.Partitions[7]; p.Rejected != event.CodeInvalidRecord || len(out.Pending.produce.faults) != 50_000 {
		t.Fatalf("%+v, %d faults", p, len(out.Pending.produce.faults))
	}
	reply := &event.ProduceReply{}
	for _, p := range body.Partitions {
		reply.Partitions = append(reply.Partitions, event.ProducePartitionReply{Code: p.Rejected, Reason: p.Reason})
	}
	bufs, _ := a.Encode(out.Pending, reply)
	for i, p := range clientReads(t, req, bytes.Join(bufs, nil)).(*kmsg.ProduceResponse).Topics[0].Partitions {
		if len(p.ErrorRecords) != 1 {
			t.Fatalf("partition %d: %+v", i, p)
		}
	}
	if n := len(bytes.Join(bufs, nil)); n > 4*len(frame) {
		t.Errorf("%d bytes in, %d bytes out", len(frame), n)
	}
}

// The decompression limit applies to the whole request, not only to each batch.
func TestDecompressionBombs(t *testing.T) {
	limits := kafka.Limits{Floor: 1 << 20, Inflated: 2 << 20, Ratio: 1}
	a := New(Config{Codec: limits})
	w := record.NewBuilder()
	w.Add(1, nil, make([]byte, 1<<20-100))
	plain := w.Build()
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	if _, err := z.Write(plain.Records()); err != nil || z.Close() != nil {
		t.Fatal(err)
	}
	bomb := append(plain[:record.HeaderSize:record.HeaderSize], packed.Bytes()...)
	bomb[22] |= byte(record.CodecGzip)
	sealed(bomb)
	req := example(kafka.KeyProduce, 9).(*kmsg.ProduceRequest)
	req.Topics = req.Topics[:1]
	req.Topics[0].Partitions = make([]kmsg.ProduceRequestTopicPartition, 100)
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i].Partition, req.Topics[0].Partitions[i].Records = int32(i), bomb
	}
	taken, later := 0, 0
	for _, p := range a.Decode(requestID, frameOf(req)).Body.(*event.Produce).Partitions {
		switch p.Rejected {
		case event.CodeNone:
			taken++
		case event.CodeRequestTimedOut:
			later++
		}
	}
	if taken < 2 || taken > 4 || taken+later != 100 {
		t.Errorf("accepted %d and deferred %d of 100 batches that decompress to %d bytes each, want 2 to 4 accepted",
			taken, later, 1<<20)
	}
}

// Repeated items are deduplicated, so a small request cannot produce a huge response.
func TestRepeatedItems(t *testing.T) {
	a := New(Config{})
	topics := example(kafka.KeyMetadata, 9).(*kmsg.MetadataRequest)
	topics.Topics = slices.Repeat(topics.Topics, 1000)
	sent, _ := decoded[*event.Metadata](t, a, topics)
	if got := sent.Topics; len(got) != 2 || got[0].Name != "orders" || got[1].Name != "users" {
		t.Errorf("topics %+v", got)
	}
	groups := example(kafka.KeyFindCoordinator, 4).(*kmsg.FindCoordinatorRequest)
	groups.CoordinatorKeys = slices.Repeat(groups.CoordinatorKeys, 1000)
	found, _ := decoded[*event.FindCoordinator](t, a, groups)
	if got := found.Keys; !slices.Equal(got, []string{"g1", "g2"}) {
		t.Errorf("groups %q", got)
	}
	configs := example(kafka.KeyDescribeConfigs, 4).(*kmsg.DescribeConfigsRequest)
	one := configs.Resources[0]
	one.ConfigNames = nil
	some, none := one, one
	some.ConfigNames, none.ConfigNames = []string{"retention.ms"}, []string{}
	configs.Resources = slices.Repeat([]kmsg.DescribeConfigsRequestResource{one, some, none}, 1000)
	described, _ := decoded[*event.DescribeConfigs](t, a, configs)
	if got := described.Resources; len(got) != 3 || !got[0].All || len(got[1].Keys) != 1 || got[2].All {
		t.Errorf("resources %+v", got)
	}
}

// Strings are limited to kafka.MaxString even in flexible versions, and a response that quotes the longest string is
// still decodable.
func TestStringLengthLimit(t *testing.T) {
	a := New(Config{})
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = "x" + strings.Repeat("é", kafka.MaxString/2)
	req.Topics = append(req.Topics, topic)
	longest := frameOf(req)
	longer := bytes.Replace(longest, []byte("\x80\x80\x02x"), []byte("\x81\x80\x02xx"), 1)
	if out := a.Decode(requestID, longer); !out.Close || !strings.Contains(out.Reason, "string") {
		t.Fatalf("oversized name: got reason %q, want a string length error", out.Reason)
	}
	out := a.Decode(requestID, longest)
	name := out.Body.(*event.CreateTopics).Topics[0].Name
	bufs, closing := a.Encode(out.Pending, &event.CreateTopicsReply{Topics: []event.CreateTopicReply{
		{Code: event.CodeInvalidTopic, Name: name, Reason: "there is no " + name},
	}})
	if closing || len(bufs) != 1 {
		t.Fatalf("%d buffers, closing: %v", len(bufs), closing)
	}
	resp := kmsg.NewPtrCreateTopicsResponse()
	resp.Version = 7
	if err := resp.ReadFrom(bufs[0][9:]); err != nil {
		t.Fatal(err)
	}
	got := resp.Topics[0]
	if got.Topic != name || len(*got.ErrorMessage) > kafka.MaxString || !utf8.ValidString(*got.ErrorMessage) {
		t.Errorf("got a %d-byte name and a %d-byte message, want the full name and a valid truncated message",
			len(got.Topic), len(*got.ErrorMessage))
	}
}
