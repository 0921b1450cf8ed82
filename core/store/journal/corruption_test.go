package journal

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"pgregory.net/rapid"
)

// requiredFrames returns the frames of the current incarnation from the checkpoint on.
func (w *world) requiredFrames() []ScannedFrame {
	return slices.DeleteFunc(Scan(w.super.Secret, w.images()), func(f ScannedFrame) bool {
		return f.Incarnation != w.super.Incarnation || f.Seq < max(w.super.First, w.from)
	})
}

// durableBoundWithout returns D as it would be without the frame numbered except.
func durableBoundWithout(super Superblock, frames []ScannedFrame, except uint64) uint64 {
	d := super.Durable
	for i := range frames {
		if frames[i].Seq != except {
			d = max(d, frames[i].Durable)
		}
	}
	return d
}

// crashedWorld returns a world that crashed after a random run, either idle or with I/O in flight.
func crashedWorld(t *rapid.T) *world {
	w := newWorld(t)
	w.run(80)
	if rapid.Bool().Draw(t, "idle") {
		w.drain()
	}
	w.disk.crash(t)
	return w
}

// expectDamage returns the expected result once payload k of frame seq is lost. A negative k means all its payloads.
func expectDamage(before *Recovery, seq uint64, k int, reason error) (frames []Frame, damage []Damage) {
	for _, f := range before.Frames {
		if f.Seq != seq {
			frames = append(frames, f)
			continue
		}
		kept := Frame{Seq: seq}
		for i, e := range f.Entries {
			if (k < 0 && e.Kind.HasPayload()) || k == i {
				damage = append(damage, Damage{Seq: seq, Index: len(kept.Entries), Entry: e, Err: reason})
				continue
			}
			kept.Entries = append(kept.Entries, e)
			kept.Payload = append(kept.Payload, f.Payload[i])
		}
		frames = append(frames, kept)
	}
	return frames, damage
}

func sameFrames(a, b []Frame) bool {
	return slices.EqualFunc(a, b, func(a, b Frame) bool {
		return a.Seq == b.Seq && slices.Equal(a.Entries, b.Entries) &&
			slices.EqualFunc(a.Payload, b.Payload, slices.Equal)
	})
}

// entryAt returns the index of the entry whose payload contains byte at of the body.
func entryAt(f *ScannedFrame, at int) int {
	for i, e := range f.Entries {
		if at < int(e.Len) {
			return i
		}
		at -= int(e.Len)
	}
	return -1
}

func TestValidate_OneFlippedBitBelowDurable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := crashedWorld(t)
		before := w.recover()
		w.checkClean(before)
		all := w.requiredFrames()
		frames := slices.DeleteFunc(slices.Clone(all), func(f ScannedFrame) bool {
			return f.Seq >= durableBoundWithout(w.super, all, f.Seq)
		})
		if len(frames) == 0 {
			return
		}
		f := rapid.SampledFrom(frames).Draw(t, "frame")
		at := rapid.IntRange(0, f.HeaderLen-1).Draw(t, "byte")
		k, reason := -1, ErrHeader
		if f.BodyLen > 0 && rapid.Bool().Draw(t, "payload") {
			in := rapid.IntRange(0, f.BodyLen-1).Draw(t, "body byte")
			at, k, reason = f.HeaderLen+in, entryAt(&f, in), ErrPayload
		}
		w.disk.files[f.Chunk].data[int(f.Offset)+at] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
		after := w.recover()

		frame, damage := expectDamage(before, f.Seq, k, reason)
		next := slices.ContainsFunc(all, func(g ScannedFrame) bool { return g.Seq == f.Seq+1 })
		if k < 0 && !next { // the next frame was torn, so there is no copy
			if after.Lost == "" {
				t.Fatalf("frame %d and its directory copy are missing, but no loss was reported", f.Seq)
			}
			return
		}
		if !sameFrames(after.Frames, frame) || !slices.Equal(after.Damage, damage) || after.Lost != "" {
			t.Fatalf("frame %d byte %d flipped:\n got %+v %q\nwant %+v", f.Seq, at, after.Damage, after.Lost, damage)
		}
		if after.Next != before.Next {
			t.Fatalf("next moved from %d to %d", before.Next, after.Next)
		}
	})
}

// checkAccountedFor fails unless every entry below bound is recovered or reported as damage, or Lost is set.
func (w *world) checkAccountedFor(r *Recovery, bound uint64) {
	if r.Lost != "" {
		return
	}
	for seq := max(w.super.First, w.from); seq < bound; seq++ {
		n := 0
		for _, f := range r.Frames {
			if f.Seq == seq {
				n += len(f.Entries)
			}
		}
		for _, d := range r.Damage {
			if d.Seq == seq {
				n++
			}
		}
		if n != max(1, len(w.staged[seq])) {
			w.t.Fatalf("frame %d below %d: %d of %d entries are accounted for", seq, bound, n, len(w.staged[seq]))
		}
	}
}

func TestValidate_ManyFlippedBitsBelowDurable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := crashedWorld(t)
		for range rapid.IntRange(1, 12).Draw(t, "flips") {
			n := rapid.SampledFrom(w.disk.numbers()).Draw(t, "chunk")
			data := w.disk.files[n].data
			if len(data) > 0 {
				data[rapid.IntRange(0, len(data)-1).Draw(t, "byte")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
			}
		}
		r := w.recover()
		w.checkAccountedFor(r, r.Durable)
		if again := (Layout{}).Validate(w.super, w.from, w.images()); !reflect.DeepEqual(r, again) {
			t.Fatalf("two validations differ: %+v and %+v", r, again)
		}
	})
}

// An unreadable block is never treated as a torn tail, so acknowledged frames above D are accounted for too.
func TestJournal_UnreadableBlocksAreCorruptionWhereverTheyAre(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := crashedWorld(t)
		w.disk.bad = map[int64][]Span{}
		for range rapid.IntRange(1, 4).Draw(t, "bad blocks") {
			n := rapid.SampledFrom(w.disk.numbers()).Draw(t, "chunk")
			at := int64(rapid.IntRange(0, int(w.cfg.ChunkSize/event.BlockSize)-1).Draw(t, "block")) * event.BlockSize
			w.disk.bad[n] = append(w.disk.bad[n], Span{at, at + event.BlockSize})
		}
		r := w.recover()
		w.checkAccountedFor(r, w.acked)
	})
}

func TestValidate_ChunkGapIsLost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		for len(w.disk.files) < 3 {
			w.append()
			w.endTurn()
			w.completeAll()
		}
		delete(w.disk.files, int64(rapid.IntRange(0, 1).Draw(t, "chunk")))
		if r := w.recover(); r.Lost == "" {
			t.Fatalf("missing chunk was not reported: %+v", r)
		}
	})
}

func TestValidate_StaleSuperblockIsLost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		old := w.super
		w.append()
		w.drain()
		w.restart(w.recover())
		w.append()
		w.drain()
		if r := (Layout{}).Validate(old, old.First, w.images()); r.Lost == "" || r.Next < w.acked {
			t.Fatalf("stale superblock hides incarnation %d: %+v", w.super.Incarnation, r)
		}
	})
}

func TestValidate_OtherSecretFindsNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.append()
		w.drain()
		foreign := w.super
		foreign.Secret[15]++
		if found := Scan(foreign.Secret, w.images()); len(found) != 0 {
			t.Fatalf("found %d frames with the wrong secret, want 0", len(found))
		}
		moved := w.images()
		for i := range moved {
			moved[i].Number += 7
		}
		if found := Scan(w.super.Secret, moved); len(found) != 0 {
			t.Fatalf("found %d frames in renumbered chunks, want 0", len(found))
		}
	})
}

func ExampleEntryKind_String() {
	fmt.Println(EntryAppend, EntryTruncate, EntryKind(99))
	// Output: append truncate kind-99
}

// Restoring a volume snapshot can mix two histories of one incarnation. Each frame is valid on its own, but the CRC
// chain breaks.
func TestValidate_FramesOfTwoTimelinesDoNotChain(t *testing.T) {
	line := func(payload string) []byte {
		b := newFixture(t, smallConfig())
		b.finishAll()
		for range 2 {
			b.j.Stage(Entry{Kind: EntryAppend}, []byte(payload))
			b.endTurn()
		}
		b.finishAll()
		return b.disk.files[0].data
	}
	mixed := line("one")
	copy(mixed[2*event.BlockSize:], line("two")[2*event.BlockSize:])
	for _, tt := range []struct {
		durable uint64
		frames  int
		torn    bool
		lost    bool
	}{{1, 1, true, false}, {3, 2, false, true}} {
		super := testSuper
		super.Durable = tt.durable
		r := Layout{}.Validate(super, 0, []ChunkImage{{Number: 0, Data: mixed}})
		if len(r.Frames) != tt.frames || r.Torn != tt.torn || (r.Lost != "") != tt.lost {
			t.Errorf("D %d: %d frames, torn %t, lost %q", tt.durable, len(r.Frames), r.Torn, r.Lost)
		}
	}
}
