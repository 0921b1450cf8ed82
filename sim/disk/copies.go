package disk

import (
	"bytes"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// copies avoids copying the same bytes twice, which would otherwise take half of a run's allocations: the broker
// writes control files twice, and checkers recover several clones of one disk. A disk shares it with its clones. All
// slices that it returns are immutable.
type copies struct {
	written   [4][]byte // recent results of clone, newest first
	assembled []assembly
	pages     []*page // scratch for read
	unused    []byte  // the rest of the allocation that small copies share
	arena     *Arena  // may be nil
}

// assembly is the concatenation of pages.
type assembly struct {
	first *page // repeats pages[0], so that a search loads few of the lists
	pages []*page
	data  []byte
}

// maxAssemblies is the number of reads that are remembered. It exceeds the number of files of a simulated journal.
const maxAssemblies = 64

// clone returns a copy of data.
func (c *copies) clone(data []byte) []byte {
	for _, earlier := range c.written {
		if bytes.Equal(earlier, data) {
			return earlier
		}
	}
	copy(c.written[1:], c.written[:])
	c.written[0] = c.allocate(data)
	return c.written[0]
}

// sharedBytes is the size of an allocation for several small copies, which are slow to allocate one by one. Any of
// them keeps all of it alive.
const sharedBytes = 8 * event.BlockSize

// allocate returns a new copy of data.
func (c *copies) allocate(data []byte) []byte {
	n := len(data)
	if c.arena.fits(n) {
		return append(c.arena.Take(n)[:0], data...)
	}
	if n > sharedBytes/4 {
		return bytes.Clone(data)
	}
	if n > len(c.unused) {
		c.unused = make([]byte, sharedBytes)
	}
	p := c.unused[:n:n]
	c.unused = c.unused[n:]
	copy(p, data)
	return p
}

// read returns up to n bytes of the volatile image of ino at the block boundary off.
func (c *copies) read(ino *inode, off, n int64) []byte {
	n = min(n, ino.size()-off)
	if n <= 0 {
		return nil
	}
	c.pages = c.pages[:0]
	for at := off; at < off+n; at += event.BlockSize {
		c.pages = append(c.pages, ino.at(at))
	}
	if len(c.pages) == 1 && c.pages[0] != nil {
		return c.pages[0][:n:n]
	}
	for i := len(c.assembled) - 1; i >= 0; i-- {
		if a := &c.assembled[i]; a.first == c.pages[0] && slices.Equal(a.pages, c.pages) {
			return a.data[:n:n]
		}
	}
	data := c.arena.Take(len(c.pages) * event.BlockSize)
	for i, p := range c.pages {
		if block := data[i*event.BlockSize:][:event.BlockSize]; p == nil {
			clear(block)
		} else {
			copy(block, p[:])
		}
	}
	if len(c.assembled) == maxAssemblies {
		c.assembled = slices.Delete(c.assembled, 0, maxAssemblies/2)
	}
	c.assembled = append(c.assembled, assembly{c.pages[0], slices.Clone(c.pages), data})
	return data[:n:n]
}
