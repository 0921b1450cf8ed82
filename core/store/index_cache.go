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

	whole, windows indexList
}

// A window takes 1/windowsPerCache of the cache, but has at least minWindowEntries.
const (
	windowsPerCache  = 512
	minWindowEntries = 3
)

// indexList is a list of cached indexes in order of use.
type indexList struct {
	oldest, newest *cachedIndex
	bytes          int64
}

// cachedIndex is the state of one segment in the indexCache.
type cachedIndex struct {
	list         *indexList // nil if the segment is in neither list
	older, newer *cachedIndex
	p            *Partition
	f            *segmentFile
	bytes        int64
	wasRead      bool
	readPos      int64 // start of the last read of the segment file
}

// push moves x to the end of l, with the given size.
func (l *indexList) push(x *cachedIndex, bytes int64) {
	x.unlink()
	x.list, x.older, x.bytes = l, l.newest, bytes
	if l.newest == nil {
		l.oldest = x
	} else {
		l.newest.newer = x
	}
	l.newest = x
	l.bytes += bytes
}

// unlink removes x from its list, if any.
func (x *cachedIndex) unlink() {
	l := x.list
	if l == nil {
		return
	}
	if x.older == nil {
		l.oldest = x.newer
	} else {
		x.older.newer = x.newer
	}
	if x.newer == nil {
		l.newest = x.older
	} else {
		x.newer.older = x.older
	}
	l.bytes -= x.bytes
	x.list, x.older, x.newer = nil, nil, nil
}

// noteRead records a read of the segment file at byte pos.
func (x *cachedIndex) noteRead(pos int64) {
	x.wasRead, x.readPos = true, pos
	if x.list != nil {
		x.list.push(x, x.bytes)
	}
}

// isIndexPinned reports whether a read, a save or a repair depends on the index entries of f.
func (p *Partition) isIndexPinned(f *segmentFile) bool {
	g := p.segment(f)
	return f.readers > 0 || len(f.parked) > 0 || f.indexing || f.savingIndex || f.Unresolved() || f.wantsIndex() ||
		slices.ContainsFunc(p.damage, func(d Damage) bool { return d.From < g.End && g.Base < d.To })
}

// victim returns the least recently used index that is not pinned, or nil.
func (l *indexList) victim() *cachedIndex {
	x := l.oldest
	for x != nil && x.p.isIndexPinned(x.f) {
		x = x.newer
	}
	return x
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
	x.p, x.f = p, f
	ic.whole.push(x, int64(len(p.segment(f).Index.Entries))*indexEntrySize)
}

// evict enforces the limit. It runs between events, so an index stays loaded while its waiters are called.
func (ic *indexCache) evict(out *event.Buf) {
	for ic.exceedsLimit() {
		var x *cachedIndex
		if ic.windows.bytes > ic.cfg.IndexBytes/2 {
			x = ic.windows.victim()
		}
		if x == nil {
			x = ic.whole.victim()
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
		ic.windows.push(x, int64(kept)*indexEntrySize)
	}
}

func (ic *indexCache) exceedsLimit() bool { return ic.whole.bytes+ic.windows.bytes > ic.cfg.IndexBytes }
