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
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// Most targets fuzz a payload and wrap it in a valid envelope, since the fuzzer would rarely guess a checksum.

// FuzzEnvelope fuzzes the envelope itself, with its checksum corrected.
func FuzzEnvelope(f *testing.F) {
	f.Add(format.Wrap(format.MagicIdentity, []byte("payload")))
	f.Add(make([]byte, format.EnvelopeSize))
	envelope := fuzz.Decoder[[]byte]{
		Decode: func(p []byte) ([]byte, error) { return format.Unwrap(format.MagicIdentity, withValidChecksum(p)) },
		Encode: func(payload []byte) []byte { return format.Wrap(format.MagicIdentity, payload) },
		Same:   bytes.Equal,
	}
	f.Fuzz(func(t *testing.T, p []byte) { envelope.Check(t, p) })
}

// withValidChecksum returns a copy of envelope p with a correct checksum, provided that its length field is valid.
func withValidChecksum(p []byte) []byte {
	p = bytes.Clone(p)
	if len(p) < format.EnvelopeSize {
		return p
	}
	n := binary.LittleEndian.Uint64(p[8:])
	if n > uint64(len(p)-format.EnvelopeSize) {
		return p
	}
	clear(p[16:20])
	binary.LittleEndian.PutUint32(p[16:], record.Checksum(p[:format.EnvelopeSize+int(n)]))
	return p
}

// FuzzHardState fuzzes the hard state, including the journal superblock.
func FuzzHardState(f *testing.F) {
	hard := sampleHardState()
	f.Add(encodeHard(&hard, 11))
	type slot struct {
		hard HardState
		save uint64
	}
	state := fuzz.Decoder[slot]{
		Decode: func(p []byte) (slot, error) {
			h, save, err := decodeHard(format.Wrap(format.MagicHardState, p))
			return slot{h, save}, err
		},
		Encode: func(s slot) []byte { return encodeHard(&s.hard, s.save) },
		Same:   func(s, decoded slot) bool { return reflect.DeepEqual(s, decoded) },
	}
	f.Fuzz(func(t *testing.T, p []byte) { state.Check(t, p) })
}

func FuzzIdentity(f *testing.F) {
	f.Add(encodeIdentity(identity{directory: event.UUID{1}, generation: 5}))
	identity := fuzz.Decoder[identity]{
		Decode: func(p []byte) (identity, error) { return decodeIdentity(format.Wrap(format.MagicIdentity, p)) },
		Encode: encodeIdentity,
		Same:   func(c, decoded identity) bool { return c == decoded },
	}
	f.Fuzz(func(t *testing.T, p []byte) { identity.Check(t, p) })
}

func checkpointDecoder() fuzz.Decoder[*image] {
	return fuzz.Decoder[*image]{
		Decode: func(p []byte) (*image, error) {
			return decodeImage(log.Settings{}, format.Wrap(format.MagicCheckpoint, p))
		},
		Encode: (*image).encode,
		Same: func(m, decoded *image) bool {
			m.payload, decoded.payload = nil, nil
			return reflect.DeepEqual(m, decoded)
		},
	}
}

// FuzzCheckpoint fuzzes the image decoder, and loads accepted images into a store.
func FuzzCheckpoint(f *testing.F) {
	f.Add(sampleImage().encode())
	f.Add((&image{seq: 1}).encode())
	decoder := checkpointDecoder()
	f.Fuzz(func(t *testing.T, p []byte) {
		if m, ok := decoder.Check(t, p); ok {
			newOffline(smallConfig()).recovery.loadImage(m)
		}
	})
}

// FuzzHalves fuzzes both halves of a checkpoint file. If both decode, the newest with the right directory ID must
// win.
func FuzzHalves(f *testing.F) {
	older, newer, foreign := sampleImage(), sampleImage(), sampleImage()
	newer.generation++
	foreign.directory = event.UUID{99}
	for _, other := range []*image{older, newer, foreign} {
		f.Add(older.encode(), other.encode())
		f.Add(other.encode(), []byte{})
	}
	f.Fuzz(func(t *testing.T, first, second []byte) {
		halves := [2]half{{data: format.Wrap(format.MagicCheckpoint, first)}, {
			data: format.Wrap(format.MagicCheckpoint, second),
		}}
		var c checkpointCopy
		fuzz.Memory{}.Check(t, len(first)+len(second), func() { c = decodeMirrored(log.Settings{}, halves) })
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
		c.selectDirectory(a.directory)
		if c.image.directory != a.directory || c.image.generation != want {
			t.Fatalf("got generation %d of %s, want %d of %s", c.image.generation, c.image.directory, want, a.directory)
		}
	})
}

// FuzzIndex fuzzes the index file of a fixed segment.
func FuzzIndex(f *testing.F) {
	g := &log.Segment{Base: 5, End: 50, Size: 4000}
	g.Index.Entries = []log.IndexEntry{{Offset: 9, Pos: 1000, MaxTimestamp: 4}, {
		Offset: 20, Pos: 2500, MaxTimestamp: 4,
	}}
	f.Add(encodeIndex(testTP(0), g))
	part := g.Prefix(3000)
	f.Add(encodeIndex(testTP(0), &part))
	index := fuzz.Decoder[log.Segment]{
		Decode: func(p []byte) (log.Segment, error) {
			x, size, err := decodeIndex(format.Wrap(format.MagicIndex, p), testTP(0), g)
			if err != nil {
				return *g, err
			}
			return log.Segment{
				Base: g.Base, End: (&format.Decoder{Rest: p[28:]}).Int64(), Size: size, Sum: x.Sum, Index: x,
			}, nil
		},
		Encode: func(part log.Segment) []byte { return encodeIndex(testTP(0), &part) },
		Same:   func(part, decoded log.Segment) bool { return reflect.DeepEqual(part, decoded) },
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		if part, ok := index.Check(t, p); ok && (part.Size > g.Size || part.End > g.End) {
			t.Errorf("accepted an index of [%d, %d) and %d bytes for a segment of %d bytes",
				part.Base, part.End, part.Size, g.Size)
		}
	})
}

// FuzzDescriptor fuzzes the decoding and assembly of direct entries.
func FuzzDescriptor(f *testing.F) {
	batch := record.Batch(make([]byte, 3*event.BlockSize))
	d := format.Descriptor{
		Segment: 7, Pos: 100, Length: int64(len(batch)), Headers: batch[:record.HeaderSize],
		InlineHead: event.BlockSize - 100,
	}
	payload := append(d.AppendTo(nil), d.Headers...)
	payload = append(append(payload, batch[:d.InlineHead]...), batch[d.To()-d.Pos:]...)
	f.Add(int64(100), payload)
	if _, _, _, err := format.ReadDescriptor(100, payload); err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, pos int64, payload []byte) {
		direct := fuzz.Decoder[format.Descriptor]{
			Decode: func(p []byte) (format.Descriptor, error) {
				d, _, _, err := format.ReadDescriptor(pos, p)
				return d, err
			},
		}
		d, ok := direct.Check(t, payload)
		if !ok {
			return
		}
		_, head, tail, _ := format.ReadDescriptor(pos, payload)
		if int64(len(head)+len(tail))+d.To()-max(d.From(), d.Pos) != d.Length {
			t.Fatalf("%+v: %d and %d bytes are inline", d, len(head), len(tail))
		}
		if d.To()-d.From() > 1<<20 {
			return // in production, the actual file size bounds this allocation
		}
		if b, ok := d.Assemble(head, make([]byte, d.To()-d.From()), tail); ok && int64(len(b)) != d.Length {
			t.Fatalf("%+v: %d bytes", d, len(b))
		}
	})
}
