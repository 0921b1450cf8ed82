package store

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// A consumer catches up from disk. Reading ahead when the next batch does not fit would read every byte twice.
func TestRead_FetchesLittleMoreThanItIsAskedFor(t *testing.T) {
	t.Run("many batches at a time", func(t *testing.T) {
		w := newFilledWorld(t, 120, 1500)
		w.drainAndKill()
		w.catchUp(5<<10, 30)
	})
	t.Run("one large batch at a time", func(t *testing.T) {
		w := newTwinWorld(t, 20, 12_000)
		w.cfg.MaxReadBytes = 16 << 10
		w.catchUp(12_500, 20)
	})
}

// catchUp restarts the store and reads partition 0, requested bytes at a time. It expects at least minReads reads.
func (w *world) catchUp(requested, minReads int64) {
	w.t.Helper()
	w.reopen()
	fetched := int64(0)
	w.disk.watch = func(e *event.Effect) {
		if e.Op == event.OpReadFile && e.File.Kind == event.FileSegment {
			fetched += e.Length
		}
	}
	tp, reads, at := testTP(0), int64(0), int64(0)
	for end := w.store.Get(tp).Log().End(); at < end; reads++ {
		d := w.readNow(Read{TP: tp, From: at, To: end, Bytes: requested, Whole: true})
		if d.Code != event.CodeNone || len(d.Batches) == 0 {
			w.fatal("code %d at %d of %d", d.Code, at, end)
		}
		for _, b := range parseBatches(w.t, d.Batches) {
			at = b.NextOffset()
		}
		d.Drop(&w.out)
	}
	// Allow for one index interval, the header of the batch that does not fit, and alignment at both ends.
	if upper := reads * (requested + w.cfg.IndexInterval + record.HeaderSize + 2*event.BlockSize); reads < minReads ||
		fetched > upper {
		w.t.Errorf("%d reads of %d bytes fetched %d, more than %d", reads, requested, fetched, upper)
	}
}

// One unreadable block fails a large read, but the batches before it must still be served.
func TestRead_ServesBatchesBeforeUnreadableBlock(t *testing.T) {
	w := newTwinWorld(t, 400, valueSizeFor(512))
	w.cfg.MaxReadBytes = 1 << 20
	if state := w.reopen(); state != Ready {
		t.Fatal(w.store.Refusal().Text)
	}
	const bad = 160
	w.disk.unreadable = map[blockAddr]bool{{segmentOf(0), bad * 512}: true}
	p := w.store.Get(testTP(0))
	d := w.readNow(Read{TP: p.tp, To: p.Log().End(), Bytes: 1 << 20, Whole: true})
	if n, lower := int64(len(parseBatches(t, d.Batches))), bad-1-w.cfg.IndexInterval/512; n < lower || n > bad {
		t.Errorf("got %d batches, want nearly all %d before the bad block", n, bad)
	}
	if from := p.Damaged()[0].From; from != int64(len(parseBatches(t, d.Batches))) {
		t.Errorf("damage starts at offset %d, want the first offset not served", from)
	}
}

// A read must skip a batch larger than its byte limit that precedes the requested offset. This happens around a
// restart, where the nearest index entry can be far back.
func TestRead_SkipsLargeBatch(t *testing.T) {
	w := newFilledWorld(t, 1, 1100)
	w.cfg.TailBytes = 0
	w.appendAndFlush(900)
	w.stop()
	w.reopen()
	w.appendAndFlush(800)
	w.appendAndFlush(20)
	w.appendAndFlush(800)
	w.checkpoint()
	tp := testTP(0)
	for _, b := range w.model()[tp].batches {
		d := w.readNow(Read{TP: tp, From: b.BaseOffset(), To: w.store.Get(tp).Log().End(), Bytes: 100})
		if got := len(d.Batches); d.Code != event.CodeNone || (got > 0) != (len(b) <= 100) {
			t.Errorf("read at offset %d, a batch of %d bytes: got code %d, %d pieces",
				b.BaseOffset(), len(b), d.Code, got)
		}
		d.Drop(&w.out)
	}
}

// A replica under repair may request trimmed records. If those are corrupt, it gets CodeOffsetOutOfRange and no
// damage is recorded.
func TestRead_CorruptDeletedRecordsAreNotDamage(t *testing.T) {
	w := newFilledWorld(t, 12, 3000)
	tp := testTP(0)
	batches := w.model()[tp].batches
	w.checkpoint()
	start := batches[4].NextOffset()
	w.trimTo(start)
	w.crash(true)
	w.reopen()
	for _, c := range []struct {
		at   int // byte to corrupt
		gets int
	}{{2000, 2}, {20, 2}} {
		if !w.flip(event.FileSegment, batches[2], c.at) {
			t.Fatal("batch not found in any segment")
		}
		p := w.store.Get(tp)
		read := Read{TP: tp, From: 0, To: p.Log().End(), Bytes: 1 << 20, Whole: true, Beyond: true}
		if d := w.readNow(read); len(bytes.Join(d.Batches, nil)) != c.gets*len(batches[0]) {
			t.Errorf("byte %d: code %d, %d bytes", c.at, d.Code, len(bytes.Join(d.Batches, nil)))
		}
		read.From = batches[2].BaseOffset()
		if d := w.readNow(read); d.Code != event.CodeOffsetOutOfRange || len(d.Batches) > 0 || len(p.Damaged()) > 0 {
			t.Errorf("byte %d: code %d, %d pieces, damaged %v", c.at, d.Code, len(d.Batches), p.Damaged())
		}
		w.flip(event.FileSegment, batches[2][:20], c.at)
	}
}
