package memory

import (
	"sync"
	"testing"
	"unsafe"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

func TestClassOf_BoundsWaste(t *testing.T) {
	last := -1
	for size := 1; size <= 8<<20; size += 1 + size/97 {
		c, block := classOf(size)
		if block < size || block%page != 0 || c < last || c >= classes {
			t.Fatalf("classOf(%d) = %d, %d; previous class %d", size, c, block, last)
		}
		if size > 16<<10 && (block-size)*5 > block+5*page {
			t.Fatalf("%d bytes got a block of %d, which wastes more than a fifth", size, block)
		}
		last = c
	}
	if c, block := classOf(8<<20 + 1); c != classes || block != 8<<20+page {
		t.Errorf("beyond the last class: %d, %d", c, block)
	}
}

// release drops a reference to b and executes any release effect, as the server does.
func release(p *Pool, b *event.Buffer) {
	var out event.Buf
	out.Drop(b)
	for _, e := range out.Effects() {
		p.Release(e.Memory)
	}
}

func TestPool_ReusesOnlyReleasedBuffers(t *testing.T) {
	p := New(64 << 20)
	defer p.Close()
	seen := map[*byte]bool{}
	var held []*event.Buffer
	for i := range 200 {
		b := p.Alloc(1 << (12 + i%9))
		if uintptr(unsafe.Pointer(&b.Bytes[0]))%event.BlockSize != 0 {
			t.Fatal("buffer is not block-aligned")
		}
		if at := &b.Bytes[0]; seen[at] {
			t.Fatal("buffer was allocated twice")
		} else {
			seen[at] = true
		}
		held = append(held, b)
	}
	for _, b := range held {
		delete(seen, &b.Bytes[0])
		release(p, b)
	}
	if s := p.Stats(); s.Used != 0 || s.Free == 0 || s.Peak < s.Free {
		t.Errorf("%+v", s)
	}
	cold := p.Stats().Cold
	b := p.Alloc(1 << 20)
	if p.Stats().Cold != cold {
		t.Error("Alloc mapped memory although a free block existed")
	}
	b.Retain()
	var out event.Buf
	out.Drop(b)
	if out.Len() != 0 {
		t.Error("buffer was released while still referenced")
	}
	release(p, b)
	defer func() {
		if _, broken := recover().(invariant.Violation); !broken {
			t.Error("double release did not violate ME-1")
		}
	}()
	p.Release(b)
}

func TestPool_KeepsNoMoreThanItsLimit(t *testing.T) {
	p := New(1 << 20)
	defer p.Close()
	var held []*event.Buffer
	for range 10 {
		held = append(held, p.Alloc(512<<10), p.Alloc(9<<20))
	}
	for _, b := range held {
		b.Bytes[0] = 1
		release(p, b)
		if s := p.Stats(); s.Free > 1<<20 {
			t.Fatalf("%+v", s)
		}
	}
}

func TestPool_MapsNothingUntilUsed(t *testing.T) {
	p := New(64 << 20)
	defer p.Close()
	if p.arena.prefault() || p.Stats() != (Stats{}) {
		t.Errorf("a new pool has memory: %+v", p.Stats())
	}
}

func TestPool_ConcurrentUse(t *testing.T) {
	p := New(16 << 20)
	defer p.Close()
	var all sync.WaitGroup
	for g := range byte(4) {
		all.Go(func() {
			for i := range 500 {
				b := p.Alloc(4096 << (i % 8))
				for k := 0; k < len(b.Bytes); k += 4096 {
					b.Bytes[k] = g
				}
				for k := 0; k < len(b.Bytes); k += 4096 {
					if b.Bytes[k] != g {
						t.Error("buffer was overwritten by another goroutine")
					}
				}
				release(p, b)
			}
		})
	}
	all.Wait()
}

func BenchmarkPool(b *testing.B) {
	p := New(64 << 20)
	defer p.Close()
	b.ReportAllocs()
	for b.Loop() {
		release(p, p.Alloc(1<<20))
	}
}

// An allocation reuses a slightly larger free block, but not one twice its size.
func TestPool_ReusesLargerBlock(t *testing.T) {
	p := New(64 << 20)
	defer p.Close()
	large := p.Alloc(2 << 20)
	at := &large.Bytes[0]
	release(p, large)
	small := p.Alloc(1 << 20) // half the size of the free block
	if &small.Bytes[0] == at {
		t.Error("1 MiB got a block of 2 MiB")
	}
	cold := p.Stats().Cold
	near := p.Alloc(2<<20 - 600<<10)
	if len(near.Bytes) != 2<<20 || p.Stats().Cold != cold {
		t.Errorf("1.4 MiB got %d bytes and %d new mappings, want 2 MiB and 0", len(near.Bytes), p.Stats().Cold-cold)
	}
	release(p, near)
	release(p, small)
	if s := p.Stats(); s.Used != 0 || s.Free < 3<<20 {
		t.Errorf("%+v", s)
	}
}

// Blocks left over from a burst are evicted in favor of the sizes now in use.
func TestPool_ABurstOfAnotherSizeDoesNotStarveTheRest(t *testing.T) {
	p := New(16 << 20)
	defer p.Close()
	var burst []*event.Buffer
	for range 8 {
		burst = append(burst, p.Alloc(4<<20))
	}
	for _, b := range burst {
		release(p, b)
	}
	if s := p.Stats(); s.Free > 16<<20 || s.Free < 12<<20 {
		t.Errorf("after the burst: %+v", s)
	}
	var cold int64
	for round := range 4 {
		var list []*event.Buffer
		for range 6 {
			list = append(list, p.Alloc(1<<20))
		}
		for _, b := range list {
			release(p, b)
		}
		if round == 1 {
			cold = p.Stats().Cold
		}
	}
	if s := p.Stats(); s.Cold != cold || s.Free > 16<<20 {
		t.Errorf("steady load keeps mapping memory: got %+v, want Cold to stay at %d", s, cold)
	}
}

// A checkpoint releases most of the limit in one size. Smaller leftovers of other sizes must make way for it.
func TestPool_KeepsTheSizeInUseEvenIfItHasTheMost(t *testing.T) {
	p := New(16 << 20)
	defer p.Close()
	for _, size := range []int{4 << 20, 2 << 20} {
		release(p, p.Alloc(size))
	}
	for range 3 {
		var list []*event.Buffer
		for range 14 {
			list = append(list, p.Alloc(1<<20))
		}
		for _, b := range list {
			release(p, b)
		}
	}
	if s := p.Stats(); s.Cold != 2+14 {
		t.Errorf("%d allocations mapped memory, want only the 16 of the first round", s.Cold)
	}
}

func TestPool_KeepsMoreWhileThereIsRoom(t *testing.T) {
	p := New(1 << 20)
	defer p.Close()
	p.SetRoom(8 << 20)
	var list []*event.Buffer
	for range 10 {
		list = append(list, p.Alloc(1<<20))
	}
	for _, b := range list[2:] {
		release(p, b)
	}
	if s := p.Stats(); s.Free != 6<<20 {
		t.Errorf("with room for 8 MiB and 2 MiB in use: %+v", s)
	}
	p.SetRoom(0)
	if s := p.Stats(); s.Free != 1<<20 {
		t.Errorf("without room: %+v", s)
	}
}

func TestPool_CloseUnmapsAllocatedAndFreeBlocks(t *testing.T) {
	p := New(1 << 20)
	p.Alloc(page)
	p.Close()
	p.Trim(0)
	if len(p.arena.regions) != 0 {
		t.Errorf("%d regions are still mapped", len(p.arena.regions))
	}
}
