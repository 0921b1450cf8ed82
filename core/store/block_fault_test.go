package store

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
)

// blockFault is a disk fault at one block of a file.
type blockFault struct {
	file event.File
	at   int64
	how  string
}

func (h blockFault) String() string { return fmt.Sprintf("%s: %s at %d", h.how, h.file.Path(), h.at) }

// inject applies the fault and reports whether it changed anything.
func (h blockFault) inject(w *world) bool {
	if h.how == "missing" {
		delete(w.disk.volatile, h.file)
		delete(w.disk.durable, h.file)
		return true
	}
	if h.how == "unreadable" {
		w.disk.unreadable = map[blockAddr]bool{{h.file, h.at}: true}
		return true
	}
	before := bytes.Clone(w.disk.volatile[h.file])
	w.modifyFile(h.file, func(p []byte) []byte {
		n := int64(len(p)) // the durable image may be shorter
		switch b := p[min(h.at, n):min(h.at+event.BlockSize, n)]; h.how {
		case "corrupt":
			for i := 0; i < len(b); i += 512 {
				b[i+17%len(b[i:])] ^= 0x40
			}
		case "flipped":
			b[0] ^= 1
		case "zero":
			clear(b)
		case "truncated":
			return p[:min(h.at, n)]
		}
		return p
	})
	return !bytes.Equal(before, w.disk.volatile[h.file])
}

// checkAfterFault reopens the store and describes any silent loss or any effect on unrelated partitions; "" means
// none. acked models the acknowledged operations, and all models every operation. late means that the last frames
// were not proven, so their corruption may pass for a torn tail. A short or missing journal file may not.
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
			return fmt.Sprintf("partition %d: log start offset regressed to %d, want %d",
				tp.Partition, p.Log().Start(), l.start)
		}
		own := h.file.Kind == event.FileChunk || h.file.Kind == event.FileSegment && h.file.TP() == tp
		code, reason := p.Offline()
		if !own && code != event.CodeNone {
			return "an unrelated partition is offline: " + reason
		}
		torn := late && own && (h.file.Kind == event.FileSegment || h.how == "corrupt" || h.how == "zero")
		if code == event.CodeNone && p.Log().End() < l.end() && !torn {
			return fmt.Sprintf("partition %d: got log end offset %d, want %d or reported damage",
				tp.Partition, p.Log().End(), l.end())
		}
		if wrong := w.checkReadable(p, all[tp]); wrong != "" {
			return wrong
		}
		if code, reason := p.Offline(); !own && code != event.CodeNone {
			return "an unrelated partition went offline when read: " + reason
		}
	}
	return ""
}

// checkReadable reads p up to its first damage, and describes any difference from the model.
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
			return fmt.Sprintf("partition %d: got code %d at undamaged offset %d", p.tp.Partition, d.Code, at)
		}
		for _, b := range parseBatches(w.t, d.Batches) {
			if !bytes.Equal(b, want[b.BaseOffset()]) {
				return fmt.Sprintf("partition %d: wrong batch at offset %d", p.tp.Partition, b.BaseOffset())
			}
			at = b.NextOffset()
		}
		if len(d.Batches) == 0 {
			return fmt.Sprintf("partition %d: empty read at offset %d of %d", p.tp.Partition, at, p.Log().End())
		}
	}
	return ""
}

// cloneFiles returns a deep copy of a disk image.
func cloneFiles(image map[event.File][]byte) map[event.File][]byte {
	c := maps.Clone(image)
	for f, data := range c {
		c[f] = bytes.Clone(data)
	}
	return c
}

// sortedFiles lists the files of an image in a deterministic order.
func sortedFiles(image map[event.File][]byte) []event.File {
	return slices.SortedFunc(maps.Keys(image), func(a, b event.File) int { return strings.Compare(a.Path(), b.Path()) })
}

// names lists the partitions of m in a deterministic order.
func (m model) names() []event.TP { return slices.SortedFunc(maps.Keys(m), event.TP.Compare) }

// runBlockFaults runs a random workload, stops or crashes the store, and tries several faults in each file, one at a
// time.
func runBlockFaults(t *testing.T, seed int64, count map[string]int) {
	w := newWorld(t, seed)
	w.noTruncation = true
	w.randomizeConfig()
	w.randomizeDirect()
	w.recoverWithCrashes()
	w.runTurns(60 + w.rng.Intn(200))
	starts := map[event.TP]int64{} // log start offsets visible to clients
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
			h := blockFault{file: f, how: []string{"corrupt", "zero", "truncated", "missing"}[w.rng.Intn(4)]}
			if n := len(volatile[f]); n > 0 {
				h.at = int64(w.rng.Intn(n)) / event.BlockSize * event.BlockSize
			}
			w.disk.volatile, w.disk.durable, w.disk.pending, w.disk.inFlight = cloneFiles(volatile),
				cloneFiles(durable), nil, nil
			if !h.inject(w) {
				continue
			}
			count["faults"]++
			if wrong := w.checkAfterFault(h, acked, all, seed%3 == 2); wrong != "" {
				t.Errorf("seed %d, %v: %s", seed, h, wrong)
			}
		}
	}
}

func TestBlockFault_SparesOtherPartitions(t *testing.T) {
	count := map[string]int{}
	for seed := range testsize.Pick[int64](4, 15, 15) {
		runBlockFaults(t, seed, count)
	}
	t.Log(count)
}

// Reads that do not verify are retried, so one corrupt read of any file has no effect.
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
			w.disk.volatile, w.disk.durable, w.disk.pending, w.disk.inFlight = cloneFiles(volatile),
				cloneFiles(durable), nil, nil
			w.disk.corruptReads = map[event.File]int{f: 1}
			if state := w.reopen(); state != Ready {
				t.Errorf("seed %d, %s: the store is %v: %s", seed, f.Path(), state, w.store.Refusal().Text)
				continue
			}
			for _, tp := range acked.names() {
				p, l := w.store.Get(tp), acked[tp]
				if wrong := w.checkReadable(p, l); wrong != "" || p.Log().End() != l.end() ||
					p.Log().Start() != l.start {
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

// Once a log start offset is visible, corrupting any one journal block must not move it back.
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
			w.disk.volatile, w.disk.durable, w.disk.pending, w.disk.inFlight = cloneFiles(volatile),
				cloneFiles(durable), nil, nil
			if !(blockFault{f, at, "corrupt"}).inject(w) || w.reopen() != Ready {
				continue
			}
			if got := w.store.Get(testTP(0)).Log().Start(); got < start {
				t.Errorf("%s at byte %d: log start offset regressed to %d, want %d", f.Path(), at, got, start)
			}
		}
	}
}

// The last frame before a crash holds a direct batch of one partition and an inline batch of another. Corrupt direct
// blocks look like a torn tail, which must shorten only their own log. A missing segment must be reported as damage.
func TestBlockFault_InDirectWriteSparesOtherPartitions(t *testing.T) {
	for _, how := range []string{"corrupt", "missing"} {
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
			t.Fatal("no direct write happened")
		}
		w.crash(false)
		if !(blockFault{segmentOf(0), 3 * event.BlockSize, how}).inject(w) || w.reopen() != Ready {
			t.Fatal(w.store.Refusal().Text)
		}
		p := w.store.Get(small)
		if code, reason := p.Offline(); code != event.CodeNone || p.Log().End() != w.model()[small].end() {
			t.Errorf("%s: the other partition ends at %d, want %d: %s",
				how, p.Log().End(), w.model()[small].end(), reason)
		}
		code, _ := w.store.Get(large).Offline()
		if torn := w.disk.probes["store/direct-torn"] > 0; torn != (how == "corrupt") ||
			torn == (code != event.CodeNone) {
			t.Errorf("%s: torn %v, code %d", how, torn, code)
		}
		if end := w.store.Get(large).Log().End(); how == "corrupt" && end != before {
			t.Errorf("the log ends at %d, want %d", end, before)
		}
	}
}
