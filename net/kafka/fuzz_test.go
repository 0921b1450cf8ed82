package kafka

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// fuzzLimits keep a bomb small enough to be fed a thousand times a second.
var fuzzLimits = Limits{Floor: 1 << 20, Inflated: 4 << 20, Window: 1 << 20}

// FuzzHeader feeds what stands before every request.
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
	f.Fuzz(func(t *testing.T, p []byte) { header.Judge(t, p) })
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
			var names Names
			compareProduce(t, Header{Key: KeyProduce, Version: version, Flexible: api.IsFlexible(version)}, body, &names)
		}
	})
}

// FuzzValidate feeds the data of one partition, as it is and with a right checksum.
func FuzzValidate(f *testing.F) {
	for _, test := range codecCases {
		f.Add([]byte(builder{timestamps: []int64{1, 2}, codec: test.codec, xerial: test.xerial}.build(f)))
	}
	c := NewCodec(fuzzLimits)
	f.Fuzz(func(t *testing.T, b []byte) {
		c.Validate(b, newestProduce)
		if len(b) >= 61 {
			sealed(b)
			if v := c.Validate(b, newestProduce); v.Code == event.CodeCorruptMessage {
				t.Errorf("sealed, but %+v", v)
			}
		}
	})
}

func FuzzGzip(f *testing.F)   { feedCodec(f, record.CodecGzip, fuzz.Memory{}) }
func FuzzSnappy(f *testing.F) { feedCodec(f, record.CodecSnappy, fuzz.Memory{}) }

// FuzzLZ4 allows two of the largest blocks of the format, which the library may take again for each batch.
func FuzzLZ4(f *testing.F) { feedCodec(f, record.CodecLZ4, fuzz.Memory{Floor: 9 << 20}) }

// FuzzZstd allows a few windows: history, and blocks on their way.
func FuzzZstd(f *testing.F) {
	feedCodec(f, record.CodecZstd, fuzz.Memory{Floor: 4 * fuzzLimits.Window})
}

// feedCodec feeds compressed records in a batch that is sound otherwise: law X-4, bombs among the seeds, and law X-2.
func feedCodec(f *testing.F, codec int8, memory fuzz.Memory) {
	sound := builder{timestamps: []int64{1, 2}, value: []byte("value")}.encodeRecords()
	f.Add(compress(f, codec, false, sound), int32(2))
	f.Add(compress(f, codec, true, sound), int32(2))
	f.Add(compress(f, codec, false, make([]byte, 2<<20)), int32(1)) // empty records without end
	bomb := encodeRecord(kmsg.Record{Value: make([]byte, 2<<20)})
	f.Add(compress(f, codec, false, bomb), int32(1))
	frame := builder{timestamps: []int64{1}}.build(f)[:record.HeaderSize]
	binary.BigEndian.PutUint16(frame[21:], uint16(codec))
	reused := NewCodec(fuzzLimits)
	f.Fuzz(func(t *testing.T, compressed []byte, count int32) {
		b := append(bytes.Clone(frame), compressed...)
		binary.BigEndian.PutUint32(b[23:], uint32(count-1))
		binary.BigEndian.PutUint32(b[57:], uint32(count))
		sealed(b)
		var v Verdict
		memory.Judge(t, len(b), func() { v = reused.Validate(b, newestProduce) })
		if v.OK() == (v.Reason != "") {
			t.Fatalf("verdict %+v", v)
		}
		again := NewCodec(fuzzLimits).Validate(b, newestProduce)
		if again.Inflated = v.Inflated; again != v { // who fails early may have read more or less
			t.Fatalf("%+v by a codec that was used before, %+v by a fresh one", v, again)
		}
		if _, _, found, err := reused.FindMax(b, 0); v.OK() && (!found || err != nil) {
			t.Fatalf("valid, and no record in it: %v", err)
		}
		if v.OK() && codec == record.CodecGzip {
			standard, err := gzip.NewReader(bytes.NewReader(compressed))
			if err == nil {
				_, err = io.Copy(io.Discard, standard)
			}
			if err != nil {
				t.Fatalf("valid, and consumers cannot read it: %v", err)
			}
		}
	})
}
