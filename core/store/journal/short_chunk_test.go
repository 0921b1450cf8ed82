package journal

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"pgregory.net/rapid"
)

// A truncated chunk is never mistaken for the end of the journal, however recent the chunk or its frames.
func TestJournal_TruncatedChunkIsCorruption(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.late = true
		w.run(80)
		w.disk.crash(t)
		f := w.disk.files[rapid.SampledFrom(w.disk.numbers()).Draw(t, "chunk")]
		f.data = f.data[:rapid.IntRange(0, max(len(f.data)-1, 0)).Draw(t, "size")]
		w.checkAccountedFor(w.recover(), w.acked)
	})
}

func TestValidate_MissingRegisteredChunkIsLost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.late = true
		w.run(80)
		w.disk.crash(t)
		delete(w.disk.files, int64(rapid.IntRange(0, int(w.super.Chunks)-1).Draw(t, "chunk")))
		if r := w.recover(); r.Lost == "" {
			t.Fatalf("missing chunk was not reported: %+v", r)
		}
	})
}

// A prepared chunk receives no frame until the superblock records it.
func TestRegisterChunks_PrecedesFirstFrame(t *testing.T) {
	b := newFixture(t, smallConfig())
	finish := func() {
		for len(b.disk.pending) > 0 {
			b.j.OnIO(b.disk.finish(0, 0), &b.out)
			b.disk.take(&b.out)
		}
	}
	finish()
	b.j.RegisterChunks(1)
	for range 3 { // two frames fill a chunk
		b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, b.j.MaxPayload()))
		b.endTurn()
		finish()
	}
	if b.j.Durable() != 3 || !b.j.NeedsRegistration() || b.j.Chunks() < 2 {
		t.Fatalf("got durable bound %d, %d chunks, needs registration %t; want 3, at least 2, true",
			b.j.Durable(), b.j.Chunks(), b.j.NeedsRegistration())
	}
	b.j.RegisterChunks(b.j.Chunks())
	b.endTurn()
	finish()
	if b.j.Durable() != 4 {
		t.Errorf("got durable bound %d after registration, want 4", b.j.Durable())
	}
}

// Chunk 0 holds one frame and is truncated to the given number of blocks. The superblock records no chunks, so only
// the frame proves that the file once had its full size.
func TestValidate_TruncatedChunks(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, event.BlockSize))
	b.endTurn()
	b.finishAll()
	data, size := b.disk.files[0].data, smallConfig().ChunkSize
	for _, tt := range []struct {
		name      string
		blocks    int64
		chunkSize int64
		damage    int
		lost      string
		torn      bool
	}{
		{"whole", 8, size, 0, "", false},
		{"after an unwritten block", 3, size, 0, "journal chunk 0 has 12288 of 32768 bytes", false},
		{"right after the frame", 2, size, 0, "journal chunk 0 has 8192 of 32768 bytes: frame 2 is missing", false},
		{"inside the frame", 1, size, 1, "journal chunk 0 has 4096 of 32768 bytes: frame 2 is missing", false},
		{"empty file, possibly never prepared", 0, size, 0, "", false},
		{"chunk size not recorded", 1, 0, 0, "", false},
		{"smaller recorded chunk size", 4, size / 2, 0, "", false},
	} {
		super := testSuper
		super.ChunkSize = tt.chunkSize
		r := Layout{}.Validate(super, 0, []ChunkImage{{Data: data[:tt.blocks*event.BlockSize]}})
		if len(r.Damage) != tt.damage || !strings.HasPrefix(r.Lost, tt.lost) || (r.Lost == "") != (tt.lost == "") ||
			r.Torn != tt.torn || len(r.Unreadable) > 0 {
			t.Errorf("%s: %+v", tt.name, r)
		}
	}
}

// Only the third frame proves the second durable. Without it, corruption of the second must not pass as a torn tail.
func TestValidate_CorruptFrameBeforeLostProofIsNotTorn(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	for range 3 {
		b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, event.BlockSize))
		b.endTurn()
		b.finishAll()
	}
	const thirdFrame = 4 * event.BlockSize
	data, super := b.disk.files[0].data, testSuper
	super.ChunkSize = smallConfig().ChunkSize
	data[thirdFrame-1] ^= 1
	clear(data[thirdFrame:])
	for _, tt := range []struct {
		name  string
		chunk ChunkImage
		lost  bool
	}{
		{"never written", ChunkImage{Data: data}, false},
		{"truncated", ChunkImage{Data: data[:thirdFrame]}, true},
		{"unreadable", ChunkImage{Data: data, Unreadable: []Span{{thirdFrame, thirdFrame + event.BlockSize}}}, true},
		{"truncated after an unwritten block", ChunkImage{Data: data[:thirdFrame+event.BlockSize]}, true},
	} {
		if r := (Layout{}).Validate(super, 0, []ChunkImage{tt.chunk}); (r.Lost != "") != tt.lost || len(r.Frames) != 1 {
			t.Errorf("%s: got %d frames and loss %q, want 1 and loss=%t", tt.name, len(r.Frames), r.Lost, tt.lost)
		}
	}
}

// A frame without its header looks like the end of the journal once a truncation has removed the next frame.
func TestValidate_CorruptHeaderBeforeTruncationIsLost(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	for range 3 {
		b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, event.BlockSize))
		b.endTurn()
		b.finishAll()
	}
	const secondFrame, thirdFrame = 2 * event.BlockSize, 4 * event.BlockSize
	data, super := b.disk.files[0].data[:thirdFrame], testSuper
	super.ChunkSize = smallConfig().ChunkSize
	clear(data[secondFrame:])
	r := Layout{}.Validate(super, 0, []ChunkImage{{Data: data}})
	want := Hole{0, Span{thirdFrame, super.ChunkSize}}
	if r.Lost == "" || r.Truncated == nil || *r.Truncated != want {
		t.Errorf("got loss %q and truncation %v, want a loss and %v", r.Lost, r.Truncated, want)
	}
}
