package store

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A scan for the truncation point that meets corruption must report it, and leave a state that can be recovered.
func TestTruncate_ScanMeetsCorruptBatch(t *testing.T) {
	const inBaseOffset, inRecords = 6, 100
	for _, batch := range []int{0, 1} {
		for _, at := range []int{inBaseOffset, inRecords} {
			t.Run(fmt.Sprintf("batch %d byte %d", batch, at), func(t *testing.T) {
				w := newFilledWorld(t, 40, 200)
				w.stop()
				w.reopen()
				tp := testTP(0)
				batches := w.model()[tp].batches
				if !w.flip(event.FileSegment, batches[batch], at) {
					t.Fatal("the batch is not in its segment")
				}
				to := batches[3].BaseOffset()
				w.do(op{kind: "truncate", tp: tp, to: to})
				w.turn()
				w.runFor(event.Second)
				for round := range 3 {
					p := w.store.Get(tp)
					if d := p.Damaged(); len(d) == 0 || d[0].From != 0 || d[0].To != to || p.Log().End() != to {
						t.Fatalf("round %d: damage %+v and end %d, want [0, %d)", round, d, p.Log().End(), to)
					}
					w.checkpoint()
					w.crash(round == 1)
					if state := w.reopen(); state != Ready {
						t.Fatalf("round %d: %v: %s", round, state, w.store.Refusal().Text)
					}
				}
			})
		}
	}
}

// A power loss can keep the old size of a truncated file without its old contents. Recovery must not need them.
func TestTruncate_RecoveryIgnoresDiscardedLastBlock(t *testing.T) {
	w := newFilledWorld(t, 6, 900)
	w.checkpoint()
	w.crash(false) // unlike a clean stop, this leaves the file longer than its batches
	w.reopen()
	tp := testTP(0)
	batches := w.model()[tp].batches
	last, to := batches[len(batches)-1], batches[len(batches)-1].BaseOffset()
	if !w.flip(event.FileSegment, last, len(last)-1) {
		t.Fatal("the batch is not in its segment")
	}
	w.do(op{kind: "truncate", tp: tp, to: to})
	p := w.store.Get(tp)
	if !p.hasUnresolvedTruncation() {
		t.Fatal("the position of the truncation is known without a scan")
	}
	w.turn()
	for !w.store.IsDurable(p) {
		w.step()
	}
	w.crash(false)
	if state := w.reopen(); state != Ready {
		t.Fatalf("%v: %s", state, w.store.Refusal().Text)
	}
	p = w.store.Get(tp)
	if len(p.Damaged()) > 0 || p.Log().End() != to {
		t.Fatalf("damage %+v and end %d, want no damage and end %d", p.Damaged(), p.Log().End(), to)
	}
	w.verify()
}

// Replay knows only a lower bound of the size of a segment whose truncation is unresolved. If the batch after that
// segment is lost, a second truncation to the same offset must not take the bound for the size.
func TestTruncate_ReplayedIntoLostRangeAfterUnresolvedSegment(t *testing.T) {
	w := newFilledWorld(t, 40, 200)
	w.stop()
	w.reopen()
	tp := testTP(0)
	to := w.model()[tp].batches[3].BaseOffset()
	apply := func(o op) {
		w.do(o)
		w.turn()
		w.runFor(100 * event.Millisecond)
	}
	apply(op{kind: "truncate", tp: tp, to: to})
	lost := w.batch(w.model()[tp], 200)
	apply(op{kind: "append", tp: tp, batch: lost})
	apply(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 200)})
	apply(op{kind: "truncate", tp: tp, to: to})
	w.crash(false)
	if !w.flip(event.FileChunk, lost, 100) {
		t.Fatal("the batch is not in the journal")
	}
	for round := range 2 {
		if state := w.reopen(); state != Ready {
			t.Fatalf("round %d: %v: %s", round, state, w.store.Refusal().Text)
		}
		w.verify()
		w.checkpoint()
		w.crash(false)
	}
}

// The lower bound of the size of an unresolved segment can be 0. A truncation into the lost range after that segment
// must not take it for empty and drop it.
func TestTruncate_ReplayedInsideLostRangeKeepsUnresolvedSegment(t *testing.T) {
	w := newFilledWorld(t, 40, 200)
	w.stop()
	w.reopen()
	tp := testTP(0)
	from := w.model()[tp].batches[3].BaseOffset()
	apply := func(o op) {
		w.do(o)
		w.turn()
		w.runFor(100 * event.Millisecond)
	}
	apply(op{kind: "truncate", tp: tp, to: from})
	for range 2 {
		apply(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 200)})
	}
	first, second := w.model()[tp].batches[3], w.model()[tp].batches[4]
	to := second.BaseOffset()
	apply(op{kind: "truncate", tp: tp, to: to})
	w.crash(false)
	if !w.flip(event.FileChunk, first, 100) || !w.flip(event.FileChunk, second, 100) {
		t.Fatal("the batches are not in the journal")
	}
	for round := range 2 {
		if state := w.reopen(); state != Ready {
			t.Fatalf("round %d: %v: %s", round, state, w.store.Refusal().Text)
		}
		p := w.store.Get(tp)
		if d := p.Damaged(); len(d) != 1 || d[0].From != from || d[0].To != to || p.Log().End() != to {
			t.Fatalf("round %d: damage %+v and end %d, want [%d, %d)", round, d, p.Log().End(), from, to)
		}
		if g := p.Log().Segments()[0]; g.Base != 0 || g.End != from || g.Size == 0 {
			t.Fatalf("round %d: first segment is [%d, %d), %d bytes, want [0, %d)", round, g.Base, g.End, g.Size, from)
		}
		w.checkpoint()
		w.crash(false)
	}
}

// Replicas compare range checksums, so one that covers too few batches would be reported as different records.
func TestTruncate_RangeChecksumIsUnknownUntilResolved(t *testing.T) {
	w := newFilledWorld(t, 40, 200)
	w.stop()
	w.reopen()
	tp := testTP(0)
	batches := w.model()[tp].batches
	to, want := batches[3].BaseOffset(), uint64(record.InitialChecksum)
	for _, b := range batches[:3] {
		want = b.RunningChecksum(want)
	}
	w.do(op{kind: "truncate", tp: tp, to: to})
	p := w.store.Get(tp)
	if p.Log().RangeChecksum(0, to) == 0 {
		t.Fatal("the log has no checksum that could be mistaken for that of the range")
	}
	if got := p.RangeChecksum(0, to); got != 0 {
		t.Errorf("got checksum %x before the scan, want 0", got)
	}
	w.turn()
	w.runFor(event.Second)
	if got := p.RangeChecksum(0, to); got != want {
		t.Errorf("got checksum %x after the scan, want %x", got, want)
	}
}

// An index load that ends without a read must start the scan, or the truncation blocks every later checkpoint.
func TestTruncate_ScanFollowsAQueuedIndexLoad(t *testing.T) {
	w, tp := newFilledWorld(t, 40, 200), testTP(0)
	w.stop()
	w.reopen()
	p := w.store.Get(tp)
	p.active().indexed = false
	w.store.reader.inFlight += w.cfg.MaxReads // Other partitions have all the slots.
	w.store.indexes.require(p, p.active(), func(error, *event.Buf) {}, &w.out)
	w.do(op{kind: "truncate", tp: tp, to: w.model()[tp].batches[3].BaseOffset()})
	w.turn()
	w.runFor(event.Second)
	if !p.hasUnresolvedTruncation() {
		t.Fatal("the truncation has not waited for the index load")
	}
	w.store.reader.inFlight -= w.cfg.MaxReads
	w.turn()
	w.runFor(event.Second)
	if p.hasUnresolvedTruncation() {
		t.Error("the truncation is unresolved after the index load has ended")
	}
}

// A truncation holds a checkpoint back until its position is known. In the last block, that takes no I/O, so no
// completion follows that would begin the checkpoint.
func TestTruncate_UnblockedCheckpointIsDue(t *testing.T) {
	w := newFilledWorld(t, 6, 100)
	w.stop()
	w.reopen()
	w.runFor(event.Second)
	w.store.cfg.CheckpointAt = 0
	tp := testTP(0)
	w.do(op{kind: "truncate", tp: tp, to: w.model()[tp].batches[3].BaseOffset()})
	p := w.store.Get(tp)
	if !p.hasUnresolvedTruncation() {
		t.Fatal("the position of the truncation is known without a scan")
	}
	w.turn()
	if p.hasUnresolvedTruncation() {
		t.Fatal("the scan needs I/O")
	}
	if due := w.store.NextDeadline(); w.store.ckpt.phase == checkpointIdle && due > w.now {
		t.Errorf("the journal is full, but no checkpoint has begun, and the next tick is in %d ns", due-w.now)
	}
}
