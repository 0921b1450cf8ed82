package journal

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// writtenBlocks appends frames with payloads of the given sizes, and returns how many blocks each write has.
func writtenBlocks(t *testing.T, cfg Config, payloads ...int) (blocks []int64) {
	b := newFixture(t, cfg)
	b.finishAll()
	for _, n := range payloads {
		b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, n))
		b.endTurn()
		for _, e := range b.disk.pending {
			if e.Op == event.OpWriteFile {
				blocks = append(blocks, e.Length/event.BlockSize)
			}
		}
		b.finishAll()
	}
	return blocks
}

func TestFill_OnlySmallFramesOnNewBlocks(t *testing.T) {
	cfg := smallConfig()
	cfg.ChunkSize, cfg.MaxFrame = 64*event.BlockSize, 16*event.BlockSize
	cfg.PackFrames, cfg.FillBytes = true, 4*event.BlockSize
	got := writtenBlocks(t, cfg, 100, 100, 4000, 100, 5*event.BlockSize)
	if want := []int64{4, 1, 2, 4, 6}; !slices.Equal(got, want) {
		t.Errorf("the writes have %v blocks, want %v", got, want)
	}
}
