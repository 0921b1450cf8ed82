package disk

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// page is the contents of one block. Stored pages are immutable, because images and clones share them.
type page [event.BlockSize]byte

// zeroPage is the contents of a hole.
var zeroPage page

// inode is a file or directory: its durable state and the ordered unsynced changes.
type inode struct {
	id      uint64 // hash of the path at creation; keys random decisions
	dir     bool
	sizes   []sizeVersion // sizes[0] is durable, the last is the volatile one
	content []block
	dirty   []int // unordered set of blocks with unsynced versions

	entries []entry   // volatile directory entries, sorted by name
	durable []entry   // durable directory entries, sorted by name
	changes []entryOp // unsynced entry changes, oldest first
}

type sizeVersion struct {
	at   uint64
	size int64
}

// block holds the durable page (nil for zeros) and the later versions, oldest first.
type block struct {
	durable  *page
	previous *page // previous durable page, to simulate lost writes
	versions []version
}

type version struct {
	at   uint64
	data *page
}

func newInode(path string, dir bool) *inode {
	return &inode{id: rand.Label(path), dir: dir, sizes: []sizeVersion{{}}}
}

func (ino *inode) size() int64 { return ino.sizes[len(ino.sizes)-1].size }

func (b *block) page() *page {
	if n := len(b.versions); n > 0 {
		return b.versions[n-1].data
	}
	return b.durable
}

// put adds a version to block i. A durable version replaces all earlier ones.
func (ino *inode) put(i int, p *page, at uint64, durable bool) {
	for len(ino.content) <= i {
		ino.content = append(ino.content, block{})
	}
	b := &ino.content[i]
	if durable {
		if len(b.versions) > 0 {
			b.versions = b.versions[:0]
			ino.clean(i)
		}
		b.previous, b.durable = b.durable, p
		return
	}
	if len(b.versions) == 0 {
		ino.dirty = append(ino.dirty, i)
	}
	b.versions = append(b.versions, version{at: at, data: p})
}

func (ino *inode) clean(i int) {
	for j, n := range ino.dirty {
		if n == i {
			last := len(ino.dirty) - 1
			ino.dirty[j] = ino.dirty[last]
			ino.dirty = ino.dirty[:last]
			return
		}
	}
}

// write stores whole blocks without copying. The caller must not modify data afterwards.
func (ino *inode) write(off int64, data []byte, at uint64, durable bool) {
	first := int(off / event.BlockSize)
	ino.content = slices.Grow(ino.content, max(0, first+len(data)/event.BlockSize-len(ino.content)))
	for i := range len(data) / event.BlockSize {
		ino.put(first+i, (*page)(data[i*event.BlockSize:]), at, durable)
	}
}

// raiseMinSize ensures that the file has at least n bytes after any power loss, as a durable write requires.
func (ino *inode) raiseMinSize(n int64) {
	for i := range ino.sizes {
		ino.sizes[i].size = max(ino.sizes[i].size, n)
	}
}

// zeroFrom zeroes the contents from length on, in case the file grows again. Unchanged blocks get no new version,
// although a real file system might rewrite them.
func (ino *inode) zeroFrom(length int64, at uint64) {
	for i := int(length / event.BlockSize); i < len(ino.content); i++ {
		old := ino.content[i].page()
		if old == nil {
			continue
		}
		var cut *page
		if keep := length - int64(i)*event.BlockSize; keep > 0 {
			cut = new(page)
			copy(cut[:keep], old[:keep])
			if *cut == *old {
				continue
			}
		}
		ino.put(i, cut, at, false)
	}
}

// read copies up to n bytes of the volatile image at off into into, and returns them.
func (ino *inode) read(into []byte, off, n int64) []byte {
	n = min(n, ino.size()-off)
	if n <= 0 {
		return nil
	}
	out := into[:min(n, int64(len(into)))]
	for i := 0; i < len(out); i += event.BlockSize {
		if p := ino.at(off + int64(i)); p != nil {
			copy(out[i:], p[:])
		} else {
			clear(out[i:min(i+event.BlockSize, len(out))])
		}
	}
	return out
}

// at returns the volatile page at off, or nil for zeros.
func (ino *inode) at(off int64) *page {
	if i := int(off / event.BlockSize); i < len(ino.content) {
		return ino.content[i].page()
	}
	return nil
}

// sync makes content and size changes up to sequence number at durable.
func (ino *inode) sync(at uint64) {
	if len(ino.dirty) == 0 && len(ino.sizes) == 1 {
		return
	}
	kept := ino.dirty[:0]
	for _, i := range ino.dirty {
		b := &ino.content[i]
		n := 0
		for n < len(b.versions) && b.versions[n].at <= at {
			b.previous, b.durable = b.durable, b.versions[n].data
			n++
		}
		b.versions = append(b.versions[:0], b.versions[n:]...)
		if len(b.versions) > 0 {
			kept = append(kept, i)
		}
	}
	ino.dirty = kept
	n := 1
	for n < len(ino.sizes) && ino.sizes[n].at <= at {
		n++
	}
	ino.sizes = append(ino.sizes[:0], ino.sizes[n-1:]...)
}
