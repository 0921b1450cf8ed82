package journal

import (
	"math/bits"

	"github.com/highwater-log/highwater/core/event"
)

// slab is a buffer that consecutive frames share. The open frame grows in place, and a closed frame takes only the
// blocks it uses, which matters because frame sizes vary widely and readers may retain them.
//
//	| header body | header body | header body .. grows -> |
//	0                           used                      len(memory.Bytes)
type slab struct {
	memory *event.Buffer // from Config.Alloc; the journal holds a reference; nil before the first frame
	used   int           // bytes used by closed groups, in whole blocks
}

// Slab size limits in bytes, and the target number of average frames per slab.
const (
	minSlab    = 64 << 10
	largeSlab  = 128 << 10 // worth saving
	maxSlab    = 2 << 20
	slabFrames = 8
)

// rest returns the part of the slab available to the open group.
func (s *slab) rest() []byte {
	if s.memory == nil {
		return nil
	}
	return s.memory.Bytes[s.used:]
}

// replaceSlab allocates a new slab of at least need bytes. The old one lives until its last reference is dropped.
func (j *Journal) replaceSlab(need int) {
	if j.slab.memory != nil {
		j.retired = append(j.retired, j.slab.memory)
	}
	size := min(max(slabFrames*j.avgBody, minSlab), maxSlab, 2*j.cfg.MaxFrame)
	size = max(size, need)
	if size > largeSlab && size < maxSlab {
		size = 1 << bits.Len(uint(size-1)) // few distinct sizes let the allocator reuse released slabs
	}
	j.slab = slab{memory: j.cfg.Alloc(size)}
}

// initGroup gives the open group a buffer for at least n payload bytes.
func (j *Journal) initGroup(n int) {
	g := &j.open
	copied := j.copied()
	head := min(headerSize(j.avgEntries+j.avgEntries/4, copied), j.cfg.headerLimit())
	if need := head + alignUp(max(n, min(j.avgBody, j.cfg.MaxPayload()))); len(j.slab.rest()) < need {
		j.replaceSlab(need)
	}
	*g = group{seq: g.seq, head: head, copied: copied, mayPack: j.cfg.PackFrames, entries: j.spare[:0]}
	j.spare = nil
	j.attachToSlab(g)
}

// attachToSlab gives g the rest of the current slab.
func (j *Journal) attachToSlab(g *group) {
	g.memory, g.buf = j.slab.memory, j.slab.rest()
	g.memory.Retain()
}

// growGroup ensures that the open group has space for one more entry with n payload bytes, copying it further into
// the slab or to a new one if necessary. The old buffer is left unchanged for its readers.
func (j *Journal) growGroup(n int) {
	g := &j.open
	head, body := g.head, alignUp(g.body+n)
	for head < headerSize(len(g.entries)+1, g.copied) {
		head *= 2
	}
	head = min(head, j.cfg.headerLimit())
	if head == g.head && head+body <= len(g.buf) {
		return
	}
	old := *g
	need := head + min(2*body, j.cfg.MaxPayload())
	if used := old.head + alignUp(old.body); len(old.buf)-used >= max(need, largeSlab) {
		j.slab.used += used
	} else {
		j.replaceSlab(need)
	}
	g.head = head
	j.attachToSlab(g)
	copy(g.buf[head:], old.buf[old.head:old.head+old.body])
	j.retired = append(j.retired, old.memory)
}
