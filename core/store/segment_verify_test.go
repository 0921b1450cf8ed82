package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// newTwinWorld returns a stopped store with two indexed partitions that differ only in record values, so that any
// block of one looks valid in the other.
func newTwinWorld(t testing.TB, n, size int) *world {
	w := newWorld(t, 3)
	w.cfg.CheckpointAge, w.cfg.SegmentBytes, w.cfg.TailBytes = event.Second*1000, 1<<20, 1<<10
	w.recoverWithCrashes()
	for i := range 2 {
		w.do(op{kind: "create", tp: testTP(i)})
	}
	for i := range n {
		for k := range 2 {
			for w.store.AppendCapacity() < int64(size+100) {
				w.turn()
				w.step()
			}
			b := record.NewBuilder()
			b.BaseOffset, b.LeaderEpoch = int64(i), 0
			b.Add(int64(i), nil, bytes.Repeat([]byte{byte('a' + k)}, size))
			w.do(op{kind: "append", tp: testTP(k), batch: b.Build()})
			w.turn()
		}
		w.step()
	}
	w.stopOnly()
	return w
}

// misdirect copies a block of partition 1 to the same position in partition 0.
func (w *world) misdirect(at int64) {
	from := w.disk.volatile[event.File{
		Kind: event.FileSegment, Store: event.Shard0, Topic: testTP(1).Topic, Partition: 1,
	}]
	w.modifyFile(segmentOf(0), func(p []byte) []byte {
		copy(p[at:at+event.BlockSize], from[at:])
		return p
	})
}

// valueSizeFor returns the value length that makes a one-record batch exactly size bytes long.
func valueSizeFor(size int) int {
	for n := size; ; n-- {
		b := record.NewBuilder()
		b.Add(0, nil, make([]byte, n))
		if b.Size() == size {
			return n
		}
	}
}

// Corrupt records do not affect earlier batches, with or without an index, because the headers still verify.
func TestVerify_LocatesCorruptRecords(t *testing.T) {
	for _, index := range []bool{true, false} {
		w := newTwinWorld(t, 300, valueSizeFor(512))
		w.modifyFile(segmentOf(0), corrupt(100*512+200, 100*512+201))
		if !index {
			w.modifyFile(indexOf(0), func([]byte) []byte { return nil })
		}
		w.reopen()
		p := w.store.Get(testTP(0))
		for from := int64(0); ; {
			d := w.readNow(Read{TP: p.tp, From: from, To: p.Log().End(), Bytes: 9000, Whole: true})
			if d.Code != event.CodeNone {
				break
			}
			for _, b := range parseBatches(t, d.Batches) {
				from = b.NextOffset()
			}
		}
		if d := p.Damaged(); len(d) != 1 || d[0].From != 100 {
			t.Errorf("index=%v: %+v", index, d)
		}
	}
}

// A corrupt first offset must not cause endless index rebuilds.
func TestVerify_ReportsCorruptFirstOffset(t *testing.T) {
	for _, index := range []bool{true, false} {
		w := newTwinWorld(t, 300, valueSizeFor(512))
		w.modifyFile(segmentOf(0), corrupt(7, 8))
		if !index {
			w.modifyFile(indexOf(0), func([]byte) []byte { return nil })
		}
		w.reopen()
		p := w.store.Get(testTP(0))
		if d := w.readNow(Read{TP: p.tp, From: 150, To: p.Log().End(), Bytes: 9000, Whole: true}); index !=
			(d.Code == event.CodeNone) {
			t.Errorf("index=%v: got code %d after the first batches", index, d.Code)
		}
		if d := w.readNow(Read{TP: p.tp, From: 0, To: p.Log().End(), Bytes: 9000, Whole: true}); d.Code !=
			event.CodeKafkaStorageError {
			t.Errorf("index=%v: code %d at the first batch", index, d.Code)
		}
		if d := p.Damaged(); len(d) == 0 || d[0].From != 0 {
			t.Errorf("index=%v: %+v", index, d)
		}
	}
}

// A misdirected block with valid batches at the expected offsets is never served, with or without an index. Batches
// before the preceding mark still are.
func TestVerify_ReportsMisdirectedBlock(t *testing.T) {
	for _, index := range []bool{true, false} {
		for _, size := range []int{512, event.BlockSize} {
			for _, first := range []int64{0, 1, 20} {
				t.Run(fmt.Sprint(size, " index=", index, " from=", first), func(t *testing.T) {
					w := newTwinWorld(t, 40*event.BlockSize/size, valueSizeFor(size))
					at := int64(20 * event.BlockSize)
					w.misdirect(at)
					if !index {
						w.modifyFile(indexOf(0), func([]byte) []byte { return nil })
					}
					if state := w.reopen(); state != Ready {
						t.Fatal(w.store.Refusal().Text)
					}
					good := w.model()[testTP(0)].batches
					p := w.store.Get(testTP(0))
					for from := first; from < p.Log().End(); {
						d := w.readNow(Read{TP: p.tp, From: from, To: p.Log().End(), Bytes: 9000, Whole: true})
						if d.Code != event.CodeNone {
							break
						}
						for _, b := range parseBatches(t, d.Batches) {
							if !bytes.Equal(b, good[b.BaseOffset()]) {
								t.Fatalf("offset %d was served from the other log", b.BaseOffset())
							}
							from = b.NextOffset()
						}
					}
					bad := at / int64(size)
					code, reason := p.Offline()
					if code == event.CodeNone || !strings.Contains(reason, "not those that were written there") {
						t.Fatalf("the misdirected block was not detected: %s", reason)
					}
					if from := p.Damaged()[0].From; from > bad ||
						index && from < bad-1-w.cfg.IndexInterval/int64(size) {
						t.Errorf("damage starts at offset %d, want at or shortly before %d", from, bad)
					}
					if code, reason := w.store.Get(testTP(1)).Offline(); code != event.CodeNone {
						t.Errorf("the other partition is offline: %s", reason)
					}
				})
			}
		}
	}
}

// Corruption below the log start offset is not damage, even if a read has to skip over it.
func TestVerify_IgnoresCorruptionBelowLogStart(t *testing.T) {
	for start := int64(100); start < 104; start++ {
		w := newTwinWorld(t, 200, valueSizeFor(512))
		if w.reopen() != Ready {
			t.Fatal(w.store.Refusal().Text)
		}
		w.trimTo(start)
		w.stop()
		w.modifyFile(segmentOf(0), corrupt(int(start-1)*512+200, int(start-1)*512+201))
		w.reopen()
		p := w.store.Get(testTP(0))
		d := w.readNow(Read{TP: p.tp, From: start, To: p.Log().End(), Bytes: 9000, Whole: true})
		if code, reason := p.Offline(); code != event.CodeNone || d.Code != event.CodeNone ||
			parseBatches(t, d.Batches)[0].BaseOffset() != start {
			t.Errorf("start %d: code %d, offline: %s", start, d.Code, reason)
		}
	}
}

// Offline inspection detects a misdirected block through the index or, without one, through the checkpoint.
func TestInspect_ABlockOfAnotherLogIsFound(t *testing.T) {
	for _, index := range []bool{true, false} {
		w := newTwinWorld(t, 300, valueSizeFor(512))
		w.misdirect(20 * event.BlockSize)
		seg := &Inspect(w.files()).Partitions[0].Segments[0]
		held := Unindexed(seg)
		if index {
			var err error
			held, err = InspectIndex(seg, w.disk.durable[indexOf(0)])
			if err != nil {
				t.Fatal(err)
			}
		}
		wrong := int64(-1)
		for pos, data := int64(0), w.disk.durable[segmentOf(0)]; len(data) > 0; {
			b, rest, err := record.Parse(data)
			if err != nil {
				t.Fatal(err)
			}
			if held.Batch(b, pos) != nil {
				wrong = pos
				break
			}
			pos, data = pos+int64(len(b)), rest
		}
		if index && (wrong < 20*event.BlockSize || wrong > 21*event.BlockSize) || !index && wrong != seg.Written-512 {
			t.Errorf("index=%v: found at byte %d of %d", index, wrong, seg.Written)
		}
	}
}

// Journal damage is reported with a file and position, whether a payload or a whole frame is lost.
func TestInspect_LocatesJournalDamage(t *testing.T) {
	for _, what := range []string{"payload", "header"} {
		w := newFilledWorld(t, 12, 200)
		batch := w.model()[testTP(0)].batches[5]
		for range 50 {
			w.step()
		}
		w.crash(false)
		w.disk.losePower(1)
		for f, data := range w.disk.durable {
			at := bytes.Index(data, batch)
			if f.Kind != event.FileChunk || at < 0 {
				continue
			}
			want := int64(at)
			if what == "header" {
				want = floorBlock(want) - event.BlockSize
				w.modifyFile(f, corrupt(int(want), int(want)+64))
			} else {
				w.modifyFile(f, corrupt(at+100, at+101))
			}
			found := Inspect(w.files()).Findings
			if len(found) == 0 || found[0].File != f || found[0].Pos != want {
				t.Errorf("%s: want %s at %d, found %+v", what, f.Path(), want, found)
			}
		}
	}
}
