package store

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A truncation leaves garbage in the last block, and a direct write then ends the segment at a block boundary.
func TestEraser_RewritesNoEmptyBlock(t *testing.T) {
	w, tp := newWorld(t, 1), testTP(0)
	w.cfg.DirectBytes, w.cfg.DirectWrites, w.cfg.SegmentBytes = event.BlockSize, 1, 1<<20
	w.cfg.EraseAfter = 10 * event.Second
	w.recoverWithCrashes()
	w.disk.watch = func(e *event.Effect) {
		if e.Op == event.OpWriteFile && e.Length == 0 {
			t.Fatalf("got an empty write to %s", e.File.Path())
		}
	}
	w.do(op{kind: "create", tp: tp})
	w.appendAndFlush(9000)
	w.runFor(event.Second)
	l := w.store.Get(tp).Log()
	end := l.End()
	w.appendAndFlush(100)
	w.do(op{kind: "truncate", tp: tp, to: end, epoch: l.LastEpoch()})
	w.turn()
	w.runFor(10 * event.Millisecond)
	w.appendAndFlush(5*event.BlockSize - int(l.Active().Size) - record.HeaderSize)
	w.runFor(2 * w.cfg.EraseAfter)
}

// The journal may be full when the scan for a truncation ends, and only a later round cuts the last block then.
func TestEraser_ContinuesWhileATruncationIsUnresolved(t *testing.T) {
	w, tp := newIndexedWorld(t, 50, 100), testTP(0)
	w.stop()
	w.cfg.EraseAfter = event.Second
	w.reopen()
	w.runFor(10 * w.cfg.EraseAfter)
	p, batch := w.store.Get(tp), w.model()[tp].batches[1] // It is neither in memory nor in the index.
	var held event.Buf                                    // The reads of the scan never complete.
	w.store.Truncate(p, batch.BaseOffset(), batch.LeaderEpoch(), &held)
	w.store.EndTurn(w.now, &held)
	if !p.hasUnresolvedTruncation() {
		t.Fatal("the position of the truncation is known, want a scan for it")
	}
	eraser := w.store.ckpt.eraser
	eraser.beginRound(&held)
	if eraser.dueAt == 0 {
		t.Error("no round follows the one that has met the truncation, want one")
	}
}

// Recovery copies the batches that follow damage to a new segment, and leaves their originals in the old one. A
// truncation that removes the damage makes that segment the active one again.
func TestEraser_ErasesTheOriginalsOfCopiedBatches(t *testing.T) {
	for name, c := range map[string]struct {
		file       event.FileKind
		lost, kept int // the corrupt batch, and how many batches the truncation keeps
	}{
		"up to a corrupt direct batch":  {event.FileSegment, 2, 2},
		"before a corrupt direct batch": {event.FileSegment, 2, 1},
		"up to a corrupt journal entry": {event.FileChunk, 3, 3},
	} {
		t.Run(name, func(t *testing.T) {
			w, tp := newDirectWorld(t, 2, func(*Config) {}), testTP(0)
			for _, size := range []int{100, 9000, 9000} {
				w.appendAndFlush(size)
			}
			batches := w.model()[tp].batches
			w.drainAndKill()
			if c.file == event.FileSegment {
				w.corruptBatch(c.lost)
			} else if !w.flip(c.file, batches[c.lost][:record.HeaderSize+20], record.HeaderSize+10) {
				t.Fatalf("batch %d is not in the journal", c.lost)
			}
			w.cfg.CheckpointAge, w.cfg.EraseAfter = event.Second, event.Second
			w.reopen()
			if w.disk.probes["store/gap"] == 0 {
				t.Fatal("recovery has copied no batch, want those after the damage")
			}
			w.runFor(10 * w.cfg.EraseAfter)
			w.do(op{kind: "truncate", tp: tp, to: batches[c.kept].BaseOffset(), epoch: batches[0].LeaderEpoch()})
			w.turn()
			w.runFor(10 * w.cfg.EraseAfter)
			for _, b := range batches[c.kept:] {
				if found := w.findRemoved(op{tp: tp, batch: b}); found != "" {
					t.Errorf("%sWant it erased.", found)
				}
			}
		})
	}
}

// isRemoved reports whether the batch of an append is outside the segments of its log.
func (w *world) isRemoved(o op) bool {
	p := w.store.Get(o.tp)
	if p == nil {
		return true
	}
	for _, f := range p.files {
		if bytes.Contains(w.disk.volatile[w.store.pathOf(p, event.FileSegment, f)][:f.Size()], o.batch) {
			return false
		}
	}
	return true
}

// findRemoved describes a file that holds the batch of an append, or returns "".
func (w *world) findRemoved(o op) string {
	for file, content := range w.disk.volatile {
		if at := bytes.Index(content, o.batch[record.HeaderSize:][:16]); at >= 0 {
			return fmt.Sprintf("%s holds the removed batch at offset %d of partition %d, at byte %d. ", file.Path(),
				o.batch.BaseOffset(), o.tp.Partition, at)
		}
	}
	return ""
}
