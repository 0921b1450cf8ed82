package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// A file that was cut while nothing ran, as a check of the file system does, or that is gone. Where the log of a ring ends is said by its
// frames only, so a ring without the last of them looks like one that ended there. Segments have their lengths in checkpoint and journal.

// shorten cuts or removes a file of a journal, the one with the newest frame or any, or a segment.
func (n *node) shorten(f *fault.Fault) {
	find, harms := n.chunkVictim, n.harmsEnd
	if f.Where == fault.InSegment {
		find, harms = n.segmentVictim, func(h *Harm, file event.File, size int64) { n.harms(h, spot{file, size}) }
	}
	file, size, ok := find(f)
	if !ok {
		return
	}
	harm := n.w.harm.clone()
	harms(harm, file, size)
	switch {
	case f.Do == fault.DoLose && n.disk.Lose(file):
		n.w.hit("world/file-lost")
	case f.Do == fault.DoShorten && n.disk.Shorten(file, size):
		n.w.hit("world/file-cut")
	default:
		return
	}
	n.w.harm, n.lacks = harm, true
}

// segmentVictim draws a segment, and where it ends from now on. What was written directly, and no frame calls durable yet, is spared: it
// cannot be told from a torn write.
func (n *node) segmentVictim(f *fault.Fault) (event.File, int64, bool) {
	at, ok := n.fileVictim(f, event.FileSegment, 0)
	if !ok {
		return event.File{}, 0, false
	}
	size := at.off + f.Room%event.BlockSize
	if f.Do == fault.DoLose {
		at.off, size = 0, 0
	}
	for end, _ := n.disk.Size(at.file); at.off < end; at.off += event.BlockSize {
		if n.fresh(at) {
			return event.File{}, 0, false
		}
	}
	return at.file, size, true
}

// chunkVictim draws a file of the journal of home or a shard, and where it ends.
func (n *node) chunkVictim(f *fault.Fault) (event.File, int64, bool) {
	m, size := n.machineOf(f), f.Room
	if f.Do == fault.DoLose {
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

// chunkFiles are the files of the journal of m.
func chunkFiles(d *disk.Disk, m event.Machine) (files []event.File) {
	for _, info := range d.Files() {
		if info.File.Kind == event.FileChunk && info.File.Store == m {
			files = append(files, info.File)
		}
	}
	return files
}

// harmsEnd is harms for all of a journal's file from byte size on: the broker may end, for another frame may have lain there, and the
// logs may lack what the frames held that do.
func (n *node) harmsEnd(h *Harm, file event.File, size int64) {
	if file.Store == event.MetadataManager {
		h.whole = true
		return
	}
	h.ends = true
	data, _ := n.disk.Image(file)
	super := store.Examine(smallFiles(n.disk, file.Store)).Hard.Super
	frames := journal.Scan(super.Secret, []journal.ChunkImage{{Number: file.Base, Data: data}})
	for i := range frames {
		f := &frames[i]
		if f.Incarnation != super.Incarnation || f.Offset+int64(f.Size()) <= size {
			continue
		}
		for _, e := range f.Entries {
			if e.Kind.HasPayload() {
				h.add(e.TP, e.Base)
			}
		}
	}
}
