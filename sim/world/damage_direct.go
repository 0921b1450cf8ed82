package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/fault"
)

// pickDirectBlock picks a block of a direct write that recovery must read from its segment. It tries the shards in
// turn, starting at a random one.
func (n *node) pickDirectBlock(f *fault.Fault) (blockRef, bool) {
	first, shards := rand.Mix2(f.Seed, 5), uint64(n.shards())
	for i := range shards {
		if blocks := n.provenDirectBlocks(event.Machine{Role: event.RoleShard,
			Index: uint8((first + i) % shards)}); len(blocks) > 0 {
			return blocks[rand.Mix2(f.Seed, 3)%uint64(len(blocks))], true
		}
	}
	return blockRef{}, false
}

// provenDirectBlocks returns the blocks of m's recent direct writes that later journal frames prove durable. Recovery
// cannot mistake damage to them for a torn write.
func (n *node) provenDirectBlocks(m event.Machine) (blocks []blockRef) {
	super := store.Examine(readControlFiles(n.disk, m)).Hard.Super
	frames, durable := journal.Scan(super.Secret, n.journalChunks(m)), uint64(0)
	for i := range frames {
		if frames[i].Incarnation == super.Incarnation {
			durable = max(durable, frames[i].Durable)
		}
	}
	n.disk.Recent(func(file event.File, off, length int64) bool {
		if file.Kind != event.FileSegment || file.Store != m {
			return true
		}
		segment, _ := n.disk.Image(file)
		for i := range frames {
			if x := &frames[i]; x.Incarnation != super.Incarnation || x.Seq >= durable ||
				!hasDirectEntry(x.Entries, file.TP(), segment, off) {
				continue
			}
			for at := off; at < off+length; at += event.BlockSize {
				if n.disk.Written(file, at) {
					blocks = append(blocks, blockRef{file, at})
				}
			}
		}
		return true
	})
	return blocks
}

func (n *node) journalChunks(m event.Machine) (chunks []journal.ChunkImage) {
	for _, info := range n.disk.Files() {
		if info.File.Kind == event.FileChunk && info.File.Store == m {
			data, _ := n.disk.Image(info.File)
			chunks = append(chunks, journal.ChunkImage{Number: info.File.Base, Data: data})
		}
	}
	return chunks
}

// replaysDirectWrite reports whether a recovery would now verify a direct write of some of the given records of a
// segment.
func (n *node) replaysDirectWrite(segment event.File, records offsetRange) bool {
	x := store.Examine(readControlFiles(n.disk, segment.Store))
	for _, f := range journal.Scan(x.Hard.Super.Secret, n.journalChunks(segment.Store)) {
		if f.Incarnation != x.Hard.Super.Incarnation || f.Seq < x.ReplayFrom {
			continue
		}
		for _, e := range f.Entries {
			if e.Kind == journal.EntryDirect && e.TP == segment.TP() && records.overlaps(offsetRange{e.Base, e.End}) {
				return true
			}
		}
	}
	return false
}

// hasDirectEntry reports whether an entry describes a direct write of tp that starts within a block of byte off of
// segment. Entries do not name their segment, and another one may have a write at the same position.
func hasDirectEntry(entries []journal.Entry, tp event.TP, segment []byte, off int64) bool {
	for _, e := range entries {
		if e.Kind == journal.EntryDirect && e.TP == tp && off-event.BlockSize < e.Pos && e.Pos < off+event.BlockSize &&
			e.Pos+record.HeaderSize <= int64(len(segment)) && record.Batch(segment[e.Pos:]).BaseOffset() == e.Base {
			return true
		}
	}
	return false
}
