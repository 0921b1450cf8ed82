package kafka

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/highwater-log/highwater/core/record"
)

// Recompressor decompresses stored batches and compresses what log compaction leaves of them. It creates its encoders
// lazily, and is not safe for concurrent use.
type Recompressor struct {
	*Codec
	writers [record.CodecZstd + 1]streamWriter
}

type streamWriter interface {
	io.WriteCloser
	Reset(io.Writer)
}

// NewRecompressor returns a Recompressor. It limits the decompressed size but not the compression ratio, which
// recompression can raise.
func NewRecompressor() *Recompressor {
	return &Recompressor{Codec: NewCodec(Limits{Floor: Limits{}.withDefaults().Inflated})}
}

// Deflate compresses records in the framing that Kafka writes for codec. The result reuses dst if it fits.
func (c *Recompressor) Deflate(codec int8, records, dst []byte) (_ []byte, err error) {
	switch {
	case codec <= record.CodecNone || codec > record.CodecZstd:
		return nil, fmt.Errorf("unknown compression codec %d", codec)
	case codec == record.CodecSnappy:
		return xerial.Encode(dst[:0], records), nil
	case c.writers[codec] == nil:
		if c.writers[codec], err = newStreamWriter(codec); err != nil {
			return nil, err
		}
	}
	w, out := c.writers[codec], bytes.NewBuffer(dst[:0])
	w.Reset(out)
	_, err = w.Write(records)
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
