package disk

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestArena_SlicesDoNotOverlapUntilReset(t *testing.T) {
	a := NewArena(200)
	var taken [][]byte
	for i, n := range []int{1, 100, 8, 1, 500} { // the last two do not fit
		taken = append(taken, append(a.Take(n)[:0], bytes.Repeat([]byte{byte(i)}, n)...))
	}
	for i, p := range taken {
		if cap(p) != len(p) || bytes.Count(p, []byte{byte(i)}) != len(p) {
			t.Errorf("slice %d has capacity %d and contents %v", i, cap(p), p)
		}
	}
	a.Reset()
	if &a.Take(1)[0] != &taken[0][0] {
		t.Error("Reset did not make the memory available again")
	}
}

func TestArena_HolesReadAsZerosInUsedMemory(t *testing.T) {
	const size = 2 * event.BlockSize
	a := NewArena(size)
	copy(a.Take(size), bytes.Repeat([]byte{1}, size))
	a.Reset()
	c := copies{arena: a}
	if got := c.read(&inode{sizes: []sizeVersion{{size: size}}}, 0, size); !bytes.Equal(got, make([]byte, size)) {
		t.Error("a read of holes returned bytes of an earlier run")
	}
}
