package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// between returns the batches that end in (from, to].
func (m *modelLog) between(from, to int64) []record.Batch {
	find := func(offset int64) int {
		i, _ := slices.BinarySearchFunc(m.batches, offset+1, func(b record.Batch, next int64) int {
			return int(b.NextOffset() - next)
		})
		return i
	}
	return m.batches[find(min(from, to)):find(to)]
}

// runWhile steps until busy returns false.
func (w *world) runWhile(what string, busy func() bool) {
	w.turn()
	for steps := 0; busy(); steps++ {
		if steps == 20_000 {
			w.fatal("the store has not finished %s, and is %s %s", what, w.store.State(), w.store.Refusal().Text)
		}
		w.step()
	}
}

// watchEffect checks that an index covers only flushed batches, since others may replace the rest after a crash.
func (f *fuzzer) watchEffect(e *event.Effect) {
	if *traceSteps {
		f.t.Logf("%9d us   %s", f.now/event.Microsecond, e)
	}
	if e.Op != event.OpWriteFile || e.File.Kind != event.FileIndex {
		return
	}
	p := f.store.Get(e.File.TP())
	if p == nil || f.removals[e.File.Partition] > 0 { // The index may date from before a truncation.
		return
	}
	g, flushed := p.Log().Segments()[p.Log().Find(e.File.Base)], int64(0)
	for _, b := range f.model()[p.tp].between(g.Base, p.Log().Flushed()) {
		flushed += int64(len(b))
	}
	segment := &SegmentInspection{File: e.File, Base: g.Base, End: g.End, Size: g.Size}
	if index, err := InspectIndex(segment, e.Data); err == nil && index.Covers > flushed && len(f.ops) > 0 {
		f.fatal("%s covers %d bytes, want at most the %d flushed ones", e.File.Path(), index.Covers, flushed)
	}
}

// checkIndexes compares the valid index files of a recovered or stopped store with the model.
func (f *fuzzer) checkIndexes() {
	for _, p := range f.store.Partitions() {
		for i, g := range p.Log().Segments() {
			file := f.store.pathOf(p, event.FileIndex, p.files[i])
			index, err := InspectIndex(&SegmentInspection{File: file, Base: g.Base, End: g.End, Size: g.Size},
				f.disk.volatile[file])
			if err != nil {
				continue // The store rebuilds such an index.
			}
			at := int64(0)
			for _, b := range f.model()[p.tp].between(g.Base, g.End) {
				if err := index.Batch(b, at); err != nil {
					f.fatal("%s: %v", file.Path(), err)
				}
				at += int64(len(b))
			}
		}
	}
}

// batchesByStart lists the appended batches that have each first offset, by their index in fuzzer.appended.
func (f *fuzzer) batchesByStart() map[batchStart][]int {
	starts := map[batchStart][]int{}
	for i, o := range f.appended {
		starts[batchStart{o.tp, o.batch.BaseOffset()}] = append(starts[batchStart{o.tp, o.batch.BaseOffset()}], i)
	}
	return starts
}

// storedBatches reports for each appended batch whether it is intact in the files of a segment of its log.
func (f *fuzzer) storedBatches(starts map[batchStart][]int) []bool {
	stored := make([]bool, len(f.appended))
	for _, p := range f.store.Partitions() {
		for i, g := range p.Log().Segments() {
			data := f.disk.volatile[f.store.pathOf(p, event.FileSegment, p.files[i])]
			data = data[:min(g.Size, int64(len(data)))]
			if ranges := p.files[i].Ranges(); len(ranges) > 0 {
				// A range can lie beyond the end of a file that is too short.
				data = slices.Concat(data, make([]byte, g.Size-int64(len(data))))
				for _, r := range ranges { // The batches of a range that cannot be read do not count.
					part := data[min(r.From, int64(len(data))):min(r.To, int64(len(data)))]
					_, _ = RetainedRanges{f.cfg.Machine, ranges}.Fill(part, r.From, f.readFile)
				}
			}
			for next := g.Base; next < g.End && len(starts[batchStart{p.tp, next}]) > 0; {
				var b record.Batch // If none of the candidates is intact, the newest was there.
				for _, n := range starts[batchStart{p.tp, next}] {
					b = f.appended[n].batch
					if bytes.HasPrefix(data, b) {
						stored[n] = true
						break
					}
				}
				data, next = data[min(len(b), len(data)):], b.NextOffset()
			}
		}
	}
	return stored
}

// findRemovedBatch describes a batch that is in a file although no segment of its log has it, or returns "".
func (f *fuzzer) findRemovedBatch() string {
	stored := f.storedBatches(f.batchesByStart())
	for file, data := range f.disk.volatile {
		for at := bytes.Index(data, []byte(labelMagic)); at >= 0; at = bytes.Index(data, []byte(labelMagic)) {
			data = data[at+len(labelMagic):]
			if len(data) < labelSize-len(labelMagic) {
				break
			}
			if n := binary.BigEndian.Uint32(data); n == ^binary.BigEndian.Uint32(data[4:]) && !stored[n] {
				b := f.appended[n].batch
				return fmt.Sprintf("%s holds the removed batch [%d, %d)", file.Path(), b.BaseOffset(), b.NextOffset())
			}
		}
	}
	return ""
}

// checkIdle checks that a store without new operations finishes its work, and erases removed records in time.
func (f *fuzzer) checkIdle() {
	f.runWhile("flushes and reads", func() bool {
		return len(f.reads) > 0 || f.store.Full() || slices.ContainsFunc(f.store.Partitions(),
			func(p *Partition) bool { return !p.Settled() || p.Rebuilding() || !f.store.IsDurable(p) })
	})
	c, began := &f.cfg, f.now
	limit := 3*c.EraseAfter + c.Retain.MaxAge + 4*c.CheckpointAge + 2*event.Second
	for wait := limit / 32; c.EraseAfter > 0; wait *= 2 {
		for f.now < began+wait {
			f.stepUntil(began + wait)
		}
		found := f.findRemovedBatch()
		if found == "" {
			return
		}
		if 2*wait > limit {
			f.fatal("after %d ms without operations, %s", wait/event.Millisecond, found)
		}
	}
}
