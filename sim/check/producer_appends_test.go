package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/producer"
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
		{"another producer's epoch", []producer.Batch{{Producer: 8, Epoch: 1, Base: 1, End: 2}}, 1, true},
	} {
		var appends producerAppends
		appends.add(event.TP{}, first)
		for _, b := range c.later {
			appends.add(event.TP{}, b)
		}
		required := len(appends.required(event.TP{}, c.start, []producer.Batch{first})) == 1
		if required != c.required {
			t.Errorf("%s: required is %t, want %t", c.name, required, c.required)
		}
	}
}
