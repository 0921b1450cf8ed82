package kafka

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

var twoRecords = builder{timestamps: []int64{1, 2}}

func batchOfFrames(t *testing.T, codec int8, frames ...[]byte) record.Batch {
	b := twoRecords
	b.codec, b.seal = codec, func(b *kmsg.RecordBatch) { b.Records = slices.Concat(frames...) }
	return b.build(t)
}

// streamedZstd returns a frame without a content size, which declares a window of 2^log bytes.
func streamedZstd(data []byte, log byte) []byte {
	block := len(data)<<3 | 1
	return append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, (log - 10) << 3, byte(block), byte(block >> 8), 0}, data...)
}

func TestZstd_DeclaredWindowCostsNoMemory(t *testing.T) {
	data := twoRecords.encodeRecords()
	skippable := []byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 9}
	for log := byte(24); log <= 27; log++ {
		b := batchOfFrames(t, record.CodecZstd, streamedZstd(data[:5], 20), skippable, streamedZstd(data[5:], log))
		stored := bytes.Clone(b)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		v := NewCodec(Limits{}).Validate(b, newestProduce)
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; !v.OK() || used > 8<<20 || !bytes.Equal(b, stored) {
			t.Errorf("window 2^%d: %+v, with %d bytes allocated", log, v, used)
		}
	}
	v := NewCodec(Limits{}).Validate(batchOfFrames(t, record.CodecZstd, streamedZstd(data, 28)), newestProduce)
	if v.Code != event.CodeInvalidRecord || !strings.Contains(v.Reason, "window") {
		t.Errorf("window 2^28: %+v", v)
	}
}

func TestZstd_LongWindowIsLimitedByTheContent(t *testing.T) {
	value := make([]byte, 3<<19)
	rand.NewChaCha8([32]byte{}).Read(value)
	data := slices.Concat(value, value) // The second half refers to the first.
	w, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(16<<20))
	streamed, _ := writeAll(w, data, nil)
	w, _ = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithSingleSegment(true))
	for _, frame := range [][]byte{streamed, w.EncodeAll(data, nil)} {
		b := batchOfFrames(t, record.CodecZstd, frame)
		c := NewCodec(Limits{Window: 1 << 20})
		if got, err := c.Inflate(b, nil); err != nil || !bytes.Equal(got, data) || c.zstd != nil {
			t.Errorf("got %d bytes and error %v; the decoder is kept: %t", len(got), err, c.zstd != nil)
		}
		if !NewCodec(Limits{Window: 1 << 20, Inflated: 2 << 20}).Exceeds(b) {
			t.Error("3 MiB do not exceed a limit of 2 MiB")
		}
	}
}

func TestLZ4_AcceptsOnlyWhatJavaReads(t *testing.T) {
	data := twoRecords.encodeRecords()
	frame := func(data []byte, options ...lz4.Option) []byte {
		var out bytes.Buffer
		w := lz4.NewWriter(&out)
		_ = w.Apply(options...)
		_, _ = w.Write(data)
		_ = w.Close()
		return out.Bytes()
	}
	plain := frame(data, lz4.ChecksumOption(false), lz4.BlockSizeOption(lz4.Block64Kb))
	linked := slices.Concat(lz4Magic, []byte{0x40, 0x40, 0xc0}, plain[7:])
	c := NewCodec(Limits{})
	full := frame(data, lz4.BlockChecksumOption(true), lz4.SizeOption(uint64(len(data))))
	for _, good := range [][]byte{plain, full} {
		if v := c.Validate(batchOfFrames(t, record.CodecLZ4, good), newestProduce); !v.OK() {
			t.Errorf("%x: %+v", good, v)
		}
	}
	for reason, frames := range map[string][][]byte{
		"linked blocks": {linked}, "one frame": {frame(data[:5]), frame(data[5:])}, "bytes follow": {plain, frame(nil)},
	} {
		b := batchOfFrames(t, record.CodecLZ4, frames...)
		if v := c.Validate(b, newestProduce); v.Code != event.CodeInvalidRecord || !strings.Contains(v.Reason, reason) {
			t.Errorf("%s: %+v", reason, v)
		}
		if got, err := c.Inflate(b, nil); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%s: a stored batch is not readable: %v", reason, err)
		}
	}
}
