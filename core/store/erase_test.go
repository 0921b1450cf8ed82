package store

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Once the store is quiet, a record is in no file unless a segment of its log has it, whatever crashes there were.
func TestEraser_LeavesNoRemovedRecord(t *testing.T) {
	removed, excess := 0, 0
	for seed := range int64(60) {
		w := newWorld(t, seed)
		w.churn = true
		w.randomizeConfig()
		w.randomizeDirect()
		w.cfg.EraseAfter, w.cfg.Reuse = 5*event.Millisecond, ReuseConfig{SparePercent: 1000}
		// The eraser needs a chunk to spare besides the active one, the reserve and a frame, as the server has.
		w.cfg.MaxChunks = max(w.cfg.MaxChunks, 3+int((w.cfg.Reserve+int64(w.cfg.MaxFrame)-1)/w.cfg.ChunkSize))
		w.recoverWithCrashes()
		var appends []op
		for round := range 3 {
			w.runTurns(60)
			appends = append(appends, w.ops...)
			if round < 2 || seed%2 == 0 {
				w.crash(round == 1)
				w.recoverWithCrashes()
				w.verify()
			}
		}
		for end := w.now + 10*event.Second; w.now < end; {
			w.step()
		}
		for _, o := range appends {
			if len(o.batch) >= record.HeaderSize+16 && w.isRemoved(o) {
				removed++
				w.checkErased(o)
			}
		}
		excess += w.disk.probes["store/excess-blocks-removed"]
		w.crash(true)
		w.recoverWithCrashes()
		w.verify()
	}
	if removed < 100 || excess == 0 {
		t.Errorf("%d batches were removed, and %d files had excess blocks", removed, excess)
	}
}

// isRemoved reports whether the batch of an append is outside the segments of its log.
func (w *world) isRemoved(o op) bool {
	p := w.store.Get(o.tp)
	if p == nil {
		return true
	}
	for _, f := range p.files {
		if bytes.Contains(w.disk.volatile[w.store.pathOf(p, event.FileSegment, f)][:f.size], o.batch) {
			return false
		}
	}
	return true
}

func (w *world) checkErased(o op) {
	if found := w.findRemoved(o); found != "" {
		w.fatal("%s", found)
	}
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
