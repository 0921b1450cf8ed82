package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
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
	proven, unproven := n.directEntries(m)
	n.disk.Recent(func(file event.File, off, length int64) bool {
		if file.Kind != event.FileSegment || file.Store != m {
			return true
		}
		if segment, _ := n.disk.Image(file); !hasDirectEntry(proven, file.TP(), segment, off) {
			return true
		}
		// A small proven entry can start within a block of the next write, so a match does not prove that write.
		for at := off; at < off+length; at += event.BlockSize {
			if mayHoldEntry(file, at+event.BlockSize, unproven) {
				n.cl.Hit("world/unproven-direct-spared")
			} else if n.disk.Written(file, at) {
				blocks = append(blocks, blockRef{file, at})
			}
		}
		return true
	})
	return blocks
}

// directEntries returns the direct entries in the journal of m, by whether a later frame proves them durable.
func (n *node) directEntries(m event.Machine) (proven, unproven []journal.Entry) {
	super := store.Examine(readControlFiles(n.disk, m)).Hard.Super
	frames := slices.DeleteFunc(journal.Scan(super.Secret, n.journalChunks(m)), func(f journal.ScannedFrame) bool {
		return f.Incarnation != super.Incarnation
	})
	durable := uint64(0)
	for i := range frames {
		// A frame that was being written when the process was killed can still vanish in a power loss.
		f := &frames[i]
		chunk := event.File{Kind: event.FileChunk, Store: m, Base: f.Chunk}
		if n.disk.IsDurable(chunk, f.Offset, int64(f.HeaderLen)) {
			durable = max(durable, f.Durable)
		} else if f.Durable > durable {
			n.cl.Hit("world/volatile-proof-ignored")
		}
	}
	for i := range frames {
		for _, e := range frames[i].Entries {
			switch {
			case e.Kind != journal.EntryDirect:
			case frames[i].Seq < durable:
				proven = append(proven, e)
			default:
				unproven = append(unproven, e)
			}
		}
	}
	return proven, unproven
}

// mayHoldEntry reports whether a segment may hold bytes of one of the direct entries below byte end.
func mayHoldEntry(segment event.File, end int64, entries []journal.Entry) bool {
	return slices.ContainsFunc(entries, func(e journal.Entry) bool {
		return e.TP == segment.TP() && e.Base >= segment.Base && e.Pos < end
	})
}

func (n *node) journalChunks(m event.Machine) (chunks []journal.ChunkImage) {
	for _, f := range chunkFiles(n.disk, m) {
		data, _ := n.disk.Image(f)
		chunks = append(chunks, journal.ChunkImage{Number: f.Base, Data: data})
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
	return slices.ContainsFunc(entries, func(e journal.Entry) bool {
		return e.TP == tp && off-event.BlockSize < e.Pos && e.Pos < off+event.BlockSize &&
			e.Pos+record.HeaderSize <= int64(len(segment)) && record.Batch(segment[e.Pos:]).BaseOffset() == e.Base
	})
}
