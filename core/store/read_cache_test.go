package store

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// newColdWorld returns a world with n batches on disk, and an empty read cache of the given size.
func newColdWorld(t testing.TB, n int, cacheBytes int64) *world {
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

func TestReadCache_KeepsNoWritesWithoutARecentReader(t *testing.T) {
	w := newColdWorld(t, 0, 768<<10)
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

// A scan may take only a quarter of a full cache, even if a slower reader is waiting for all that it reads.
func TestReadCache_ScanKeepsMostWrites(t *testing.T) {
	const batches, cacheBytes = 400, 1 << 20
	w := newColdWorld(t, batches, cacheBytes)
	w.store.cfg.DirectBytes, w.store.cfg.DirectWrites = 8<<10, 4
	for range 100 {
		w.appendAndFlush(14_000)
	}
	w.readCached(0, 1)
	w.readCached(0, batches)
	if rc := &w.store.reader.cache; rc.written.bytes < cacheBytes*7/10 || rc.loaded() < cacheBytes/5 {
		t.Errorf("the cache has %d written and %d loaded bytes, want about 3/4 and 1/4 of %d", rc.written.bytes,
			rc.loaded(), cacheBytes)
	}
}

func TestReadCache_KeepsNoWritesForABackgroundReader(t *testing.T) {
	w := newColdWorld(t, 20, 1<<20)
	w.store.cfg.DirectBytes, w.store.cfg.DirectWrites, w.store.cfg.CacheReadAge = 8<<10, 4, event.Second
	d := w.readNow(Read{TP: testTP(0), To: 1 << 20, Bytes: 8 << 10, Beyond: true, Cached: true, Background: true})
	d.Drop(&w.out)
	for range 20 {
		w.appendAndFlush(14_000)
	}
	if size := w.store.reader.cache.written.bytes; size > 0 {
		t.Errorf("the cache has kept %d written bytes", size)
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
