package store

import (
	"maps"
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// newScrubWorld stops a store, applies damage if it is not nil, and reopens the store with scrubbing enabled.
func newScrubWorld(t testing.TB, damage func(w *world)) *world {
	w := newTwinWorld(t, 300, valueSizeFor(512))
	if damage != nil {
		damage(w)
	}
	w.cfg.ScrubPeriod, w.cfg.ScrubRate = event.Second, 1<<30
	if state := w.reopen(); state != Ready {
		t.Fatalf("%v: %s", state, w.store.Refusal().Text)
	}
	return w
}

// runScrubRound steps until a scrub round ends.
func (w *world) runScrubRound() {
	for before := w.disk.probes["store/scrub-ended-a-round"]; w.disk.probes["store/scrub-ended-a-round"] == before; {
		w.step()
	}
}

// segmentFaults lists faults for a segment of 512-byte batches.
func segmentFaults() map[string]func(w *world) {
	damage := func(change func([]byte) []byte) func(w *world) {
		return func(w *world) { w.modifyFile(segmentOf(0), change) }
	}
	return map[string]func(w *world){
		"corrupt records":      damage(corrupt(100*512+200, 100*512+201)),
		"corrupt length":       damage(corrupt(100*512+10, 100*512+11)),
		"corrupt epoch":        damage(corrupt(100*512+15, 100*512+16)),
		"negative last offset": damage(func(p []byte) []byte { p[100*512+23] = 0x80; return p }),
		"zeros":                damage(func(p []byte) []byte { clear(p[100*512 : 108*512]); return p }),
		"short file":           damage(func(p []byte) []byte { return p[:100*512] }),
		"unreadable block": func(w *world) {
			w.disk.unreadable = map[blockAddr]bool{{segmentOf(0), 100 * 512 &^ (event.BlockSize - 1)}: true}
		},
		"misdirected block": func(w *world) { w.misdirect(100 * 512 &^ (event.BlockSize - 1)) },
		"missing segment": func(w *world) {
			delete(w.disk.volatile, segmentOf(0))
			delete(w.disk.durable, segmentOf(0))
		},
	}
}

// The scrubber reports the same damage as a read would, and only once.
func TestScrub_FindsSameDamageAsReader(t *testing.T) {
	for name, damage := range segmentFaults() {
		w := newScrubWorld(t, damage)
		w.runScrubRound()
		p := w.store.Get(testTP(0))
		found, changes := p.Damaged(), w.store.Stats().DamageChanges
		w.runScrubRound()
		if len(found) != 1 || w.store.Stats().DamageChanges != changes {
			t.Errorf("%s: found %+v, and then %+v", name, found, p.Damaged())
			continue
		}
		other := newScrubWorld(t, damage)
		other.store.cfg.ScrubPeriod = 0
		for from := int64(0); ; {
			d := other.readNow(Read{TP: p.tp, From: from, To: p.Log().End(), Bytes: 9000, Whole: true})
			if d.Code != event.CodeNone {
				break
			}
			for _, b := range parseBatches(t, d.Batches) {
				from = b.NextOffset()
			}
		}
		if met := other.store.Get(p.tp).Damaged(); !reflect.DeepEqual(met, found) {
			t.Errorf("%s: a read found %+v, but the scrubber found %+v", name, met, found)
		}
		if code, reason := w.store.Get(testTP(1)).Offline(); code != event.CodeNone {
			t.Errorf("%s: the other partition is offline: %s", name, reason)
		}
	}
}

// S-21: on intact data, a round reads every byte once, one read at a time, and changes no state.
func TestScrub_ChangesNothing(t *testing.T) {
	w := newScrubWorld(t, nil)
	w.runScrubRound()
	before, stats := cloneFiles(w.disk.volatile), w.store.Stats()
	entries := len(w.store.Get(testTP(0)).log.Segments()[0].Index.Entries)
	size, read := int64(0), int64(0)
	for _, p := range w.store.Partitions() {
		size += p.files[0].Size()
	}
	w.disk.watch = func(e *event.Effect) {
		read += e.Length
		if e.Op != event.OpReadFile || len(w.disk.inFlight) > 0 {
			t.Errorf("got %v of %s with %d others in flight, want a single read",
				e.Op, e.File.Path(), len(w.disk.inFlight))
		}
	}
	w.runScrubRound()
	now := w.store.Stats()
	if n := int64(now.Scrub.Bytes - stats.Scrub.Bytes); n != size || now.Scrub.Segments != stats.Scrub.Segments+2 ||
		now.Scrub.Found != 0 {
		t.Errorf("%d bytes of %d: %+v, then %+v", n, size, stats.Scrub, now.Scrub)
	}
	if upper := size + 2*event.BlockSize*(size/w.cfg.MaxReadBytes+2); read > upper {
		t.Errorf("read %d bytes to scrub %d", read, size)
	}
	if now.Scrub.Ended <= stats.Scrub.Ended || now.Scrub.Ended-stats.Scrub.Ended > 2*w.cfg.ScrubPeriod {
		t.Errorf("rounds ended at %d and %d", stats.Scrub.Ended, now.Scrub.Ended)
	}
	stats.Scrub, now.Scrub = ScrubStats{}, ScrubStats{}
	if n := len(w.store.Get(testTP(0)).log.Segments()[0].Index.Entries); n != entries || now != stats ||
		!maps.EqualFunc(before, w.disk.volatile, func(a, b []byte) bool { return string(a) == string(b) }) {
		t.Errorf("scrubbing changed state: index entries went from %d to %d; got stats %+v, want %+v",
			entries, n, now, stats)
	}
}

// A transient read error or corruption is not damage.
func TestScrub_RetriesBadReads(t *testing.T) {
	for lies := range maxReadAttempts {
		w := newScrubWorld(t, nil)
		w.disk.corruptReads, w.disk.failReads = map[event.File]int{segmentOf(0): lies}, map[event.File]int{
			segmentOf(0): lies,
		}
		w.runScrubRound()
		if code, reason := w.store.Get(testTP(0)).Offline(); code != event.CodeNone ||
			w.store.Stats().Scrub.Segments != 2 {
			t.Errorf("after %d bad reads: %s, %+v", lies, reason, w.store.Stats().Scrub)
		}
	}
}

// Every segment gets scrubbed even if the store always restarts long before a round ends.
func TestScrub_CoversAllSegmentsAcrossRestarts(t *testing.T) {
	w := newFilledWorld(t, 300, 3000)
	w.stop()
	w.cfg.ScrubPeriod, w.cfg.ScrubRate = event.Second, 1<<30
	const incarnations = 8
	read := map[event.File]bool{}
	for incarnation := range 2 * incarnations {
		w.reopen()
		p := w.store.Get(testTP(0))
		w.disk.watch = func(e *event.Effect) {
			if e.Op == event.OpReadFile {
				read[e.File] = true
			}
		}
		for part := len(p.files)/incarnations + 2; w.store.Stats().Scrub.Segments < uint64(part); {
			w.step()
		}
		w.disk.watch = nil
		w.stop()
		if all := len(p.files); incarnation == 0 && (all < 2*incarnations || len(read) > all/2) {
			t.Fatalf("bad setup: one incarnation read %d of %d segments", len(read), all)
		} else if incarnation == 2*incarnations-1 && len(read) < all {
			t.Errorf("%d incarnations read %d segments, want %d", 2*incarnations, len(read), all)
		}
	}
}

// 2^k consecutive incarnations each start in a different 1/2^k of the data.
func TestScrubStartByte(t *testing.T) {
	for _, all := range []int64{0, 1, 64, 1 << 40, 1<<63 - 1} {
		seen := map[int64]bool{}
		for n := range uint64(64) {
			share := scrubStartByte(640+n, all)
			if share < 0 || share >= max(all, 1) {
				t.Fatalf("got start %d, want below %d", share, all)
			}
			seen[share/max(all/64, 1)] = true
		}
		if all >= 64 && len(seen) < 64 {
			t.Errorf("%d bytes: got starts in %d parts, want 64", all, len(seen))
		}
	}
}

// Client reads have priority, but cannot starve the scrubber.
func TestScrub_LetsReadersGoFirst(t *testing.T) {
	w := newScrubWorld(t, nil)
	for w.runScrubRound(); len(w.disk.inFlight) > 0; {
		w.step()
	}
	w.store.OnTick(w.store.scrub.dueAt, &w.out) // selects a segment; the next step reads it
	w.disk.submit(&w.out)
	r := Read{TP: testTP(1), From: 0, To: 9, Bytes: 100, Whole: true}
	if _, now := w.store.Read(r, &w.out); now || len(w.disk.inFlight) != 0 {
		t.Fatalf("bad setup: %d operations in flight, read completed immediately: %v", len(w.disk.inFlight), now)
	}
	w.disk.submit(&w.out)
	at := w.store.scrub.dueAt
	tick := func(now event.Time) int {
		w.store.OnTick(now, &w.out)
		w.disk.submit(&w.out)
		return len(w.disk.inFlight)
	}
	if n := tick(at + scrubMaxYield - 1); n != 1 {
		t.Errorf("got %d reads in flight, want only the client's", n)
	}
	if due := w.store.scrub.nextDeadline(); due != at+scrubMaxYield {
		t.Errorf("got deadline %d, want %d", due, at+scrubMaxYield)
	}
	if n := tick(at + scrubMaxYield); n != 2 {
		t.Errorf("got %d reads in flight after scrubMaxYield, want 2", n)
	}
}

// The rate limit holds even when rounds take longer than the period and run back to back.
func TestScrub_KeepsToItsRate(t *testing.T) {
	w := newScrubWorld(t, nil)
	w.store.cfg.ScrubPeriod, w.store.cfg.ScrubRate = event.Millisecond, 100<<10
	w.runScrubRound()
	from, before := w.now, w.store.Stats().Scrub.Bytes
	for range 3 {
		w.runScrubRound()
	}
	n := int64(w.store.Stats().Scrub.Bytes - before)
	if took := w.now - from; n == 0 || event.Time(n)*event.Second/(100<<10) > took+event.Second/10 {
		t.Errorf("%d bytes in %d ms", n, took/event.Millisecond)
	}
}

// The active segment of an idle log is scrubbed on disk even though its batches are cached.
func TestScrub_ReadsCachedBatchesFromDisk(t *testing.T) {
	w := newFilledWorld(t, 0, 0)
	w.store.cfg.TailBytes = 1 << 20
	for range 4 {
		w.appendAndFlush(3000)
	}
	w.store.cfg.ScrubPeriod, w.store.cfg.ScrubRate = event.Second, 1<<30
	w.checkpoint()
	w.runScrubRound()
	if n := w.store.Stats().Scrub; n.Segments == 0 || n.Found > 0 || w.store.Get(testTP(0)).tail.head > 0 {
		t.Fatalf("%+v", n)
	}
	corrupted := w.model()[testTP(0)].batches[1]
	if !w.flip(event.FileSegment, corrupted, 2000) {
		t.Fatal("batch not found in any segment")
	}
	w.runScrubRound()
	if d := w.store.Get(testTP(0)).Damaged(); len(d) != 1 || d[0].From != corrupted.BaseOffset() {
		t.Errorf("got damage %+v, want damage from offset %d", d, corrupted.BaseOffset())
	}
}

// Reads take the partial last block from memory. The scrubber must repair the copy on disk before a restart depends
// on it.
func TestScrub_RepairsLastBlockFromMemory(t *testing.T) {
	for steps := range 30 { // steps between journaling the block and a power loss
		w := newFilledWorld(t, 3, 3000)
		w.checkpoint()
		w.checkpoint()
		f := w.store.Get(testTP(0)).active()
		w.modifyFile(segmentOf(f.base), func(p []byte) []byte { p[f.Size()-1] ^= 1; return p })
		w.store.cfg.ScrubPeriod, w.store.cfg.ScrubRate = event.Second, 1<<30
		w.runScrubRound()
		if n := w.store.Stats().Scrub; n.Found != 1 {
			t.Fatalf("%+v", n)
		}
		for !w.store.hard.isProven(f.guardSeq) {
			w.step()
		}
		for range steps {
			w.step()
		}
		w.crash(true)
		w.recoverWithCrashes()
		w.verify()
	}
}

// Zeroed trimmed records break a scan from byte 0, but no read starts there. They are not damage, and later
// corruption must still be found.
func TestScrub_BeginsWhereReadersDo(t *testing.T) {
	w := newScrubWorld(t, segmentFaults()["zeros"])
	w.store.cfg.ScrubPeriod = 0
	p := w.store.Get(testTP(0))
	batches := w.model()[p.tp].batches
	w.trimTo(batches[200].BaseOffset())
	w.store.cfg.ScrubPeriod = event.Second
	w.runScrubRound()
	w.runScrubRound()
	if len(p.Damaged()) > 0 {
		t.Fatalf("%+v", p.Damaged())
	}
	w.modifyFile(segmentOf(0), corrupt(250*512+200, 250*512+201))
	w.runScrubRound()
	if len(p.Damaged()) != 1 || p.Damaged()[0].From != batches[250].BaseOffset() {
		t.Errorf("got damage %+v, want damage from offset %d", p.Damaged(), batches[250].BaseOffset())
	}
}

// A batch whose last offset is corrupt must not pass for a trimmed one, which a reader would skip.
func TestRead_CorruptLastOffsetOfTheLastBatchIsDamage(t *testing.T) {
	w := newTwinWorld(t, 304, valueSizeFor(512))
	w.modifyFile(segmentOf(0), func(p []byte) []byte { p[303*512+23] = 0x80; return p })
	if state := w.reopen(); state != Ready {
		t.Fatalf("%v: %s", state, w.store.Refusal().Text)
	}
	p := w.store.Get(testTP(0))
	done := w.readNow(Read{TP: testTP(0), From: p.Log().End() - 1, To: p.Log().End(), Bytes: 1 << 20})
	if done.Code != event.CodeKafkaStorageError || len(p.Damaged()) != 1 {
		t.Errorf("got %v and the damage %+v, want a storage error and one range", done.Code, p.Damaged())
	}
}
