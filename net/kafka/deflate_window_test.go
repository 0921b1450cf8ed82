package kafka

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/highwater-log/highwater/core/record"
)

// A producer with a long window can fit these records in a batch, so compaction must too.
func TestDeflate_FindsDistantRepetitions(t *testing.T) {
	c := NewRecompressor()
	for codec, period := range map[int8]int{
		record.CodecSnappy: 40 << 10, record.CodecLZ4: 40 << 10, record.CodecZstd: 1100 << 10,
	} {
		value := make([]byte, period)
		rand.NewChaCha8([32]byte{}).Read(value)
		records := bytes.Repeat(value, 5<<20/period)
		data, err := c.Deflate(codec, records, nil)
		if err != nil || len(data) > 2<<20 {
			t.Errorf("codec %d: got %d bytes and error %v", codec, len(data), err)
		}
		b := append(make(record.Batch, record.HeaderSize), data...)
		b[22] = byte(codec)
		if got, err := c.Inflate(b, nil); err != nil || !bytes.Equal(got, records) {
			t.Errorf("codec %d: the records changed, with error %v", codec, err)
		}
	}
}

// Simulations in one process share the encoders, so their digests rely on this.
func TestStreamWriter_OutputIgnoresEarlierUse(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var text []byte
	for len(text) < 1<<19 {
		text = fmt.Appendf(text, "key-%d=value-%d;", rng.IntN(100), rng.IntN(1000))
	}
	for _, codec := range []int8{record.CodecGzip, record.CodecLZ4, record.CodecZstd} {
		used, _ := newStreamWriter(codec)
		for range 60 {
			records := text[rng.IntN(100):][:rng.IntN(1<<rng.IntN(19))]
			fresh, _ := newStreamWriter(codec)
			want, _ := writeAll(fresh, records, nil)
			if got, err := writeAll(used, records, nil); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("codec %d, %d bytes: a new encoder's output differs, error %v", codec, len(records), err)
			}
		}
	}
}
