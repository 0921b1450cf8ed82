package journal

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// group is a flush group: a frame in memory that is still growing or is waiting to be submitted. The header is
// encoded last, when the entry count is known, into space reserved just before the body:
//
//	buf  | unused ... | header blocks | body ........ | unused       |
//	     0            head-header     head            head+body      len(buf)
type group struct {
	seq        uint64
	memory     *event.Buffer // the slab's buffer; the group holds a reference
	buf        []byte        // the rest of the slab
	head       int           // bytes reserved before the body, in whole blocks
	body       int           // bytes of payload so far
	copied     int           // number of entries copied from the previous frame
	dependents int           // outstanding dependent writes
	mayPack    bool          // see Config.PackFrames
	entries    []Entry
}

// header returns the size of the header blocks in bytes.
func (g *group) header() int { return headerSize(len(g.entries), g.copied) }

// isPacked reports whether the body goes into the header's last block.
func (g *group) isPacked() bool { return g.mayPack && canPack(len(g.entries), g.copied, g.body) }

// bodyOffset returns the position of the body in the frame, in bytes.
func (g *group) bodyOffset() int {
	if g.isPacked() {
		return unpaddedSize(len(g.entries), g.copied)
	}
	return g.header()
}

// size returns the frame's size on disk in bytes.
func (g *group) size() int { return alignUp(g.bodyOffset() + g.body) }

// isSeal reports whether the group has only seal entries, and so needs no seal itself.
func (g *group) isSeal() bool {
	for i := range g.entries {
		if g.entries[i].Kind != EntrySeal {
			return false
		}
	}
	return true
}

// add appends an entry and returns the copy of its payload in the group's buffer.
func (g *group) add(e Entry, payload [][]byte) []byte {
	from := g.head + g.body
	at := from
	for _, p := range payload {
		at += copy(g.buf[at:], p)
	}
	stored := g.buf[from:at] // the spare capacity lets readers join adjacent payloads
	g.body = at - g.head
	e.Len = int32(len(stored))
	if e.Kind.HasPayload() && e.CRC == 0 {
		e.CRC = record.Checksum(stored)
	}
	g.entries = append(g.entries, e)
	return stored
}

// frame returns the bytes to write, with the padding zeroed and the header blocks zeroed for encodeHeader.
func (g *group) frame() []byte {
	end := g.head + g.body
	header := g.buf[g.head-g.header() : g.head]
	clear(header)
	if g.isPacked() {
		copy(header[g.bodyOffset():], g.buf[g.head:end]) // Readers keep using the original.
		return header
	}
	clear(g.buf[end : g.head+alignUp(g.body)])
	return g.buf[g.head-g.header() : g.head+alignUp(g.body)]
}
