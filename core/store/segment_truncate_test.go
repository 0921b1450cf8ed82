package store

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// Cutting a file inside a block of a direct write can tear that block. Recovery must restore it from the journal.
func TestTruncate_TornBlockOfDirectWriteIsRestored(t *testing.T) {
	const runBatches = 8
	for _, checkpointed := range []bool{false, true} { // Without a checkpoint, replay must write the earlier batches.
		for kept := range runBatches {
			t.Run(fmt.Sprintf("checkpointed=%t/kept=%d", checkpointed, kept), func(t *testing.T) {
				w := newDirectWorld(t, 1, func(c *Config) { c.ChunkSize, c.MaxFrame = 256<<10, 64<<10 })
				if checkpointed {
					w.checkpoint()
				}
				tp := testTP(0)
				p := w.store.Get(tp)
				f, first, epoch := p.active(), len(w.model()[tp].batches), p.Log().LastEpoch()
				for i := range runBatches {
					size := 1500
					if i == 0 { // A large batch makes the store coalesce the following ones.
						size = 9000
					}
					b := w.batch(w.model()[tp], size)
					b.Stamp(b.BaseOffset(), epoch) // A new epoch would close the run.
					w.do(op{kind: "append", tp: tp, batch: b})
				}
				if p.run.count < 4 {
					t.Fatalf("got %d coalesced batches, want at least 4", p.run.count)
				}
				w.turn()
				w.runFor(event.Second)
				w.do(op{kind: "truncate", tp: tp, to: w.model()[tp].batches[first+kept].BaseOffset(), epoch: epoch})
				w.turn()
				w.drainAndKill()
				if got := int64(len(w.disk.durable[segmentOf(0)])); got != f.Size() {
					t.Fatalf("the file has %d bytes, want it cut to %d", got, f.Size())
				}
				w.modifyFile(segmentOf(0), corrupt(int(floorBlock(f.Size())), int(f.Size())))
				for range 2 { // The second recovery has only the segment.
					w.recoverWithCrashes()
					w.verify()
					w.stop()
				}
			})
		}
	}
}
