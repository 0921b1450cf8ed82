package kafka

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Converter changes the codec of batches, for a topic's compression.type. It streams, so it needs memory only for the
// result. It is not safe for concurrent use.
type Converter struct {
	codec   *Codec
	block   []byte
	writers [record.CodecZstd + 1]streamWriter // by codec; created lazily
	levels  [record.CodecZstd + 1]int32
	sink    boundedSink
}

// NewConverter returns a Converter.
func NewConverter() *Converter {
	return &Converter{codec: NewCodec(Limits{}), block: make([]byte, windowSize)}
}

// Convert returns a copy of b with another codec, or nil if that would exceed limit bytes. b must have passed
// Codec.Validate.
func (c *Converter) Convert(b record.Batch, to event.Compression, limit int) (record.Batch, error) {
	c.sink = boundedSink{data: slices.Clone(b[:record.HeaderSize]), limit: limit}
	err := c.copyRecords(b, to)
	converted, full := record.Batch(c.sink.data), c.sink.full
	c.sink = boundedSink{}
	c.codec.source.Reset(nil)
	if err != nil {
		c.writers[to.Codec] = nil // its state is unknown
	}
	switch {
	case full:
		return nil, nil
	case err != nil:
		return nil, err
	}
	converted.SetCodec(to.Codec)
	converted.Seal()
	return converted, nil
}

func (c *Converter) copyRecords(b record.Batch, to event.Compression) (err error) {
	if c.writers[to.Codec] == nil || c.levels[to.Codec] != to.Level {
		c.writers[to.Codec], err = newLeveledWriter(to)
		if err != nil {
			return err
		}
		c.levels[to.Codec] = to.Level
	}
	w := c.writers[to.Codec]
	w.Reset(&c.sink)
	if b.Codec() == record.CodecNone {
		_, err = w.Write(b.Records())
		return errors.Join(err, w.Close())
	}
	source, err := c.codec.open(b.Codec(), b.Records(), c.codec.limits.Inflated)
	if err != nil {
		return err
	}
	// The wrappers hide ReadFrom and WriteTo, which the libraries allow only in some states.
	_, err = io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{source}, c.block)
	return errors.Join(err, w.Close())
}

// lz4FastLevel is the default of compression.lz4.level, which selects the fast compressor in Kafka too.
const lz4FastLevel = 9

func newLeveledWriter(c event.Compression) (streamWriter, error) {
	switch c.Codec {
	case record.CodecNone:
		return &plainWriter{}, nil
	case record.CodecGzip:
		return gzip.NewWriterLevel(nil, int(c.Level))
	case record.CodecSnappy:
		return &xerialWriter{}, nil
	case record.CodecLZ4:
		w, level := lz4.NewWriter(nil), lz4.Fast
		if c.Level != lz4FastLevel {
			level = lz4.Level1 << ((c.Level - 1) / 2) // the library has 9 levels for Kafka's 17
		}
		return w, w.Apply(lz4.ConcurrencyOption(1), lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false),
			lz4.CompressionLevelOption(level))
	}
	return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20),
		zstd.WithLowerEncoderMem(true), zstd.WithEncoderLevel(zstd.EncoderLevelFromZstd(int(c.Level))))
}

// boundedSink collects up to limit bytes.
type boundedSink struct {
	data  []byte
	limit int
	full  bool
}

func (s *boundedSink) Write(p []byte) (int, error) {
	s.full = s.full || len(s.data)+len(p) > s.limit
	if s.full {
		return 0, io.ErrShortWrite
	}
	s.data = append(s.data, p...)
	return len(p), nil
}

// plainWriter does not compress.
type plainWriter struct{ io.Writer }

func (w *plainWriter) Reset(to io.Writer) { w.Writer = to }
func (*plainWriter) Close() error         { return nil }

// xerialWriter writes snappy in the framing of snappy-java: a header, then blocks that each follow their length.
type xerialWriter struct {
	plainWriter
	pending, block []byte
}

func (w *xerialWriter) Reset(to io.Writer) {
	w.Writer, w.pending = to, append(w.pending[:0], "\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01"...)
}

func (w *xerialWriter) Write(p []byte) (int, error) {
	for chunk := range slices.Chunk(p, windowSize) {
		w.block = s2.EncodeSnappy(w.block[:cap(w.block)], chunk)
		w.pending = append(binary.BigEndian.AppendUint32(w.pending, uint32(len(w.block))), w.block...)
		if _, err := w.Writer.Write(w.pending); err != nil {
			return 0, err
		}
		w.pending = w.pending[:0]
	}
	return len(p), nil
}
