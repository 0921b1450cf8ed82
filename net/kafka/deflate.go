package kafka

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/highwater-log/highwater/core/record"
)

// Recompressor decompresses stored batches and compresses what log compaction leaves of them. It is not safe for
// concurrent use.
type Recompressor struct {
	*Codec
}

// streamWriters holds idle encoders, by codec. One takes megabytes, which a shard should not keep between compactions.
var streamWriters [record.CodecZstd + 1]sync.Pool

type streamWriter interface {
	io.WriteCloser
	Reset(io.Writer)
}

// StoredLimits returns the limits for batches from a log. They bound the decompressed size but not the compression
// ratio, which recompression can raise.
func StoredLimits() Limits { return Limits{Floor: MaxInflated} }

// NewRecompressor returns a Recompressor.
func NewRecompressor() *Recompressor {
	return &Recompressor{Codec: NewCodec(StoredLimits())}
}

// largeBatch is the compressed size, in bytes, above which Deflate also tries a longer window.
const largeBatch = 1 << 20

// Deflate compresses records, normally in the framing that Kafka writes for codec. The result reuses dst if it fits.
//
// Kafka's blocks are short. If the producer used longer ones, a batch can grow many times over, until no follower could
// append it and compaction fails. A large result is therefore compressed again with the longest window.
func (c *Recompressor) Deflate(codec int8, records, dst []byte) ([]byte, error) {
	dst, err := deflateShortWindow(codec, records, dst)
	if err != nil || len(dst) <= largeBatch || codec == record.CodecGzip { // gzip has only one window size
		return dst, err
	}
	other, err := c.deflateLongWindow(codec, records)
	if err != nil || len(other) < len(dst) {
		return other, err
	}
	return dst, nil
}

func (c *Recompressor) deflateLongWindow(codec int8, records []byte) ([]byte, error) {
	switch codec {
	case record.CodecSnappy:
		return s2.EncodeSnappyBetter(nil, records), nil
	case record.CodecLZ4:
		return writeAll(lz4.NewWriter(nil), records, nil) // blocks of 4 MiB
	}
	w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(c.limits.Window))
	if err != nil {
		return nil, err
	}
	return writeAll(w, records, nil)
}

func deflateShortWindow(codec int8, records, dst []byte) (_ []byte, err error) {
	switch {
	case codec <= record.CodecNone || codec > record.CodecZstd:
		return nil, fmt.Errorf("unknown compression codec %d", codec)
	case codec == record.CodecSnappy:
		return xerial.Encode(dst[:0], records), nil
	}
	w, ok := streamWriters[codec].Get().(streamWriter)
	if !ok {
		w, err = newStreamWriter(codec)
		if err != nil {
			return nil, err
		}
	}
	defer streamWriters[codec].Put(w)
	return writeAll(w, records, dst)
}

func writeAll(w streamWriter, records, dst []byte) ([]byte, error) {
	out := bytes.NewBuffer(dst[:0])
	w.Reset(out)
	_, err := w.Write(records)
	err = errors.Join(err, w.Close())
	return out.Bytes(), err
}

func newStreamWriter(codec int8) (streamWriter, error) {
	switch codec {
	case record.CodecGzip:
		return gzip.NewWriter(nil), nil
	case record.CodecLZ4:
		w := lz4.NewWriter(nil)
		return w, w.Apply(lz4.ConcurrencyOption(1), lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false))
	}
	return zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20),
		zstd.WithLowerEncoderMem(true))
}
