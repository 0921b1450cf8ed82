package producer

import (
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
)

func TestInvariants_AreChecked(t *testing.T) {
	table := New(10)
	table.Apply(newBatch(1, 0, 0, 1, 0))
	table.Apply(newBatch(1, 0, 1, 1, 1))
	table.Apply(txnBatch(2, 0, 2))
	table.entries[0].window[1].first++
	violation.Expect(t, "P-1", func() { table.Check(newBatch(1, 0, 0, 1, 0)) })
	violation.Expect(t, "P-3", func() { table.remove(1) })
	table.unlink(0)
	violation.Expect(t, "P-6", func() { table.AppendTo(nil) })
	table.open = nil
	violation.Expect(t, "P-4", func() { table.Apply(markerAt(event.Marker{Producer: event.Producer{ID: 2}}, 3)) })
	violation.Expect(t, "P-5", func() { table.add(entry{producer: 1}) })
}
