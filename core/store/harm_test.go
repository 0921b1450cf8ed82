package store

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// harm is one block of one file that a disk has spoilt.
type blockFault struct {
	file event.File
	at   int64
	how  string
}

func (h blockFault) String() string { return fmt.Sprintf("%s: %s at %d", h.how, h.file.Path(), h.at) }

// do changes the disk, and reports whether that made a difference.
func (h blockFault) inject(w *world) bool {
	if h.how == "missing" {
		delete(w.disk.volatile, h.file)
		delete(w.disk.durable, h.file)
		return true
	}
	before := bytes.Clone(w.disk.volatile[h.file])
	w.modifyFile(h.file, func(p []byte) []byte {
		n := int64(len(p)) // the durable image may be shorter
		switch b := p[min(h.at, n):min(h.at+event.BlockSize, n)]; h.how {
		case "rot":
			for i := 0; i < len(b); i += 512 {
				b[i+17%len(b[i:])] ^= 0x40
			}
		case "zero":
			clear(b)
		case "gone":
			return p[:min(h.at, n)]
		}
		return p
	})
	return !bytes.Equal(before, w.disk.volatile[h.file])
}

// judgeHarm opens the store over what a harm left, and says what was done to anybody who had nothing to do with it. told is what clients
// were told, all what they had asked for. late: the store was ended before the journal could say that its last frames were durable, so what
// is in their place looks like a torn tail. A file of the journal that has nothing there does not.
func (w *world) checkAfterFault(h blockFault, acked, all model, late bool) (wrong string) {
	if state := w.reopen(); state != Ready {
		if h.file.Kind == event.FileSegment || h.file.Kind == event.FileIndex {
			return fmt.Sprintf("the store is %v: %s", state, w.store.Refusal().Text)
		}
		return ""
	}
	for _, tp := range acked.names() {
		p, l := w.store.Get(tp), acked[tp]
		if p == nil {
			return fmt.Sprintf("partition %d is gone", tp.Partition)
		}
		if p.Log().Start() < l.start {
			return fmt.Sprintf("partition %d begins at %d again, and not at %d", tp.Partition, p.Log().Start(), l.start)
		}
		own := h.file.Kind == event.FileChunk || h.file.Kind == event.FileSegment && h.file.TP() == tp
		code, reason := p.Offline()
		if !own && code != event.CodeNone {
			return "a neighbour is offline: " + reason
		}
		torn := late && own && (h.file.Kind == event.FileSegment || h.how == "rot" || h.how == "zero")
		if code == event.CodeNone && p.Log().End() < l.end() && !torn {
			return fmt.Sprintf("partition %d ends at %d, and not at %d, and nobody says why", tp.Partition, p.Log().End(), l.end())
		}
		if wrong := w.checkReadable(p, all[tp]); wrong != "" {
			return wrong
		}
		if code, reason := p.Offline(); !own && code != event.CodeNone {
			return "a neighbour is offline once it is read: " + reason
		}
	}
	return ""
}

// served reads p up to its damage, and says what is not as it was written.
func (w *world) checkReadable(p *Partition, l *modelLog) string {
	want := map[int64][]byte{}
	for _, b := range l.batches {
		want[b.BaseOffset()] = b
	}
	for at := p.Log().Start(); at < p.Log().End(); {
		d := w.readNow(Read{TP: p.tp, From: at, To: p.Log().End(), Bytes: 1 << 20, Whole: true})
		if d.Code != event.CodeNone {
			if code, _ := p.Offline(); code != event.CodeNone && p.Damaged()[0].From <= at {
				return ""
			}
			return fmt.Sprintf("partition %d answers code %d at %d, which is not damaged", p.tp.Partition, d.Code, at)
		}
		for _, b := range parseBatches(w.t, d.Batches) {
			if !bytes.Equal(b, want[b.BaseOffset()]) {
				return fmt.Sprintf("partition %d has another batch at %d", p.tp.Partition, b.BaseOffset())
			}
			at = b.NextOffset()
		}
		if len(d.Batches) == 0 {
			return fmt.Sprintf("partition %d answers nothing at %d of %d", p.tp.Partition, at, p.Log().End())
		}
	}
	return ""
}

// copied is an image of the disk that nobody writes to.
func cloneFiles(image map[event.File][]byte) map[event.File][]byte {
	c := maps.Clone(image)
	for f, data := range c {
		c[f] = bytes.Clone(data)
	}
	return c
}

// sorted lists the files of an image, the same way each time: what a world does next depends on it.
func sortedFiles(image map[event.File][]byte) []event.File {
	return slices.SortedFunc(maps.Keys(image), func(a, b event.File) int { return strings.Compare(a.Path(), b.Path()) })
}

// names lists the partitions of m, the same way each time.
func (m model) names() []event.TP { return slices.SortedFunc(maps.Keys(m), event.TP.Compare) }

// harmed lets a world live, ends it, and harms each file in several places, one at a time.
func runBlockFaults(t *testing.T, seed int64, count map[string]int) {
	w := newWorld(t, seed)
	w.noTruncation = true
	w.randomizeConfig()
	w.randomizeDirect()
	w.recoverWithCrashes()
	w.runTurns(60 + w.rng.Intn(200))
	starts := map[event.TP]int64{} // that anybody was told
	note := func() {
		for _, p := range w.store.Partitions() {
			starts[p.tp] = p.Log().Start()
		}
	}
	note()
	switch seed % 3 {
	case 0:
		w.stop()
	case 1:
		w.drainAndKill()
	default:
		for w.turn(); w.rng.Intn(20) > 0; {
			w.step()
		}
		note()
		w.crash(seed%2 == 0)
	}
	acked, all := w.base.after(w.ops[:w.durableOps]), w.model()
	for tp, l := range acked {
		l.start = min(l.start, starts[tp])
	}
	volatile, durable := cloneFiles(w.disk.volatile), cloneFiles(w.disk.durable)
	for _, f := range sortedFiles(volatile) {
		if f.Kind != event.FileSegment && f.Kind != event.FileIndex && f.Kind != event.FileChunk {
			continue
		}
		for range 3 {
			h := blockFault{file: f, how: []string{"rot", "zero", "gone", "missing"}[w.rng.Intn(4)]}
			if n := len(volatile[f]); n > 0 {
				h.at = int64(w.rng.Intn(n)) / event.BlockSize * event.BlockSize
			}
			w.disk.volatile, w.disk.durable, w.disk.pending, w.disk.inFlight = cloneFiles(volatile), cloneFiles(durable), nil, nil
			if !h.inject(w) {
				continue
			}
			count["harms"]++
			if wrong := w.checkAfterFault(h, acked, all, seed%3 == 2); wrong != "" {
				t.Errorf("seed %d, %v: %s", seed, h, wrong)
			}
		}
	}
}

func TestBlockFault_SparesOtherPartitions(t *testing.T) {
	count := map[string]int{}
	for seed := range int64(15) {
		runBlockFaults(t, seed, count)
	}
	t.Log(count)
}

// What one read gives is no verdict: the disk is asked again. So nothing comes of a read that lies, whichever file it is of.
func TestBlockFault_TransientReadCorruptionIsTolerated(t *testing.T) {
	for seed := range int64(12) {
		w := newWorld(t, seed)
		w.noTruncation = true
		w.randomizeConfig()
		w.randomizeDirect()
		w.recoverWithCrashes()
		w.runTurns(120)
		if seed%2 == 0 {
			w.stop()
		} else {
			w.drainAndKill()
		}
		acked := w.model()
		volatile, durable := cloneFiles(w.disk.volatile), cloneFiles(w.disk.durable)
		for _, f := range sortedFiles(volatile) {
			w.disk.volatile, w.disk.durable, w.disk.pending, w.disk.inFlight = cloneFiles(volatile), cloneFiles(durable), nil, nil
			w.disk.corruptReads = map[event.File]int{f: 1}
			if state := w.reopen(); state != Ready {
				t.Errorf("seed %d, %s: the store is %v: %s", seed, f.Path(), state, w.store.Refusal().Text)
				continue
			}
			for _, tp := range acked.names() {
				p, l := w.store.Get(tp), acked[tp]
				if wrong := w.checkReadable(p, l); wrong != "" || p.Log().End() != l.end() || p.Log().Start() != l.start {
					t.Errorf("seed %d, %s: partition %d is [%d, %d), want [%d, %d): %s",
						seed, f.Path(), tp.Partition, p.Log().Start(), p.Log().End(), l.start, l.end(), wrong)
				}
				if code, reason := p.Offline(); code != event.CodeNone {
					t.Errorf("seed %d, %s: offline: %s", seed, f.Path(), reason)
				}
			}
		}
	}
}

// Who was told where a log begins never sees it begin earlier, whichever block of the journal rots from that moment on.
func TestBlockFault_LogStartNeverRegresses(t *testing.T) {
	w := newFilledWorld(t, 12, 200)
	w.trimTo(w.model()[testTP(0)].batches[7].BaseOffset())
	start := w.store.Get(testTP(0)).Log().Start()
	w.crash(false)
	volatile, durable := cloneFiles(w.disk.volatile), cloneFiles(w.disk.durable)
	for _, f := range sortedFiles(volatile) {
		if f.Kind != event.FileChunk {
			continue
		}
		for at := int64(0); at < int64(len(volatile[f])); at += event.BlockSize {
			w.disk.volatile, w.disk.durable, w.disk.pending, w.disk.inFlight = cloneFiles(volatile), cloneFiles(durable), nil, nil
			if !(blockFault{f, at, "rot"}).inject(w) || w.reopen() != Ready {
				continue
			}
			if got := w.store.Get(testTP(0)).Log().Start(); got < start {
				t.Errorf("%s at %d: the log begins at %d again, and not at %d", f.Path(), at, got, start)
			}
		}
	}
}

// The last frame before a crash has a large batch of one partition and a small one of another, and clients know of both. The large one is
// spoilt in its segment: that looks like a torn tail, which ends its own log. A segment that is gone does not.
func TestBlockFault_InDirectWriteSparesOtherPartitions(t *testing.T) {
	for _, how := range []string{"rot", "missing"} {
		w := newWorld(t, 3)
		w.cfg.CheckpointAge, w.cfg.DirectBytes, w.cfg.DirectWrites = event.Second*1000, event.BlockSize, 4
		w.recoverWithCrashes()
		large, small := testTP(0), testTP(1)
		w.do(op{kind: "create", tp: large})
		w.do(op{kind: "create", tp: small})
		both := func() {
			w.do(op{kind: "append", tp: large, batch: w.batch(w.model()[large], 9000)})
			w.do(op{kind: "append", tp: small, batch: w.batch(w.model()[small], 100)})
			for w.turn(); w.store.Get(large).Log().Flushed() < w.store.Get(large).Log().End(); {
				w.step()
			}
		}
		both() // through the journal: there is no file yet
		for range 100 {
			w.step()
		}
		before := w.store.Get(large).Log().End()
		both()
		if w.disk.probes["store/direct"] == 0 {
			t.Fatal("nothing went direct")
		}
		w.crash(false)
		if !(blockFault{segmentOf(0), 3 * event.BlockSize, how}).inject(w) || w.reopen() != Ready {
			t.Fatal(w.store.Refusal().Text)
		}
		p := w.store.Get(small)
		if code, reason := p.Offline(); code != event.CodeNone || p.Log().End() != w.model()[small].end() {
			t.Errorf("%s: the neighbour ends at %d of %d: %s", how, p.Log().End(), w.model()[small].end(), reason)
		}
		code, _ := w.store.Get(large).Offline()
		if torn := w.disk.probes["store/direct-torn"] > 0; torn != (how == "rot") || torn == (code != event.CodeNone) {
			t.Errorf("%s: torn %v, code %d", how, torn, code)
		}
		if end := w.store.Get(large).Log().End(); how == "rot" && end != before {
			t.Errorf("the log ends at %d, want %d", end, before)
		}
	}
}
