package store

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// checkIndexes verifies every index file that the store would trust against the log.
func (w *world) checkIndexes() {
	w.t.Helper()
	for _, p := range w.store.Partitions() {
		for i, f := range p.files {
			g := p.log.Segments()[i]
			file := w.disk.volatile[w.store.path(p, event.FileIndex, f.base)]
			if !f.indexed || file == nil || f.Unresolved() {
				continue
			}
			x, err := InspectIndex(&SegmentInspection{
				File: w.store.path(p, event.FileSegment, f.base), Base: g.Base, End: g.End, Size: g.Size,
			}, file)
			if err != nil {
				w.disk.probes["test/index-refused"]++
				continue
			}
			w.disk.probes["test/index-believed"]++
			if x.Covers < g.Size {
				w.disk.probes["test/index-of-a-prefix"]++
			}
			data := w.bytesOf(p, f)
			for pos := int64(0); len(data) > 0; {
				b, rest, err := record.Parse(data)
				if err == nil {
					err = x.Batch(b, pos)
				}
				if err != nil {
					w.fatal("segment %d of partition %d, at byte %d of %d: %v",
						g.Base, p.tp.Partition, pos, g.Size, err)
				}
				pos, data = pos+int64(len(b)), rest
			}
		}
	}
}

// bytesOf returns the whole segment, combined from the file and memory.
func (w *world) bytesOf(p *Partition, f *segmentFile) []byte {
	data := make([]byte, f.Size())
	copy(data[:f.Written()], w.segmentBytes(w.store.path(p, event.FileSegment, f.base), f.Written()))
	copy(data[floorBlock(f.Written()):], f.Partial())
	p.tail.copyTo(data[f.Written():], f, f.Written())
	return data
}

// An index file is accepted only if it covers the segment or a prefix of it.
func TestDecodeIndex_AcceptsOnlyPrefixes(t *testing.T) {
	entries := []log.IndexEntry{{Offset: 9, Pos: 1000, MaxTimestamp: 4}, {Offset: 20, Pos: 2500, MaxTimestamp: 4}}
	g := &log.Segment{Base: 5, End: 50, Size: 4000}
	for _, c := range []struct {
		name            string
		base, end, size int64
		entries         int
		good            bool
	}{
		{"whole segment", 5, 50, 4000, 2, true},
		{"prefix", 5, 30, 3000, 2, true},
		{"shorter prefix", 5, 20, 2500, 1, true},
		{"one batch", 5, 9, 1000, 0, true},
		{"nothing", 5, 5, 0, 0, false},
		{"no offsets", 5, 5, 1000, 0, false},
		{"no bytes", 5, 9, 0, 0, false},
		{"another segment", 4, 30, 3000, 2, false},
		{"more offsets", 5, 51, 3000, 2, false},
		{"more bytes", 5, 30, 4001, 2, false},
		{"all offsets in some bytes", 5, 50, 3000, 2, false},
		{"some offsets in all bytes", 5, 30, 4000, 2, false},
		{"entry at the end position", 5, 30, 2500, 2, false},
		{"entry at the end offset", 5, 20, 3000, 2, false},
	} {
		file := format.Wrap(format.MagicIndex, encodeIndex(testTP(0), &log.Segment{
			Base: c.base, End: c.end, Size: c.size, Index: log.Index{Entries: entries[:c.entries]},
		}))
		x, size, err := decodeIndex(file, testTP(0), g)
		if (err == nil) != c.good || c.good && (size != c.size || !slices.Equal(x.Entries, entries[:c.entries])) {
			t.Errorf("%s: %d bytes, %v, %v", c.name, size, x.Entries, err)
		}
	}
}

// newIndexedWorld returns a store with n batches in one large segment and a tiny cache.
func newIndexedWorld(t testing.TB, n, size int) *world {
	w := newWorld(t, 3)
	w.cfg.CheckpointAge, w.cfg.SegmentBytes, w.cfg.TailBytes = event.Second*1000, 1<<20, 1<<10
	w.recoverWithCrashes()
	w.do(op{kind: "create", tp: testTP(0)})
	for range n {
		w.appendAndFlush(size)
	}
	return w
}

func indexOf(base int64) event.File {
	f := segmentOf(base)
	f.Kind = event.FileIndex
	return f
}

// consume reads the whole log and returns the bytes read from segment and index files.
func (w *world) consume() (segments, indexes int64) {
	w.disk.watch = func(e *event.Effect) {
		if e.Op == event.OpReadFile && e.File.Kind == event.FileSegment {
			segments += e.Length
		} else if e.Op == event.OpReadFile && e.File.Kind == event.FileIndex {
			indexes += e.Length
		}
	}
	defer func() { w.disk.watch = nil }()
	p := w.store.Get(testTP(0))
	for at := p.Log().Start() + 1; at < p.Log().End(); { // the second offset: the first is found without an index
		d := w.readNow(Read{TP: p.tp, From: at, To: p.Log().End(), Bytes: 64 << 10, Whole: true})
		if d.Code != event.CodeNone || len(d.Batches) == 0 {
			w.fatal("code %d at %d", d.Code, at)
		}
		for _, b := range parseBatches(w.t, d.Batches) {
			at = b.NextOffset()
		}
		d.Drop(&w.out)
	}
	return segments, indexes
}

// checkLookups checks lookups across the whole timestamp range.
func (w *world) checkLookups() {
	w.t.Helper()
	tp := testTP(0)
	p := w.store.Get(tp)
	for ts := int64(0); ts < 1000; ts += 7 {
		w.cookie++
		w.reads[w.cookie] = Read{TP: tp, From: -1, To: p.Log().End(), Bytes: ts, Cookie: w.cookie}
		w.store.FindTimestamp(tp, ts, p.Log().End(), w.cookie, &w.out)
		for w.turn(); len(w.reads) > 0; {
			w.step()
		}
	}
	w.checkIndexes()
}

// After a restart, the first reader scans only what the index file does not cover: very little after a clean stop,
// and a fraction of a segment after a crash.
func TestIndex_ARestartScansNothing(t *testing.T) {
	for _, end := range []string{"stop", "crash", "stop after stop", "crash after crash"} {
		w := newIndexedWorld(t, 300, 1500)
		w.checkpoint()
		if end != "stop" {
			for range 40 {
				w.appendAndFlush(1500)
			}
			w.checkpoint() // too little growth to save the index again
		}
		appendMore := func() {
			for range 20 {
				w.appendAndFlush(1500)
			}
		}
		once := func() {
			if end[0] == 's' {
				w.stopOnly()
			} else {
				w.drainAndKill()
			}
			if w.reopen() != Ready {
				t.Fatal(w.store.Refusal().Text)
			}
		}
		once()
		if len(end) > 5 {
			appendMore() // the index has not been loaded
			w.checkpoint()
			once()
		}
		size := w.store.Get(testTP(0)).Log().Active().Size
		walked, indexes := w.consume()
		segments, more := w.consume() // baseline, with the index loaded
		walked -= segments
		lower, upper := int64(0), 3*minUnindexedIntervals*w.cfg.IndexInterval // these small reads overlap by one batch
		if end[0] == 'c' {
			lower, upper = 40*1500, 2*w.cfg.SegmentBytes/indexSavesPerSegment
		}
		t.Logf("%s: log of %d bytes: the first reader read %d extra segment bytes and %d index bytes",
			end, size, walked, indexes)
		if walked < lower || walked > upper+2*event.BlockSize || indexes == 0 || indexes > size/20 || more > 0 {
			t.Errorf("%s: scanned %d segment bytes; read %d index bytes, and %d on the second pass",
				end, walked, indexes, more)
		}
		w.checkLookups()
	}
}

// Lookups are correct whatever happens to the index file.
func TestIndex_IsAHint(t *testing.T) {
	for name, change := range map[string]func(file []byte) []byte{
		"torn":      func(file []byte) []byte { return corrupt(2000, 2512)(file) },
		"truncated": func(file []byte) []byte { return file[:block] },
		"empty":     func(file []byte) []byte { return nil },
		"zeros":     func(file []byte) []byte { return make([]byte, len(file)) },
		"foreign": func(file []byte) []byte {
			return format.Wrap(format.MagicIndex, encodeIndex(testTP(0), &log.Segment{Base: 1, End: 9, Size: 4000}))
		},
		"larger than the segment": func(file []byte) []byte {
			return format.Wrap(format.MagicIndex, encodeIndex(testTP(0), &log.Segment{End: 1 << 30, Size: 1 << 40}))
		},
		"wrong entries": func(file []byte) []byte {
			return format.Wrap(format.MagicIndex,
				encodeIndex(testTP(0), &log.Segment{End: 30, Size: 20000, Index: log.Index{Entries: []log.IndexEntry{
					{Offset: 2, Pos: 1111, MaxTimestamp: 0}, {Offset: 7, Pos: 5555, MaxTimestamp: 10},
				}}}))
		},
	} {
		w := newIndexedWorld(t, 200, 1500)
		w.stop()
		w.modifyFile(indexOf(0), change)
		if w.reopen() != Ready {
			t.Fatal(w.store.Refusal().Text)
		}
		w.consume()
		if w.disk.probes["store/index-rebuilt"] == 0 {
			t.Errorf("%s: the index was not rebuilt", name)
		}
		w.durableOps = len(w.ops)
		w.verify()
		w.checkLookups()
	}
}

// A segment that was active across a restart gets a complete index when it is sealed.
func TestIndex_OfASegmentThatIsSealedAfterARestart(t *testing.T) {
	w := newIndexedWorld(t, 300, 1500)
	w.stop()
	w.reopen()
	p := w.store.Get(testTP(0))
	for len(p.files) < 2 {
		w.appendAndFlush(1500)
	}
	w.checkpoint()
	for range 100 {
		w.step()
	}
	f, g := p.files[0], &p.log.Segments()[0]
	if !f.isSettled() || !f.indexed || f.indexedBytes != g.Size || len(g.Index.Entries) < int(g.Size/3000) {
		t.Errorf("settled %t, indexed %t, %d bytes of %d, %d entries",
			f.isSettled(), f.indexed, f.indexedBytes, g.Size, len(g.Index.Entries))
	}
	if w.disk.probes["store/index-rebuilt"] > 0 {
		t.Error("the segment was scanned, want the partial index reused")
	}
	w.checkIndexes()
}

// truncateAndRefill truncates the log to zero and appends different batches. It reports whether it finished within
// steps.
func truncateAndRefill(w *world, steps int) (finished bool) {
	tp := testTP(0)
	left := func() bool { steps--; return steps >= 0 }
	w.do(op{kind: "truncate", tp: tp, to: 0, epoch: w.store.Get(tp).Log().LastEpoch()})
	w.turn()
	for p := w.store.Get(tp); p.Rebuilding(); w.step() {
		if !left() {
			return false
		}
	}
	for range 60 {
		if !left() {
			return false
		}
		w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 700)})
		w.turn()
		w.step()
		if w.store.ckpt.phase == checkpointIdle && w.rng.Intn(6) == 0 {
			w.store.ckpt.begin(&w.out)
		}
		w.checkIndexes()
	}
	return true
}

// crashWhileReplaced crashes partway through truncateAndRefill. The old index file must not be trusted afterwards,
// even once the segment has grown past the size that it covers.
func crashWhileReplaced(t testing.TB, steps int, power bool) (finished bool) {
	w := newIndexedWorld(t, 30, 900)
	w.stopOnly()
	w.reopen()
	if !w.store.Get(testTP(0)).files[0].indexed {
		t.Fatal("bad setup: no index file")
	}
	finished = truncateAndRefill(w, steps)
	w.crash(power)
	w.recoverWithCrashes()
	w.verify()
	w.checkIndexes()
	tp := testTP(0)
	if w.store.Get(tp).Log().End() > 60 {
		return finished // the truncation was lost
	}
	for range 60 {
		w.appendAndFlush(800)
		w.checkIndexes()
	}
	w.checkLookups()
	return finished
}

func TestIndex_IsNotTrustedAfterTruncation(t *testing.T) {
	testsize.Require(t, testsize.CI, "recovers after every step")
	for _, power := range []bool{false, true} {
		steps := 0
		for !crashWhileReplaced(t, steps, power) {
			steps++
		}
		if steps < 60 {
			t.Errorf("%d steps", steps)
		}
	}
}

// Index entries of older formats have no running checksum and cannot be validated in advance. One that does not point
// at a batch causes a scan from the start of the segment.
func TestIndex_WrongLegacyEntriesFallBackToScan(t *testing.T) {
	for _, shift := range []int64{0, 7, 1500} {
		w := newIndexedWorld(t, 100, 1500)
		w.stopOnly()
		w.reopen()
		w.consume() // loads the index
		p := w.store.Get(testTP(0))
		g := p.segment(p.files[0])
		g.Sum, g.Index.Sum = 0, 0
		for i := range g.Index.Entries {
			e := &g.Index.Entries[i]
			e.Sum, e.Pos = 0, e.Pos+shift
		}
		from := g.Index.Entries[len(g.Index.Entries)/2].Offset
		d := w.readNow(Read{TP: p.tp, From: from, To: p.Log().End(), Bytes: 2000})
		if batches := parseBatches(t, d.Batches); d.Code != event.CodeNone || len(batches) == 0 ||
			batches[0].BaseOffset() > from || batches[0].NextOffset() <= from {
			t.Errorf("marks %d bytes off: code %d, %d batches", shift, d.Code, len(batches))
		}
		if badHint := w.disk.probes["store/index-misled"] > 0; badHint != (shift > 0) {
			t.Errorf("entries off by %d bytes: fell back to a scan: %t", shift, badHint)
		}
		if code, reason := p.Offline(); code != event.CodeNone {
			t.Errorf("marks %d bytes off: %s", shift, reason)
		}
	}
}

func TestIndex_RebuildThatMeetsAFailedWriteIsNoDamage(t *testing.T) {
	w := newFilledWorld(t, 40, 200)
	w.stop()
	w.reopen()
	p := w.store.Get(testTP(0))
	f := p.active()
	f.indexed = false
	f.LoadPartial(nil) // The scan needs the last block from the file.
	w.store.segments.beginOp(p, f)
	w.store.fail("a write has failed", &w.out)
	var result error
	w.store.indexes.require(p, f, func(err error, _ *event.Buf) { result = err }, &w.out)
	w.turn()
	w.runFor(event.Second)
	if result == nil || len(p.Damaged()) > 0 {
		t.Errorf("got the result %q and damage %+v, want a failed load and no damage", result, p.Damaged())
	}
}
