package journal

import (
	"encoding/binary"
	"errors"
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
)

// rekey recomputes the keyed CRC of the frame at the start of p, so that fuzzed input gets past the checksum.
func rekey(p []byte) {
	n := int(binary.BigEndian.Uint16(p[6:])) * event.BlockSize
	if n > 0 && n <= len(p) {
		binary.BigEndian.PutUint32(p[crcAt:], keyedChecksum(&testSecret, p[:n]))
	}
}

// FuzzFrame decodes arbitrary header blocks that have a valid keyed CRC.
func FuzzFrame(f *testing.F) {
	h := sampleHeader()
	f.Add(encoded(&h)[:fixedSize+3*entrySize])
	f.Add([]byte("HWJF"))
	header := fuzz.Decoder[Header]{
		Decode: func(p []byte) (Header, error) {
			b := padToBlocks(p)
			rekey(b)
			h, ok := decodeHeader(b, &testSecret, 3, 5*event.BlockSize)
			if !ok {
				return h, errors.New("invalid frame")
			}
			return h, nil
		},
		Encode: func(h Header) []byte { return encoded(&h) },
		Same: func(h, again Header) bool {
			again.CRC, again.HeaderLen = h.CRC, h.HeaderLen // the input's padding is arbitrary
			return reflect.DeepEqual(h, again)
		},
	}
	f.Fuzz(func(t *testing.T, p []byte) { header.Check(t, p) })
}

// FuzzValidate mixes a valid frame with arbitrary headers that have a valid CRC and position. Validate must terminate
// without a panic, and its result must not depend on chunk order.
func FuzzValidate(f *testing.F) {
	h := sampleHeader()
	f.Add(encoded(&h)[:fixedSize+3*entrySize], uint64(1), uint64(1), uint64(0), byte(0))
	f.Add([]byte("HWJF"), uint64(1), uint64(9), uint64(12), byte(3))
	f.Fuzz(func(t *testing.T, p []byte, first, durable, from uint64, unread byte) {
		super := Superblock{Secret: testSecret, Incarnation: 7, First: first, Durable: durable}
		h := sampleHeader()
		h.Seq, h.Durable, h.Chunk, h.Offset = first+1, min(durable, first), 1, 0
		chunks := []ChunkImage{
			{Number: 0, Data: append(padToBlocks(p), padToBlocks(p)...)},
			{Number: 1, Data: append(encoded(&h), padToBlocks(p)...)},
		}
		size := 0
		for c := range chunks {
			for at := 0; at < len(chunks[c].Data); at += event.BlockSize {
				b := chunks[c].Data[at:]
				binary.BigEndian.PutUint32(b[40:], uint32(c))
				binary.BigEndian.PutUint32(b[44:], uint32(at/event.BlockSize))
				rekey(b)
			}
			size += len(chunks[c].Data)
		}
		for i := range int64(6) {
			if at := i * event.BlockSize; unread&(1<<i) != 0 {
				chunks[i%2].Unreadable = append(chunks[i%2].Unreadable, Span{at, at + event.BlockSize})
			}
		}
		var r *Recovery
		fuzz.Memory{}.Check(t, size, func() { r = Layout{}.Validate(super, from, chunks) })
		if r.Next < r.Durable && r.Lost == "" {
			t.Fatalf("next %d below D %d", r.Next, r.Durable)
		}
		if again := (Layout{}).Validate(super, from, []ChunkImage{chunks[1], chunks[0]}); !reflect.DeepEqual(r, again) {
			t.Fatalf("got %+v, but %+v with the chunks reversed", r, again)
		}
	})
}
