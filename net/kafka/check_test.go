package kafka

import (
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// eachVersion runs f for every supported version of every client and inter-broker API that kmsg defines.
func eachVersion(f func(api API, version int16)) {
	for _, api := range slices.Concat(APIs(), BrokerAPIs()) {
		for v := api.Served; v <= api.Max && api.Key != KeyMessage; v++ {
			f(api, v)
		}
	}
}

// requestOf returns an empty kmsg request of version v.
func requestOf(key Key, v int16) kmsg.Request {
	r := kmsg.RequestForKey(int16(key))
	r.SetVersion(v)
	return r
}

// fill recursively sets a kmsg struct's fields to random values.
func fill(t *rapid.T, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; name != "Version" && name != "UnknownTags" {
				fill(t, v.Field(i))
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes(rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(t, "bytes"))
			return
		}
		s := reflect.MakeSlice(v.Type(), rapid.IntRange(0, 3).Draw(t, "count"), 3)
		for i := range s.Len() {
			fill(t, s.Index(i))
		}
		v.Set(s)
	case reflect.Array:
		for i := range v.Len() {
			v.Index(i).SetUint(uint64(rapid.Byte().Draw(t, "byte")))
		}
	case reflect.Pointer:
		if rapid.Bool().Draw(t, "null") {
			return
		}
		v.Set(reflect.New(v.Type().Elem()))
		fill(t, v.Elem())
	case reflect.String:
		v.SetString(rapid.StringN(0, 8, 30).Draw(t, "string"))
	case reflect.Bool:
		v.SetBool(rapid.Bool().Draw(t, "bool"))
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(rapid.Int8().Draw(t, "int")))
	case reflect.Float64:
		v.SetFloat(rapid.Float64().Draw(t, "float"))
	case reflect.Uint16:
		v.SetUint(uint64(rapid.Uint16().Draw(t, "port")))
	default:
		t.Fatalf("unsupported field kind %v", v.Kind())
	}
}

// Check consumes exactly the bytes that kmsg encodes, and rejects any truncation of them.
func TestSchemasAgreeWithKmsg(t *testing.T) {
	eachVersion(func(api API, v int16) {
		rapid.Check(t, func(t *rapid.T) {
			req := requestOf(api.Key, v)
			fill(t, reflect.ValueOf(req).Elem())
			body := req.AppendTo(nil)
			h := Header{Key: api.Key, Version: v, Flexible: api.IsFlexible(v)}
			if err := Check(h, body); err != nil {
				t.Fatalf("%s v%d: %v", api.Name, v, err)
			}
			w := scanner{
				reader: reader{rest: body}, version: v, flexible: h.Flexible, budget: 1 << 30, elements: 1 << 30,
			}
			w.fields(schemaOf(api.Key), true)
			if len(w.rest) != 0 {
				t.Fatalf("%s v%d: %d bytes left", api.Name, v, len(w.rest))
			}
			if len(body) > 0 {
				cut := rapid.IntRange(0, len(body)-1).Draw(t, "cut")
				if err := Check(h, body[:cut]); err == nil {
					t.Fatalf("%s v%d: accepted a body truncated to %d of %d bytes", api.Name, v, cut, len(body))
				}
			}
		})
	})
}

// CheckResponse accepts what kmsg encodes and rejects truncations. Any mutated body that it accepts must decode.
func TestResponseSchemasAgreeWithKmsg(t *testing.T) {
	for _, s := range responseSchemas {
		api, _ := BrokerAPIs().Lookup(s.key)
		h := Header{Key: s.key, Version: api.Max, Flexible: true}
		fresh := func() kmsg.Response {
			r := kmsg.ResponseForKey(int16(s.key))
			r.SetVersion(api.Max)
			return r
		}
		rapid.Check(t, func(t *rapid.T) {
			resp := fresh()
			fill(t, reflect.ValueOf(resp).Elem())
			body := resp.AppendTo(nil)
			if err := CheckResponse(h, body); err != nil {
				t.Fatalf("%s: %v", api.Name, err)
			}
			cut := rapid.IntRange(0, len(body)-1).Draw(t, "cut")
			if err := CheckResponse(h, body[:cut]); err == nil {
				t.Fatalf("%s: accepted a body truncated to %d of %d bytes", api.Name, cut, len(body))
			}
			for range rapid.IntRange(0, 3).Draw(t, "flips") {
				body[rapid.IntRange(0, len(body)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
			}
			if CheckResponse(h, body) != nil {
				return
			}
			if err := fresh().ReadFrom(body); err != nil {
				t.Fatalf("%s: passed CheckResponse but failed to decode: %v", api.Name, err)
			}
		})
	}
}

// Any mutated body that Check accepts must decode.
func TestPassedBodiesDecode(t *testing.T) {
	eachVersion(func(api API, v int16) {
		rapid.Check(t, func(t *rapid.T) {
			req := requestOf(api.Key, v)
			fill(t, reflect.ValueOf(req).Elem())
			body := req.AppendTo(nil)
			for range rapid.IntRange(0, 3).Draw(t, "flips") {
				if len(body) > 0 {
					body[rapid.IntRange(0, len(body)-1).Draw(t, "at")] = rapid.Byte().Draw(t, "byte")
				}
			}
			h := Header{Key: api.Key, Version: v, Flexible: api.IsFlexible(v)}
			if Check(h, body) != nil {
				return
			}
			if err := requestOf(api.Key, v).ReadFrom(body); err != nil {
				t.Fatalf("%s v%d: passed Check but failed to decode: %v", api.Name, v, err)
			}
		})
	})
}

// Each array element's declared cost must cover the size of its kmsg struct.
func TestCostsCoverKmsg(t *testing.T) {
	for _, s := range schemas {
		compareCosts(t, s, reflect.TypeOf(kmsg.RequestForKey(int16(s.key))).Elem())
	}
	for _, s := range responseSchemas {
		compareCosts(t, s, reflect.TypeOf(kmsg.ResponseForKey(int16(s.key))).Elem())
	}
}

func compareCosts(t *testing.T, s schema, message reflect.Type) {
	t.Helper()
	var costs, sizes []int
	costsOf(s.fields, &costs)
	sizesOf(message, &sizes)
	if len(costs) != len(sizes) {
		t.Fatalf("%v: %d arrays, kmsg has %d", message, len(costs), len(sizes))
	}
	for i := range costs {
		if costs[i] < sizes[i] {
			t.Errorf("%v: an element of array %d costs %d, kmsg takes %d", message, i, costs[i], sizes[i])
		}
	}
}

func costsOf(fs []field, out *[]int) {
	for _, f := range fs {
		if f.to == 0 {
			continue // duplicate entry for version 0, which differs only in nullability
		}
		if f.kind == kindArray || f.kind == kindNullArray {
			*out = append(*out, f.cost)
		}
		costsOf(f.elem, out)
	}
}

func sizesOf(typ reflect.Type, out *[]int) {
	for i := range typ.NumField() {
		f := typ.Field(i).Type
		if f.Kind() == reflect.Slice && f.Elem().Kind() != reflect.Uint8 {
			*out = append(*out, int(f.Elem().Size()))
			if f.Elem().Kind() == reflect.Struct {
				sizesOf(f.Elem(), out)
			}
		}
		if f == reflect.TypeFor[*kmsg.StreamsGroupHeartbeatRequestTopology]() { // the only nested struct with arrays
			sizesOf(f.Elem(), out)
		}
	}
}

func TestCheckRejectsInvalidLengths(t *testing.T) {
	flexible := func(key Key, v int16, body ...byte) error {
		return Check(Header{Key: key, Version: v, Flexible: true}, body)
	}
	plain := func(key Key, v int16, body ...byte) error { return Check(Header{Key: key, Version: v}, body) }
	manyTags := func() []byte {
		// A Metadata request of topics "" that carry one unknown tag each.
		body := []byte{0x80, 0x09} // 1151 topics
		for range 1151 {
			body = append(body, 1, 1, 100, 0)
		}
		return append(body, 0, 0, 0, 0)
	}
	tests := []struct {
		name string
		err  error
	}{
		{"array of 2^31-1", plain(KeyMetadata, 1, 0x7f, 0xff, 0xff, 0xff)},
		{"array of -2", plain(KeyMetadata, 1, 0xff, 0xff, 0xff, 0xfe, 0)},
		{"null for a non-nullable array", plain(KeyListOffsets, 1, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff)},
		{"compact array of 2^32-2", flexible(KeyMetadata, 9, 0xff, 0xff, 0xff, 0xff, 0x0f)},
		{"varint of six bytes", flexible(KeyMetadata, 9, 0x80, 0x80, 0x80, 0x80, 0x80, 0x00)},
		{"varint above 32 bits", flexible(KeyMetadata, 9, 0xff, 0xff, 0xff, 0xff, 0x1f)},
		{"string longer than the body", flexible(KeyMetadata, 9, 2, 0x7f, 'a', 0, 0)},
		{"null for a non-nullable string", flexible(KeyMetadata, 9, 2, 0, 0, 0, 0, 0, 0)},
		{"tag count", flexible(KeyDescribeCluster, 0, 0, 0xff, 0x7f)},
		{"tag size", flexible(KeyDescribeCluster, 0, 0, 1, 0, 0x7f)},
		{"tags out of order", flexible(KeyDescribeCluster, 0, 0, 2, 5, 0, 4, 0)},
		{"tag twice", flexible(KeyDescribeCluster, 0, 0, 2, 5, 0, 5, 0)},
	}
	for _, test := range tests {
		if test.err == nil {
			t.Errorf("%s: accepted, want an error", test.name)
		}
	}
	if err := flexible(KeyMetadata, 9, manyTags()...); !errors.Is(err, errCost) {
		t.Errorf("a tag for every topic: %v", err)
	}
	if err := plain(KeyMetadata, 1, 0, 0, 0, 2, 0, 0, 0); !errors.Is(err, errCount) {
		t.Errorf("two strings in three bytes: %v", err)
	}
	many := kmsg.NewPtrFetchRequest()
	many.Version = 7
	forgotten := kmsg.NewFetchRequestForgottenTopic()
	forgotten.Partitions = make([]int32, MaxElements)
	many.ForgottenTopics = append(many.ForgottenTopics, forgotten)
	if err := plain(KeyFetch, 7, many.AppendTo(nil)...); !errors.Is(err, errElements) {
		t.Errorf("more elements than are allowed: %v", err)
	}
	tags := binary.AppendUvarint([]byte{0}, MaxElements+1)
	for tag := range uint64(MaxElements + 1) {
		tags = append(binary.AppendUvarint(tags, tag), 0)
	}
	if err := flexible(KeyDescribeCluster, 0, tags...); !errors.Is(err, errElements) {
		t.Errorf("more tags than are allowed: %v", err)
	}
	if err := flexible(KeyDescribeCluster, 0, 0, 2, 4, 1, 'x', 5, 0); err != nil {
		t.Errorf("unknown tags in order: %v", err)
	}
}

func TestCheckDoesNotAllocate(t *testing.T) {
	req := kmsg.NewFetchRequest()
	req.Version = 16
	for range 10 {
		topic := kmsg.NewFetchRequestTopic()
		topic.Partitions = append(topic.Partitions, kmsg.NewFetchRequestTopicPartition())
		req.Topics = append(req.Topics, topic)
	}
	body := req.AppendTo(nil)
	h := Header{Key: KeyFetch, Version: 16, Flexible: true}
	if n := testing.AllocsPerRun(100, func() { _ = Check(h, body) }); n > 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}
