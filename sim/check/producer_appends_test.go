package check

import (
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/ledger"
)

func TestProducerAppends_OnlyDeletedAndDisplacedBatchesMayBeForgotten(t *testing.T) {
	first := producer.Batch{Producer: 7, End: 1}
	following := func(n int32) (batches []producer.Batch) {
		for i := int32(1); i <= n; i++ {
			batches = append(batches, producer.Batch{Producer: 7, Sequence: i, Base: int64(i), End: int64(i) + 1})
		}
		return batches
	}
	retry := producer.Batch{Producer: 7, Sequence: 1, Base: 9, End: 10}
	for _, c := range []struct {
		name     string
		later    []producer.Batch
		start    int64
		required bool
	}{
		{"the producer's last batch", nil, 1, true},
		{"still in the window", following(dedupWindow - 1), 1, true},
		{"a retry after a truncation counts once", append(following(dedupWindow-1), retry), 1, true},
		{"a full window later", following(dedupWindow), 1, false},
		{"displaced, but still in the log", following(dedupWindow), 0, true},
		{"a new epoch", []producer.Batch{{Producer: 7, Epoch: 1, Base: 1, End: 2}}, 1, false},
		{"a sequence gap", following(2)[1:], 1, false},
		{"its own copy on a deposed leader", []producer.Batch{{Producer: 7, Base: 5, End: 6}}, 1, true},
		{"an earlier epoch on a deposed leader", []producer.Batch{{Producer: 7, Epoch: -1, Base: 5, End: 6}}, 1, true},
		{"an earlier batch there", []producer.Batch{{Producer: 7, Sequence: math.MaxInt32, Base: 5, End: 6}}, 1, true},
		{"another producer's epoch", []producer.Batch{{Producer: 8, Epoch: 1, Base: 1, End: 2}}, 1, true},
	} {
		r := &ledger.Replica{State: ledger.State{Progress: ledger.Progress{Start: c.start}, Path: stored(first)}}
		r.Truncated = stored(c.later...)
		untruncated := &ledger.Replica{State: r.State}
		untruncated.Path = slices.Concat(r.Path, r.Truncated)
		if len(required(untruncated, []producer.Batch{first})) != 1 {
			t.Errorf("%s: a replica may forget the batch without a truncation", c.name)
		}
		required := len(required(r, []producer.Batch{first})) == 1
		if required != c.required {
			t.Errorf("%s: required is %t, want %t", c.name, required, c.required)
		}
	}
}

// stored returns the ledger's form of batches.
func stored(batches ...producer.Batch) (path ledger.Path) {
	for _, b := range batches {
		header := make(record.Batch, record.HeaderSize)
		binary.BigEndian.PutUint64(header[43:], uint64(b.Producer))
		binary.BigEndian.PutUint16(header[51:], uint16(b.Epoch))
		binary.BigEndian.PutUint32(header[53:], uint32(b.Sequence))
		path = append(path, &ledger.Batch{Header: header, Base: b.Base, Next: b.End})
	}
	return path
}
