package store

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// A disk that is slower than the producers holds them back, by Room, before memory fills: what is not in its segment is never more than
// the ring holds, and the memory that is asked for stays within a few times that, however long it goes on.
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
				if w.store.Room() > int64(len(b)) {
					w.store.Append(p, b, &w.out)
				}
			}
			w.turn()
			if w.rng.Intn(4) == 0 {
				w.step()
			}
			if w.store.parts.unwritten > ring {
				w.fatal("%d bytes are not written, the ring has %d", w.store.parts.unwritten, ring)
			}
			upper = max(upper, held)
		}
		peak = max(peak, upper*100/int(ring))
		throttled += w.disk.probes["store/throttled"]
	}
	t.Logf("at most %d %% of the ring's size in memory, %d turns with appends held back", peak, throttled)
	if throttled == 0 || peak > 200 {
		t.Errorf("%d turns with appends held back, %d %% of the ring's size in memory", throttled, peak)
	}
}
