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
