package producer

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func openAt(t *Table, id, offset int64) {
	w := record.NewBuilder()
	w.ProducerID, w.ProducerEpoch, w.BaseSequence, w.Transactional = id, 0, 0, true
	w.Add(1000, nil, nil)
	b := w.Build()
	b.Stamp(offset, 0)
	t.Apply(b)
}

func TestIsFirstPage_RejectsWhatPageNeverReturns(t *testing.T) {
	table := New(10)
	openAt(table, 1, 50)
	page := table.Page(51, 0, 1000)
	if !IsFirstPage(page, 51) {
		t.Error("a page is rejected")
	}
	if IsFirstPage(page, 50) {
		t.Error("a batch after the offset is accepted")
	}
	if IsFirstPage(table.AppendTo(nil), 51) {
		t.Error("an open transaction is accepted")
	}
}

// P-4
func TestLoad_KeepsTransactionsSorted(t *testing.T) {
	source, table := New(10), New(10)
	openAt(source, 1, 50)
	if err := table.Load(source.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	openAt(table, 2, 10)
	if got := table.LastStable(100); got != 10 {
		t.Errorf("got last stable offset %d, want 10", got)
	}
	marker := record.NewMarker(event.Marker{Producer: event.Producer{ID: 2}}, 0)
	marker.Stamp(11, 0)
	table.Apply(marker)
	if got := table.LastStable(100); got != 50 {
		t.Errorf("got last stable offset %d after the marker, want 50", got)
	}

	source.unstable = []Txn{{1, 20, 30}, {2, 10, 40}}
	if table.Load(source.AppendTo(nil)) == nil {
		t.Error("unstable transactions are accepted out of order")
	}
}
