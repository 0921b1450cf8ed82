package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A slow disk applies backpressure through AppendCapacity. Unwritten bytes never exceed the journal size, and
// allocated memory stays within twice that.
func TestStore_ASlowDiskBoundsMemory(t *testing.T) {
	throttled, peak := 0, 0
	for seed := range int64(4) {
		w := newWorld(t, seed)
		held, upper := 0, 0
		alloc := w.cfg.Alloc
		w.cfg.Alloc = func(n int) *event.Buffer {
			held += n
			return alloc(n)
		}
		w.disk.released = func(m *event.Buffer) { held -= len(m.Bytes) }
		w.disk.slow, w.large, w.noTruncation = true, true, true
		if seed%2 == 0 {
			w.cfg.DirectBytes, w.cfg.DirectWrites = 4096, 4
		}
		w.recoverWithCrashes()
		for i := range partitions {
			w.store.Create(testTP(i), 0, &w.out)
		}
		ring := w.cfg.ChunkSize * int64(w.cfg.MaxChunks)
		for range 800 {
			for range 4 { // producers that never wait
				p := w.store.Get(testTP(w.rng.Intn(partitions)))
				b := w.batch(&modelLog{base: p.Log().End(), epochs: p.Log().Epochs()}, w.rng.Intn(9000))
				if w.store.AppendCapacity() > int64(len(b)) {
					w.store.Append(p, b, &w.out)
				}
			}
			w.turn()
			if w.rng.Intn(4) == 0 {
				w.step()
			}
			if w.store.parts.unwritten > ring {
				w.fatal("got %d unwritten bytes, want at most %d", w.store.parts.unwritten, ring)
			}
			upper = max(upper, held)
		}
		peak = max(peak, upper*100/int(ring))
		throttled += w.disk.probes["store/throttled"]
	}
	t.Logf("peak memory %d %% of the journal size, %d throttled turns", peak, throttled)
	if throttled == 0 || peak > 200 {
		t.Errorf("got %d throttled turns and peak memory %d %% of the journal size, want some and at most 200",
			throttled, peak)
	}
}
