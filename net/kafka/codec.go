package kafka

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/highwater-log/highwater/core/record"
)

// MaxInflated is the default of Limits.Inflated, which no stored batch exceeds.
const MaxInflated = 256 << 20

// Limits bounds the resources used for decompression. Zero fields use their defaults.
type Limits struct {
	// A batch may decompress to Floor bytes plus Ratio times its compressed size. Real data reaches ratios of a few
	// dozen, and decompression bombs a thousand or more. Defaults: Ratio 100, Floor 16 MiB.
	Ratio, Floor int
	// Inflated is the maximum decompressed size of a batch, in bytes. Default MaxInflated.
	Inflated int
	// A request may decompress to Request bytes plus Ratio times its size. Default Inflated.
	Request int
	// Window is the maximum zstd window in bytes, which even a small batch can make the decoder allocate and keep.
	// The default of 8 MiB follows RFC 8878 and covers compression levels up to 19.
	Window int
}

func (l Limits) withDefaults() Limits {
	l.Ratio = cmp.Or(l.Ratio, 100)
	l.Floor = cmp.Or(l.Floor, 16<<20)
	l.Inflated = cmp.Or(l.Inflated, MaxInflated)
	l.Request = cmp.Or(l.Request, l.Inflated)
	l.Window = cmp.Or(l.Window, 8<<20)
	return l
}

// MaxInflatedPerRequest returns the total decompressed bytes allowed for a request of the given size. The per-batch
// limit is not enough: a request can hold 100,000 tiny batches that each expand to Floor and cost milliseconds of
// CPU.
func (l Limits) MaxInflatedPerRequest(request int) int {
	l = l.withDefaults()
	return l.Request + l.Ratio*request
}

// maxInflated returns the decompressed bytes allowed for one batch.
func (l Limits) maxInflated(compressed int) int { return min(l.Inflated, l.Floor+l.Ratio*compressed) }

// windowSize is the size of the buffer for streaming decompression, in bytes.
const windowSize = 32 << 10

// Codec decompresses batches one at a time, with decoders that it creates lazily and reuses. Results do not depend on
// earlier input. It is not safe for concurrent use.
type Codec struct {
	limits Limits
	source bytes.Reader
	gzip   *gzip.Reader
	snappy snappyReader
	lz4    *lz4.Reader
	zstd   *zstd.Decoder
	window []byte
	iter   Records
}

// NewCodec returns a Codec with the given limits.
func NewCodec(limits Limits) *Codec { return &Codec{limits: limits.withDefaults()} }

// Decompression errors.
var (
	errInflated   = errors.New("exceeds the decompressed size limit: send smaller batches")
	errLZ4Frame   = errors.New("not an LZ4 frame")
	errZstdWindow = errors.New("zstd window exceeds the limit: use a lower compression level")
)

// Inflate returns the uncompressed records of b, whose header must already be validated. The result aliases b if b is
// uncompressed, and otherwise reuses dst if it fits. The same limits apply as in Validate. Callers that need no keys
// or values should use Records instead.
func (c *Codec) Inflate(b record.Batch, dst []byte) ([]byte, error) {
	if b.Codec() == record.CodecNone {
		return b.Records(), nil
	}
	limit := c.limits.maxInflated(len(b.Records()))
	source, err := c.open(b.Codec(), b.Records(), limit)
	if err != nil {
		return nil, err
	}
	out := bytes.NewBuffer(dst[:0])
	direct := int64(min(limit, max(cap(dst)-bytes.MinRead-1, maxGrownBytes)))
	n, err := out.ReadFrom(io.LimitReader(source, direct+1))
	if err != nil || n <= direct {
		return out.Bytes(), err
	}

	// A growing buffer takes several times the final size, so a large batch is measured first.
	rest, err := io.Copy(io.Discard, io.LimitReader(source, int64(limit)+1-n))
	if err != nil {
		return nil, err
	}
	if n+rest > int64(limit) {
		return nil, errInflated
	}
	source, err = c.open(b.Codec(), b.Records(), limit)
	if err != nil {
		return nil, err
	}
	records := make([]byte, n+rest, n+rest+bytes.MinRead+1) // ReadFrom needs the excess when the result is reused
	_, err = io.ReadFull(source, records)
	return records, err
}

// Exceeds reports whether b decompresses to more than the limits allow. It keeps none of the output. Other errors in
// the compressed data are left to the reader of the batch.
func (c *Codec) Exceeds(b record.Batch) bool {
	if b.Codec() == record.CodecNone {
		return false
	}
	limit, size := c.limits.maxInflated(len(b.Records())), int64(0)
	source, err := c.open(b.Codec(), b.Records(), limit)
	if err == nil {
		size, err = io.Copy(io.Discard, io.LimitReader(source, int64(limit)+1))
	}
	return size > int64(limit) || errors.Is(err, errInflated)
}

// maxGrownBytes is the size up to which Inflate decompresses a batch only once.
const maxGrownBytes = 2 << 20

// open returns a reader that decompresses src. Only snappy, which decodes whole blocks, applies limit itself.
func (c *Codec) open(codec int8, src []byte, limit int) (io.Reader, error) {
	c.source.Reset(src)
	switch codec {
	case record.CodecGzip:
		return c.openGzip()
	case record.CodecSnappy:
		c.snappy.reset(src, limit)
		return &c.snappy, nil
	case record.CodecLZ4:
		return c.openLZ4(src)
	case record.CodecZstd:
		return c.openZstd()
	}
	return nil, fmt.Errorf("unknown compression codec %d", codec)
}

func (c *Codec) openGzip() (io.Reader, error) {
	if c.gzip == nil {
		c.gzip = new(gzip.Reader)
	}
	if err := c.gzip.Reset(&c.source); err != nil {
		return nil, err
	}
	return c.gzip, nil
}

// openLZ4 accepts only the LZ4 frame format, because consumers cannot read the legacy format that the library also
// supports. The library takes one or two blocks of up to 4 MiB from its own pool.
func (c *Codec) openLZ4(src []byte) (io.Reader, error) {
	if !bytes.HasPrefix(src, []byte{0x04, 0x22, 0x4d, 0x18}) {
		return nil, errLZ4Frame
	}
	if c.lz4 == nil {
		c.lz4 = lz4.NewReader(nil)
		if err := c.lz4.Apply(lz4.ConcurrencyOption(1)); err != nil {
			return nil, err
		}
	}
	c.lz4.Reset(&c.source)
	return c.lz4, nil
}

func (c *Codec) openZstd() (io.Reader, error) {
	if c.zstd == nil {
		z, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(uint64(c.limits.Window)), zstd.WithDecoderMaxMemory(uint64(c.limits.Window)))
		if err != nil {
			return nil, err
		}
		c.zstd = z
	}
	if err := c.zstd.Reset(&c.source); err != nil {
		return nil, err
	}
	return zstdReader{c.zstd}, nil
}

// zstdReader translates window size errors, which the producer can fix, to errZstdWindow.
type zstdReader struct{ d *zstd.Decoder }

func (z zstdReader) Read(p []byte) (int, error) {
	n, err := z.d.Read(p)
	if errors.Is(err, zstd.ErrWindowSizeExceeded) || errors.Is(err, zstd.ErrDecoderSizeExceeded) {
		err = errZstdWindow
	}
	return n, err
}
