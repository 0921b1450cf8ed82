package store

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// patch gives the first partition what it asks for, from donor, a few batches at a time, until nothing is damaged or nothing can be done.
func (w *world) patch(donor []record.Batch) (requested int, m PatchStatus) {
	p := w.store.Get(testTP(0))
	for range 10000 {
		if len(p.Damaged()) == 0 {
			return requested, m
		}
		var next int64
		switch next, m = w.store.Patch(p, &w.out); m {
		case PatchImpossible:
			return requested, m
		case PatchAsks:
			requested++
			w.store.PatchWith(p, donor[next:min(next+20, int64(len(donor)))], &w.out)
		}
		w.turn()
		w.step()
	}
	w.t.Fatalf("%v for ever: %+v", m, p.patch)
	return requested, m
}

// same compares the first partition with what was appended to it.
func (w *world) checkContent(want []record.Batch) error {
	p := w.store.Get(testTP(0))
	for from := int64(0); from < p.Log().End(); {
		d := w.readNow(Read{TP: p.tp, From: from, To: p.Log().End(), Bytes: 9000, Whole: true})
		if d.Code != event.CodeNone {
			return fmt.Errorf("offset %d: code %d, %+v", from, d.Code, p.Damaged())
		}
		for _, b := range parseBatches(w.t, d.Batches) {
			if !bytes.Equal(b, want[from]) {
				return fmt.Errorf("offset %d has other bytes", from)
			}
			from = b.NextOffset()
		}
	}
	return nil
}

// Whatever a disk has done to a segment, the batches of another replica put the same bytes back, and no more is asked for than was lost, a few
// blocks more aside. Only a file that is gone, or was found too short by a start, is no matter of blocks.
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
		if name == "a segment that is not" || name == "a cut" {
			if m != PatchImpossible || w.store.State() != Ready {
				t.Errorf("%s: %v, the store is %v", name, m, w.store.State())
			}
			continue
		}
		w.disk.unreadable = nil // it was written anew
		if err := w.checkContent(batches); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !bytes.Equal(w.disk.volatile[segmentOf(0)], file) {
			t.Errorf("%s: the file is another one", name)
		}
		if patches := w.disk.probes["store/patched"]; requested > 20 || patches > 5 {
			t.Errorf("%s: %d questions, %d patches", name, requested, patches)
		}
		if n := len(w.store.TakePatched()); n == 0 {
			t.Errorf("%s: nobody is told", name)
		}
		w.runScrubRound()
		if d := w.store.Get(testTP(0)).Damaged(); len(d) > 0 {
			t.Errorf("%s: the scrubber says %+v", name, d)
		}
	}
}

// patchOfAnother offers batches of another log, which fit, and looks for what is served then.
func patchFromOtherLog(w *world) error {
	batches, others := w.model()[testTP(0)].batches, w.model()[testTP(1)].batches
	w.runScrubRound()
	before := bytes.Clone(w.disk.volatile[segmentOf(0)])
	if _, m := w.patch(others); m != PatchImpossible || !bytes.Equal(w.disk.volatile[segmentOf(0)], before) {
		return fmt.Errorf("mended with batches of another log, stage %d: %w", m, w.checkContent(batches))
	}
	return nil
}

func TestPatch_RejectsOtherLog(t *testing.T) {
	if err := patchFromOtherLog(newScrubWorld(t, segmentFaults()["zeros"])); err != nil {
		t.Error(err)
	}
}

// A power cut at any step of it takes nothing that was whole, but what the disk tore of the blocks that were being written; and then it is mended.
func TestPatch_SurvivesCrashes(t *testing.T) {
	for cut := range 40 {
		w := newScrubWorld(t, segmentFaults()["zeros"])
		batches := w.model()[testTP(0)].batches
		w.runScrubRound()
		p := w.store.Get(testTP(0))
		for range cut {
			if len(p.Damaged()) == 0 {
				break
			}
			if next, m := w.store.Patch(p, &w.out); m == PatchAsks {
				w.store.PatchWith(p, batches[next:], &w.out)
			}
			w.turn()
			w.step()
		}
		w.crash(false)
		if state := w.reopen(); state != Ready {
			t.Fatalf("cut at %d: %v: %s", cut, state, w.store.Refusal().Text)
		}
		w.runScrubRound()
		w.patch(batches)
		if err := w.checkContent(batches); err != nil {
			t.Errorf("cut at %d: %v", cut, err)
		}
	}
}
