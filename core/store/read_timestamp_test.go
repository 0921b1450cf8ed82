package store

import (
	"encoding/binary"
	"fmt"
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Clients may send batches without a timestamp (-1). A lookup of the maximum timestamp must skip them.
func TestFindTimestamp_MaxSkipsBatchesWithoutTimestamp(t *testing.T) {
	for _, tc := range []struct {
		timestamps []int64
		want       int // index of the expected batch, or -1 for none
	}{
		{[]int64{-1, 1000}, 1},
		{[]int64{-1, -1, 0, -1, 0}, 2},
		{[]int64{math.MinInt64, -1, math.MaxInt64}, 2},
		{[]int64{-1, -1}, -1},
	} {
		t.Run(fmt.Sprint(tc.timestamps), func(t *testing.T) {
			w, tp := newFilledWorld(t, 0, 0), testTP(0)
			want := int64(-1)
			for i, ts := range tc.timestamps {
				b := w.batch(w.model()[tp], 10)
				binary.BigEndian.PutUint64(b[35:], uint64(ts))
				binary.BigEndian.PutUint32(b[17:], record.Checksum(b[21:]))
				if i == tc.want {
					want = b.BaseOffset()
				}
				w.do(op{kind: "append", tp: tp, batch: b})
			}
			w.store.FindTimestamp(tp, event.TimestampMax, math.MaxInt64, 1, &w.out)
			if got := w.store.TakeReads(); len(got) != 1 || got[0].Code != event.CodeNone || got[0].From != want {
				t.Errorf("got %+v, want one result at offset %d", got, want)
			}
		})
	}
}

func TestFindTimestamp_MaxRestartsIfItsBestBatchIsDeleted(t *testing.T) {
	w, tp := newFilledWorld(t, 0, 0), testTP(0)
	first, second := w.appendOne(), w.appendOne()

	// The lookup has chosen the first batch, and is reading the rest of the log when the trim takes effect.
	l := &timestampLookup{reader: &w.store.reader, p: w.store.Get(tp), ts: event.TimestampMax, max: true, found: first}
	l.result.Read = Read{TP: tp, From: -1, To: math.MaxInt64, Cookie: 1}
	w.trimTo(second.BaseOffset())
	l.searchNext(&w.out)
	if got := w.awaitReads(1)[0]; got.Code != event.CodeNone || got.From != second.BaseOffset() {
		t.Errorf("got %s and offset %d, want the remaining batch at offset %d", got.Code, got.From, second.BaseOffset())
	}
}
