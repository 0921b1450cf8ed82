package store

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

// newMergingWorld returns a running world whose store has merged sets at several levels.
func newMergingWorld(t testing.TB, seed int64) *world {
	w := retainingWorld(t, seed)
	w.cfg.MaxFrame, w.cfg.SegmentBytes, w.cfg.Retain.Percent, w.cfg.Retain.FanIn = 64<<10, 256<<10, 50, 2
	w.cfg.Retain.MaxRanges, w.cfg.Retain.MaxAge = 24, 100*event.Second
	w.recoverWithCrashes()
	w.appendToAll(250)
	return w
}

// Neither age nor the limit on ranges makes a store copy records that are still in their logs.
func TestRetain_WritesOnceForTheWholeRetention(t *testing.T) {
	w := newMergingWorld(t, 1)
	sets, highest := len(w.store.retain.sets.List), 0
	for _, set := range w.store.retain.sets.List {
		highest = max(highest, set.Level)
	}
	files := w.countFiles(event.FileChunkIndex)
	if files/2*sharedPartitions < w.cfg.Retain.MaxRanges || files < 3*sets || highest < 2 {
		t.Errorf("%d index files belong to %d sets up to level %d", files, sets, highest)
	}
	live := w.store.Stats().Retained.Live
	w.stop()
	w.reopen()
	w.runFor(3 * w.cfg.Retain.MaxAge)
	if s := w.store.Stats().Retained; s.Moved > 0 || s.Live < live {
		t.Errorf("%d bytes were retained, and later the chunks have %+v", live, s)
	}
	w.verify()
}

// A removal moves only the sets from the time when its records were written.
func TestConsolidate_SparesSetsWithoutRemovedRecords(t *testing.T) {
	w := newMergingWorld(t, 1)
	live := w.store.Stats().Retained.Live
	p := w.store.Get(testTP(0))
	w.do(op{kind: "trim", tp: p.TP(), to: p.Log().Segments()[1].Base})
	w.turn()
	w.runFor(2 * w.cfg.Retain.MaxAge)
	if moved := int64(w.store.Stats().Retained.Moved); moved == 0 || moved > live/4 {
		t.Errorf("%d of %d bytes were moved", moved, live)
	}
	w.crash(true)
	w.recoverWithCrashes()
	w.verify()
}

// eraseRetained trims, truncates and deletes partitions, and returns an error if any file
// still holds a removed record at the deadline.
func eraseRetained(t testing.TB, crashes bool) error {
	w := newMergingWorld(t, 1)
	w.cfg.EraseAfter, w.cfg.Retain.MaxRanges = 5*event.Second, 1000
	var removed []record.Batch
	remove := func(o op, from, to int64) {
		for _, b := range w.model()[o.tp].batches {
			if from <= b.BaseOffset() && b.NextOffset() <= to {
				removed = append(removed, b)
			}
		}
		w.do(o)
		for w.turn(); !w.store.Get(o.tp).Settled(); {
			w.step()
		}
	}
	w.stop()
	w.reopen()
	start := w.store.Get(testTP(0)).Log().Segments()[2].Base
	remove(op{kind: "trim", tp: testTP(0), to: start}, 0, start)
	if crashes {
		w.crash(false)
		w.reopen()
	}
	// Once the first sets are free, the journal reuses their chunks, which then have frames of two uses.
	w.cfg.Retain.MaxAge, w.store.cfg.Retain.MaxAge = event.Second, event.Second
	w.appendToAll(150)
	batches := w.model()[testTP(1)].batches
	last, to := batches[len(batches)-1], batches[len(batches)-2].BaseOffset()
	remove(op{kind: "truncate", tp: testTP(1), to: to, epoch: last.LeaderEpoch()}, to, last.NextOffset())
	// These partitions are deleted while their only batch is in the ring.
	for i := range 40 {
		w.appendToAll(1 + w.rng.Intn(12))
		tp, b := testTP(sharedPartitions+i), w.batch(&modelLog{}, 32+w.rng.Intn(20_000))
		for w.do(op{kind: "create", tp: tp}); w.store.AppendCapacity() < 21_000; {
			w.step()
		}
		w.do(op{kind: "append", tp: tp, batch: b})
		w.do(op{kind: "delete", tp: tp})
		removed = append(removed, b)
		w.turn()
	}
	w.runFor(20 * event.Second)
	for file, content := range w.disk.volatile {
		for _, b := range removed {
			if bytes.Contains(content, b[len(b)-32:]) {
				return fmt.Errorf("%s holds the removed batch at offset %d", file.Path(), b.BaseOffset())
			}
		}
	}
	w.verify()
	return nil
}

func TestConsolidate_ErasesRemovedRecords(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		if err := eraseRetained(t, crashes); err != nil {
			t.Errorf("with a crash: %t: %v", crashes, err)
		}
	}
}

// eraseAfterReplacement replaces a segment without a deadline, and deletes its partition after a restart. It returns an
// error if the first step moves anything, or if the second leaves a batch of that segment.
func eraseAfterReplacement(t testing.TB) error {
	w := newMergingWorld(t, 1)
	w.cfg.EraseAfter = 5 * event.Second
	p, rw := w.store.Get(testTP(0)), w.store.Rewriter()
	end := p.Log().Segments()[3].Base
	var replaced []record.Batch
	rw.Begin(p, 0)
	for _, b := range w.model()[p.tp].batches {
		if b.NextOffset() <= end {
			rw.Add(b)
			replaced = append(replaced, b)
		}
	}
	for rw.Commit(log.Compaction{Compaction: event.Compaction{Rewritten: end}}, false, &w.out) != RewriteDone {
		w.turn()
		w.step()
	}
	w.runFor(2 * w.cfg.Retain.MaxAge)
	if moved := w.store.Stats().Retained.Moved; moved > 0 {
		return fmt.Errorf("%d bytes were moved, want none", moved)
	}
	w.stop()
	w.reopen()
	w.do(op{kind: "delete", tp: p.tp})
	w.turn()
	w.runFor(2 * w.cfg.Retain.MaxAge)
	for file, content := range w.disk.volatile {
		for _, b := range replaced {
			if bytes.Contains(content, b[len(b)-32:]) {
				return fmt.Errorf("%s holds the deleted batch at offset %d", file.Path(), b.BaseOffset())
			}
		}
	}
	return nil
}

func TestConsolidate_ReplacementLeavesTheDeadlineToALaterRemoval(t *testing.T) {
	if err := eraseAfterReplacement(t); err != nil {
		t.Error(err)
	}
}

// The last block of a segment can be journaled while a trim that removes all of the segment is not yet applied.
func TestRetain_BlockOfATrimmedSegmentGetsADeadline(t *testing.T) {
	w := newFilledWorld(t, 3, 200)
	p := w.store.Get(testTP(0))
	w.checkpoint()
	f := p.active()
	w.store.Trim(p, p.Log().End(), &w.out)
	w.store.writer.stagePartialBlock(p, f, &w.out)
	set := &retained.Set{Frames: retained.Frames{First: f.prefixSeq, End: f.prefixSeq + 1}}
	w.store.retain.sets.AddRetained(set, w.now)
	if !set.HoldsRemoved() {
		t.Errorf("a set with frame %d has no deadline, want one", f.prefixSeq)
	}
}

// Reads and a split succeed although one copy of a merged set's index is damaged.
func TestConsolidate_SplitsWithOneCopyOfTheIndex(t *testing.T) {
	w := newMergingWorld(t, 1)
	w.stop()
	for _, set := range w.store.retain.sets.List {
		w.modifyFile(chunkIndexFile(event.Shard0, set.ID), corrupt(0, int(set.IndexSize)))
	}
	w.cfg.Retain.MaxAge = 0
	w.reopen()
	w.verify()
	w.runFor(20 * w.cfg.CheckpointAge)
	if n := w.countFiles(event.FileChunkIndex); n > 0 || w.countFiles(event.FileChunk) > w.cfg.MaxChunks {
		t.Errorf("%d index files and %d chunks are left", n, w.countFiles(event.FileChunk))
	}
	w.verify()
}

// retainOldChunks returns an error if a chunk that is retained still has what an earlier use left after its frames.
func retainOldChunks(t testing.TB) error {
	w := retainingWorld(t, 1)
	w.cfg.MaxFrame, w.cfg.SegmentBytes, w.cfg.ChunkSize = 64<<10, 1<<20, 256<<10+event.BlockSize
	w.recoverWithCrashes()
	w.store.retain.allowed = false
	w.appendToAll(40)
	w.stop()
	old := []byte("a removed record")
	for file := range w.disk.volatile {
		if file.Kind == event.FileChunk {
			copy(w.disk.volatile[file][w.cfg.ChunkSize-100:], old)
		}
	}
	w.reopen()
	w.appendToAll(120)
	w.checkpoint()
	for _, set := range w.store.retain.sets.List {
		for _, number := range set.Chunks {
			if bytes.Contains(w.disk.volatile[chunkFile(event.Shard0, number)], old) {
				return fmt.Errorf("chunk %d has bytes of its earlier use", number)
			}
		}
	}
	return nil
}

func TestRetain_ErasesEarlierUseOfChunks(t *testing.T) {
	if err := retainOldChunks(t); err != nil {
		t.Error(err)
	}
}
