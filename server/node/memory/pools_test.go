package memory

import (
	"fmt"
	"sync"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestPools_ABusyWorkerGetsTheRoomOfIdleOnes(t *testing.T) {
	const room, block = 64 << 20, 1 << 20
	pools := NewPools(8, 8*block)
	defer pools.Close()
	for _, busy := range []int{0, 5} {
		var held []*event.Buffer
		for range 56 {
			held = append(held, pools[busy].Alloc(block))
		}
		pools.SetRoom(room)
		for _, b := range held {
			release(pools[busy], b)
		}
		if own, all := pools[busy].Stats().Free, pools.Stats().Free; own != 56*block || all > room {
			t.Errorf("worker %d keeps %d of the bytes that it has released, and all keep %d", busy, own, all)
		}
	}
}

// BenchmarkPools compares workers that have their own pools with workers that share one.
func BenchmarkPools(b *testing.B) {
	for _, workers := range []int{1, 2, 48} {
		for _, n := range []int{1, workers}[:min(workers, 2)] {
			b.Run(fmt.Sprintf("workers=%d/pools=%d", workers, n), func(b *testing.B) {
				pools := NewPools(n, 1<<30)
				defer pools.Close()
				for _, p := range pools {
					p.Release(p.Alloc(page))
					for p.arena.prefault() {
					}
				}
				b.ResetTimer()
				var running sync.WaitGroup
				for i := range workers {
					running.Go(func() {
						for p, left := pools[i%n], b.N/workers; left > 0; left-- {
							p.Release(p.Alloc(page))
						}
					})
				}
				running.Wait()
			})
		}
	}
}
