package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// indexCache limits the memory of index entries that can be loaded again to Config.IndexBytes. An evicted index is in
// the same state as after a restart.
//
// The index of a 1 GiB segment has up to 8 MiB, so a few lagging consumers could make every fetch load one. The least
// recently used index is therefore first reduced to a window that starts at its last read. Windows are evicted once
// they fill half of the cache.
//
//	loaded or saved --> whole --> windows --> evicted
type indexCache struct {
	*env

	whole, windows lruList[*cachedIndex]
}

// A window takes 1/windowsPerCache of the cache, but has at least minWindowEntries.
const (
	windowsPerCache  = 512
	minWindowEntries = 3
)

// cachedIndex is the state of one segment in the indexCache.
type cachedIndex struct {
	lruEntry[*cachedIndex]
	p       *Partition
	f       *segmentFile
	wasRead bool
	readPos int64 // start of the last read of the segment file
}

// noteRead records a read of the segment file at byte pos.
func (x *cachedIndex) noteRead(pos int64) {
	x.wasRead, x.readPos = true, pos
	x.touch()
}

// isIndexPinned reports whether a read, a save or a repair depends on the index entries of f.
func (p *Partition) isIndexPinned(f *segmentFile) bool {
	g := p.segment(f)
	return f.readers > 0 || len(f.parked) > 0 || f.indexing || f.savingIndex || f.Unresolved() || f.wantsIndex() ||
		slices.ContainsFunc(p.damage, func(d Damage) bool { return d.From < g.End && g.Base < d.To })
}

// victim returns the least recently used index that is not pinned, or nil.
func victim(l *lruList[*cachedIndex]) *cachedIndex {
	for x := l.oldest; x != nil; x = x.newer {
		if !x.item.p.isIndexPinned(x.item.f) {
			return x.item
		}
	}
	return nil
}

// admit makes the index of f evictable after it was loaded or saved.
func (ic *indexCache) admit(p *Partition, f *segmentFile) {
	if ic.cfg.IndexBytes == 0 || p.deleted || p.file(f.base) != f {
		return
	}
	if mutant.Enabled(mutant.IndexNeverEvicted) {
		return
	}
	x := &f.cachedIndex
	x.item, x.p, x.f = x, p, f
	ic.whole.push(&x.lruEntry, int64(len(p.segment(f).Index.Entries))*indexEntrySize)
}

// evict enforces the limit. It runs between events, so an index stays loaded while its waiters are called.
func (ic *indexCache) evict(out *event.Buf) {
	for ic.exceedsLimit() {
		var x *cachedIndex
		if ic.windows.bytes > ic.cfg.IndexBytes/2 {
			x = victim(&ic.windows)
		}
		if x == nil {
			x = victim(&ic.whole)
		}
		if x == nil {
			return
		}
		ic.shrink(x, out)
	}
}

// shrink reduces a whole index that has been read to a window, and evicts any other.
func (ic *indexCache) shrink(x *cachedIndex, out *event.Buf) {
	f, index, keep := x.f, &x.p.segment(x.f).Index, 0
	if x.wasRead && x.list == &ic.whole && index.From == 0 {
		keep = max(int(ic.cfg.IndexBytes/windowsPerCache/indexEntrySize), minWindowEntries)
	}
	x.unlink()
	saved := f.indexedBytes
	switch {
	case f.sealed && f.unindexed && f.base >= x.p.log.Start():
		saved = f.Written() // it will not be saved until a reader has the segment scanned
	case !f.indexed:
		return // the next save admits it again
	}
	out.Hit("store/index-evicted")
	if kept := index.Evict(saved, x.readPos, keep); kept > 0 {
		out.Hit("store/index-window-kept")
		ic.windows.push(&x.lruEntry, int64(kept)*indexEntrySize)
	}
}

func (ic *indexCache) exceedsLimit() bool { return ic.whole.bytes+ic.windows.bytes > ic.cfg.IndexBytes }
