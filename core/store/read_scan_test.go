package store

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// checkScansKeepLittle returns an error if the cache grows with the history that a lone reader replays, even twice.
func checkScansKeepLittle(t testing.TB) error {
	const batches = 1000 // in two segments
	w := newColdWorld(t, batches, 64<<20)
	w.consume() // builds the indexes
	for replay := range 2 {
		read := int64(0)
		for from := 0; from < batches; from += 20 {
			read += w.readCached(from, from+20)
			if size := w.store.CacheStats().Bytes; size > 2*(maxReadAhead+2)*w.cfg.MaxReadBytes {
				return fmt.Errorf("replay %d: the cache has %d bytes at batch %d", replay, size, from)
			}
		}
		if size := w.logBytes(); read > size*14/10 { // A read takes whole blocks.
			return fmt.Errorf("replay %d read %d bytes of a log of %d", replay, read, size)
		}
	}
	return nil
}

func (w *world) logBytes() (size int64) {
	for _, b := range w.model()[testTP(0)].batches {
		size += int64(len(b))
	}
	return size
}

func TestScan_KeepsLittle(t *testing.T) {
	if err := checkScansKeepLittle(t); err != nil {
		t.Error(err)
	}
}

func TestScan_KeepsSpansForASlowerReader(t *testing.T) {
	w := newColdWorld(t, 400, 64<<20)
	w.readCached(0, 5)
	w.readCached(0, 400)
	if n := w.readCached(5, 400); n > 0 {
		t.Errorf("the slower reader read %d bytes from disk", n)
	}
	if size := w.store.CacheStats().Bytes; size > 2*w.cfg.MaxReadBytes {
		t.Errorf("the cache has %d bytes after both readers have passed", size)
	}
}

func TestScan_KeepsLittleForAReaderThatStaysBehind(t *testing.T) {
	w := newColdWorld(t, 600, 64<<20)
	w.store.cfg.MaxReadBytes = 4 << 10
	w.readCached(0, 5)
	w.readCached(0, 600)
	w.turn()
	if size, limit := w.store.CacheStats().Bytes, maxLoaded*w.store.cfg.MaxReadBytes; size > limit || size < limit/2 {
		t.Errorf("the cache has %d bytes, want nearly %d", size, limit)
	}
}

func TestScan_SpansForASlowerReaderDisplaceNoReadAhead(t *testing.T) {
	w := newColdWorld(t, 3000, 64<<20)
	w.consume()
	w.store.cfg.MaxReadBytes = 8 << 10
	all, l := w.model()[testTP(0)].batches, w.store.Get(testTP(0)).Log()
	second := slices.IndexFunc(all, func(b record.Batch) bool { return b.BaseOffset() >= l.Segments()[0].End })
	settle := func() {
		for w.turn(); w.store.reader.inFlight > 0; {
			w.step()
		}
	}
	r, loaded := Read{TP: testTP(0), To: l.End(), Bytes: 5 * int64(len(all[0])), Cached: true}, int64(0)
	const warmUp, rounds = 10, 20
	for round := range warmUp + rounds {
		before := w.store.CacheStats().Loaded
		r.From = all[second+10+5*round].BaseOffset()
		d := w.readNow(r)
		d.Drop(&w.out)
		settle()
		if round >= warmUp {
			loaded += int64(w.store.CacheStats().Loaded - before)
		}
		w.readCached(0, 2)
		w.readCached(20, second-20)
		settle()
	}
	if got := rounds * r.Bytes; loaded > got*12/10 {
		t.Errorf("the reader of the second segment has loaded %d bytes to get %d", loaded, got)
	}
}

// No event but the tick that the store requests may be needed to release what a reader has left.
func TestScan_ExpiresWithItsSpans(t *testing.T) {
	w := newColdWorld(t, 400, 64<<20)
	w.readCached(0, 5)
	w.readCached(0, 300)
	if w.store.CacheStats().Bytes < 400<<10 {
		t.Fatal("nothing was kept for the slower reader")
	}
	w.runFor(scanTimeout + event.Second)
	if size := w.store.CacheStats().Bytes; size > 0 {
		t.Errorf("the cache has %d bytes after its readers have stopped", size)
	}
}

// A share group acquires only some of the batches that it reads.
func TestScan_RereadsFromMemory(t *testing.T) {
	w := newColdWorld(t, 300, 64<<20)
	for _, b := range w.model()[testTP(0)].batches {
		d := w.readNow(Read{TP: testTP(0), From: b.BaseOffset(), To: 1 << 20, Bytes: 16 << 10, Cached: true})
		d.Drop(&w.out)
		if size := w.store.CacheStats().Bytes; size > 2*(maxReadAhead+3)*w.cfg.MaxReadBytes {
			t.Fatalf("the cache has %d bytes at offset %d", size, b.BaseOffset())
		}
	}
	if loaded, size := w.store.CacheStats().Loaded, w.logBytes(); int64(loaded) > size*12/10 {
		t.Errorf("loaded %d bytes of a log of %d", loaded, size)
	}
}

// Once the loads that are in flight have ended, a sequential reader never waits, not even at the end of a segment.
func TestScan_ReadsAheadAfterItsFirstRead(t *testing.T) {
	w := newColdWorld(t, 1000, 64<<20)
	w.consume()
	l := w.store.Get(testTP(0)).Log()
	if len(l.Segments()) < 2 {
		t.Fatal("the log has one segment")
	}
	r := Read{TP: testTP(0), From: w.model()[testTP(0)].batches[10].BaseOffset(), To: l.End(), Bytes: 8 << 10}
	r.Cached = true
	for i := 0; r.From < l.End()-100; i++ {
		began := w.now
		d := w.readNow(r)
		if i >= 2 && w.now > began {
			t.Fatalf("read %d, at offset %d, has waited for the disk", i, r.From)
		}
		batches := parseBatches(t, d.Batches)
		r.From = batches[len(batches)-1].NextOffset()
		d.Drop(&w.out)
		if i == 0 && w.store.reader.inFlight > 0 {
			t.Error("a single read has started to read ahead")
		}
		for w.turn(); w.store.reader.inFlight > 0; {
			w.step()
		}
	}
}

func TestScan_TracksALimitedNumber(t *testing.T) {
	w := newColdWorld(t, 300, 1<<20)
	for i := 299; i >= 0; i-- {
		w.readCached(i, i+1)
	}
	if n := len(w.store.Get(testTP(0)).scans); n != maxScans {
		t.Errorf("got %d scans, want %d", n, maxScans)
	}
}

// checkCachedReadsKeepLimits returns an error unless reads return the batches within their limits. With small
// batches, a read takes most of them from the cache without looking at their headers.
func checkCachedReadsKeepLimits(t testing.TB) error {
	w := newIndexedWorld(t, 600, 100)
	w.stop()
	w.cfg.CacheBytes, w.cfg.MaxReadBytes = 1<<20, 16<<10
	w.reopen()
	end := w.store.Get(testTP(0)).Log().End()
	for range 500 {
		r := Read{TP: testTP(0), From: w.rng.Int63n(end), Bytes: w.rng.Int63n(40 << 10), Whole: w.rng.Intn(2) == 0}
		r.To = r.From + w.rng.Int63n(end-r.From+1)
		r.Cached = true
		var want []byte
		for _, b := range w.model()[testTP(0)].batches {
			if b.NextOffset() <= r.From {
				continue
			}
			if b.NextOffset() > r.To || int64(len(want)+len(b)) > r.Bytes && (len(want) > 0 || !r.Whole) {
				break
			}
			want = append(want, b...)
		}
		d := w.readNow(r)
		// A read from the disk ends at the last mark that fits.
		got, slack := slices.Concat(d.Batches...), 2*int(w.cfg.IndexInterval)
		if d.Code != event.CodeNone || !bytes.HasPrefix(want, got) || len(got) < len(want)-slack {
			return fmt.Errorf("%+v: got %s and %d bytes, want %d", r, d.Code, len(got), len(want))
		}
		d.Drop(&w.out)
	}
	return nil
}

func TestReadCache_KeepsTheLimitsOfARead(t *testing.T) {
	if err := checkCachedReadsKeepLimits(t); err != nil {
		t.Error(err)
	}
}
