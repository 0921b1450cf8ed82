package load

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/highwater-log/highwater/core/record"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Shape describes the batches to produce.
type Shape struct {
	RecordSize int // bytes per record value
	BatchSize  int // maximum uncompressed bytes, including the header; a batch has at least one record
	Codec      kgo.CompressionCodec
	Compressed bool // the codec is not none
}

// recordOverhead is the maximum encoded size of a keyless record without its value: length, attributes, timestamp
// delta, offset delta, key length, value length and header count.
const recordOverhead = 5 + 1 + 1 + 3 + 1 + 5 + 1

// Records returns the number of records per batch.
func (s Shape) Records() int {
	b := record.NewBuilder()
	blank := make([]byte, s.RecordSize)
	b.Add(0, nil, blank)
	for b.Size()+s.RecordSize+recordOverhead <= s.BatchSize {
		b.Add(0, nil, blank)
	}
	return int(b.Count())
}

// templateCount returns how many distinct batches a chain cycles through: enough to detect a block copied from
// another batch, and few enough to fit in the CPU cache.
func (s Shape) templateCount() int {
	if s.BatchSize >= 64<<10 {
		return 4
	}
	return 16
}

// Byte positions of the patched fields in a Kafka record batch. All are big-endian.
const (
	batchCRC      = 17
	batchTimes    = 27 // base and max timestamp
	batchSequence = 53
)

// A template is a pre-encoded batch in which a few bytes are patched for each send.
type template struct {
	batch   record.Batch
	records int
	link    uint32 // of its last record
	head    int    // byte position of the first record's stamp; 0 if compressed
	crc     uint32
	delta   *crcDelta
}

// newTemplates encodes all templates of a producer.
func newTemplates(s Shape, producer uint32, id int64, epoch int16) ([]*template, error) {
	all := make([]*template, s.templateCount())
	for i := range all {
		t, err := newTemplate(s, producer, id, epoch, i)
		if err != nil {
			return nil, err
		}
		if i > 0 && !s.Compressed {
			t.delta = all[0].delta // batches of equal length share their tables
		} else {
			t.delta = newCRCDelta(t.batch[crcFrom:], t.mutablePositions())
		}
		all[i] = t
	}
	return all, nil
}

// crcFrom is where the checksummed part of a batch begins.
const crcFrom = 21

func newTemplate(s Shape, producer uint32, id int64, epoch int16, number int) (*template, error) {
	b := record.NewBuilder()
	b.ProducerID, b.ProducerEpoch = id, epoch
	if id >= 0 {
		b.BaseSequence = 0
	}
	t := &template{records: s.Records()}
	flags := uint32(0)
	if s.Compressed {
		flags = flagCyclic
	}
	for index := range t.records {
		v := make(value, s.RecordSize)
		fillRandom(v[min(len(v), MinRecord):], producer<<16^uint32(number)<<12^uint32(index))
		if index > 0 {
			fillRandom(v[baseHeaderSize:min(len(v), MinRecord)], uint32(index))
		} else if s.Compressed {
			st := makeStamp(uint64(number), uint64(s.templateCount()), 0)
			copy(v[atStamp:], st[:])
		}
		t.link = v.put(flags, uint32(index), producer, uint32(t.records), t.link)
		b.Add(0, nil, v)
	}
	t.batch = b.Build()
	if s.Compressed {
		if err := t.compress(s.Codec); err != nil {
			return nil, err
		}
	} else {
		t.head = findHeadStamp(t.batch, s.RecordSize)
	}
	t.crc = t.batch.CRC()
	return t, nil
}

// findHeadStamp returns the byte position of the first record's stamp in an uncompressed batch.
func findHeadStamp(b record.Batch, size int) int {
	at := record.HeaderSize
	_, n := binary.Varint(b[at:])      // length
	at += n + 1 + 1 + 1 + 1            // attributes, timestamp delta, offset delta, null key
	length, n := binary.Varint(b[at:]) // value length
	at += n
	if int(length) != size {
		panic(fmt.Sprintf("load: first value has %d bytes, want %d", length, size))
	}
	return at + atStamp
}

// compress replaces the records by their compressed form.
func (t *template) compress(codec kgo.CompressionCodec) error {
	c, err := kgo.DefaultCompressor(codec)
	if err != nil {
		return err
	}
	small, kind := c.Compress(new(bytes.Buffer), t.batch.Records())
	if kind == kgo.CodecError || kind == kgo.CodecNone {
		return fmt.Errorf("compress batch: the codec failed")
	}
	b := append(t.batch[:record.HeaderSize:record.HeaderSize], small...)
	binary.BigEndian.PutUint16(b[crcFrom:], uint16(kind))
	b.Seal()
	t.batch = b
	return nil
}

// mutablePositions returns the positions, relative to crcFrom, of the bytes that stamp changes.
func (t *template) mutablePositions() (at []int) {
	span := func(from, n int) {
		for i := range n {
			at = append(at, from-crcFrom+i)
		}
	}
	span(batchTimes, 16)
	span(batchSequence, 4)
	if t.head > 0 {
		span(t.head, stampSize)
	}
	return at
}

// stamp patches the batch to be the next one in c. sent is on the clock of Now; wall is Unix milliseconds.
func (t *template) stamp(c *Chain, sent, wall int64) {
	m := t.batch[crcFrom:]
	var times [16]byte
	binary.BigEndian.PutUint64(times[0:], uint64(wall))
	binary.BigEndian.PutUint64(times[8:], uint64(wall))
	t.crc = t.delta.put(m, t.crc, 0, times[:])
	if t.batch.ProducerID() >= 0 {
		var sequence [4]byte
		binary.BigEndian.PutUint32(sequence[:], uint32(c.sequence))
		t.crc = t.delta.put(m, t.crc, 16, sequence[:])
		c.sequence = int32((int64(c.sequence) + int64(t.records)) & 0x7fffffff)
	}
	if t.head > 0 {
		s := makeStamp(c.Groups, c.hash, sent)
		t.crc = t.delta.put(m, t.crc, 20, s[:])
	}
	binary.BigEndian.PutUint32(t.batch[batchCRC:], t.crc)
	c.add(t.link)
}

// endMarker returns the record value that ends a chain.
func endMarker(c *Chain) []byte {
	v := make(value, MinRecord)
	s := makeStamp(c.Groups, c.hash, 0)
	copy(v[atStamp:], s[:])
	v.put(flagEnd, 0, c.Producer, 1, 0)
	return v
}

// endBatch returns a batch containing the end marker of c.
func endBatch(c *Chain, id int64, epoch int16, wall int64) record.Batch {
	b := record.NewBuilder()
	b.ProducerID, b.ProducerEpoch = id, epoch
	if id >= 0 {
		b.BaseSequence = c.sequence
	}
	b.Add(wall, nil, endMarker(c))
	return b.Build()
}
