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
	// Window is the largest zstd window, in bytes, whose memory is kept. A batch that needs more gets it while
	// it is read, up to its limit of decompressed bytes. The default of 8 MiB covers compression levels up to 19.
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

var errInflated = errors.New("exceeds the decompressed size limit: send smaller batches")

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

// open returns a reader that decompresses src. The caller applies limit, which here only bounds the decoder.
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
		return c.openZstd(src, limit)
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
