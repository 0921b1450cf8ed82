package store

import (
	"bytes"
	"runtime"
	"testing"
	"weak"

	"github.com/highwater-log/highwater/core/event"
)

// countReads returns counters for the bytes read from segment and index files from now on.
func (w *world) countReads() map[event.FileKind]int64 {
	read := map[event.FileKind]int64{}
	w.disk.watch = func(e *event.Effect) {
		if e.Op == event.OpReadFile {
			read[e.File.Kind] += e.Length
		}
	}
	return read
}

// awaitReads completes disk operations until n reads are done.
func (w *world) awaitReads(n int) (done []ReadDone) {
	for {
		w.disk.submit(&w.out)
		done = append(done, w.store.TakeReads()...)
		if len(done) == n {
			return done
		}
		w.store.OnIO(w.disk.complete(w.now), &w.out)
	}
}

func TestTailCache_ChargesWholeBuffers(t *testing.T) {
	const limit = 256 << 10
	w := newIndexedWorld(t, 0, 0)
	w.store.cfg.TailBytes = limit
	for range 200 {
		w.appendAndFlush(40)
	}
	w.checkpoint()
	if got := w.store.Usage().TailBytes; got > limit || got < limit/2 {
		t.Errorf("lone batches pin %d bytes, want a nearly full cache of %d", got, limit)
	}
	w.do(op{kind: "delete", tp: testTP(0)})
	if got := w.store.Stats().Cached; got > 200*cachedRangeBytes {
		t.Errorf("%d bytes are charged after the partition was deleted", got)
	}
}

func TestRecovery_ReleasesChunks(t *testing.T) {
	w := newIndexedWorld(t, 1, 40)
	w.crash(false)
	w.start()
	for w.store.recovery.phase != recoveryExecuting {
		w.step()
	}
	p := w.store.parts.live[0]
	chunk := weak.Make(&p.tail.live()[0].batch[0])
	w.runUntil(Ready)
	runtime.GC()
	if chunk.Value() != nil {
		t.Error("the chunk that recovery has read is still in memory")
	}
	if b := p.tail.containing(0); b == nil || !bytes.Equal(b.batch, w.model()[p.tp].batches[0]) {
		t.Error("the replayed batch is not in the cache")
	}
}

func TestTail_ReleasesItsList(t *testing.T) {
	var x tail
	for i := range int64(10_000) {
		x.push(tailBatch{base: i, next: i + 1})
	}
	x.dropBelow(9_999, &event.Buf{})
	if cap(x.list) > 256 || x.containing(9_999) == nil {
		t.Errorf("got %d batches in a list for %d, want the last in a short list", len(x.live()), cap(x.list))
	}
}

// The index is larger than the cache. A sequential reader loads it once per window, not once per read.
func TestIndexCache_KeepsWindowForSequentialReader(t *testing.T) {
	const batches, limit = 100, 1 << 10
	w := newIndexedWorld(t, batches, 1500)
	w.stop()
	w.cfg.IndexBytes = limit
	w.reopen()
	read, p := w.countReads(), w.store.Get(testTP(0))
	loads, all := 0, w.model()[p.tp].batches
	for i := range batches + 1 {
		b, before := all[(i+1)%batches], read[event.FileIndex] // ends before the last window
		d := w.readNow(Read{TP: p.tp, From: b.BaseOffset(), To: p.log.End(), Whole: true})
		if len(d.Batches) != 1 || !bytes.Equal(d.Batches[0], b) {
			t.Fatalf("offset %d: got code %d and wrong data", b.BaseOffset(), d.Code)
		}
		if read[event.FileIndex] > before {
			loads++
		}
		if u := w.store.Usage(); u.IndexBytes > limit || u.ReadExcess > 0 {
			t.Fatalf("offset %d: got %+v, want at most %d index bytes and no excess", b.BaseOffset(), u, limit)
		}
	}
	if want := batches/(minWindowEntries-1) + 1; loads > want {
		t.Errorf("the index was loaded %d times, want at most %d", loads, want)
	}
}

func TestRead_JoinsAdjacentBatches(t *testing.T) {
	w, tp := newIndexedWorld(t, 0, 0), testTP(0)
	for range 10 {
		w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 40)})
	}
	for _, source := range []string{"memory", "disk"} {
		d := w.readNow(Read{TP: tp, To: w.model()[tp].end(), Bytes: 1 << 20})
		if n := len(parseBatches(t, d.Batches)); n != 10 || len(d.Batches) != 1 {
			t.Errorf("%s: got %d batches in %d pieces, want 10 in 1", source, n, len(d.Batches))
		}
		d.Drop(&w.out)
		w.stop()
		w.reopen()
	}
}

// Each small batch can be verified only together with a large one.
func TestRead_BoundsMemoryOfConcurrentReads(t *testing.T) {
	const reads = 20
	w, tp := newIndexedWorld(t, 1, 40), testTP(0)
	w.appendAndFlush(14_000)
	w.checkpoint()
	for range reads {
		w.store.Read(Read{TP: tp, To: w.model()[tp].end(), Bytes: 200}, &w.out)
	}
	if got := w.store.reader.inFlight; got != w.cfg.MaxReads {
		t.Errorf("got %d reads in flight, want %d", got, w.cfg.MaxReads)
	}
	for _, d := range w.awaitReads(reads) {
		if len(d.Held) != 1 || len(d.Held[0].Bytes) > event.BlockSize ||
			!bytes.Equal(d.Batches[0], w.model()[tp].batches[0]) {
			t.Fatal("the result is not the first batch in a buffer of one block")
		}
	}
}

// Under load, the batch with the largest timestamp is usually above the high watermark.
func TestFindTimestamp_MaxBelowLimitReadsLittle(t *testing.T) {
	w := newTwinWorld(t, 100, 1500)
	w.reopen()
	w.consume()
	read := w.countReads()
	w.store.FindTimestamp(testTP(0), event.TimestampMax, 90, 1, &w.out)
	if d := w.awaitReads(1)[0]; d.From != 89 || read[event.FileSegment] > 4*event.BlockSize {
		t.Errorf("found offset %d by reading %d bytes, want 89 within 4 blocks", d.From, read[event.FileSegment])
	}
}

func TestRecovery_BoundsOperationsInFlight(t *testing.T) {
	w := newIndexedWorld(t, 0, 0)
	for i := range int32(maxRecoveryOps + 20) {
		tp := event.TP{Topic: event.UUID{2}, Partition: i}
		w.do(op{kind: "create", tp: tp})
		for w.store.AppendCapacity() < event.BlockSize {
			w.step()
		}
		w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 40)})
	}
	w.stop()
	most := 0
	w.disk.watch = func(*event.Effect) { most = max(most, len(w.store.disk.pending)) }
	w.reopen()
	if most != maxRecoveryOps {
		t.Errorf("%d operations were in flight, want %d", most, maxRecoveryOps)
	}
	for _, p := range w.store.Partitions()[1:] {
		if !p.hasDir || len(p.active().Partial()) == 0 {
			t.Fatalf("recovery skipped partition %d", p.tp.Partition)
		}
	}
}
