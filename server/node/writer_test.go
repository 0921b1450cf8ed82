package node

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"
)

// coalesce preserves the bytes and merges only buffers that are adjacent in memory.
func TestCoalesce_PreservesBytes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var want []byte
		var bufs [][]byte
		pieces := 0
		for range rapid.IntRange(0, 4).Draw(t, "arenas") {
			arena := rapid.SliceOfN(rapid.Byte(), 1, 60).Draw(t, "arena")
			gap := true
			for at := 0; at < len(arena); {
				n := rapid.IntRange(0, min(9, len(arena)-at)).Draw(t, "size")
				if rapid.IntRange(0, 3).Draw(t, "skip") == 0 {
					n, gap = max(n, 1), true
				} else {
					bufs = append(bufs, arena[at:at+n])
					want = append(want, arena[at:at+n]...)
					if gap && n > 0 {
						pieces, gap = pieces+1, false
					}
				}
				at += max(n, 0)
				if n == 0 && rapid.Bool().Draw(t, "end") {
					break
				}
			}
		}
		got, size := coalesce(bufs)
		if !bytes.Equal(bytes.Join(got, nil), want) || size != len(want) || len(got) > pieces {
			t.Fatalf("%d bytes in %d pieces, want %d in %d", size, len(got), len(want), pieces)
		}
	})
}

// A buffer is never extended beyond its capacity.
func TestCoalesce_RespectsCapacity(t *testing.T) {
	p := []byte("abcdef")
	if got, size := coalesce([][]byte{p[:3:3], p[3:]}); len(got) != 2 || size != 6 {
		t.Errorf("got %q (%d bytes), want 2 buffers and 6 bytes", got, size)
	}
}
