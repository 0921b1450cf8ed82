package memory

import (
	"sync"

	"golang.org/x/sys/unix"
)

const (
	// minHugeBlock is the size of the smallest block in huge pages. The kernel frees a partly unmapped huge page only
	// under memory pressure, so small blocks would hold back too much.
	minHugeBlock = 512 << 10
	// regionBytes is the address space mapped at a time. Of its unused part, less than one huge page is resident.
	regionBytes = 64 << 20
)

// hugeRegion cuts blocks from a mapping with transparent huge pages, which are larger than most blocks. Direct I/O on
// a physically contiguous block needs one or two scatter-gather entries instead of one for each page, and virtual
// disks pay for each entry. It is safe for concurrent use.
type hugeRegion struct {
	mu   sync.Mutex
	rest []byte
}

// take returns size bytes, which must be whole pages. They can be unmapped on their own.
func (r *hugeRegion) take(size int) (b []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.rest) < size {
		if len(r.rest) > 0 {
			unmap(r.rest)
		}
		r.rest = mapPages(max(size, regionBytes), 0)
		_ = unix.Madvise(r.rest, unix.MADV_HUGEPAGE) // without kernel support, the pages stay small
	}
	b, r.rest = r.rest[:size:size], r.rest[size:]
	return b
}
