package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/ledger"
)

func TestMayLackSuccessor_NeedsALaterBatchOfTheExpiredProducer(t *testing.T) {
	batch := func(producerID, offset int64, at event.Time) *ledger.Batch {
		w := &record.Builder{ProducerID: producerID}
		w.Add(0, nil, nil)
		return &ledger.Batch{Header: w.Build(), Base: offset, Next: offset + 1, AppendedAt: at}
	}
	const expirable = 10
	first := batch(1, 0, 0)
	for name, tt := range map[string]struct {
		next *ledger.Batch
		want bool
	}{
		"expired":        {batch(1, 1, expirable-1), true},
		"not expired":    {batch(1, 1, expirable), false},
		"other producer": {batch(2, 1, 0), false},
	} {
		if got := mayLackSuccessor(producerBatch(first), ledger.Path{first, tt.next}, expirable); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
