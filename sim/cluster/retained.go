package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// SegmentImage returns a segment's bytes: those of its file, and those that the checkpoint on d says are in retained
// journal chunks. They end early if a chunk or its index is lost. The caller must not modify them.
func SegmentImage(d *disk.Disk, f event.File) []byte { return segmentImage(d, f, d.View) }

// segmentImage is SegmentImage with the contents of the segment and of the chunks taken from view.
func segmentImage(d *disk.Disk, f event.File, view func(event.File) []byte) []byte {
	data := view(f)
	if !hasRetainedChunks(d, f.Store) {
		return data
	}
	x := Examine(d, f.Store)
	data = slices.Clone(data)
	n, _ := x.Retained(f).Fill(data, 0, readerOf(view)) // n reports the failure
	return data[:n]
}

func hasRetainedChunks(d *disk.Disk, m event.Machine) bool {
	return slices.ContainsFunc(d.List(event.File{Kind: event.DirJournal, Store: m}), func(info event.FileInfo) bool {
		return info.File.Kind == event.FileChunkIndex
	})
}

// retainsChunks reports whether the shards of n may retain journal chunks.
func (n *node) retainsChunks() bool { return n.stores.Retain != store.RetainConfig{} }

// IsRetainedChunk reports whether f is a journal chunk that the checkpoint on d has taken out of the ring.
func IsRetainedChunk(d *disk.Disk, f event.File) bool {
	if f.Kind != event.FileChunk || !hasRetainedChunks(d, f.Store) {
		return false
	}
	x := Examine(d, f.Store)
	return !x.Ring.Contains(f.Base)
}

func readerOf(view func(event.File) []byte) store.ReadFunc {
	return func(f event.File, at, n int64) ([]byte, error) { return clip(view(f), at, n), nil }
}

// clip returns the n bytes of data from position at on, or as many as there are.
func clip(data []byte, at, n int64) []byte {
	return data[min(at, int64(len(data))):min(at+n, int64(len(data)))]
}

// storedAt returns a block that holds the first bytes of a segment's block: that block, or one of a retained chunk.
func (n *node) storedAt(at blockRef) blockRef {
	if at.file.Kind != event.FileSegment || !hasRetainedChunks(n.disk, at.file.Store) {
		return at
	}
	x := Examine(n.disk, at.file.Store)
	pieces, err := x.Retained(at.file).Pieces(at.off, at.off+event.BlockSize, readerOf(n.disk.View))
	if err != nil || len(pieces) == 0 {
		return at
	}
	n.cl.Hit("world/retained-block-picked")
	return blockRef{pieces[0].File, pieces[0].Offset &^ (event.BlockSize - 1)}
}

// pickChunkIndexBlock picks a block in the first copy of a chunk index, so that the second one stays intact.
func (n *node) pickChunkIndexBlock(f *fault.Fault, try uint64) (blockRef, bool) {
	at, ok := n.pickFileBlock(f, event.FileChunkIndex, try)
	size, _ := n.disk.Size(at.file)
	if at.off >= size/2 {
		at.off -= size / 2
	}
	return at, ok && n.disk.Written(at.file, at.off+size/2)
}

// firstAffected returns the first offset that damage to the copy of e in a chunk can make unreadable. In a chunk that
// is or may yet be retained, that is as for damage to its segment. Recovery copies the chunks of the ring instead.
func (n *node) firstAffected(chunk event.File, e *journal.Entry) (first int64) {
	if !n.retainsChunks() {
		return e.Base
	}
	if held, ok := n.cl.Replica(event.NodeID(n.id), e.TP); ok && held.Log != nil {
		return min(e.Base, held.Log.Segments()[held.Log.Find(e.Base)].Base)
	}
	if x := Examine(n.disk, chunk.Store); !n.up && x.Refusal == nil && x.Ring.Contains(chunk.Base) {
		return e.Base
	}
	for _, info := range n.disk.Files() {
		if f := info.File; f.Kind == event.FileSegment && f.TP() == e.TP && f.Base <= e.Base {
			first = max(first, f.Base)
		}
	}
	return first
}
