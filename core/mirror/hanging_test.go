package mirror

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// The copy has a transaction that is open from offset 5. The fetches are a second apart.
func TestFindHanging(t *testing.T) {
	type fetch struct {
		start, stable, end, position int64
		epoch                        int32
	}
	for name, c := range map[string]struct {
		fetches []fetch
		timeout event.Time
		want    bool
	}{
		"replaced":           {[]fetch{{6, 9, 9, 9, 0}, {6, 9, 9, 9, 0}}, 0, true},
		"always behind":      {[]fetch{{6, 9, 9, 7, 0}, {6, 12, 12, 9, 0}, {6, 15, 15, 12, 0}}, 0, true},
		"open at the source": {[]fetch{{0, 5, 9, 9, 0}, {0, 5, 9, 9, 0}}, 0, false},
		"open but deleted":   {[]fetch{{7, 7, 9, 9, 0}, {7, 7, 9, 9, 0}}, 0, false},
		"marker not fetched": {[]fetch{{0, 8, 9, 9, 0}, {0, 8, 10, 9, 0}}, 0, false},
		"another leader":     {[]fetch{{0, 9, 9, 7, 0}, {0, 9, 9, 8, 0}, {0, 12, 12, 9, 1}}, 0, false},
		"forgotten":          {[]fetch{{6, 9, 9, 9, 0}, {6, 9, 9, 9, 0}}, 2 * event.Second, false},
		"timed out":          {[]fetch{{6, 9, 9, 9, 0}, {6, 9, 9, 9, 0}, {6, 9, 9, 9, 0}}, 2 * event.Second, true},
		"late marker not fetched": {
			[]fetch{{6, 9, 9, 9, 0}, {6, 9, 9, 9, 0}, {6, 10, 10, 9, 0}}, 2 * event.Second, false,
		},
		"emptied meanwhile": {
			[]fetch{{6, 9, 9, 9, 0}, {9, 9, 9, 9, 0}, {9, 10, 10, 10, 1}, {9, 10, 10, 10, 1}}, 3 * event.Second, true,
		},
		"marker compacted": {[]fetch{{5, 9, 9, 9, 0}, {5, 9, 9, 9, 0}}, 2 * event.Second, true},
	} {
		open := newOpenTransactions([]event.ProducerState{{TxnStart: 5}}, 0)
		for i, f := range c.fetches {
			result := &event.FetchPartitionReply{LogStart: f.start, LastStable: f.stable, HighWatermark: f.end}
			_, got := open.findHanging(result, f.epoch, f.position, event.Time(i)*event.Second-c.timeout)
			if got != (c.want && i == len(c.fetches)-1) {
				t.Errorf("%s: got %t at fetch %d", name, got, i)
			}
		}
	}
}
