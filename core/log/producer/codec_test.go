package producer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"pgregory.net/rapid"
)

// encoded is a table of two producers, the second with a full window.
func encoded() []byte {
	table := New(10)
	table.Apply(newBatch(1, 0, last, 2, 0))
	for i := range int32(7) {
		table.Apply(newBatch(2, 3, 2*i, 2, int64(10+2*i)))
	}
	return table.AppendTo(nil)
}

func TestAppendTo_IsFrozen(t *testing.T) {
	table := New(10)
	table.Apply(txnBatch(1, 2, 3)) // This transaction stays open.
	table.Apply(txnBatch(4, 5, 6))
	table.Apply(markerAt(event.Marker{Producer: event.Producer{ID: 4, Epoch: 5}, CoordinatorEpoch: 7}, 8))
	golden.Frozen(t, "testdata/frozen.txt",
		fmt.Sprintf("idempotent %x\ntransactional %x\n", encoded(), table.AppendTo(nil)))
}

func TestLoad_RejectsMalformedState(t *testing.T) {
	edit := func(at int, v ...byte) []byte {
		p := encoded()
		copy(p[at:], v)
		return p
	}
	const first, second = 5, 5 + entrySize + batchSize + extensionSize // where the two producers begin
	for name, p := range map[string][]byte{
		"nothing":                   nil,
		"a newer version":           edit(0, codecVersion+1),
		"more producers than bytes": edit(1, 255, 255, 255, 255),
		"one producer more":         edit(1, 3),
		"one producer fewer":        edit(1, 1),
		"trailing byte":             append(encoded(), 0),
		"producer id negative":      edit(first+7, 0x80),
		"epoch negative":            edit(first+9, 0x80),
		"a run shorter than window": edit(first+10, 1),
		"run above maxRun":          edit(first+13, 0x7f),
		"an empty window":           edit(first+14, 0),
		"a window of six":           edit(second+14, 6),
		"sequence negative":         edit(first+18, 0x80),
		"offsets out of order":      edit(second+entrySize+batchSize, 1),
		"end before base":           edit(second+entrySize+8, 0),
		"base offset negative":      edit(first+entrySize+7, 0x80),
		"no records in a batch":     edit(first+entrySize+16, 0),
		"the same producer twice":   edit(second, 1),
		"a count that does not fit": edit(second+entrySize+16, 3),
		"a count of 2^31 and more":  edit(first+entrySize+19, 0xff),
		"count without entries":     binary.LittleEndian.AppendUint32([]byte{codecVersion}, 1),
	} {
		table := New(10)
		table.Apply(newBatch(9, 0, 0, 1, 0))
		if err := table.Load(p); !errors.Is(err, ErrState) || table.Len() != 0 {
			t.Errorf("%s: %v, %d producers", name, err, table.Len())
		}
	}
	for cut := range encoded() {
		if err := New(10).Load(encoded()[:cut]); !errors.Is(err, ErrState) {
			t.Errorf("truncated to %d bytes: got %v, want ErrState", cut, err)
		}
	}
}

// windows formats every producer's recent batches, least recently active first.
func windows(t *Table) (text string) {
	for i := t.oldest; i != none; i = t.entries[i].next {
		e := &t.entries[i]
		text += fmt.Sprintf("%d of epoch %d: %v; ", e.producer, e.epoch, e.window[:e.n])
	}
	return text
}

// A snapshot below an offset plus the batches from that offset reproduces the full table. So does truncating the
// table there and reapplying the batches.
func TestPage_PlusLogRestoresState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		whole, at := New(100), int64(0)
		var log []record.Batch
		for range rapid.IntRange(0, 40).Draw(t, "batches") {
			id := rapid.Int64Range(1, 4).Draw(t, "producer")
			sequence := nextOf(log, id)
			if sequence < 0 || rapid.IntRange(0, 9).Draw(t, "gap") == 0 {
				sequence = rapid.Int32Range(0, 100).Draw(t, "sequence")
			}
			b := newBatch(id, int16(rapid.IntRange(0, 9).Draw(t, "epoch")/9), sequence,
				rapid.Int32Range(1, 4).Draw(t, "count"), at)
			log, at = append(log, b), b.NextOffset()
			whole.Apply(b)
		}
		first := rapid.IntRange(0, len(log)).Draw(t, "first retained batch")
		start := at
		if first < len(log) {
			start = log[first].BaseOffset()
		}
		restored, truncated := New(100), New(100)
		if err := truncated.Load(whole.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		truncated.Keep(start)
		if p := whole.Page(start, 0, 1<<20); p != nil {
			if err := restored.Load(p); err != nil {
				t.Fatal(err)
			}
		}
		for _, b := range log[first:] {
			restored.Apply(b)
			truncated.Apply(b)
		}
		if want := windows(whole); windows(restored) != want || windows(truncated) != want {
			t.Fatalf("from offset %d:\nrestored  %s\ntruncated %s\nwant      %s",
				start, windows(restored), windows(truncated), want)
		}
	})
}

// Pages transfer every producer, although the receiver restarts and appends between them.
func TestPage_TransfersEveryProducer(t *testing.T) {
	leader, follower := New(100), New(100)
	for i := range int64(20) {
		leader.Apply(newBatch(i*7%20, 0, 0, 1, i))
	}
	if p := leader.Page(0, 0, 1<<20); p != nil {
		t.Errorf("page below offset 0: got % x, want nil", p)
	}
	const size = 300
	follower.ExpectPages()
	follower.Apply(newBatch(19, 0, 1, 1, 20))
	pages := 0
	for ; follower.Missing() > 0; pages++ {
		p := leader.Page(20, follower.Missing(), size)
		if _, ok := follower.Merge(p); !ok || len(p) > size || pages > 20 {
			t.Fatalf("page %d of %d bytes: accepted=%t", pages, len(p), ok)
		}
		if _, ok := follower.Merge(p); ok {
			t.Fatalf("page %d was accepted twice", pages)
		}
		if err := follower.Load(follower.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range int64(20) {
		if v := follower.Check(newBatch(i*7%20, 0, 0, 1, 0)); v.Kind != Duplicate || v.Base != i {
			t.Errorf("after %d pages: got %+v, want a duplicate at %d", pages, v, i)
		}
	}
	if v := follower.Check(newBatch(19, 0, 1, 1, 0)); v.Base != 20 {
		t.Errorf("batch appended during the transfer: got %+v, want a duplicate at 20", v)
	}
}

func TestReset_EmptiesTheTable(t *testing.T) {
	table := New(10)
	if err := table.Load(encoded()); err != nil {
		t.Fatal(err)
	}
	table.Reset()
	if table.Len() != 0 || !slices.Equal(table.AppendTo(nil), New(10).AppendTo(nil)) {
		t.Error("table is not empty after Reset")
	}
}

// The receiver's log start offset can advance during a transfer, so a page can have batches that it has applied itself.
func TestMerge_IgnoresBatchesThatAreKnown(t *testing.T) {
	leader, follower := New(100), New(100)
	follower.ExpectPages()
	for i := range int32(Window) {
		b := newBatch(1, 0, i, 1, int64(i))
		leader.Apply(b)
		if i >= 2 {
			follower.Apply(b)
		}
	}
	if _, ok := follower.Merge(leader.Page(4, follower.Missing(), 1<<20)); !ok {
		t.Fatal("the page was rejected")
	}
	if got, want := windows(follower), windows(leader); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
