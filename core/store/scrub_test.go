package store

import (
	"maps"
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// scrubbed is a store that was stopped, harmed, and opened again with a scrubber.
func scrubbed(t testing.TB, harm func(w *world)) *world {
	w := twins(t, 300, exact(512))
	if harm != nil {
		harm(w)
	}
	w.cfg.ScrubPeriod, w.cfg.ScrubRate = event.Second, 1<<30
	if state := w.reopen(); state != Ready {
		t.Fatalf("%v: %s", state, w.store.Refusal().Text)
	}
	return w
}

// round steps until the scrubber has ended another round.
func (w *world) round() {
	for before := w.disk.probes["store/scrub-ended-a-round"]; w.disk.probes["store/scrub-ended-a-round"] == before; {
		w.step()
	}
}

// harms are what a disk may do to a segment that has a batch in each 512 bytes.
func harms() map[string]func(w *world) {
	spoil := func(change func([]byte) []byte) func(w *world) {
		return func(w *world) { w.touch(segmentOf(0), change) }
	}
	return map[string]func(w *world){
		"rot in records":  spoil(rot(100*512+200, 100*512+201)),
		"rot in a length": spoil(rot(100*512+10, 100*512+11)),
		"rot in an epoch": spoil(rot(100*512+15, 100*512+16)),
		"zeros":           spoil(func(p []byte) []byte { clear(p[100*512 : 108*512]); return p }),
		"a cut":           spoil(func(p []byte) []byte { return p[:100*512] }),
		"a block that is not": func(w *world) {
			w.disk.unread = map[spot]bool{{segmentOf(0), 100 * 512 &^ (event.BlockSize - 1)}: true}
		},
		"a block of another":    func(w *world) { w.misdirect(100 * 512 &^ (event.BlockSize - 1)) },
		"a segment that is not": func(w *world) { delete(w.disk.volatile, segmentOf(0)); delete(w.disk.durable, segmentOf(0)) },
	}
}

// Nobody reads, and the damage is named all the same: the one that a reader would have met, and no second one in later rounds.
func TestScrub_NamesWhatAReaderWouldMeet(t *testing.T) {
	for name, harm := range harms() {
		w := scrubbed(t, harm)
		w.round()
		p := w.store.Get(testTP(0))
		found, wounds := p.Damaged(), w.store.Stats().Wounds
		w.round()
		if len(found) != 1 || w.store.Stats().Wounds != wounds {
			t.Errorf("%s: found %+v, and then %+v", name, found, p.Damaged())
			continue
		}
		other := scrubbed(t, harm)
		other.store.cfg.ScrubPeriod = 0
		for from := int64(0); ; {
			d := other.readNow(Read{TP: p.tp, From: from, To: p.Log().End(), Bytes: 9000, Whole: true})
			if d.Code != event.CodeNone {
				break
			}
			for _, b := range parsed(t, d.Batches) {
				from = b.NextOffset()
			}
		}
		if met := other.store.Get(p.tp).Damaged(); !reflect.DeepEqual(met, found) {
			t.Errorf("%s: a reader meets %+v, the scrubber %+v", name, met, found)
		}
		if code, reason := w.store.Get(testTP(1)).Offline(); code != event.CodeNone {
			t.Errorf("%s: the neighbour: %s", name, reason)
		}
	}
}

// S-21: where nothing is wrong, rounds order reads only, one at a time, of every byte once, and leave the books as they were.
func TestScrub_ChangesNothing(t *testing.T) {
	w := scrubbed(t, nil)
	w.round()
	before, stats := copied(w.disk.volatile), w.store.Stats()
	entries := len(w.store.Get(testTP(0)).log.Segments()[0].Index.Entries)
	size, read := int64(0), int64(0)
	for _, p := range w.store.Partitions() {
		size += p.files[0].size
	}
	w.disk.watch = func(e *event.Effect) {
		if read += e.Length; e.Op != event.OpReadFile || len(w.disk.flying) > 0 {
			t.Errorf("%v of %s, beside %d others", e.Op, e.File.Path(), len(w.disk.flying))
		}
	}
	w.round()
	now := w.store.Stats()
	if n := int64(now.Scrub.Bytes - stats.Scrub.Bytes); n != size || now.Scrub.Segments != stats.Scrub.Segments+2 || now.Scrub.Found != 0 {
		t.Errorf("%d bytes of %d: %+v, then %+v", n, size, stats.Scrub, now.Scrub)
	}
	if most := size + 2*event.BlockSize*(size/w.cfg.MaxReadBytes+2); read > most {
		t.Errorf("%d bytes were read for %d", read, size)
	}
	if now.Scrub.Ended <= stats.Scrub.Ended || now.Scrub.Ended-stats.Scrub.Ended > 2*w.cfg.ScrubPeriod {
		t.Errorf("rounds ended at %d and %d", stats.Scrub.Ended, now.Scrub.Ended)
	}
	stats.Scrub, now.Scrub = ScrubStats{}, ScrubStats{}
	if n := len(w.store.Get(testTP(0)).log.Segments()[0].Index.Entries); n != entries || now != stats ||
		!maps.EqualFunc(before, w.disk.volatile, func(a, b []byte) bool { return string(a) == string(b) }) {
		t.Errorf("%d entries of an index were known, now %d; %+v was %+v", entries, n, now, stats)
	}
}

// One read that lies, or fails, is no verdict.
func TestScrub_ReadsAgainBeforeItJudges(t *testing.T) {
	for lies := range readTries {
		w := scrubbed(t, nil)
		w.disk.lies, w.disk.failReads = map[event.File]int{segmentOf(0): lies}, map[event.File]int{segmentOf(0): lies}
		w.round()
		if code, reason := w.store.Get(testTP(0)).Offline(); code != event.CodeNone || w.store.Stats().Scrub.Segments != 2 {
			t.Errorf("after %d reads that lie: %s, %+v", lies, reason, w.store.Stats().Scrub)
		}
	}
}

// A store that is opened anew again and again, each time long before the end of a round, has read every segment all the same.
func TestScrub_RestartsHaveReadEverythingTogether(t *testing.T) {
	w := filled(t, 300, 3000)
	w.stop()
	w.cfg.ScrubPeriod, w.cfg.ScrubRate = event.Second, 1<<30
	const lives = 8
	read := map[event.File]bool{}
	for life := range 2 * lives {
		w.reopen()
		p := w.store.Get(testTP(0))
		w.disk.watch = func(e *event.Effect) {
			if e.Op == event.OpReadFile {
				read[e.File] = true
			}
		}
		for part := len(p.files)/lives + 2; w.store.Stats().Scrub.Segments < uint64(part); {
			w.step()
		}
		w.disk.watch = nil
		w.stop()
		if all := len(p.files); life == 0 && (all < 2*lives || len(read) > all/2) {
			t.Fatalf("one life has read %d segments of %d", len(read), all)
		} else if life == 2*lives-1 && len(read) < all {
			t.Errorf("%d lives have read %d segments of %d", 2*lives, len(read), all)
		}
	}
}

// Of 2^k incarnations each begins in another 2^k-th, and none behind the end.
func TestScrubShare(t *testing.T) {
	for _, all := range []int64{0, 1, 64, 1 << 40, 1<<63 - 1} {
		seen := map[int64]bool{}
		for n := range uint64(64) {
			share := scrubShare(640+n, all)
			if share < 0 || share >= max(all, 1) {
				t.Fatalf("%d of %d", share, all)
			}
			seen[share/max(all/64, 1)] = true
		}
		if all >= 64 && len(seen) < 64 {
			t.Errorf("of %d, %d parts have a beginning", all, len(seen))
		}
	}
}

// A reader goes first; but one who always reads does not keep the scrubber from its work.
func TestScrub_LetsReadersGoFirst(t *testing.T) {
	w := scrubbed(t, nil)
	for w.round(); len(w.disk.flying) > 0; {
		w.step()
	}
	w.store.OnTick(w.store.scrub.at, &w.out) // finds a segment, and reads in the next step
	w.disk.submit(&w.out)
	r := Read{TP: testTP(1), From: 0, To: 9, Bytes: 100, Whole: true}
	if _, now := w.store.Read(r, &w.out); now || len(w.disk.flying) != 0 {
		t.Fatalf("%d operations are under way, the answer is there: %v", len(w.disk.flying), now)
	}
	w.disk.submit(&w.out)
	at := w.store.scrub.at
	tick := func(now event.Time) int {
		w.store.OnTick(now, &w.out)
		w.disk.submit(&w.out)
		return len(w.disk.flying)
	}
	if n := tick(at + scrubPatience - 1); n != 1 {
		t.Errorf("%d reads are under way, the client's is one", n)
	}
	if due := w.store.scrubDue(); due != at+scrubPatience {
		t.Errorf("due at %d, not at %d", due, at+scrubPatience)
	}
	if n := tick(at + scrubPatience); n != 2 {
		t.Errorf("%d reads are under way after all patience", n)
	}
}

// It reads so much in a second at most, and goes on at once where a round takes longer than the period.
func TestScrub_KeepsToItsRate(t *testing.T) {
	w := scrubbed(t, nil)
	w.store.cfg.ScrubPeriod, w.store.cfg.ScrubRate = event.Millisecond, 100<<10
	w.round()
	from, before := w.now, w.store.Stats().Scrub.Bytes
	for range 3 {
		w.round()
	}
	n := int64(w.store.Stats().Scrub.Bytes - before)
	if took := w.now - from; n == 0 || event.Time(n)*event.Second/(100<<10) > took+event.Second/10 {
		t.Errorf("%d bytes in %d ms", n, took/event.Millisecond)
	}
}

// Whatever comes between two reads, a truncation, a trim, a deletion, a stop or a crash: nothing is lost by it, no damage is made up, and
// no read meets a write.
func TestScrub_LivesWithEverythingElse(t *testing.T) {
	probes := map[string]int{}
	for seed := range int64(24) {
		w := newWorld(t, seed)
		w.calm, w.churn = seed%3 == 0, seed%4 == 1
		w.shape()
		w.direct()
		w.cfg.ScrubPeriod, w.cfg.ScrubRate = event.Millisecond, 1<<30
		w.revive()
		for range 3 {
			w.live(w.rng.Intn(200))
			if w.rng.Intn(3) == 0 {
				w.stop()
			} else {
				w.crash(w.rng.Intn(2) == 0)
			}
			w.revive()
			w.verify()
		}
		for name, n := range w.disk.probes {
			probes[name] += n
		}
	}
	if probes["store/scrub-ended-a-round"] == 0 || probes["store/scrub-found"] > 0 || probes["store/scrub-doubted"] > 0 {
		t.Errorf("%d rounds, %d doubts, %d finds", probes["store/scrub-ended-a-round"], probes["store/scrub-doubted"], probes["store/scrub-found"])
	}
}

// The last batches of a quiet log are in a segment that is not sealed, and in memory: their file is read all the same.
func TestScrub_ReadsWhatMemoryKeeps(t *testing.T) {
	w := filled(t, 4, 3000)
	w.store.cfg.ScrubPeriod, w.store.cfg.ScrubRate = event.Second, 1<<30
	w.checkpoint()
	w.round()
	if n := w.store.Stats().Scrub; n.Segments == 0 || n.Found > 0 || w.store.Get(testTP(0)).tail.head > 0 {
		t.Fatalf("%+v", n)
	}
	rotten := w.model()[testTP(0)].batches[1]
	if !w.flip(event.FileSegment, rotten, 2000) {
		t.Fatal("the batch is in no segment")
	}
	w.round()
	if d := w.store.Get(testTP(0)).Damaged(); len(d) != 1 || d[0].From != rotten.BaseOffset() {
		t.Errorf("%+v, batch %d is rotten", d, rotten.BaseOffset())
	}
}

// The newest records of a quiet log lie in a block that readers get from memory. Its rot is mended before a start has to believe the file.
func TestScrub_MendsTheLastBlockFromMemory(t *testing.T) {
	for steps := range 30 { // between the find and a power cut, once the journal has the block
		w := filled(t, 3, 3000)
		w.checkpoint()
		w.checkpoint()
		f := w.store.Get(testTP(0)).active()
		w.touch(segmentOf(f.base), func(p []byte) []byte { p[f.size-1] ^= 1; return p })
		w.store.cfg.ScrubPeriod, w.store.cfg.ScrubRate = event.Second, 1<<30
		w.round()
		if n := w.store.Stats().Scrub; n.Found != 1 {
			t.Fatalf("%+v", n)
		}
		for !w.store.proven(f.cutSeq) {
			w.step()
		}
		for range steps {
			w.step()
		}
		w.crash(true)
		w.revive()
		w.verify()
	}
}

// Zeros among deleted records hide where the next batch begins. No reader comes that way: the log is whole, and rot in what it has is still found.
func TestScrub_BeginsWhereReadersDo(t *testing.T) {
	w := scrubbed(t, harms()["zeros"])
	w.store.cfg.ScrubPeriod = 0
	p := w.store.Get(testTP(0))
	batches := w.model()[p.tp].batches
	w.trimTo(batches[200].BaseOffset())
	w.store.cfg.ScrubPeriod = event.Second
	w.round()
	if w.round(); len(p.Damaged()) > 0 {
		t.Fatalf("%+v", p.Damaged())
	}
	w.touch(segmentOf(0), rot(250*512+200, 250*512+201))
	if w.round(); len(p.Damaged()) != 1 || p.Damaged()[0].From != batches[250].BaseOffset() {
		t.Errorf("%+v, batch %d is rotten", p.Damaged(), batches[250].BaseOffset())
	}
}
