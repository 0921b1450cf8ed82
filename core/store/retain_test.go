package store

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
)

// retainingWorld returns a world whose store retains chunks whenever its journal fills.
func retainingWorld(t testing.TB, seed int64) *world {
	w := newWorld(t, seed)
	w.large, w.appendMostly = true, true
	c := &w.cfg
	c.MaxChunks, c.Reserve, c.CheckpointAt, c.CheckpointAge = 10, 16<<10, 40, event.Second
	c.SegmentBytes = 96 << 10
	c.Retain = RetainConfig{MaxRanges: 1000, Percent: 5, Slack: 1 << 30, MaxAge: 3600 * event.Second}
	return w
}

func (w *world) readFile(f event.File, at, n int64) ([]byte, error) {
	data := w.disk.volatile[f]
	for _, set := range w.store.retain.sets.List {
		if set.Index != nil && f == chunkIndexFile(f.Store, set) {
			data = set.Index // not written yet
		}
	}
	return data[min(at, int64(len(data))):min(at+n, int64(len(data)))], nil
}

// segmentBytes returns the first size bytes of a segment, with the holes filled.
func (w *world) segmentBytes(f event.File, size int64) []byte {
	data := make([]byte, size)
	copy(data, w.disk.volatile[f])
	ranges := RetainedRanges{f.Store, w.store.parts.retainedRanges(f, 0, int64(len(data)))}
	if _, err := ranges.Fill(data, 0, w.readFile); err != nil {
		w.fatal("%s: %v", f.Path(), err)
	}
	return data
}

func TestRetain_EverythingFlushedSurvivesCrashes(t *testing.T) {
	first, end := int64(0), testsize.Pick[int64](8, 16, 400)
	if *crashSeeds != "" {
		if _, err := fmt.Sscanf(*crashSeeds, "%d-%d", &first, &end); err != nil {
			t.Fatalf("-seeds=%s: %v", *crashSeeds, err)
		}
	}
	probes := map[string]int{}
	for seed := first; seed < end; seed++ {
		w := retainingWorld(t, seed)
		w.noTruncation, w.churn, w.disk.slow = seed%4 == 0, seed%4 == 1, w.rng.Intn(4) == 0
		c := &w.cfg
		c.ImageStep, c.SegmentBytes, c.IndexBytes = w.rng.Intn(3), 48<<10<<w.rng.Intn(4), 64<<w.rng.Intn(5)
		c.DirectBytes, c.DirectWrites = []int{0, 0, 8800}[w.rng.Intn(3)], 2
		c.CacheBytes, c.DiskReserve = int64(w.rng.Intn(2))*40<<10, int64(w.rng.Intn(4)/3)*16<<10
		c.Retain.Slack = 256 << 10 << w.rng.Intn(4)
		c.Retain.MaxAge = 20 * event.Millisecond << w.rng.Intn(8)
		for name, n := range w.runCrashes(4, 500) {
			probes[name] += n
		}
	}
	for _, name := range slices.Sorted(maps.Keys(probes)) {
		t.Logf("%8d %s", probes[name], name)
	}
	for _, name := range []string{"chunks-retained", "chunk-recycled", "chunks-removed", "range-moved", "read-chunks"} {
		if probes["store/"+name] == 0 {
			t.Errorf("no seed reached store/%s", name)
		}
	}
}
