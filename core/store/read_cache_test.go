package store

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// newColdWorld returns a world with n batches on disk, and an empty read cache of the given size.
func newColdWorld(t *testing.T, n int, cacheBytes int64) *world {
	w := newIndexedWorld(t, n, 1500)
	w.stop()
	w.cfg.CacheBytes, w.cfg.MaxReadBytes, w.cfg.MaxReads = cacheBytes, 16<<10, 8
	w.reopen()
	return w
}

// readCached checks batches [from, to) through the read cache, and returns the bytes read from segment files.
func (w *world) readCached(from, to int) int64 {
	w.t.Helper()
	read, all := w.countReads(), w.model()[testTP(0)].batches
	for from < to {
		d := w.readNow(Read{
			TP: testTP(0), From: all[from].BaseOffset(), To: all[to-1].NextOffset(), Bytes: 8 << 10, Whole: true,
			Cached: true,
		})
		if len(d.Batches) == 0 {
			w.t.Fatalf("batch %d: got code %d and no data", from, d.Code)
		}
		for _, b := range parseBatches(w.t, d.Batches) {
			if !bytes.Equal(b, all[from]) {
				w.t.Fatalf("batch %d differs from what was appended", from)
			}
			from++
		}
		d.Drop(&w.out)
	}
	return read[event.FileSegment]
}

func TestReadCache_KeepsFewWritesWithoutARecentReader(t *testing.T) {
	w := newColdWorld(t, 0, 768<<10) // a round exceeds a quarter of it
	w.store.cfg.DirectBytes, w.store.cfg.DirectWrites, w.store.cfg.CacheReadAge = 8<<10, 4, event.Second
	for round, pause := range []event.Time{0, 0, 2 * event.Second} {
		w.now += pause
		w.turn()
		for range 20 {
			w.appendAndFlush(14_000)
		}
		if n := w.readCached(20*round, 20*round+20); (n == 0) != (round == 1) {
			t.Errorf("round %d: the reader read %d bytes from disk", round, n)
		}
	}
}

func TestReadCache_KeepsAScanOnlyIfItIsRepeated(t *testing.T) {
	const batches = 400
	w := newColdWorld(t, batches, 2<<20) // the log fits in the cache, but not in a quarter of it
	w.store.cfg.CacheReadAge = 600 * event.Second
	for scan, wantsDisk := range []bool{true, true, false} {
		if n := w.readCached(0, batches); (n > 0) != wantsDisk {
			t.Errorf("scan %d read %d bytes from disk", scan, n)
		}
		if size := w.store.CacheStats().Bytes; scan == 0 && size > 600<<10 {
			t.Errorf("the first scan left %d bytes in the cache", size)
		}
	}
}

// A full cache must admit a range that is read repeatedly, but a range that does not fit may displace only a quarter.
func TestReadCache_RepeatedScansOfAFullCache(t *testing.T) {
	const batches, cacheBytes = 400, 1 << 20
	for _, c := range []struct {
		scanned int
		fits    bool
	}{{50, true}, {batches, false}} {
		w := newColdWorld(t, batches, cacheBytes)
		w.store.cfg.DirectBytes, w.store.cfg.DirectWrites, w.store.cfg.CacheReadAge = 8<<10, 4, 600*event.Second
		w.readCached(batches-1, batches)
		for range 100 {
			w.appendAndFlush(14_000)
		}
		rc := &w.store.reader.cache
		if rc.main.bytes < cacheBytes*9/10 {
			t.Fatalf("the writes filled only %d bytes", rc.main.bytes)
		}
		var read int64
		for range 4 {
			read = w.readCached(0, c.scanned)
		}
		if (read == 0) != c.fits || rc.main.bytes < cacheBytes*7/10 {
			t.Errorf("%d batches: the last scan read %d bytes from disk, and left %d in the main list", c.scanned, read,
				rc.main.bytes)
		}
	}
}

// Writes without readers must not keep the memory that a reader once needed.
func TestReadCache_ShrinksAfterRepeatedScansEnd(t *testing.T) {
	const batches = 400
	w := newColdWorld(t, batches, 2<<20)
	w.store.cfg.DirectBytes, w.store.cfg.DirectWrites, w.store.cfg.CacheReadAge = 8<<10, 4, 600*event.Second
	w.readCached(0, batches)
	w.readCached(0, batches)
	w.now += 601 * event.Second
	w.turn()
	for range 100 {
		w.appendAndFlush(14_000)
	}
	if size := w.store.CacheStats().Bytes; size > 600<<10 {
		t.Errorf("the cache still holds %d bytes", size)
	}
}

// A shard reads for its followers after the store's turn has ended. No event may be needed to evict what they leave.
func TestReadCache_RequestsATickToEvictAfterARead(t *testing.T) {
	const batches, cacheBytes = 400, 256 << 10
	w := newColdWorld(t, batches, cacheBytes)
	w.store.cfg.CacheReadAge = 600 * event.Second
	evictions := 0
	for i := range batches {
		w.readCached(i, i+1)
		size, deadline := w.store.CacheStats().Bytes, w.store.NextDeadline()
		w.store.OnTick(w.now, &w.out)
		w.turn()
		if w.store.CacheStats().Bytes < size {
			evictions++
			if deadline > w.now {
				t.Fatalf("batch %d: a tick at %s evicted data, but the deadline was %s", i, w.now, deadline)
			}
		}
	}
	if evictions == 0 {
		t.Error("no read left anything to evict")
	}
}

// A load needs no disk read for the last block of a segment, so it too can end after the store's turn.
func TestReadCache_RequestsATickWhenALoadShrinksTheLimit(t *testing.T) {
	const batches = 400
	w := newColdWorld(t, batches, 2<<20)
	w.store.cfg.CacheReadAge = event.Second
	w.readCached(0, batches)
	w.readCached(0, batches)
	w.now += event.Second
	w.store.OnTick(w.now, &w.out)
	w.turn()

	w.store.reader.cache.noteLoaded(&cachedFile{}, 0, 0)
	size, deadline := w.store.CacheStats().Bytes, w.store.NextDeadline()
	w.store.OnTick(w.now, &w.out)
	if after := w.store.CacheStats().Bytes; after == size || deadline > w.now {
		t.Errorf("a tick at %s took the cache from %d to %d bytes, and the deadline was %s",
			w.now, size, after, deadline)
	}
}

func TestReadCache_KeepsWritesUntilTruncated(t *testing.T) {
	for _, direct := range []int{0, 8 << 10} {
		w := newColdWorld(t, 0, 4<<20)
		w.store.cfg.DirectBytes, w.store.cfg.DirectWrites = direct, 4
		for range 20 {
			w.appendAndFlush(14_000)
		}
		if n := w.readCached(0, 20); (n == 0) != (direct > 0) {
			t.Errorf("direct writes from %d bytes: the first reader read %d bytes from disk", direct, n)
		}
		for range 20 {
			w.appendAndFlush(14_000)
		}
		if n := w.readCached(20, 40); n != 0 {
			t.Errorf("direct writes from %d bytes: read %d bytes of new batches from disk", direct, n)
		}
		w.do(op{kind: "truncate", tp: testTP(0), to: 0})
		for range 20 {
			w.appendAndFlush(13_000)
		}
		w.readCached(0, 20)
		w.store.SetCacheBytes(0, &w.out)
		if w.store.Usage().CacheBytes != 0 {
			t.Error("a cache of size 0 holds buffers")
		}
	}
}

func TestReadCache_ConcurrentReadersShareOneRead(t *testing.T) {
	w := newColdWorld(t, 20, 1<<20)
	w.consume() // builds the index
	read := w.countReads()
	for range 10 {
		w.store.Read(Read{TP: testTP(0), To: 1 << 20, Bytes: 8 << 10, Cached: true}, &w.out)
	}
	w.awaitReads(10)
	if read[event.FileSegment] > 16<<10 {
		t.Errorf("ten readers of the same 8 KiB read %d bytes", read[event.FileSegment])
	}
}

func TestReadCache_ReadsAheadOfSequentialReadersOnly(t *testing.T) {
	w := newColdWorld(t, 100, 1<<20)
	r := Read{TP: testTP(0), From: w.model()[testTP(0)].batches[10].BaseOffset(), To: 1 << 20, Bytes: 8 << 10}
	r.Cached = true
	for i := range 2 {
		batches := parseBatches(t, w.readNow(r).Batches)
		r.From = batches[len(batches)-1].NextOffset()
		if ahead := w.store.reader.inFlight; (ahead > 0) != (i > 0) {
			t.Errorf("%d reads are in flight after read %d", ahead, i+1)
		}
	}
	w.readCached(0, 100)
	if loaded, size := w.store.CacheStats().Loaded, w.store.Get(r.TP).active().Size(); int64(loaded) > size*11/10 {
		t.Errorf("loaded %d bytes of a segment of %d", loaded, size)
	}
}

func TestReadCache_ScanKeepsRereadRange(t *testing.T) {
	w := newColdWorld(t, 300, 160<<10)
	w.readCached(0, 20)
	w.now += correlatedPeriod
	w.store.OnTick(w.now, &w.out)
	w.readCached(0, 20)
	for from := 40; from < 300; from += 10 { // two readers together
		w.readCached(from, from+10)
		w.readCached(from, from+10)
	}
	if n := w.readCached(0, 5); n != 0 {
		t.Errorf("read %d bytes of the hot range again after a scan", n)
	}
	if w.readCached(50, 60) == 0 {
		t.Error("the scan fitted in the cache")
	}
}

// A follower prepares an oversized batch after the store's turn has ended, so no later call enforces the limit.
func TestReadCache_StaysWithinItsLimitWhilePreparingAnOversizedBatch(t *testing.T) {
	const cacheBytes = 1 << 10
	w := newColdWorld(t, 3, cacheBytes)
	w.store.cfg.LargestBatch, w.store.cfg.WriteBehind = 2<<20, 1<<20
	for range 4 {
		w.appendAndFlush(3000)
	}
	p := w.store.Get(testTP(0))
	f := p.active()
	f.wantsDirect = true
	before := f.Submitted()
	if a := w.store.PrepareAppend(w.now, p, 1<<20, 0, &w.out); a != AwaitSegment || f.Submitted() == before {
		t.Fatalf("got admission %d and %d submitted bytes, want a roll that writes the segment",
			a, f.Submitted()-before)
	}
	if size := w.store.CacheStats().Bytes; size > cacheBytes {
		t.Errorf("the cache holds %d bytes, want at most %d", size, cacheBytes)
	}
}
