package storefuzz

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/fault"
)

func equalBatches(a, b []record.Batch) bool {
	return slices.EqualFunc(a, b, func(x, y record.Batch) bool { return bytes.Equal(x, y) })
}

// expect returns the cookie of a read whose result goes to check. Each batch must be one that was appended.
func (f *fuzzer) expect(check func(event.Code, []record.Batch)) uint64 {
	f.cookie++
	f.reads[f.cookie] = check
	return f.cookie
}

func (f *fuzzer) completeRead(done *store.ReadDone) {
	check := f.reads[done.Cookie]
	failed := done.Code == event.CodeKafkaStorageError
	if check == nil || failed && f.store.State() != store.ReadOnly {
		failf("read %+v has an unexpected result with code %s", done.Read, done.Code)
	}
	delete(f.reads, done.Cookie)
	if failed { // The read was waiting for a write when the disk failed.
		return
	}
	var batches []record.Batch
	for b := range record.Batches(done.Batches) {
		appended := f.labeled(b[record.HeaderSize:])
		if !bytes.Equal(b, appended) {
			failf("read %+v returns a batch at offset %d that was never appended", done.Read, b.BaseOffset())
		}
		batches = append(batches, appended)
	}
	check(done.Code, batches)
	done.Drop(&f.out)
}

// labeled returns the batch whose label starts data, or nil.
func (f *fuzzer) labeled(data []byte) record.Batch {
	if len(data) < labelSize {
		return nil
	}
	index := binary.BigEndian.Uint32(data[8:])
	if index != ^binary.BigEndian.Uint32(data[12:]) || int(index) >= len(f.batches) {
		return nil
	}
	return f.batches[index]
}

func (f *fuzzer) startRead(r store.Read, check func(event.Code, []record.Batch)) {
	r.Cookie = f.expect(check)
	if done, now := f.store.Read(r, &f.out); now {
		f.completeRead(&done)
	}
}

func (f *fuzzer) read(h *history, p *store.Partition) {
	v, removals, start := h.latest(), h.removals, p.Log().Start()
	truncating := p.Rebuilding()
	r := store.Read{
		TP: h.tp, From: start + int64(f.rand.Below(int(v.end-start)+1)), To: v.end, Bytes: int64(f.rand.Below(12000)),
		Cached: !f.rand.OneIn(4), Whole: !f.rand.OneIn(3),
	}
	f.startRead(r, func(code event.Code, got []record.Batch) {
		interrupted := h.removals != removals || truncating && code == event.CodeNotLeaderOrFollower
		if interrupted || code != event.CodeNone && r.From < p.Log().Start() {
			return
		}
		want, size := v.between(r.From, r.To), int64(0)
		for i, b := range want {
			size += int64(len(b))
			if size > r.Bytes && (i > 0 || !r.Whole) {
				want = want[:i]
				break
			}
		}
		if code != event.CodeNone || !equalBatches(got, want[:min(max(len(got), 1), len(want))]) {
			failf("read %+v: got code %s and %d batches, want a prefix of %d", r, code, len(got), len(want))
		}
	})
}

func (f *fuzzer) lookUp(h *history, p *store.Partition) {
	v, removals, start := h.latest(), h.removals, p.Log().Start()
	truncating := p.Rebuilding()
	timestamp := fault.Pick(f.rand, int64(f.rand.Below(1100)), int64(f.rand.Between(900, 1000)), event.TimestampMax)
	v.start = start
	f.store.FindTimestamp(h.tp, timestamp, v.end, f.expect(func(code event.Code, got []record.Batch) {
		interrupted := h.removals != removals || truncating && code == event.CodeNotLeaderOrFollower
		if interrupted || p.Log().Start() != start {
			return
		}
		if want := v.lookUp(timestamp); code != event.CodeNone || !equalBatches(got, want) {
			failf("lookup of timestamp %d in [%d, %d) of partition %d: got code %s and %d batches, want %d others",
				timestamp, start, v.end, h.tp.Partition, code, len(got), len(want))
		}
	}), &f.out)
}

// observe checks that no log is damaged, and drops the versions that a durable one has superseded.
func (f *fuzzer) observe() {
	durable := 0
	for _, h := range f.logs {
		p := f.store.Get(h.tp)
		if p == nil {
			continue
		}
		if len(p.Damaged()) > 0 {
			failf("partition %d reports %+v, want no damage", h.tp.Partition, p.Damaged())
		}
		all := p.Settled() && f.store.IsDurable(p)
		for i := len(h.versions) - 1; i > 0; i-- {
			if v := &h.versions[i]; all || v.isDurable != nil && v.isDurable(p.Log()) {
				durable = max(durable, v.serial)
				h.versions = h.versions[i:]
				break
			}
		}
	}
	for _, h := range f.logs { // Only a later change of another log shows that a deletion is durable.
		if last := len(h.versions) - 1; !h.versions[last].exists && h.versions[last].serial < durable {
			h.versions = h.versions[last:]
		}
	}
}

// readAll returns the batches of p.
func (f *fuzzer) readAll(p *store.Partition) (all []record.Batch) {
	for next, end := p.Log().Start(), p.Log().End(); next < end; next = all[len(all)-1].NextOffset() {
		r := store.Read{TP: p.TP(), From: next, To: end, Bytes: 1 << 20, Whole: true}
		f.startRead(r, func(code event.Code, got []record.Batch) {
			if len(got) == 0 {
				failf("read %+v: got code %s and no batches", r, code)
			}
			all = append(all, got...)
		})
		f.runUntil("a read", func() bool { return len(f.reads) == 0 })
	}
	return all
}

// matchVersion returns the one among versions to which the store has recovered the log of h.
func (f *fuzzer) matchVersion(h *history, versions []version) version {
	p := f.store.Get(h.tp)
	if p == nil {
		if !slices.ContainsFunc(versions, func(v version) bool { return !v.exists }) {
			failf("partition %d is missing", h.tp.Partition)
		}
		return version{}
	}
	l, batches, trimmed := p.Log(), f.readAll(p), false
	for _, v := range slices.Backward(versions) {
		trimmed = trimmed || v.start == l.Start()
		if trimmed && v.start < l.Start() { // A trim still applies after a torn direct write has ended the log.
			v.trim(l.Start())
		}
		if v.exists && v.start == l.Start() && v.end == l.End() && v.end == l.Flushed() &&
			slices.Equal(v.epochs, l.Epochs()) && equalBatches(batches, v.between(v.start, v.end)) &&
			v.explains(p.Derived().(*hashChain)) {
			return v
		}
	}
	want := ""
	for _, v := range versions {
		want += fmt.Sprintf("\n[%d, %d) with epochs %v and %d batches", v.start, v.end, v.epochs, len(v.batches))
	}
	failf("partition %d has recovered [%d, %d) with epochs %v and derived state %+v, want the contents of one of:%s",
		h.tp.Partition, l.Start(), l.End(), l.Epochs(), p.Derived(), want)
	return version{}
}

// explains reports whether got covers the batches of v. After a truncation it may lack some that were trimmed.
func (v *version) explains(got *hashChain) bool {
	first := len(v.batches) - int(got.count)
	if first < 0 || first > v.find(v.start) || first > 0 && !v.truncated {
		return false
	}
	var want hashChain
	for _, b := range v.batches[first:] {
		want.Apply(b)
	}
	return want == *got
}

// checkIndexes compares the valid index files of a recovered or stopped store with the model.
func (f *fuzzer) checkIndexes() {
	for _, p := range f.store.Partitions() {
		v := f.logs[p.TP().Partition].latest()
		for _, g := range p.Log().Segments() {
			file := event.File{
				Kind: event.FileIndex, Store: f.cfg.Machine, Topic: p.TP().Topic, Partition: p.TP().Partition,
				Base: g.Base, Revision: g.Revision,
			}
			segment := &store.SegmentInspection{File: file, Base: g.Base, End: g.End, Size: g.Size}
			index, err := store.InspectIndex(segment, f.disk.View(file))
			if err != nil {
				continue // The store rebuilds such an index.
			}
			at := int64(0)
			for _, b := range v.between(g.Base, g.End) {
				if err := index.Batch(b, at); err != nil {
					failf("%s: %v", file.Path(), err)
				}
				at += int64(len(b))
			}
		}
	}
}

// checkIndexWrite checks that an index covers only flushed batches, since others may replace the rest after a crash.
func (f *fuzzer) checkIndexWrite(e *event.Effect) {
	h, p := f.logs[e.File.Partition], f.store.Get(e.File.TP())
	if p == nil || h.removals > 0 { // The index may date from before a truncation.
		return
	}
	v, g := h.latest(), p.Log().Segments()[p.Log().Find(e.File.Base)]
	flushed := int64(0)
	for _, b := range v.between(g.Base, p.Log().Flushed()) {
		flushed += int64(len(b))
	}
	segment := &store.SegmentInspection{File: e.File, Base: g.Base, End: g.End, Size: g.Size}
	if index, err := store.InspectIndex(segment, e.Data); err == nil && index.Covers > flushed {
		failf("%s covers %d bytes, want at most the %d flushed ones", e.File.Path(), index.Covers, flushed)
	}
}

// checkStopped checks the files that a clean stop has left.
func (f *fuzzer) checkStopped() {
	if f.disk.Pending() > 0 || !f.store.Hard().Clean {
		failf("the store has stopped with %d operations in flight and %+v", f.disk.Pending(), f.store.Hard())
	}
	for _, info := range f.disk.Files() {
		file := info.File
		if file.Kind != event.FileSegment && file.Kind != event.FileIndex {
			continue
		}
		p := f.store.Get(file.TP())
		if p == nil {
			failf("%s of a deleted partition remains after a clean stop", file.Path())
		}
		g := p.Log().Segments()[p.Log().Find(file.Base)]
		if g.Base != file.Base || g.Revision != file.Revision || file.Kind == event.FileSegment && info.Size > g.Size {
			failf("%s has %d bytes after a clean stop, but the log has revision %d of segment %d with %d",
				file.Path(), info.Size, g.Revision, g.Base, g.Size)
		}
	}
	f.checkIndexes()
}

// findRemoved describes a batch that is in a file although no segment of its log has it, or returns "".
func (f *fuzzer) findRemoved() string {
	kept := map[*byte]bool{}
	for _, p := range f.store.Partitions() {
		v := f.logs[p.TP().Partition].latest()
		for _, b := range v.between(p.Log().Segments()[0].Base, v.end) {
			kept[&b[0]] = true
		}
	}
	for _, info := range f.disk.Files() {
		data := f.disk.View(info.File)
		for at := 0; ; at++ {
			skip := bytes.Index(data[at:], []byte(labelMagic))
			if skip < 0 {
				break
			}
			at += skip
			if b := f.labeled(data[at:]); b != nil && !kept[&b[0]] {
				return fmt.Sprintf("byte %d of %s holds the removed batch [%d, %d)",
					at, info.File.Path(), b.BaseOffset(), b.NextOffset())
			}
		}
	}
	return ""
}

// checkIdle checks that a store without new operations finishes its work.
func (f *fuzzer) checkIdle() {
	f.runUntil("flushes and reads", func() bool {
		return len(f.reads) == 0 && !f.store.Full() && !slices.ContainsFunc(f.store.Partitions(),
			func(p *store.Partition) bool { return !p.Settled() || p.Rebuilding() || !f.store.IsDurable(p) })
	})
	c, began := &f.cfg, f.now
	if c.EraseAfter == 0 {
		return
	}
	limit := 3*c.EraseAfter + c.Retain.MaxAge + 4*c.CheckpointAge + 2*event.Second
	for wait := limit / 32; ; wait *= 2 {
		f.runTo(began + wait)
		found := f.findRemoved()
		if found == "" {
			return
		}
		if 2*wait > limit {
			failf("after %d ms without operations, %s", wait/millisecond, found)
		}
	}
}
