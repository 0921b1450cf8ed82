package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// This file truncates or deletes files while the broker is down, as fsck might. That is hard to detect in the
// journal: only its frames mark where it ends, so a journal without its last frames looks complete. Segment lengths
// are recorded in the checkpoint and the journal.

// truncateFile truncates or deletes a journal chunk or a segment.
func (n *node) truncateFile(f *fault.Fault) (applied bool) {
	find, addDamage := n.pickChunkTruncation, n.addTruncationDamage
	if f.Where == fault.InSegment {
		find, addDamage = n.pickSegmentTruncation, func(h *damage, file event.File, size int64) {
			n.addBlockDamage(h, blockRef{file, size &^ (event.BlockSize - 1)})
			h.segments = []event.File{file}
		}
	}
	file, size, ok := find(f)
	if !ok {
		return false
	}
	destroyed := &damage{}
	addDamage(destroyed, file, size)
	switch {
	case f.Do == fault.DoDeleteFile && n.disk.LoseFile(file):
		n.cl.Hit("world/file-lost")
	case f.Do == fault.DoTruncate && n.disk.Shorten(file, size):
		n.cl.Hit("world/file-cut")
	default:
		return false
	}
	n.waiveDamage(destroyed)
	return true
}

// pickSegmentTruncation picks a segment and its new size. It never removes a direct write that is not yet proven
// durable, since that would be indistinguishable from a torn write.
func (n *node) pickSegmentTruncation(f *fault.Fault) (event.File, int64, bool) {
	at, ok := n.pickFileBlock(f, event.FileSegment, 0)
	if !ok || at.file.Kind != event.FileSegment { // pickChunkTruncation covers retained chunks
		return event.File{}, 0, false
	}
	size := at.off + f.BytesLeft%event.BlockSize
	if f.Do == fault.DoDeleteFile {
		at.off, size = 0, 0
	}
	if end, _ := n.disk.Size(at.file); n.hasUnprovenWrite(at, end) {
		return event.File{}, 0, false
	}
	return at.file, size, true
}

// pickChunkTruncation picks a journal chunk, usually the one with the newest frame, and its new size.
func (n *node) pickChunkTruncation(f *fault.Fault) (event.File, int64, bool) {
	m, size := n.targetStore(f), f.BytesLeft
	if f.Do == fault.DoDeleteFile {
		size = 0
	}
	if newest, _, _, ok := n.disk.DurableWrite(event.FileChunk, m, 0); ok && rand.Mix2(f.Seed, 9)%4 > 0 {
		return newest, size, true
	}
	chunks := chunkFiles(n.disk, m)
	if len(chunks) == 0 {
		return event.File{}, 0, false
	}
	return chunks[rand.Mix2(f.Seed, 10)%uint64(len(chunks))], size, true
}

// chunkFiles returns the journal files of store m.
func chunkFiles(d *disk.Disk, m event.Machine) (files []event.File) {
	for _, info := range d.Files() {
		if info.File.Kind == event.FileChunk && info.File.Store == m {
			files = append(files, info.File)
		}
	}
	return files
}

// addTruncationDamage adds to h the data in a journal chunk from byte size onward. The broker may also halt, because
// it cannot know which frames were there.
func (n *node) addTruncationDamage(h *damage, file event.File, size int64) {
	if file.Store == event.MetadataManager {
		h.unbounded, h.quorum = true, true
		return
	}
	h.mayHalt = true
	data, _ := n.disk.Image(file)
	x := Examine(n.disk, file.Store)
	// The next recovery copies the chunks of the ring to segments, but leaves retained chunks as they are.
	h.lasting = n.retainsChunks() && (x.Refusal != nil || !x.Ring.Contains(file.Base))
	super := x.Hard.Super
	frames := journal.Scan(super.Secret, []journal.ChunkImage{{Number: file.Base, Data: data}})
	for i := range frames {
		f := &frames[i]
		if f.Incarnation != super.Incarnation && x.Ring.Contains(file.Base) || f.Offset+int64(f.Size()) <= size {
			continue
		}
		for _, e := range f.Entries {
			if e.Kind.HasPayload() {
				h.add(e.TP, n.firstAffected(file, &e))
			}
		}
	}
}
