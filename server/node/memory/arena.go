package memory

import (
	"fmt"
	"os"
	"slices"
	"sort"
	"sync"
	"unsafe"

	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/server/platform"
	"golang.org/x/sys/unix"
)

const (
	regionBytes = 256 << 20 // address space mapped at a time
	hugePage    = 2 << 20
	// aheadBytes is how much of the unused address space is kept resident. On a virtual machine, faulting in a huge
	// page can take milliseconds.
	aheadBytes = 8 << 20
)

// arena cuts blocks from large mappings with transparent huge pages. Direct I/O on a physically contiguous block needs
// one or two scatter-gather entries instead of one for each page, and virtual disks pay for each entry.
//
// Addresses are not reused, and a region is unmapped with its last block. Unmapping single blocks would make a large
// cache exceed vm.max_map_count. An arena is safe for concurrent use.
type arena struct {
	mu      sync.Mutex
	regions []*region // ordered by address
	last    *region   // the newest, from which blocks are cut
}

type region struct {
	bytes    []byte
	used     int // bytes cut from the front
	resident int // end of the range that prefault has covered
	users    int // blocks, plus one while it is the last region, plus one during prefault
}

// take returns size bytes, which must be whole pages.
func (a *arena) take(size int) []byte {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.last
	if r == nil || len(r.bytes)-r.used < size {
		if r != nil {
			advise(r.bytes, platform.AdviseNoHugePages)
			advise(r.bytes[r.used:], unix.MADV_DONTNEED)
			a.drop(r)
		}
		r = &region{bytes: mapPages(max(size, regionBytes)), users: 1}
		advise(r.bytes, platform.AdviseHugePages)
		a.regions, a.last = slices.Insert(a.regions, a.find(r.bytes)+1, r), r
	}
	b := r.bytes[r.used:][:size:size]
	r.used = min(r.used+roundUp(size, os.Getpagesize()), len(r.bytes)) // or release could clear a neighbor
	r.users++
	return b
}

// find returns the index of the last region that starts at b or before it, or -1. The caller holds mu.
func (a *arena) find(b []byte) int {
	return sort.Search(len(a.regions), func(i int) bool { return address(a.regions[i].bytes) > address(b) }) - 1
}

// prefault makes the next huge page resident. It returns false if enough are.
func (a *arena) prefault() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.last
	if r == nil {
		return false
	}
	from := max(r.resident, roundUp(r.used, hugePage))
	to := from + hugePage
	if to > min(r.used+aheadBytes, len(r.bytes)) {
		return false
	}
	r.resident = to
	r.users++
	a.mu.Unlock()
	advise(r.bytes[from:to], platform.AdvisePopulate)
	advise(r.bytes[:from], platform.AdviseNoHugePages) // existing huge pages stay, but khugepaged will not refill holes
	a.mu.Lock()
	a.drop(r)
	return true
}

// release returns the pages of a block to the operating system.
func (a *arena) release(b []byte) {
	advise(b, platform.AdviseCold) // splits huge pages, whose parts are otherwise freed only under pressure
	advise(b, unix.MADV_DONTNEED)
	a.mu.Lock()
	defer a.mu.Unlock()
	i := a.find(b)
	if i < 0 || address(b)-address(a.regions[i].bytes) >= uintptr(a.regions[i].used) {
		invariant.Violated("ME-1: a block of %d bytes does not belong to this pool", len(b))
	}
	a.drop(a.regions[i])
}

// drop removes a user of r. The caller holds mu.
func (a *arena) drop(r *region) {
	r.users--
	if r.users > 0 {
		return
	}
	i := a.find(r.bytes)
	a.regions = slices.Delete(a.regions, i, i+1)
	r.unmap()
}

// close unmaps all regions, whether or not their blocks have been released.
func (a *arena) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.regions {
		r.unmap()
	}
	a.regions, a.last = nil, nil
}

func (r *region) unmap() {
	if err := unix.MunmapPtr(unsafe.Pointer(&r.bytes[0]), uintptr(len(r.bytes))); err != nil {
		invariant.Violated("ME-1: unmap %d bytes: %v", len(r.bytes), err)
	}
}

// advise ignores errors: on a kernel without some advice, the blocks still work.
func advise(b []byte, advice int) { _ = unix.Madvise(b, advice) }

func address(b []byte) uintptr { return uintptr(unsafe.Pointer(&b[0])) }
func roundUp(n, unit int) int  { return (n + unit - 1) / unit * unit }

func mapPages(size int) []byte {
	at, err := unix.MmapPtr(-1, 0, nil, uintptr(size), unix.PROT_READ|unix.PROT_WRITE,
		unix.MAP_ANON|unix.MAP_PRIVATE|unix.MAP_NORESERVE)
	if err != nil {
		panic(fmt.Errorf("map %d bytes of memory: %w", size, os.NewSyscallError("mmap", err)))
	}
	return unsafe.Slice((*byte)(at), size)
}
