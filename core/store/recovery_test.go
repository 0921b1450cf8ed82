package store

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

var (
	hardFile     = event.File{Kind: event.FileHardState, Store: event.Shard0}
	identityFile = event.File{Kind: event.FileIdentity, Store: event.Shard0}
)

func checkpointFile(i int64) event.File {
	return event.File{Kind: event.FileCheckpoint, Store: event.Shard0, Base: i}
}

// newUsedWorld returns a world whose store ran a random workload and was killed with everything durable.
func newUsedWorld(t *testing.T, turns int) *world { return newUsedWorldWith(t, smallConfig(), turns) }

func newUsedWorldWith(t *testing.T, cfg Config, turns int) *world {
	w := newWorld(t, 42)
	w.cfg, w.noTruncation = cfg, true
	w.recoverWithCrashes()
	w.runTurns(turns)
	w.runUntil(Ready)
	for w.store.journal.Durable() <= w.store.writer.lastSeq || w.store.ckpt.phase != checkpointIdle {
		w.step()
	}
	w.drainAndKill()
	return w
}

// drainAndKill lets in-flight I/O finish, kills the store, and makes the whole disk durable.
func (w *world) drainAndKill() {
	for range 200 {
		w.step()
	}
	w.durableOps = len(w.ops)
	w.crash(false)
	w.disk.losePower(1)
}

// reopen opens the store and returns the state in which recovery ends.
func (w *world) reopen() State {
	w.start()
	return w.runUntil(Ready, Refused, Failed)
}

// modifyFile changes a file in both the volatile and the durable image.
func (w *world) modifyFile(f event.File, change func([]byte) []byte) {
	for _, image := range []map[event.File][]byte{w.disk.volatile, w.disk.durable} {
		if data, ok := image[f]; ok {
			image[f] = change(slices.Clone(data))
		}
	}
}

// removeFiles removes all files of the given kinds.
func (w *world) removeFiles(kinds ...event.FileKind) {
	for _, image := range []map[event.File][]byte{w.disk.volatile, w.disk.durable} {
		for f := range image {
			if slices.Contains(kinds, f.Kind) {
				delete(image, f)
			}
		}
	}
}

func corrupt(from, to int) func([]byte) []byte {
	return func(p []byte) []byte {
		for i := from; i < min(to, len(p)); i++ {
			p[i] ^= 0x5a
		}
		return p
	}
}

func TestOpen_RefusesInvalidDirectory(t *testing.T) {
	cases := []struct {
		name   string
		damage func(w *world)
		code   event.HaltCode
		want   string
	}{
		{"both hard state slots corrupt", func(w *world) {
			w.modifyFile(hardFile, corrupt(0, 8192))
		}, event.HaltRefused, "hard state is not readable"},
		{"hard state gone", func(w *world) {
			w.removeFiles(event.FileHardState)
		}, event.HaltRefused, "hard state is not readable"},
		{"identity gone", func(w *world) { w.removeFiles(event.FileIdentity) }, event.HaltRefused, "identity"},
		{"journal gone", func(w *world) { w.removeFiles(event.FileChunk) }, event.HaltRefused, "journal is missing"},
		{"both checkpoints corrupt", func(w *world) {
			w.modifyFile(checkpointFile(0), bothHalves(corrupt(0, 64)))
			w.modifyFile(checkpointFile(1), bothHalves(corrupt(0, 64)))
		}, event.HaltLost, "both checkpoint copies"},
		{"both checkpoints gone", func(w *world) {
			w.removeFiles(event.FileCheckpoint)
		}, event.HaltLost, "both checkpoint copies"},
		{"segments of another directory", func(w *world) {
			w.modifyFile(identityFile, func(p []byte) []byte {
				c := encodeIdentity(identity{directory: event.UUID{66}, generation: w.store.hard.durable.Generation})
				copy(p, format.Wrap(format.MagicIdentity, c))
				copy(p[slotSize:], format.Wrap(format.MagicIdentity, c))
				return p
			})
		}, event.HaltRefused, "belong to directory"},
		{"a newer hard state", func(w *world) {
			w.modifyFile(hardFile, func(p []byte) []byte {
				return append(wrapNewerVersion(format.MagicHardState, []byte("x")), p...)[:len(p)]
			})
		}, event.HaltRefused, "newer version"},
		{"a newer checkpoint", func(w *world) {
			w.modifyFile(checkpointFile(0), func([]byte) []byte {
				return wrapNewerVersion(format.MagicCheckpoint, []byte("x"))
			})
		}, event.HaltRefused, "newer version"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			w := newUsedWorld(t, 120)
			c.damage(w)
			before := snapshot(w.disk.volatile)
			if state := w.reopen(); state != Refused {
				t.Fatalf("store is %v, want refused", state)
			}
			r := w.store.Refusal()
			if r.Code != c.code || !strings.Contains(r.Text, c.want) {
				t.Errorf("refused with %d: %s", r.Code, r.Text)
			}
			if !bytes.Equal(before, snapshot(w.disk.volatile)) {
				t.Error("a refused directory was changed")
			}
		})
	}
}

// snapshot concatenates the names and contents of all files.
func snapshot(image map[event.File][]byte) (all []byte) {
	var names []string
	content := map[string][]byte{}
	for f, data := range image {
		names = append(names, f.Path())
		content[f.Path()] = data
	}
	slices.Sort(names)
	for _, name := range names {
		all = append(append(all, name...), content[name]...)
	}
	return all
}

func TestOpen_RefusesStaleJournalOrSegments(t *testing.T) {
	for name, kinds := range map[string][]event.FileKind{
		"older journal and checkpoints": {event.FileHardState, event.FileCheckpoint, event.FileChunk},
		"older segments":                {event.FileIdentity, event.FileSegment, event.FileIndex},
	} {
		t.Run(name, func(t *testing.T) {
			w := newUsedWorld(t, 60)
			old := map[event.File][]byte{}
			for f, data := range w.disk.durable {
				old[f] = slices.Clone(data)
			}
			for range 3 {
				w.recoverWithCrashes()
				w.runTurns(80)
				w.drainAndKill()
			}
			w.removeFiles(kinds...)
			for f, data := range old {
				if slices.Contains(kinds, f.Kind) {
					w.disk.durable[f], w.disk.volatile[f] = data, slices.Clone(data)
				}
			}
			if state := w.reopen(); state != Refused || !strings.Contains(w.store.Refusal().Text, "older copy") {
				t.Errorf("the store is %v: %s", state, w.store.Refusal().Text)
			}
		})
	}
}

func TestOpen_ToleratesOneCorruptSlot(t *testing.T) {
	for _, f := range []event.File{hardFile, identityFile} {
		for slot := range 2 {
			w := newUsedWorld(t, 60)
			w.modifyFile(f, corrupt(slot*slotSize, slot*slotSize+64))
			if state := w.reopen(); state != Ready {
				t.Fatalf("%s, slot %d: the store is %v: %s", f.Path(), slot, state, w.store.Refusal().Text)
			}
			w.verify()
		}
	}
}

// A slot overwritten by another store's misdirected write is ignored, even if it looks newer.
func TestOpen_ToleratesOneForeignSlot(t *testing.T) {
	for _, save := range []uint64{1, 1 << 20} {
		for slot := range 2 {
			for _, c := range []struct {
				file  event.File
				other []byte
			}{
				{hardFile, format.Wrap(format.MagicHardState,
					encodeHard(&HardState{Directory: event.UUID{99}, Generation: save}, save))},
				{identityFile, format.Wrap(format.MagicIdentity, encodeIdentity(identity{event.UUID{99}, save}))},
			} {
				w := newUsedWorld(t, 60)
				w.modifyFile(c.file, func(p []byte) []byte {
					clear(p[slot*slotSize : (slot+1)*slotSize])
					copy(p[slot*slotSize:], c.other)
					return p
				})
				if state := w.reopen(); state != Ready {
					t.Fatalf("%s, slot %d, save %d: the store is %v: %s",
						c.file.Path(), slot, save, state, w.store.Refusal().Text)
				}
				w.verify()
			}
		}
	}
}

// With a corrupt newest checkpoint, the store either recovers everything from the older one or refuses to open.
func TestOpen_CorruptCheckpointFallsBackOrRefuses(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills and recovers 22 stores")
	states := map[State]int{}
	for turns := 1; turns < 800; turns += 37 {
		cfg := smallConfig()
		if turns%2 == 0 {
			cfg.CheckpointAge = 1000 * event.Second // so that the journal wraps between checkpoints
		}
		w := newUsedWorldWith(t, cfg, turns)
		newest := 1 - w.store.ckpt.nextCopy
		w.modifyFile(checkpointFile(int64(newest)), bothHalves(corrupt(0, 64)))
		state := w.reopen()
		states[state]++
		if state == Ready {
			w.verify()
		} else if r := w.store.Refusal(); r.Code != event.HaltLost {
			t.Errorf("%d turns: %v: %s", turns, state, r.Text)
		}
	}
	if states[Ready] == 0 || states[Refused] == 0 {
		t.Errorf("got states %v, want both ready and refused", states)
	}
}

func TestOpen_IsIdempotent(t *testing.T) {
	w := newUsedWorld(t, 150)
	w.reopen()
	w.verify()
	var generations []uint64
	for range 3 {
		w.crash(true)
		w.reopen()
		w.verify()
		generations = append(generations, w.store.Hard().Super.Incarnation)
	}
	if !slices.IsSorted(generations) || generations[0] == generations[2] {
		t.Errorf("incarnations %v", generations)
	}
}

func TestOpen_ClearsCleanFlag(t *testing.T) {
	w := newWorld(t, 1)
	w.recoverWithCrashes()
	w.runTurns(50)
	w.stop()
	w.reopen()
	if w.store.Hard().Clean {
		t.Error("a running store is marked as clean")
	}
	w.verify()
}

func TestSaveHard_CountsWhatIsDurable(t *testing.T) {
	w := newWorld(t, 5)
	w.recoverWithCrashes()
	for i := range int32(3) {
		w.store.SaveHard(func(h *HardState) { h.Term = i + 1 }, &w.out)
	}
	w.disk.submit(&w.out)
	if w.store.HardSaves() != 0 || w.store.Hard().Term != 0 {
		t.Errorf("term %d is reported as durable before it was written", w.store.Hard().Term)
	}
	for w.store.HardSaves() < 3 {
		w.step()
		if want := int32(w.store.HardSaves()); w.store.Hard().Term != want {
			t.Fatalf("term %d after %d saves", w.store.Hard().Term, want)
		}
	}
	w.crash(true)
	w.reopen()
	if h := w.store.Hard(); h.Term != 3 || h.Directory != w.cfg.Directory {
		t.Errorf("reopened with %+v", h)
	}
}

// A change made during a save is saved afterwards, even if it has no callback.
func TestSaveHard_ForgetsNoChange(t *testing.T) {
	w := newWorld(t, 6)
	w.recoverWithCrashes()
	for i := range int32(2) {
		w.store.hard.save(func(h *HardState) { h.Term = i + 1 }, nil, &w.out)
	}
	for w.disk.submit(&w.out); len(w.disk.inFlight) > 0; {
		w.step()
	}
	if term := w.store.Hard().Term; term != 2 {
		t.Errorf("got term %d, want 2", term)
	}
}

func TestValidateDir_GenerationCombinations(t *testing.T) {
	for _, c := range []struct {
		copies [2]uint64 // 0: none
		side   uint64    // of the newer slot
		begun  bool      // the other identity slot is one generation older
		hard   uint64
		use    uint64
		older  bool
		refuse event.HaltCode
	}{
		{copies: [2]uint64{0, 0}, side: 0, hard: 0},
		{copies: [2]uint64{1, 0}, side: 0, hard: 0},
		{copies: [2]uint64{1, 0}, side: 1, begun: true, hard: 0},
		{copies: [2]uint64{1, 0}, side: 1, hard: 1, use: 1},
		{copies: [2]uint64{3, 4}, side: 4, hard: 4, use: 4},
		{copies: [2]uint64{5, 4}, side: 4, hard: 4, use: 4},
		{copies: [2]uint64{5, 4}, side: 5, begun: true, hard: 4, use: 4},
		{copies: [2]uint64{5, 3}, side: 5, begun: true, hard: 4, use: 3, older: true},
		{copies: [2]uint64{5, 0}, side: 5, begun: true, hard: 4, refuse: event.HaltLost},
		{copies: [2]uint64{5, 4}, side: 5, begun: true, hard: 5, use: 5},
		{copies: [2]uint64{5, 4}, side: 5, hard: 5, use: 5},
		{copies: [2]uint64{1, 0}, side: 1, hard: 0, refuse: event.HaltRefused},
		{copies: [2]uint64{5, 4}, side: 5, hard: 4, refuse: event.HaltRefused},
		{copies: [2]uint64{3, 0}, side: 4, hard: 4, use: 3, older: true},
		{copies: [2]uint64{0, 4}, side: 5, hard: 4, refuse: event.HaltRefused},
		{copies: [2]uint64{3, 4}, side: 6, hard: 4, refuse: event.HaltRefused},
		{copies: [2]uint64{5, 4}, side: 3, hard: 5, refuse: event.HaltRefused},
		{copies: [2]uint64{5, 6}, side: 5, hard: 4, refuse: event.HaltRefused},
		{copies: [2]uint64{2, 0}, side: 4, hard: 4, refuse: event.HaltLost},
		{copies: [2]uint64{0, 0}, side: 1, hard: 1, refuse: event.HaltLost},
	} {
		e := &dirContents{chunks: 1}
		h := HardState{
			Directory: event.UUID{1}, Generation: c.hard, Super: journal.Superblock{Incarnation: 2}, HasJournal: true,
		}
		for i := range 2 {
			e.hard[i].value = h
			e.identity[i].save = c.side
			if c.begun && i == 1 {
				e.identity[i].save--
			}
			e.identity[i].value = identity{directory: h.Directory, generation: e.identity[i].save}
			e.images[i].err = format.ErrEmpty
			if g := c.copies[i]; g > 0 {
				e.images[i] = checkpointCopy{image: &image{directory: h.Directory, generation: g}}
			}
		}
		v := validateDir(e)
		switch {
		case c.refuse != 0:
			if v.refusal == nil || v.refusal.Code != c.refuse {
				t.Errorf("%+v: %+v", c, v.refusal)
			}
		case v.refusal != nil || v.older != c.older || v.image == nil && c.use > 0 ||
			v.image != nil && v.image.generation != c.use:
			t.Errorf("%+v: %+v", c, v)
		}
	}
}

// A crash during a save can leave one slot stale or torn. The next save must write that slot first, or a second crash
// could destroy both.
func TestOpen_SaveWritesBadSlotFirst(t *testing.T) {
	for _, f := range []event.File{hardFile, identityFile} {
		for slot := range 2 {
			w := newUsedWorld(t, 60)
			w.modifyFile(f, corrupt(slot*slotSize, slot*slotSize+64))
			w.start()
			first := int64(-1)
			for w.store.State() == Opening {
				for _, x := range w.disk.inFlight {
					if first < 0 && x.effect.Op == event.OpWriteFile && x.effect.File == f {
						first = x.effect.Offset
					}
				}
				w.step()
			}
			if first != int64(slot)*slotSize {
				t.Errorf("%s: slot %d is corrupt, but the first write went to byte %d", f.Path(), slot, first)
			}
		}
	}
}
