package producer

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"pgregory.net/rapid"
)

func txnBatch(id int64, epoch int16, offset int64) record.Batch {
	w := record.NewBuilder()
	w.BaseOffset, w.ProducerID, w.ProducerEpoch, w.Transactional = offset, id, epoch, true
	w.Add(0, nil, nil)
	return w.Build()
}

func markerAt(m event.Marker, offset int64) record.Batch {
	b := record.NewMarker(m, 0)
	b.Stamp(offset, 0)
	return b
}

// The last stable offset and the aborted batches equal those from a scan of the log, for any size of the index.
func TestTransactions_MatchTheLog(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		table, limit := New(10), rapid.IntRange(1, 8).Draw(t, "limit")
		table.SetAbortedLimit(limit)
		var log [][]byte
		const n = 80
		for offset := range int64(n) {
			id := rapid.Int64Range(1, 3).Draw(t, "producer")
			b := txnBatch(id, 0, offset)
			if kind := rapid.IntRange(0, 5).Draw(t, "kind"); kind%2 == 1 {
				b = markerAt(event.Marker{Producer: event.Producer{ID: id}, Commit: kind == 3}, offset)
			}
			log = append(log, b)
			table.Apply(b)
			if err := table.Load(table.AppendTo(nil)); err != nil || len(table.aborted.list) > limit {
				t.Fatalf("%d index entries, %v", len(table.aborted.list), err)
			}
		}
		outcome := func(offset int64) (marker int64, aborted bool) {
			for marker = offset; marker < n; marker++ {
				m, ok := record.Batch(log[marker]).Marker()
				if ok && m.Producer.ID == record.Batch(log[offset]).ProducerID() {
					return marker, !m.Commit
				}
			}
			return n, false
		}
		stable := int64(0)
		for hw := range int64(n + 1) {
			for ; stable < hw; stable++ {
				if marker, _ := outcome(stable); marker >= hw {
					break
				}
			}
			table.Release(0, hw)
			if table.LastStable(hw) != stable {
				t.Fatalf("high watermark %d: last stable offset %d, want %d", hw, table.LastStable(hw), stable)
			}
		}
		for from := range stable {
			to := min(from+1+from%7, stable)
			table.Release(from, n)
			s := table.SearchAborted(log[from:to])
			for next, more := s.Next(); more; next, more = s.Next() {
				s.Continue(log[next : next+1])
			}
			for b := range record.Batches(log[from:to]) {
				got := table.HasAbortedFrom(from) && s.Result().Contains(b)
				if _, want := outcome(b.BaseOffset()); !b.Control() && got != want {
					t.Fatalf("offset %d of [%d, %d): aborted=%t, want %t", b.BaseOffset(), from, to, got, want)
				}
			}
		}
	})
}

func TestOpenTransaction_IsNeitherEvictedNorExpired(t *testing.T) {
	table := New(2)
	table.Apply(txnBatch(1, 0, 0))
	for i := range int64(4) {
		table.Apply(newBatch(2+i, 0, 0, 1, 1+i))
		table.Expire(100*i, 1)
	}
	table.Apply(markerAt(event.Marker{Producer: event.Producer{ID: 1}}, 5))
	if table.LastStable(5) != 0 || table.LastStable(6) != 6 || !table.HasAbortedFrom(0) {
		t.Errorf("last stable offsets %d and %d, want 0 and 6 and an abort", table.LastStable(5), table.LastStable(6))
	}
}

func TestCheckMarker_RejectsLateMarkers(t *testing.T) {
	marker := func(epoch int16, coordinator int32, bumped bool) event.Marker {
		return event.Marker{
			Producer: event.Producer{ID: 1, Epoch: epoch}, CoordinatorEpoch: coordinator, Bumped: bumped,
		}
	}
	table := New(2)
	table.Apply(markerAt(marker(3, 7, true), 0))
	if code := table.CheckMarker(marker(3, 7, true)); code != event.CodeNone {
		t.Errorf("repeated marker: error %d", code)
	}
	table.Apply(txnBatch(1, 3, 1))
	for m, want := range map[event.Marker]event.Code{
		marker(3, 7, true): event.CodeInvalidProducerEpoch, marker(2, 7, false): event.CodeInvalidProducerEpoch,
		marker(3, 6, false): event.CodeTxnCoordinatorFenced, marker(3, -1, false): event.CodeNone,
		marker(3, 7, false): event.CodeNone, marker(4, 8, true): event.CodeNone,
	} {
		if got := table.CheckMarker(m); got != want {
			t.Errorf("%+v: error %d, want %d", m, got, want)
		}
	}
}
