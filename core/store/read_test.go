package store

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// TestRead_FetchesLittleMoreThanItIsAskedFor catches up over a log that lies on the disk. Reading on where the next batch finds no
// room would cost each byte twice.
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

// catchUp reads partition 0 after a restart, asked bytes at a time, in at least so many reads.
func (w *world) catchUp(requested, lower int64) {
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
	// The floor of the index, the header of the batch that finds no room, and blocks at both ends.
	if upper := reads * (requested + w.cfg.IndexInterval + record.HeaderSize + 2*event.BlockSize); reads < lower || fetched > upper {
		w.t.Errorf("%d reads of %d bytes fetched %d, more than %d", reads, requested, fetched, upper)
	}
}

// A long read fails for one block that the disk does not give. The batches before it are served all the same.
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
		t.Errorf("%d batches are read, %d lie before the block", n, bad)
	}
	if from := p.Damaged()[0].From; from != int64(len(parseBatches(t, d.Batches))) {
		t.Errorf("damage is named from %d on", from)
	}
}

// A read that may not exceed its bytes passes over a batch that is larger than them, if that lies before what it wants. Between
// what was indexed before a restart and after it, the floor of a read may lie so far back that it meets one unfinished.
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
			t.Errorf("from %d, where a batch of %d bytes is: code %d, %d pieces", b.BaseOffset(), len(b), d.Code, got)
		}
		d.Drop(&w.out)
	}
}

// Who mends the blocks around its damage may ask for deleted records. Where these rot, it is told that they are gone: it must not get them, and the log
// has lost nothing with them.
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
		at   int // of the byte that rots
		gets int
	}{{2000, 2}, {20, 2}} {
		if !w.flip(event.FileSegment, batches[2], c.at) {
			t.Fatal("the batch is in no segment")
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
