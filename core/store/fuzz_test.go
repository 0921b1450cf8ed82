package store

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
)

// The targets of small files feed payloads, and put them into a sound envelope themselves: a checksum that is right by
// accident is not worth waiting for. The envelope has a target of its own.

// FuzzEnvelope feeds what stands around the payload of every small file, with the checksum put right.
func FuzzEnvelope(f *testing.F) {
	f.Add(Wrap(MagicSidecar, []byte("payload")))
	f.Add(make([]byte, EnvelopeSize))
	envelope := fuzz.Decoder[[]byte]{
		Decode: func(p []byte) ([]byte, error) { return Unwrap(MagicSidecar, withValidChecksum(p)) },
		Encode: func(payload []byte) []byte { return Wrap(MagicSidecar, payload) },
		Same:   bytes.Equal,
	}
	f.Fuzz(func(t *testing.T, p []byte) { envelope.Judge(t, p) })
}

// sealed is a copy of the envelope p whose checksum is right, if its length is.
func withValidChecksum(p []byte) []byte {
	p = bytes.Clone(p)
	if len(p) < EnvelopeSize {
		return p
	}
	n := binary.LittleEndian.Uint64(p[8:])
	if n > uint64(len(p)-EnvelopeSize) {
		return p
	}
	clear(p[16:20])
	binary.LittleEndian.PutUint32(p[16:], record.Checksum(p[:EnvelopeSize+int(n)]))
	return p
}

// FuzzHardState feeds the hard state, the journal's superblock in it.
func FuzzHardState(f *testing.F) {
	hard := sampleHardState()
	for _, size := range []int{0, 36, 56, 60} { // of what earlier versions did not write
		p := encodeHard(&hard, 11)
		f.Add(p[:len(p)-size])
	}
	type slot struct {
		hard Hard
		save uint64
	}
	state := fuzz.Decoder[slot]{
		Decode: func(p []byte) (slot, error) {
			h, save, err := decodeHard(Wrap(MagicHardState, p))
			return slot{h, save}, err
		},
		Encode: func(s slot) []byte { return encodeHard(&s.hard, s.save) },
		Same:   func(s, again slot) bool { return reflect.DeepEqual(s, again) },
	}
	f.Fuzz(func(t *testing.T, p []byte) { state.Judge(t, p) })
}

// FuzzSidecar feeds the file that says whose the segments are.
func FuzzSidecar(f *testing.F) {
	f.Add(encodeSidecar(sidecar{directory: event.UUID{1}, generation: 5}))
	identity := fuzz.Decoder[sidecar]{
		Decode: func(p []byte) (sidecar, error) { return decodeSidecar(Wrap(MagicSidecar, p)) },
		Encode: encodeSidecar,
		Same:   func(c, again sidecar) bool { return c == again },
	}
	f.Fuzz(func(t *testing.T, p []byte) { identity.Judge(t, p) })
}

// checkpoints is the decoder of a checkpoint's payload.
func checkpointDecoder() fuzz.Decoder[*image] {
	return fuzz.Decoder[*image]{
		Decode: func(p []byte) (*image, error) { return decodeImage(log.Settings{}, Wrap(MagicCheckpoint, p)) },
		Encode: (*image).encode,
		Same: func(m, again *image) bool {
			m.payload, again.payload = nil, nil
			return reflect.DeepEqual(m, again)
		},
	}
}

// FuzzCheckpoint feeds a checkpoint, and loads what was believed into a store.
func FuzzCheckpoint(f *testing.F) {
	f.Add(sampleImage().encode())
	f.Add((&image{seq: 1}).encode())
	decoder := checkpointDecoder()
	f.Fuzz(func(t *testing.T, p []byte) {
		if m, ok := decoder.Judge(t, p); ok {
			newOffline(smallConfig()).recovery.loadImage(m)
		}
	})
}

// FuzzHalves feeds both halves of a checkpoint's file, each in a sound envelope. Where each has an image, the newest one is taken that is of
// the directory.
func FuzzHalves(f *testing.F) {
	older, newer, foreign := sampleImage(), sampleImage(), sampleImage()
	newer.generation++
	foreign.directory = event.UUID{99}
	for _, other := range []*image{older, newer, foreign} {
		f.Add(older.encode(), other.encode())
		f.Add(other.encode(), []byte{})
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		halves := [2]half{{data: Wrap(MagicCheckpoint, first)}, {data: Wrap(MagicCheckpoint, second)}}
		var c checkpointCopy
		fuzz.Memory{}.Judge(t, len(first)+len(second), func() { c = decodeMirrored(log.Settings{}, halves) })
		if (c.err == nil) == (c.image == nil) {
			t.Fatalf("image %+v, error %v", c.image, c.err)
		}
		a, errFirst := decodePayload(log.Settings{}, first)
		b, errSecond := decodePayload(log.Settings{}, second)
		if errFirst != nil || errSecond != nil {
			return
		}
		want := a.generation
		if a.directory == b.directory {
			want = max(want, b.generation)
		}
		if c.selectDirectory(a.directory); c.image.directory != a.directory || c.image.generation != want {
			t.Fatalf("generation %d of %s is taken, want %d of %s", c.image.generation, c.image.directory, want, a.directory)
		}
	})
}

// FuzzIndex feeds the index file of a segment that is known.
func FuzzIndex(f *testing.F) {
	g := &log.Segment{Base: 5, End: 50, Size: 4000}
	g.Index.Entries = []log.IndexEntry{{Offset: 9, Pos: 1000, MaxTimestamp: 4}, {Offset: 20, Pos: 2500, MaxTimestamp: 4}}
	f.Add(encodeIndex(testTP(0), g))
	part := g.Below(3000)
	f.Add(encodeIndex(testTP(0), &part))
	index := fuzz.Decoder[log.Segment]{
		Decode: func(p []byte) (log.Segment, error) {
			x, size, err := decodeIndex(Wrap(MagicIndex, p), testTP(0), g)
			if err != nil {
				return *g, err
			}
			return log.Segment{Base: g.Base, End: (&Decoder{Rest: p[28:]}).Int64(), Size: size, Sum: x.Sum, Index: x}, nil
		},
		Encode: func(part log.Segment) []byte { return encodeIndex(testTP(0), &part) },
		Same:   func(part, again log.Segment) bool { return reflect.DeepEqual(part, again) },
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		if part, ok := index.Judge(t, p); ok && (part.Size > g.Size || part.End > g.End) {
			t.Errorf("[%d, %d) of %d bytes in one of %d", part.Base, part.End, part.Size, g.Size)
		}
	})
}

// FuzzDescriptor feeds what the journal says of batches that went to their segment directly, and puts them together.
func FuzzDescriptor(f *testing.F) {
	batch := record.Batch(make([]byte, 3*event.BlockSize))
	d := Descriptor{Segment: 7, Pos: 100, Length: int64(len(batch)), Headers: batch[:record.HeaderSize], InlineHead: event.BlockSize - 100}
	payload := append(d.AppendTo(nil), d.Headers...)
	payload = append(append(payload, batch[:d.InlineHead]...), batch[d.To()-d.Pos:]...)
	f.Add(int64(100), payload)
	if _, _, _, err := ReadDescriptor(100, payload); err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, pos int64, payload []byte) {
		direct := fuzz.Decoder[Descriptor]{
			Decode: func(p []byte) (Descriptor, error) { d, _, _, err := ReadDescriptor(pos, p); return d, err },
		}
		d, ok := direct.Judge(t, payload)
		if !ok {
			return
		}
		_, head, tail, _ := ReadDescriptor(pos, payload)
		if int64(len(head)+len(tail))+d.To()-max(d.From(), d.Pos) != d.Length {
			t.Fatalf("%+v: %d and %d bytes are inline", d, len(head), len(tail))
		}
		if d.To()-d.From() > 1<<20 {
			return // nothing but a disk that holds so much makes one of it
		}
		if b, ok := d.Assemble(head, make([]byte, d.To()-d.From()), tail); ok && int64(len(b)) != d.Length {
			t.Fatalf("%+v: %d bytes", d, len(b))
		}
	})
}
