package store

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/journal"
)

// retainingWorld returns a world whose store retains chunks whenever its journal fills.
func retainingWorld(t testing.TB, seed int64) *world {
	w := newWorld(t, seed)
	w.large, w.appendMostly = true, true
	c := &w.cfg
	c.MaxChunks, c.Reserve, c.CheckpointAt, c.CheckpointAge = 10, 16<<10, 40, event.Second
	c.SegmentBytes = 96 << 10
	c.Retain = RetainConfig{MaxRanges: 1000, Percent: 5, Slack: 1 << 30, MaxAge: 3600 * event.Second}
	return w
}

func (w *world) readFile(f event.File, at, n int64) ([]byte, error) {
	data := w.disk.volatile[f]
	for _, set := range w.store.retain.sets.List {
		if set.Index != nil && f == chunkIndexFile(f.Store, set.ID) {
			data = set.Index // not written yet
		}
	}
	return data[min(at, int64(len(data))):min(at+n, int64(len(data)))], nil
}

// segmentBytes returns the first size bytes of a segment, with the holes filled.
func (w *world) segmentBytes(f event.File, size int64) []byte {
	data := make([]byte, size)
	copy(data, w.disk.volatile[f])
	ranges := RetainedRanges{f.Store, w.store.parts.retainedRanges(f, 0, int64(len(data)))}
	if _, err := ranges.Fill(data, 0, w.readFile); err != nil {
		w.fatal("%s: %v", f.Path(), err)
	}
	return data
}

// sharedPartitions is the number of partitions whose batches share the chunks of newSharedWorld.
const sharedPartitions = 3

// newSharedWorld returns a stopped world in which several partitions have most of their batches in retained chunks.
func newSharedWorld(t testing.TB) *world {
	w := retainingWorld(t, 1)
	w.cfg.MaxFrame, w.cfg.SegmentBytes, w.cfg.Retain.Percent = 64<<10, 1<<20, 50
	w.recoverWithCrashes()
	w.appendToAll(60)
	w.stop()
	return w
}

// appendToAll appends and flushes n batches of one record to each partition.
func (w *world) appendToAll(n int) { w.appendRounds(sharedPartitions, n) }

// appendRounds is appendToAll for the given number of partitions.
func (w *world) appendRounds(partitions, n int) {
	for i := range n * partitions {
		tp := testTP(i % partitions)
		if w.store.Get(tp) == nil {
			w.do(op{kind: "create", tp: tp})
		}
		for w.store.AppendCapacity() < 10_000 {
			w.step()
		}
		p := w.store.Get(tp)
		w.do(op{kind: "append", tp: tp, batch: w.batch(&modelLog{base: p.Log().End(), epochs: p.Log().Epochs()}, 9000)})
		if i%partitions < partitions-1 {
			continue
		}
		for w.turn(); !p.Settled(); {
			w.step()
		}
	}
}

// retainedPiece returns the location of some retained bytes of partition 0.
func (w *world) retainedPiece() RetainedPiece {
	x := Examine(w.files())
	pieces, err := x.Retained(segmentOf(0)).Pieces(0, 1<<20, w.files().Segment)
	if err != nil || len(pieces) < 10 {
		w.fatal("partition 0 has %d retained batches: %v", len(pieces), err)
	}
	return pieces[3]
}

func (w *world) countFiles(kind event.FileKind) (n int) {
	for f := range w.disk.volatile {
		if f.Kind == kind {
			n++
		}
	}
	return n
}

func TestRetain_WritesBatchesOnceAndOnlyIfAllowed(t *testing.T) {
	for _, allowed := range []bool{true, false} {
		w := retainingWorld(t, 1)
		w.cfg.MaxFrame, w.cfg.SegmentBytes, w.cfg.ChunkSize = 64<<10, 1<<20, 256<<10
		w.recoverWithCrashes()
		w.store.retain.allowed = allowed
		w.appendToAll(60)
		copied := int64(0)
		w.disk.watch = func(e *event.Effect) {
			if e.Op == event.OpWriteFile && e.File.Kind == event.FileSegment {
				copied += e.Length
			}
		}
		w.appendToAll(200)
		if share := copied * 100 / (200 * sharedPartitions * 9000); (share < 30) != allowed {
			t.Errorf("retention allowed: %t; %d%% of the bytes were copied", allowed, share)
		}
		w.stop()
	}
}

// checkCostAfterLargeBatches returns an error if small batches are copied because their partitions had large ones
// before.
func checkCostAfterLargeBatches(t testing.TB) error {
	w := retainingWorld(t, 1)
	c := &w.cfg
	c.MaxFrame, c.SegmentBytes, c.ChunkSize, c.DirectBytes, c.DirectWrites = 128<<10, 64<<20, 256<<10, 32<<10, 4
	w.recoverWithCrashes()
	w.appendToAll(1)
	for i := range 70 * sharedPartitions {
		p := w.store.Get(testTP(i % sharedPartitions))
		for w.store.AppendCapacity() < 61_000 {
			w.step()
		}
		b := w.batch(&modelLog{base: p.Log().End(), epochs: p.Log().Epochs()}, 60_000)
		w.do(op{kind: "append", tp: p.tp, batch: b})
		for w.turn(); !p.Settled(); {
			w.step()
		}
	}
	if f := w.store.Get(testTP(0)).active(); f.Length()-f.Size() < 2<<20 {
		w.fatal("a segment of %d bytes has a file of %d, want 2 MiB more", f.Size(), f.Length())
	}
	w.appendToAll(120)
	copied := int64(0)
	w.disk.watch = func(e *event.Effect) {
		if e.Op == event.OpWriteFile && e.File.Kind == event.FileSegment {
			copied += e.Length
		}
	}
	w.appendToAll(120)
	w.verify()
	if share := copied * 100 / (120 * sharedPartitions * 9000); share >= 30 {
		return fmt.Errorf("%d%% of the bytes were copied, want less than 30%%, as in a new store", share)
	}
	return nil
}

// checkRetainsOnlyUnderBacklog returns an error unless a load is copied exactly if few bytes wait for its flushes.
func checkRetainsOnlyUnderBacklog(t testing.TB) error {
	const round = sharedPartitions * 9000 // the most that waits
	for backlog, wantsCopies := range map[int64]bool{round / 10: false, 4 * round: true} {
		w := retainingWorld(t, 1)
		w.cfg.MaxFrame, w.cfg.SegmentBytes, w.cfg.ChunkSize, w.cfg.Retain.Backlog = 64<<10, 1<<20, 256<<10, backlog
		w.recoverWithCrashes()
		w.appendToAll(200)
		if sets := len(w.store.retain.sets.List); (sets == 0) != wantsCopies {
			return fmt.Errorf("got %d sets with a limit of %d bytes, for a backlog of up to %d", sets, backlog, round)
		}
	}
	return nil
}

func TestRetain_OnlyUnderBacklog(t *testing.T) {
	if err := checkRetainsOnlyUnderBacklog(t); err != nil {
		t.Error(err)
	}
}

func TestRetain_CostsTheSameAfterLargeBatches(t *testing.T) {
	if err := checkCostAfterLargeBatches(t); err != nil {
		t.Error(err)
	}
}

func TestRetain_RecoveryReadsOnlyTheRing(t *testing.T) {
	w := newSharedWorld(t)
	read := map[int64]bool{}
	w.disk.watch = func(e *event.Effect) {
		if e.Op == event.OpReadFile && e.File.Kind == event.FileChunk {
			read[e.File.Base] = true
		}
	}
	w.reopen()
	if all := w.countFiles(event.FileChunk); len(read) > w.cfg.MaxChunks || all <= w.cfg.MaxChunks {
		t.Errorf("recovery read %d of %d chunks; the ring has at most %d", len(read), all, w.cfg.MaxChunks)
	}
	w.verify()
}

// The scrubber finds damage to a retained chunk or to its index, and a repair puts the batches in the segment file.
func TestRetain_DamageIsFoundAndRepaired(t *testing.T) {
	index := event.File{Kind: event.FileChunkIndex, Store: event.Shard0}
	for name, c := range map[string]struct {
		damage   func(w *world, at RetainedPiece)
		harmless bool
	}{
		"flipped byte": {damage: func(w *world, at RetainedPiece) {
			w.modifyFile(at.File, corrupt(int(at.Offset+100), int(at.Offset+101)))
		}},
		"missing chunk": {damage: func(w *world, at RetainedPiece) {
			delete(w.disk.volatile, at.File)
			delete(w.disk.durable, at.File)
		}},
		"one copy of the index": {harmless: true, damage: func(w *world, _ RetainedPiece) {
			w.modifyFile(index, corrupt(0, event.BlockSize))
		}},
		"both copies of the index": {damage: func(w *world, _ RetainedPiece) {
			w.modifyFile(index, corrupt(0, 2*event.BlockSize))
		}},
	} {
		w := newSharedWorld(t)
		c.damage(w, w.retainedPiece())
		w.cfg.ScrubPeriod, w.cfg.ScrubRate = event.Second, 1<<30
		w.reopen()
		w.runScrubRound()
		p, batches := w.store.Get(testTP(0)), w.model()[testTP(0)].batches
		if found := len(p.Damaged()) > 0; found == c.harmless {
			t.Fatalf("%s: the scrubber found %+v", name, p.Damaged())
		}
		for steps := 0; len(p.Damaged()) > 0; steps++ {
			next, status := w.store.Patch(p, &w.out)
			if status == PatchImpossible || steps > 10_000 {
				t.Fatalf("%s: repair of %+v has status %d", name, p.Damaged(), status)
			}
			if status == PatchNeedsBatches {
				from := slices.IndexFunc(batches, func(b record.Batch) bool { return b.BaseOffset() == next })
				w.store.PatchWith(p, batches[from:], &w.out)
			}
			w.step()
		}
		w.checkpoint()
		w.crash(true)
		w.reopen()
		if !bytes.Equal(w.content(testTP(0)), bytes.Join(raw(batches), nil)) {
			t.Errorf("%s: the repaired log differs from the original", name)
		}
	}
}

// moveWithBadReads moves all ranges while the first reads of one chunk return wrong bytes. It returns an error if they
// reach the segment.
func moveWithBadReads(t testing.TB) error {
	w := newSharedWorld(t)
	w.disk.corruptReads = map[event.File]int{w.retainedPiece().File: 1}
	w.cfg.Retain.MaxAge = 0
	w.reopen()
	w.runFor(5 * w.cfg.CheckpointAge)
	if n := w.countFiles(event.FileChunkIndex); n > 0 || w.countFiles(event.FileChunk) > w.cfg.MaxChunks {
		return fmt.Errorf("%d sets and %d chunks are left", n, w.countFiles(event.FileChunk))
	}
	w.stopOnly()
	for tp, l := range w.model() {
		file := event.File{Kind: event.FileSegment, Store: event.Shard0, Topic: tp.Topic, Partition: tp.Partition}
		if !bytes.Equal(w.disk.volatile[file], bytes.Join(raw(l.batches), nil)) {
			return fmt.Errorf("%s differs from the log", file.Path())
		}
	}
	return nil
}

func TestConsolidate_MovesOnlyVerifiedBatches(t *testing.T) {
	if err := moveWithBadReads(t); err != nil {
		t.Error(err)
	}
}

func TestConsolidate_LimitsUnusedSpace(t *testing.T) {
	w := newSharedWorld(t)
	w.cfg.Retain.Slack = 0
	w.reopen()
	w.do(op{kind: "delete", tp: testTP(1)})
	w.turn()
	w.runFor(5 * w.cfg.CheckpointAge)
	s := w.store.Stats().Retained
	if s.Moved == 0 || (s.Unused+s.Free)*100 > s.Live*maxUnusedPercent {
		t.Errorf("after a deletion the retained chunks have %+v", s)
	}
	w.crash(true)
	w.recoverWithCrashes()
	w.verify()
}

// Segments that are trimmed on a full disk free their chunks, although no checkpoint can be written.
func TestConsolidate_FreesDeletedChunksWithoutCheckpoint(t *testing.T) {
	w := newSharedWorld(t)
	w.cfg.CheckpointAge = 1000 * event.Second
	w.reopen()
	generation := w.store.Hard().Generation
	for _, p := range w.store.Partitions() {
		w.do(op{kind: "trim", tp: p.TP(), to: p.Log().End()})
	}
	w.turn()
	w.runFor(event.Second)
	if n := w.countFiles(event.FileChunkIndex); n > 0 || w.store.Hard().Generation != generation {
		t.Errorf("%d sets are left after %d checkpoints", n, w.store.Hard().Generation-generation)
	}
	w.crash(true)
	w.recoverWithCrashes()
	w.verify()
}

// After a restart, the count in the hard state already covers the ring's members, so no further save registers them.
func TestRetain_AllMembersAreUsableAfterRestart(t *testing.T) {
	w := newSharedWorld(t)
	w.reopen()
	for len(w.disk.inFlight) > 0 {
		w.step()
	}
	if w.store.journal.NeedsRegistration() || w.store.AppendCapacity() < w.store.MaxBatch() {
		t.Errorf("an idle store accepts %d bytes, want %d", w.store.AppendCapacity(), w.store.MaxBatch())
	}
}

// A checkpoint can submit a frame after the hard state has advanced in that step. The journal may then need a chunk
// that it has prepared earlier.
func TestRetain_DeadlineCoversTheChunkCount(t *testing.T) {
	w := newWorld(t, 5)
	w.cfg.CheckpointAge, w.cfg.CheckpointAt, w.cfg.MaxChunks = 1000*event.Second, 100, 16
	w.recoverWithCrashes()
	s := w.store
	s.journal.ExpectRetainedChunks(true)
	for frames := 0; !s.journal.NeedsRegistration(); frames++ {
		if frames == 100 {
			t.Fatal("the journal never needs a prepared chunk")
		}
		for w.turn(); len(w.disk.inFlight) > 0; {
			w.step()
		}
		s.journal.Stage(journal.Entry{Kind: journal.EntrySeal})
		s.journal.EndTurn(w.now, &w.out)
	}

	if due := s.NextDeadline(); due > s.now {
		t.Errorf("got a deadline in %d ns, want an immediate one", due-s.now)
	}
	s.OnTick(s.now, &w.out)
	if got, want := s.hard.wanted.Super.Chunks, s.journal.Chunks(); got != want {
		t.Errorf("the tick saves a count of %d chunks, want %d", got, want)
	}
}
