package shard

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func TestCleaner_RemovesAbortedRecordsAndThenMarkers(t *testing.T) {
	r := &txnHarness{harness: newHarness(t)}
	r.cleaner, r.producers.AbortedLimit = CleanerConfig{Backoff: event.Second, MapBytes: 1 << 20}, 1
	r.limits.Compacted, r.limits.Compaction = true, event.CompactionPolicy{DeleteRetentionMs: 20_000}
	r.boot()
	r.assign(true, 1)
	write := func(key string) {
		w := record.NewBuilder()
		w.ProducerID, w.ProducerEpoch, w.Transactional = 7, 0, true
		w.Add(1000, []byte(key), []byte{})
		r.send(event.ShardProduceItem{Batch: w.Build(), Internal: true})
	}
	for i, commit := range []bool{true, true, false, false, true} {
		write("aaaab"[i : i+1])
		m := event.Marker{Producer: event.Producer{ID: 7}, Commit: commit}
		r.send(event.ShardProduceItem{Batch: record.NewMarker(m, 1000), Internal: true, Marker: &m})
	}
	for _, want := range [][]int64{{1, 2, 3, 5, 7, 8, 9}, {2, 3, 8, 9, 10}} {
		for range 150 {
			r.wait(100 * event.Millisecond)
			r.drainIO()
		}
		var got []int64
		for _, file := range r.segmentFiles() {
			for b := range record.Batches([][]byte{file}) {
				if b.Count() > 0 {
					got = append(got, b.BaseOffset())
				}
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("at %d s: offsets %v remain, want %v", r.now/event.Second, got, want)
		}
		write("a") // stays open, so it displaces nothing
	}
}
