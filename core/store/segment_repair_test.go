package store

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// patch repairs partition 0 from donor, a few batches at a time, until it is intact or repair is impossible.
func (w *world) patch(donor []record.Batch) (requested int, m PatchStatus) {
	p := w.store.Get(testTP(0))
	for range 10000 {
		if len(p.Damaged()) == 0 {
			return requested, m
		}
		var next int64
		next, m = w.store.Patch(p, &w.out)
		switch m {
		case PatchImpossible:
			return requested, m
		case PatchNeedsBatches:
			requested++
			w.store.PatchWith(p, donor[next:min(next+20, int64(len(donor)))], &w.out)
		}
		w.turn()
		w.step()
	}
	w.t.Fatalf("repair is stuck in status %v: %+v", m, p.patch)
	return requested, m
}

// checkContent compares partition 0 with want.
func (w *world) checkContent(want []record.Batch) error {
	p := w.store.Get(testTP(0))
	for from := int64(0); from < p.Log().End(); {
		d := w.readNow(Read{TP: p.tp, From: from, To: p.Log().End(), Bytes: 9000, Whole: true})
		if d.Code != event.CodeNone {
			return fmt.Errorf("offset %d: code %d, %+v", from, d.Code, p.Damaged())
		}
		for _, b := range parseBatches(w.t, d.Batches) {
			if !bytes.Equal(b, want[from]) {
				return fmt.Errorf("wrong batch at offset %d", from)
			}
			from = b.NextOffset()
		}
	}
	return nil
}

// Repair restores the original bytes and requests little more than the damaged blocks. A file that recovery finds
// missing or too short cannot be repaired in place.
func TestPatch_RestoresOriginalBytes(t *testing.T) {
	cases := segmentFaults()
	cases["zeros over twenty blocks"] = func(w *world) {
		w.modifyFile(segmentOf(0), func(p []byte) []byte { clear(p[5*event.BlockSize : 25*event.BlockSize]); return p })
	}
	for name, damage := range cases {
		valid := newScrubWorld(t, nil)
		file := bytes.Clone(valid.disk.volatile[segmentOf(0)])
		w := newScrubWorld(t, damage)
		batches := w.model()[testTP(0)].batches
		w.runScrubRound()
		requested, m := w.patch(batches)
		if name == "missing segment" || name == "short file" {
			if m != PatchImpossible || w.store.State() != Ready {
				t.Errorf("%s: %v, the store is %v", name, m, w.store.State())
			}
			continue
		}
		w.disk.unreadable = nil // the block was rewritten
		if err := w.checkContent(batches); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !bytes.Equal(w.disk.volatile[segmentOf(0)], file) {
			t.Errorf("%s: the repaired file differs from the original", name)
		}
		if patches := w.disk.probes["store/patched"]; requested > 20 || patches > 5 {
			t.Errorf("%s: got %d requests and %d patches, want at most 20 and 5", name, requested, patches)
		}
		if n := len(w.store.TakePatched()); n == 0 {
			t.Errorf("%s: TakePatched reported no repair", name)
		}
		w.runScrubRound()
		if d := w.store.Get(testTP(0)).Damaged(); len(d) > 0 {
			t.Errorf("%s: scrub after repair found %+v", name, d)
		}
	}
}

// patchFromOtherLog offers another log's batches, with matching offsets and sizes. It returns an error if they are
// used.
func patchFromOtherLog(w *world) error {
	batches, others := w.model()[testTP(0)].batches, w.model()[testTP(1)].batches
	w.runScrubRound()
	before := bytes.Clone(w.disk.volatile[segmentOf(0)])
	if _, m := w.patch(others); m != PatchImpossible || !bytes.Equal(w.disk.volatile[segmentOf(0)], before) {
		return fmt.Errorf("repaired with batches of another log, status %d: %w", m, w.checkContent(batches))
	}
	return nil
}

func TestPatch_RejectsOtherLog(t *testing.T) {
	if err := patchFromOtherLog(newScrubWorld(t, segmentFaults()["zeros"])); err != nil {
		t.Error(err)
	}
}

// A crash at any step of a repair damages at most the blocks being written, and a second repair fixes those.
func TestPatch_SurvivesCrashes(t *testing.T) {
	for cut := 0; cut < 40; cut += testsize.Pick(3, 1, 1) {
		w := newScrubWorld(t, segmentFaults()["zeros"])
		batches := w.model()[testTP(0)].batches
		w.runScrubRound()
		p := w.store.Get(testTP(0))
		for range cut {
			if len(p.Damaged()) == 0 {
				break
			}
			if next, m := w.store.Patch(p, &w.out); m == PatchNeedsBatches {
				w.store.PatchWith(p, batches[next:], &w.out)
			}
			w.turn()
			w.step()
		}
		w.crash(false)
		if state := w.reopen(); state != Ready {
			t.Fatalf("crash at step %d: %v: %s", cut, state, w.store.Refusal().Text)
		}
		w.runScrubRound()
		w.patch(batches)
		if err := w.checkContent(batches); err != nil {
			t.Errorf("crash at step %d: %v", cut, err)
		}
	}
}

// The stat with which a repair begins keeps other operations off the file. A truncation could otherwise overlap it.
func TestPatch_HoldsTheFileDuringItsStat(t *testing.T) {
	w := newScrubWorld(t, segmentFaults()["zeros"])
	w.runScrubRound()
	p := w.store.Get(testTP(0))
	for range 1000 {
		w.store.Patch(p, &w.out)
		if slices.ContainsFunc(w.out.Effects(), func(e event.Effect) bool { return e.Op == event.OpStatFile }) {
			if !p.patch.file.busy {
				t.Error("the segment is not busy during the stat")
			}
			return
		}
		w.turn()
		w.step()
	}
	t.Fatal("the repair did not stat the segment")
}

func TestPatch_LoadsTheMarksBeforeTheFirstBatchAfterARestart(t *testing.T) {
	w := newIndexedWorld(t, 300, 1500)
	w.stop()
	w.reopen()
	for range 8 {
		w.appendAndFlush(3000)
	}
	w.runFor(event.Second)
	p := w.store.Get(testTP(0))
	p.markDamaged(Damage{From: w.model()[p.tp].batches[300].BaseOffset(), To: p.Log().End()})
	w.runWhile("locating", func() bool {
		_, status := w.store.Patch(p, &w.out)
		return status == PatchPending
	})
	if x := p.patch; x.impossible || x.to.Pos-x.from.Pos > 32<<10 {
		t.Errorf("the repair of one batch covers bytes %d to %d; impossible: %t", x.from.Pos, x.to.Pos, x.impossible)
	}
}
