package kafka

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// fuzzLimits keeps decompression bombs small enough for about a thousand runs per second.
var fuzzLimits = Limits{Floor: 1 << 20, Inflated: 4 << 20, Window: 1 << 20}

// FuzzHeader fuzzes request header decoding.
func FuzzHeader(f *testing.F) {
	for _, api := range APIs() {
		req := kmsg.RequestForKey(int16(api.Key))
		req.SetVersion(api.Max)
		f.Add(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 7)[4:])
	}
	type frame struct {
		Header
		body []byte
	}
	header := fuzz.Decoder[frame]{
		Decode: func(p []byte) (frame, error) { h, body, err := ReadHeader(p); return frame{h, body}, err },
		Encode: func(f frame) []byte {
			p := binary.BigEndian.AppendUint16(nil, uint16(f.Key))
			p = binary.BigEndian.AppendUint16(p, uint16(f.Version))
			p = binary.BigEndian.AppendUint32(p, uint32(f.Correlation))
			n := int16(len(f.ClientID))
			if f.ClientID == nil {
				n = -1
			}
			p = append(binary.BigEndian.AppendUint16(p, uint16(n)), f.ClientID...)
			if f.Flexible {
				p = append(p, 0)
			}
			return append(p, f.body...)
		},
	}
	f.Fuzz(func(t *testing.T, p []byte) { header.Check(t, p) })
}

func FuzzProduce(f *testing.F) {
	eachProduce(func(h Header) {
		req := kmsg.NewPtrProduceRequest()
		req.Version = h.Version
		topic := kmsg.NewProduceRequestTopic()
		topic.Topic, topic.TopicID = "orders", [16]byte{1}
		topic.Partitions = append(topic.Partitions, kmsg.NewProduceRequestTopicPartition())
		req.Topics = append(req.Topics, topic)
		f.Add(h.Version, req.AppendTo(nil))
		req.Topics = append(req.Topics, topic)
		req.UnknownTags.Set(3, []byte("x"))
		f.Add(h.Version, req.AppendTo(nil))
	})
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		if api, _ := Lookup(KeyProduce); api.Serves(version) {
			var names Interner
			compareProduce(t, Header{Key: KeyProduce, Version: version, Flexible: api.IsFlexible(version)}, body,
				&names)
		}
	})
}

// FuzzValidate validates each input twice: unchanged, and with a corrected checksum.
func FuzzValidate(f *testing.F) {
	for _, test := range codecCases {
		f.Add([]byte(builder{timestamps: []int64{1, 2}, codec: test.codec, xerial: test.xerial}.build(f)))
	}
	c := NewCodec(fuzzLimits)
	f.Fuzz(func(t *testing.T, b []byte) {
		c.Validate(b, newestProduce)
		if len(b) >= 61 {
			fixChecksum(b)
			if v := c.Validate(b, newestProduce); v.Code == event.CodeCorruptMessage {
				t.Errorf("batch with a correct checksum reported as corrupt: %+v", v)
			}
		}
	})
}

func FuzzGzip(f *testing.F)   { fuzzCodec(f, record.CodecGzip, fuzz.Memory{}) }
func FuzzSnappy(f *testing.F) { fuzzCodec(f, record.CodecSnappy, fuzz.Memory{}) }

// FuzzLZ4 allows memory for two maximum-size blocks, which the library may reallocate for each batch.
func FuzzLZ4(f *testing.F) { fuzzCodec(f, record.CodecLZ4, fuzz.Memory{Floor: 9 << 20}) }

// FuzzZstd allows memory for a few windows: the history and the blocks being decoded.
func FuzzZstd(f *testing.F) {
	fuzzCodec(f, record.CodecZstd, fuzz.Memory{Floor: 4*fuzzLimits.Window + 2*fuzzLimits.Inflated})
}

// fuzzCodec fuzzes the compressed records of an otherwise valid batch, checking. The seeds include
// decompression bombs.
func fuzzCodec(f *testing.F, codec int8, memory fuzz.Memory) {
	valid := builder{timestamps: []int64{1, 2}, value: []byte("value")}.encodeRecords()
	f.Add(compress(f, codec, false, valid), int32(2))
	f.Add(compress(f, codec, true, valid), int32(2))
	f.Add(compress(f, codec, false, make([]byte, 2<<20)), int32(1)) // a long run of empty records
	bomb := encodeRecord(kmsg.Record{Value: make([]byte, 2<<20)})
	f.Add(compress(f, codec, false, bomb), int32(1))
	frame := builder{timestamps: []int64{1}}.build(f)[:record.HeaderSize]
	binary.BigEndian.PutUint16(frame[21:], uint16(codec))
	reused := NewCodec(fuzzLimits)
	f.Fuzz(func(t *testing.T, compressed []byte, count int32) {
		b := append(bytes.Clone(frame), compressed...)
		binary.BigEndian.PutUint32(b[23:], uint32(count-1))
		binary.BigEndian.PutUint32(b[57:], uint32(count))
		fixChecksum(b)
		var v ValidationResult
		memory.Check(t, len(b), func() { v = reused.Validate(b, newestProduce) })
		if v.OK() == (v.Reason != "") {
			t.Fatalf("got %+v, want a reason only on failure", v)
		}
		again := NewCodec(fuzzLimits).Validate(b, newestProduce)
		again.Inflated = v.Inflated
		if !reflect.DeepEqual(again, v) { // read-ahead before an error may differ
			t.Fatalf("reused codec returned %+v, new codec %+v", v, again)
		}
		newest := record.Batch(b).MaxTimestamp()
		if _, _, found, err := reused.FindMax(b, 0); v.OK() && (found != (newest >= 0) || err != nil) {
			t.Fatalf("FindMax returned %t and %v for a valid batch with max timestamp %d", found, err, newest)
		}
		if v.OK() && codec == record.CodecGzip {
			standard, err := gzip.NewReader(bytes.NewReader(compressed))
			if err == nil {
				_, err = io.Copy(io.Discard, standard)
			}
			if err != nil {
				t.Fatalf("compress/gzip cannot read an accepted batch: %v", err)
			}
		}
	})
}
