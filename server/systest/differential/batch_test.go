package differential

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// baseTime is too old to be masked as the current time, and too recent for retention.
var baseTime = time.Now().Add(-24 * time.Hour).UnixMilli()

// Layout of a batch.
const (
	lengthEnd, crcEnd, headerEnd = 12, 21, 61
	codecMask, transactional     = 0x07, 0x10
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	// codecs is indexed by the codec attribute.
	codecs = []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
		kgo.ZstdCompression(),
	}
)

// batch returns a batch of "key=value" records, 10 ms apart from baseTime+at. An empty key or value is null.
func batch(at int64, records ...string) *kmsg.RecordBatch {
	n := int32(len(records))
	b := &kmsg.RecordBatch{
		Magic: 2, PartitionLeaderEpoch: -1, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: n,
		LastOffsetDelta: n - 1, FirstTimestamp: baseTime + at, MaxTimestamp: baseTime + at + 10*int64(n-1),
	}
	for i, text := range records {
		key, value, _ := strings.Cut(text, "=")
		r := kmsg.Record{
			OffsetDelta: int32(i), TimestampDelta64: 10 * int64(i), Key: append([]byte(nil), key...),
			Value: append([]byte(nil), value...), Headers: []kmsg.Header{{Key: "h"}},
		}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	return b
}

func compressed(codec int, b *kmsg.RecordBatch) *kmsg.RecordBatch {
	if compressor, _ := kgo.DefaultCompressor(codecs[codec]); codec != 0 {
		b.Records, _ = compressor.Compress(new(bytes.Buffer), b.Records)
		b.Attributes |= int16(codec)
	}
	return b
}

func sequenced(id int64, epoch int16, sequence int32, b *kmsg.RecordBatch) *kmsg.RecordBatch {
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = id, epoch, sequence
	return b
}

func encode(b *kmsg.RecordBatch) []byte {
	b.Length = int32(headerEnd - lengthEnd + len(b.Records))
	b.CRC = int32(crc32.Checksum(b.AppendTo(nil)[crcEnd:], castagnoli))
	return b.AppendTo(nil)
}

// decodedBatch leaves out what depends on the compressor or on masked values: lengths, deltas and the checksum.
type decodedBatch struct {
	FirstOffset, MaxTimestamp, ProducerID       int64
	LeaderEpoch, LastOffsetDelta, FirstSequence int32
	Attributes, ProducerEpoch                   int16
	Records                                     []decodedRecord
}

type decodedRecord struct {
	Offset, Timestamp int64
	Key, Value        []byte
	Headers           []kmsg.Header
}

// decodeBatches ignores a partial batch at the end, as clients do.
func (s *session) decodeBatches(data []byte) (batches []decodedBatch) {
	for {
		var b kmsg.RecordBatch
		if b.ReadFrom(data) != nil {
			return batches
		}
		if crc32.Checksum(data[crcEnd:lengthEnd+b.Length], castagnoli) != uint32(b.CRC) {
			s.Errorf("the batch at offset %d has a wrong checksum", b.FirstOffset)
		}
		data = data[lengthEnd+b.Length:]
		records, err := kgo.DefaultDecompressor().Decompress(b.Records,
			kgo.CompressionCodecType(b.Attributes&codecMask))
		target.Must(s, err)
		d := decodedBatch{
			b.FirstOffset, b.MaxTimestamp, b.ProducerID, b.PartitionLeaderEpoch, b.LastOffsetDelta, b.FirstSequence,
			b.Attributes, b.ProducerEpoch, nil,
		}
		for range b.NumRecords {
			var r kmsg.Record
			target.Must(s, r.ReadFrom(records))
			length, n := binary.Varint(records)
			records = records[n+int(length):]
			d.Records = append(d.Records, decodedRecord{
				b.FirstOffset + int64(r.OffsetDelta), b.FirstTimestamp + r.TimestampDelta64, r.Key, r.Value, r.Headers,
			})
		}
		batches = append(batches, d)
	}
}
