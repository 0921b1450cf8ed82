package store

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Recovery meets each file and directory as inaccessible, from each of its first operations on that file.
func TestInaccessible_FailsRecoveryAndLosesNothing(t *testing.T) {
	direct := newDirectWorld(t, 3, func(*Config) {})
	direct.drainAndKill()
	failed := map[event.FileKind]bool{}
	for _, w := range []*world{newUsedWorld(t, 100), direct, newSharedWorld(t)} {
		image, used := cloneFiles(w.disk.durable), map[event.File][]byte{}
		w.disk.watch = func(e *event.Effect) { used[e.File] = nil }
		w.reopen()
		for _, file := range sortedFiles(used) {
			for allowed := range 2 {
				w.crash(true)
				w.disk.volatile, w.disk.durable = cloneFiles(image), cloneFiles(image)
				w.disk.watch = func(e *event.Effect) {
					if e.File != file {
						return
					}
					if allowed == 0 {
						w.disk.inaccessible = &file
					}
					allowed--
				}
				if w.reopen() != Ready {
					failed[file.Kind] = true
					// Any other code makes a cluster member discard the store.
					if r := w.store.Refusal(); r.Code != event.HaltDisk || !strings.Contains(r.Text, "permissions") {
						t.Fatalf("%s: got %+v, want HaltDisk and the remedy", file, r)
					}
				}
				w.disk.watch, w.disk.inaccessible = nil, nil
				w.crash(false)
				w.recoverWithCrashes()
				w.verify()
			}
		}
	}
	for _, kind := range []event.FileKind{
		event.FileSegment, event.FileChunk, event.FileCheckpoint, event.FileHardState, event.FileSidecar,
		event.DirStore, event.DirJournal, event.DirTopics, event.DirPartition,
	} {
		if !failed[kind] {
			t.Errorf("no recovery failed for a file of kind %d", kind)
		}
	}
}

func TestInaccessible_IsNoDamageWhileRunning(t *testing.T) {
	tp := testTP(0)
	middle := func(w *world) int64 { return w.model()[tp].batches[21].BaseOffset() }
	read := func(w *world) { w.readNow(Read{TP: tp, From: middle(w), To: 1 << 30, Bytes: 1 << 20, Whole: true}) }
	truncate := func(w *world) { w.do(op{kind: "truncate", tp: tp, to: middle(w)}) }
	for name, c := range map[string]struct {
		file    event.File
		noIndex bool
		scrub   event.Time
		use     func(*world)
	}{
		"read":          {file: segmentOf(0), use: read},
		"index":         {file: indexOf(0), use: read},
		"index rebuild": {file: segmentOf(0), noIndex: true, use: read},
		"scrub":         {file: segmentOf(0), scrub: event.Second, use: func(*world) {}},
		"truncation":    {file: segmentOf(0), use: truncate},
	} {
		t.Run(name, func(t *testing.T) {
			w := newIndexedWorld(t, 100, 400)
			w.stopOnly()
			w.disk.losePower(1)
			if c.noIndex {
				w.removeFiles(event.FileIndex)
			}
			w.cfg.RecheckAfter, w.cfg.ScrubPeriod, w.cfg.ScrubRate = event.Second, c.scrub, 1<<30
			w.reopen()
			w.disk.durable[w.store.reserveFile()] = make([]byte, block) // The test write goes there.
			w.disk.inaccessible = &c.file
			c.use(w)
			w.turn()
			w.runFor(30 * event.Second)
			if got, found := w.store.Get(tp).Damaged(), w.store.Stats().Scrub.Found; len(got) > 0 || found > 0 {
				t.Errorf("got damage %+v and %d findings of the scrubber, want none", got, found)
			}
			if text := w.store.Refusal().Text; w.store.State() != ReadOnly || !strings.Contains(text, c.file.Path()) {
				t.Errorf("the store is %v (%q), want it read-only because of %s", w.store.State(), text, c.file)
			}
			if w.store.TakeWritable() {
				t.Error("the store asks to be reopened while the file is inaccessible")
			}
			w.disk.inaccessible = nil
			w.runFor(30 * event.Second)
			if !w.store.TakeWritable() {
				t.Error("the store does not ask to be reopened although the file is accessible")
			}
			w.crash(false)
			w.recoverWithCrashes()
			w.verify()
		})
	}
}
