package store

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// bothHalves applies change to each half of a checkpoint file.
func bothHalves(change func([]byte) []byte) func([]byte) []byte {
	return func(p []byte) []byte {
		size := halfSize(int64(len(p)))
		return append(change(slices.Clone(halfAt(p, 0, size))), change(slices.Clone(halfAt(p, 1, size)))...)
	}
}

// oneHalf applies change to half i.
func oneHalf(i int, change func([]byte) []byte) func([]byte) []byte {
	return func(p []byte) []byte {
		size := halfSize(int64(len(p)))
		copy(halfAt(p, i, size), change(slices.Clone(halfAt(p, i, size))))
		return p
	}
}

func zeros(p []byte) []byte { return make([]byte, len(p)) }

// Losing one half of the newest checkpoint is tolerated, even when the journal no longer continues the older
// checkpoint.
func TestOpen_OneHalfOfTheNewestCheckpointIsEnough(t *testing.T) {
	testsize.Require(t, testsize.CI, "recovers many damaged copies")
	older := map[event.File][]byte{}
	for _, c := range []struct {
		name   string
		damage func(w *world, f event.File, i int)
	}{
		{"corrupt", func(w *world, f event.File, i int) { w.modifyFile(f, oneHalf(i, corrupt(30, 31))) }},
		{"zeros", func(w *world, f event.File, i int) { w.modifyFile(f, oneHalf(i, zeros)) }},
		{"stale", func(w *world, f event.File, i int) {
			w.modifyFile(f, oneHalf(i, func([]byte) []byte {
				return halfAt(older[f], i, halfSize(int64(len(older[f]))))
			}))
		}},
		{"from another store", func(w *world, f event.File, i int) {
			m := image{directory: event.UUID{99}, generation: 1 << 20}
			w.modifyFile(f, oneHalf(i, func([]byte) []byte { return format.Wrap(format.MagicCheckpoint, m.encode()) }))
		}},
		{"unreadable", func(w *world, f event.File, i int) {
			w.disk.unreadable = map[blockAddr]bool{{f, int64(i) * halfSize(int64(len(w.disk.volatile[f])))}: true}
		}},
	} {
		for i := range 2 {
			cfg := smallConfig()
			cfg.CheckpointAge = 1000 * event.Second // so that the journal wraps between checkpoints
			w := newUsedWorldWith(t, cfg, 300)
			for f, data := range w.disk.volatile {
				older[f] = slices.Clone(data)
			}
			w.recoverWithCrashes()
			w.runTurns(400)
			w.drainAndKill()
			newest := checkpointFile(int64(1 - w.store.ckpt.nextCopy))
			if image := w.disk.volatile[newest]; bytes.Equal(image, older[newest]) ||
				len(image) != 2*len(halfAt(image, 0, halfSize(int64(len(image))))) {
				t.Fatalf("bad setup: checkpoint of %d bytes, unchanged: %v",
					len(image), bytes.Equal(image, older[newest]))
			}
			c.damage(w, newest, i)
			if in := Inspect(w.files()); c.name != "unreadable" &&
				(len(in.Findings) > 0 || len(in.Notes) != 1 || in.Notes[0].File != newest) {
				t.Errorf("half %d, %s: findings %+v, notes %+v", i, c.name, in.Findings, in.Notes)
			}
			if state := w.reopen(); state != Ready {
				t.Errorf("half %d, %s: the store is %v: %s", i, c.name, state, w.store.Refusal().Text)
				continue
			}
			if w.disk.probes["store/checkpoint-mirror-corrupt"] == 0 || w.disk.probes["store/older-checkpoint"] > 0 {
				t.Errorf("half %d, %s: the other half was not used", i, c.name)
			}
			w.verify()
			w.checkpoint() // recovery wrote the other file, so this overwrites the damaged one
			if a, b := splitHalves(w.disk.volatile[newest]); !bytes.Equal(a, b) || format.AllZero(a) {
				t.Errorf("half %d, %s: it was not rewritten", i, c.name)
			}
		}
	}
}

func splitHalves(file []byte) (a, b []byte) {
	size := halfSize(int64(len(file)))
	return halfAt(file, 0, size), halfAt(file, 1, size)
}

func TestDecodeMirrored_TornFiles(t *testing.T) {
	envelope := func(generation uint64, parts int) []byte {
		m := image{directory: event.UUID{1}, generation: generation}
		for i := range parts {
			m.parts = append(m.parts, imagePartition{tp: testTP(i), log: log.New(log.Settings{}, 0)})
		}
		return format.Wrap(format.MagicCheckpoint, m.encode())
	}
	padded := func(p []byte) []byte {
		return append(slices.Clone(p), make([]byte, ceilBlock(int64(len(p)))-int64(len(p)))...)
	}
	small, large, old := padded(envelope(7, 1)), padded(envelope(7, 40)), padded(envelope(5, 1))
	if len(small) != event.BlockSize || len(large) != 2*event.BlockSize {
		t.Fatalf("images of %d and %d bytes", len(small), len(large))
	}
	bad := func(p []byte) []byte { return corrupt(30, 31)(slices.Clone(p)) }
	for _, c := range []struct {
		name       string
		file       []byte
		want       uint64 // generation
		unmirrored bool
	}{
		{"both halves", slices.Concat(large, large), 7, false},
		{"the first is bad", slices.Concat(bad(large), large), 7, true},
		{"the second is bad", slices.Concat(large, bad(large)), 7, true},
		{"both are bad", slices.Concat(bad(large), bad(large)), 0, false},
		{"the second is older", slices.Concat(small, old), 7, true},
		{"the first is older", slices.Concat(old, small), 7, true},
		{"same generation, different content", slices.Concat(small, padded(envelope(7, 2))), 7, true},
		{"not truncated after a shorter image", slices.Concat(small, small, old, old), 7, true},
		{"not truncated, first half corrupt", slices.Concat(bad(small), small, old, old), 5, true},
		{"the first half, one block", small, 7, true},
		{"the first half, two blocks", large, 7, true},
		{"stale trailing blocks", slices.Concat(small, large[event.BlockSize:], large[event.BlockSize:]), 7,
			true},
		{"nothing", make([]byte, 2*event.BlockSize), 0, false},
	} {
		f := &Files{}
		f.Checkpoints[0] = c.file
		got := f.decodeCheckpoint(newOffline(Config{}), 0)
		generation := uint64(0)
		if got.image != nil {
			generation = got.image.generation
		}
		if generation != c.want || got.isUnmirrored() != c.unmirrored || (got.err == nil) != (c.want > 0) {
			t.Errorf("%s: got generation %d, unmirrored %v, error %v; want %d, %v",
				c.name, generation, got.isUnmirrored(), got.err, c.want, c.unmirrored)
		}
		if nothing := c.name == "nothing"; errors.Is(got.err, format.ErrEmpty) != nothing {
			t.Errorf("%s: %v", c.name, got.err)
		}
	}
}

// Recovery uses the checkpoint that the hard state names, however far the next one has come.
func TestValidateDir_IgnoresUnpublishedImage(t *testing.T) {
	directory := event.UUID{1}
	for _, c := range []struct {
		side, use  uint64
		unmirrored bool
	}{{4, 4, false}, {4, 4, true}, {5, 4, false}, {5, 4, true}} {
		e := &dirContents{chunks: 1}
		for i := range 2 {
			e.hard[i].value = HardState{Directory: directory, Generation: 4}
			e.identity[i].save = c.side - uint64(i)*(c.side-4)
			e.identity[i].value = identity{directory: directory, generation: e.identity[i].save}
			e.images[i].image = &image{directory: directory, generation: 4 + uint64(i)}
		}
		if c.unmirrored {
			e.images[1].halfErrs[0] = format.ErrEmpty
		}
		if v := validateDir(e); v.refusal != nil || v.image.generation != c.use || v.older {
			t.Errorf("%+v: %+v", c, v)
		}
	}
}

// Half of an interrupted checkpoint becomes readable after recovery has published another with its generation.
func TestValidateDir_IgnoresAbandonedImageOfSameGeneration(t *testing.T) {
	for published := range 2 {
		for _, secondHalf := range []error{nil, format.ErrEmpty} {
			e := &dirContents{}
			for i := range 2 {
				e.hard[i].value.Generation, e.identity[i].value.generation = 7, 7
				e.images[i] = checkpointCopy{image: &image{generation: 7, seq: 19}}
				e.images[i].halfErrs[1] = format.ErrEmpty
			}
			e.images[published].image.seq, e.images[published].halfErrs[1] = 20, secondHalf
			if v := validateDir(e); v.refusal != nil || v.copy != published {
				t.Errorf("second half %v: got file %d, refusal %v, want %d", secondHalf, v.copy, v.refusal, published)
			}
		}
	}
}

// The identity file announces checkpoint 5 in its first slot, and the hard state names checkpoint 4.
func TestValidateDir_AnnouncedCheckpoint(t *testing.T) {
	directory := event.UUID{1}
	for name, c := range map[string]struct {
		slotLost, imageLost bool
		use                 uint64 // 0 for a refusal
		writeFirst          int    // the slot of the identity file
	}{
		"it is rolled back":                         {use: 4},
		"a write of the rollback was lost":          {imageLost: true, use: 4},
		"the hard state may be a stale copy":        {slotLost: true, use: 5, writeFirst: 1},
		"the hard state and the image may be stale": {slotLost: true, imageLost: true},
	} {
		e := &dirContents{chunks: 1}
		for i := range 2 {
			generation := uint64(5 - i)
			e.hard[i].value = HardState{Directory: directory, Generation: 4}
			e.identity[i] = slot[identity]{value: identity{directory, generation}, save: generation}
			e.images[i].image = &image{directory: directory, generation: generation}
		}
		if c.slotLost {
			e.identity[1].err = errOtherGeneration
		}
		if c.imageLost {
			e.images[0] = checkpointCopy{}
		}
		switch v := validateDir(e); {
		case c.use == 0 && v.image != nil:
			t.Errorf("%s: got checkpoint %d, want a refusal", name, v.image.generation)
		case c.use != 0 && (v.image == nil || v.image.generation != c.use || v.hard.Generation != c.use ||
			v.identity.other != c.writeFirst):
			t.Errorf("%s: got %+v, want checkpoint %d, and slot %d written first", name, v, c.use, c.writeFirst)
		}
	}
}
