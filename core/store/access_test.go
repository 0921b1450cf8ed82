package store

import (
	"maps"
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
		event.FileSegment, event.FileChunk, event.FileCheckpoint, event.FileHardState, event.FileIdentity,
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
			if name != "truncation" { // The store itself does not need the bytes.
				if got := w.store.Stats().Prevented; w.store.State() != Ready || got.File != c.file {
					t.Fatalf("the store is %v with %+v, want it ready with %s", w.store.State(), got, c.file)
				}
				w.disk.inaccessible = nil
				w.verify()
				return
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

// A read of the missing file would succeed in a directory that is not writable.
func TestWriteCheck_RepeatsAFailedCreation(t *testing.T) {
	w := newIndexedWorld(t, 100, 400)
	w.stopOnly()
	w.cfg.RecheckAfter = event.Second
	w.reopen()
	w.disk.durable[w.store.reserveFile()] = make([]byte, block)
	w.disk.watch = func(e *event.Effect) {
		if e.File.Kind == event.FileSegment && e.Op == event.OpCreateFile {
			w.disk.inaccessible = new(e.File)
		} else if w.disk.inaccessible != nil && e.File == *w.disk.inaccessible {
			w.disk.inaccessible = nil
		}
	}
	for w.store.State() == Ready {
		w.randomOp()
		w.turn()
		w.runFor(event.Second)
	}
	w.runFor(30 * event.Second)
	if w.store.TakeWritable() {
		t.Error("the store asks to be reopened while it cannot create a segment")
	}
	w.disk.watch, w.disk.inaccessible = nil, nil
	w.runFor(30 * event.Second)
	if !w.store.TakeWritable() {
		t.Error("the store does not ask to be reopened although it can create the segment")
	}
}

// The test write must not overlap an operation on the reserve file that began before the store failed.
func TestWriteCheck_WaitsForEarlierOperations(t *testing.T) {
	w := newIndexedWorld(t, 100, 400)
	w.stopOnly()
	w.cfg.RecheckAfter = event.Second
	w.cfg.DiskReserve = 4 * block
	w.reopen()
	w.runFor(10 * event.Second)
	w.store.disk.releaseReserve(&w.out)
	w.store.fail("the test has failed it", &w.out)
	w.turn()
	slow := w.disk.inFlight
	w.disk.inFlight = nil
	w.disk.watch = func(e *event.Effect) {
		t.Errorf("got operation %d on %s while the reserve is being removed, want none", e.Op, e.File.Path())
	}
	w.runFor(30 * event.Second)
	w.disk.watch, w.disk.inFlight = nil, slow
	w.step()
	w.disk.durable[w.store.reserveFile()] = make([]byte, block) // The fake disk lets no durable write extend a file.
	w.runFor(30 * event.Second)
	if !w.store.TakeWritable() {
		t.Error("the store does not ask to be reopened although the removal has completed")
	}
}

func TestDamage_EndsWhenTheBytesVerify(t *testing.T) {
	tp := testTP(0)
	for _, name := range []string{"read", "last block", "last block in a checkpoint", "corrupt last block"} {
		t.Run(name, func(t *testing.T) {
			w := newIndexedWorld(t, 100, 400)
			last := w.store.Get(tp).active()
			file, size := segmentOf(last.base), last.Size()
			w.stopOnly()
			w.cfg.RecheckAfter = event.Second
			if name == "read" {
				w.reopen()
				w.disk.failReads = map[event.File]int{segmentOf(0): 1 << 30}
				w.readNow(Read{TP: tp, To: 1 << 30, Bytes: 1 << 20, Whole: true})
			} else {
				w.disk.failReads = map[event.File]int{file: 1 << 30}
				w.reopen()
			}
			w.runFor(30 * event.Second)
			if len(w.store.Get(tp).Damaged()) == 0 {
				t.Fatal("got no damage while every read fails")
			}
			clear(w.disk.failReads)
			corrupt := name == "corrupt last block"
			if corrupt {
				w.modifyFile(file, func(data []byte) []byte {
					data[size-1] ^= 1
					return data
				})
			}
			if name == "last block in a checkpoint" {
				w.crash(false)
				w.reopen()
			} else {
				w.runFor(60 * event.Second)
			}
			if got := w.store.Get(tp).Damaged(); (len(got) > 0) != corrupt {
				t.Fatalf("got damage %+v, want some: %t", got, corrupt)
			}
			if corrupt {
				return
			}
			for range 20 {
				w.randomOp()
				w.turn()
				w.step()
			}
			w.crash(true)
			w.recoverWithCrashes()
			w.verify()
		})
	}
}

// A worker omits the end of a turn for which the store reports no work, so the store must ask for a step to schedule
// the next round of checks.
func TestDamage_AChangeIsDueUntilARoundIsScheduled(t *testing.T) {
	tp := testTP(0)
	w := newIndexedWorld(t, 100, 400)
	w.stopOnly()
	w.cfg.RecheckAfter = event.Second
	w.reopen()
	w.disk.failReads = map[event.File]int{segmentOf(0): 1 << 30}
	w.readNow(Read{TP: tp, To: 1 << 30, Bytes: 1 << 20, Whole: true})
	w.do(op{kind: "delete", tp: tp}) // This changes the damage while a round is scheduled.
	w.turn()
	recheck := &w.store.patcher.recheck
	due := recheck.dueAt
	w.runFor(event.Second)

	w.now = due
	w.store.OnTick(w.now, &w.out)
	if got := w.store.NextDeadline(); got > w.now {
		t.Errorf("got the deadline %v after a round without damage, want %v", got, w.now)
	}
	w.store.OnTick(w.now, &w.out)
	if got, want := recheck.nextDeadline(), w.now+4*w.cfg.RecheckAfter; got != want {
		t.Errorf("got the next round at %v, want %v", got, want)
	}
}

func TestRecovery_OutlastsPassingReadErrors(t *testing.T) {
	w := newUsedWorld(t, 100)
	w.crash(false)
	w.cfg.RereadWindow = 8 * event.Second
	end := w.now + 5*event.Second
	w.disk.watch = func(e *event.Effect) {
		if e.Op == event.OpReadFile && e.File.Kind == event.FileChunk && w.now < end {
			w.disk.failReads = map[event.File]int{e.File: 1}
		}
	}
	w.start()
	w.runFor(10 * event.Second)
	if w.store.State() != Ready {
		t.Fatalf("the store is %v (%s), want it ready", w.store.State(), w.store.Refusal().Text)
	}
	w.disk.watch = nil
	w.crash(false)
	w.recoverWithCrashes()
	w.verify()
}

func TestDamage_EndsWhenAMissingSegmentReturns(t *testing.T) {
	tp := testTP(0)
	for _, name := range []string{"active", "sealed", "all with indexes", "corrupt"} {
		t.Run(name, func(t *testing.T) {
			w := newIndexedWorld(t, 100, 400)
			file := segmentOf(0)
			if name == "sealed" {
				for len(w.store.Get(tp).files) == 1 {
					w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 4000)})
					w.turn()
					w.runFor(10 * event.Millisecond)
				}
			}
			w.stopOnly()
			w.disk.losePower(1)
			removed := map[event.File][]byte{}
			for f, data := range w.disk.volatile {
				if f == file || name == "all with indexes" && f.Dir() == file.Dir() {
					removed[f] = data
					delete(w.disk.volatile, f)
					delete(w.disk.durable, f)
				}
			}
			w.cfg.RecheckAfter = event.Second
			w.reopen()
			w.runFor(30 * event.Second)
			if len(w.store.Get(tp).Damaged()) == 0 {
				t.Fatal("got no damage while the segment is missing")
			}
			if name == "corrupt" {
				removed[file][100] ^= 1
			}
			maps.Copy(w.disk.volatile, cloneFiles(removed))
			maps.Copy(w.disk.durable, cloneFiles(removed))
			w.runFor(60 * event.Second)
			if got := w.store.Get(tp).Damaged(); (len(got) > 0) != (name == "corrupt") {
				t.Fatalf("got damage %+v, want some only if the file is corrupt", got)
			}
			if name == "corrupt" {
				return
			}
			w.verify()
			for range 20 {
				w.randomOp()
				w.turn()
				w.step()
			}
			w.crash(true)
			w.recoverWithCrashes()
			w.verify()
		})
	}
}
