package store

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// Recovery reuses the generation of a checkpoint that a power loss destroyed, so two images can share one.
func TestDecodeMirrored_SameGenerationPrefersLaterFrame(t *testing.T) {
	for _, frames := range [][]uint64{{16, 23}, {23, 16}} {
		f := &Files{}
		f.Checkpoints[0] = make([]byte, 2*event.BlockSize)
		for i, seq := range frames {
			m := image{directory: event.UUID{1}, generation: 7, seq: seq}
			copy(f.Checkpoints[0][i*event.BlockSize:], format.Wrap(format.MagicCheckpoint, m.encode()))
		}
		if got := f.decodeCheckpoint(newOffline(Config{}), 0); got.image == nil || got.image.seq != 23 {
			t.Errorf("halves at frames %v: got %+v, want the image at frame 23", frames, got.image)
		}
	}
}

func TestOpen_RefusesStaleCheckpointOfCurrentGeneration(t *testing.T) {
	w := newUsedWorld(t, 60)
	w.recoverWithCrashes()
	w.checkpoint()
	w.drainAndKill()
	hard := w.store.hard.durable
	m := image{directory: hard.Directory, generation: hard.Generation, seq: hard.Super.First - 1}
	half := make([]byte, event.BlockSize)
	copy(half, format.Wrap(format.MagicCheckpoint, m.encode()))
	w.modifyFile(checkpointFile(int64(1-w.store.ckpt.nextCopy)), func([]byte) []byte {
		return slices.Concat(half, half)
	})
	if state := w.reopen(); state != Refused || !strings.Contains(w.store.Refusal().Text, "checkpoint is an older") {
		t.Errorf("the store is %v: %s", state, w.store.Refusal().Text)
	}
}

// A crash left one identity slot a generation behind the hard state, and then the other slot became unreadable.
func TestValidateDir_ToleratesLossOfNewerIdentitySlot(t *testing.T) {
	h := HardState{Directory: event.UUID{1}, Generation: 6, Super: journal.Superblock{Incarnation: 2}, HasJournal: true}
	e := &dirContents{chunks: 1}
	for i := range 2 {
		e.hard[i].value = h
		e.images[i] = checkpointCopy{image: &image{directory: h.Directory, generation: uint64(5 + i)}}
	}
	e.identity[0].save, e.identity[0].value = 5, identity{directory: h.Directory, generation: 5}
	e.identity[1].err = errors.New("unreadable")
	if v := validateDir(e); v.refusal != nil || v.image.generation != 6 {
		t.Errorf("got refusal %+v and image %+v, want generation 6", v.refusal, v.image)
	}
}

// If the ring overwrote only the first frame that an older checkpoint needs, the journal rebuilds that frame's
// directory from the next one. Replaying it as damage would drop records that the segments hold.
func TestIsOverwritten_ByExactlyOneFrame(t *testing.T) {
	rec := &journal.Recovery{Next: 12, Frames: []journal.Frame{{Seq: 10}, {Seq: 11}}}
	if isOverwritten(rec, 10) {
		t.Error("an intact frame counts as overwritten")
	}
	rec.Damage = []journal.Damage{{Seq: 10, Err: journal.ErrHeader}}
	if !isOverwritten(rec, 10) {
		t.Error("a frame without a header does not count as overwritten")
	}
}

func TestOpen_ResumesWhenFullDiskIsFreed(t *testing.T) {
	w := newWorld(t, 1)
	for w.start(); !w.store.isStartingIncarnation(); {
		w.step()
	}
	w.disk.limit = w.disk.used()
	w.runFor(5 * event.Second)
	if w.store.State() != Opening || w.disk.noSpaceErrors == 0 {
		t.Fatalf("test setup: the store is %v, want it to wait for space", w.store.State())
	}
	w.disk.limit = 0
	w.runFor(5 * event.Second)
	if w.store.State() != Ready {
		t.Errorf("the store is %v after space was freed, want ready", w.store.State())
	}
}

// Direct writes can fill a sealed segment before their frame is durable. A checkpoint then waits for the truncation
// of the preallocated tail, although nothing is left to write.
func TestHasWork_TruncationAfterDirectWrites(t *testing.T) {
	const size = 2 * event.BlockSize
	f := segmentFile{exists: true, exact: true}
	f.Adopt(size)
	f.SetLength(size)
	if f.hasWork(1) {
		t.Error("a finished segment has work")
	}
	f.SetLength(2 * size)
	if !f.hasWork(1) {
		t.Error("a segment whose file is too long has no work")
	}
}

// A follower whose leader's log starts inside a batch resets its log and appends that batch in one step.
func TestAppendCapacityAfterReset_FitsLargestBatch(t *testing.T) {
	w := newFilledWorld(t, 1, 100)
	w.runFor(event.Second)
	if got, want := w.store.AppendCapacityAfterReset(), w.store.MaxBatch(); got < want {
		t.Errorf("an idle store has capacity %d after a reset, want at least %d", got, want)
	}
}
