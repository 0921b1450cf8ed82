package disk

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Keep selects how much non-durable state survives a crash.
type Keep uint8

// Values of Keep. Sweeps use all three, because the extremes find bugs that a random mix hides.
const (
	KeepNone Keep = iota
	KeepSome      // decided independently for each piece
	KeepAll
)

// String returns the name used in plans.
func (k Keep) String() string { return [...]string{"none", "some", "all"}[k%3] }

// Crash describes what survives a kill or a power loss. Each random decision is a hash of Seed and the affected
// location.
type Crash struct {
	Seed     uint64
	InFlight Keep // operations in flight
	Data     Keep // unsynced file contents; power loss only
	Meta     Keep // unsynced directory entries and file sizes; power loss only
	// Shorn simulates shorn writes, where power fails in the middle of a sector: one in four in-flight or unsynced
	// blocks gets a sector of garbage. Power loss only.
	Shorn bool
}

// Kill simulates a process kill. Each in-flight operation takes effect fully, partly or not at all. The volatile
// image is kept but does not become durable.
func (d *Disk) Kill(c Crash) {
	k := key(c.Seed)
	for n, o := range d.pending {
		if o.Op == event.OpWriteFile {
			d.tearWrite(o, k.with(uint64(n)), c.InFlight)
		} else {
			d.resolveInFlight(o, k.with(uint64(n)), c.InFlight)
		}
	}
	d.dropPending()
}

// LosePower simulates a power loss. Each unsynced sector reverts to any version since its last sync, each directory
// keeps a prefix of its unsynced changes, and each file keeps one of its sizes. In-flight writes may persist any
// subset of their sectors, even if earlier writes are lost. The resulting state is durable.
func (d *Disk) LosePower(c Crash) {
	k := key(c.Seed)
	for n, o := range d.pending {
		if o.Op != event.OpWriteFile {
			d.resolveInFlight(o, k.with(uint64(n)), c.InFlight)
		}
	}
	if d.hasCrossDirRename {
		d.hasCrossDirRename = false
		d.crashCrossDirRenames(k, c)
	}
	d.crashTree(d.root, k, c)
	d.reindex()
	for n, o := range d.pending {
		if o.Op == event.OpWriteFile {
			d.tearWrite(o, k.with(uint64(n)), c.InFlight)
			if c.Shorn {
				d.garbleRange(o, k.with(uint64(n)))
			}
		}
	}
	d.reindex() // an in-flight write may have extended a file that is now unlinked
	d.root.syncTree(d.seq)
	d.root.discardPastEOF()
	d.dropPending()
}

// garbleRange applies garbleSector to the existing blocks that the write o covers.
func (d *Disk) garbleRange(o *op, k key) {
	ino := o.ino
	if ino == nil || ino.dir {
		return
	}
	for off := o.Offset; off < min(o.Offset+o.Length, ino.size()); off += event.BlockSize {
		if p := garbleSector(ino.at(off), k.with(uint64(off))); p != nil {
			d.seq++
			ino.put(int(off/event.BlockSize), p, d.seq, false)
		}
	}
}

// garbleSector returns, with probability 1/4, a copy of p with one sector of garbage. Otherwise it returns nil.
func garbleSector(p *page, k key) *page {
	if k.draw(11, 0)%4 != 0 {
		return nil
	}
	q := new(page)
	if p != nil {
		*q = *p
	}
	start := int(k.draw(12, 0)%(event.BlockSize/event.SectorSize)) * event.SectorSize
	for i := range event.SectorSize {
		q[start+i] = byte(k.draw(13, uint64(i)))
	}
	return q
}

// dropPending discards in-flight operations and unreported sync errors.
func (d *Disk) dropPending() {
	d.syncErrPending = nil
	for _, o := range d.pending {
		d.recycle(o)
	}
	d.pending = d.pending[:0]
}

// resolveInFlight decides how much of an in-flight operation other than a write took effect. Syncs are ignored: any
// result of a partial sync is already a possible crash outcome.
func (d *Disk) resolveInFlight(o *op, k key, keep Keep) {
	switch o.Op {
	case event.OpSyncFile, event.OpSyncDir, event.OpSyncFs:
		return
	case event.OpRemoveFile:
		if ino := d.index[o.File]; ino != nil && ino.dir && keep == KeepSome {
			d.removeSomeChildren(ino, k)
			return
		}
	case event.OpAllocateFile:
		if ino := d.index[o.File]; ino != nil && keep == KeepSome && o.Length > ino.size() {
			grow := (o.Length - ino.size()) / event.BlockSize
			o.Length = blocks(ino.size()) + int64(k.draw(10, 0)%uint64(grow+1))*event.BlockSize
			keep = KeepAll
		}
	}
	if keep == KeepAll || keep == KeepSome && k.draw(1, 0)%2 == 0 {
		var ev event.Event
		d.execute(o, &ev)
	}
}

// removeSomeChildren simulates an interrupted recursive removal of dir.
func (d *Disk) removeSomeChildren(dir *inode, k key) {
	left := k.draw(2, 0) % uint64(len(dir.entries)+1)
	d.removeChildren(dir, func() bool {
		if left == 0 {
			return false
		}
		left--
		return true
	})
	d.reindex()
}

// tearWrite applies none, all or a random subset of o's sectors to the volatile image.
func (d *Disk) tearWrite(o *op, k key, keep Keep) {
	ino := o.ino
	n := int64(len(o.Data))
	if ino == nil || ino.dir {
		return
	}
	grow := o.Offset + n - ino.size()
	if grow > 0 && !d.hasSpace(grow) {
		return
	}
	if keep == KeepSome {
		switch k.draw(3, 0) % 4 {
		case 0:
			keep = KeepNone
		case 1:
			keep = KeepAll
		}
	}
	if keep == KeepNone {
		return
	}
	if o.Durable && o.File.Kind == event.FileSegment {
		d.addRecent(span{file: o.File, off: o.Offset, n: n})
	}
	d.seq++
	first := int(o.Offset / event.BlockSize)
	for i := 0; i < len(o.Data)/event.BlockSize; i++ {
		p := new(page)
		if old := ino.at(int64(first+i) * event.BlockSize); old != nil {
			*p = *old
		}
		for s := 0; s < event.BlockSize; s += event.SectorSize {
			if keep == KeepAll || k.draw(uint64(i), uint64(s))%2 == 0 {
				copy(p[s:s+event.SectorSize], o.Data[i*event.BlockSize+s:])
			}
		}
		ino.put(first+i, p, d.seq, false)
	}
	if grow > 0 && (keep == KeepAll || k.draw(4, 0)%2 == 0) {
		d.resize(ino, o.Offset+n)
	}
}

// crashCrossDirRenames decides which unsynced cross-directory renames survive. This cannot be decided per directory:
// a journaling file system persists such renames atomically and in order, together with all earlier changes to any
// directory.
func (d *Disk) crashCrossDirRenames(k key, c Crash) {
	seen := map[uint64]bool{}
	var crossed []uint64
	d.forEachDir(d.root, func(ino *inode) {
		for i := range ino.changes {
			if o := &ino.changes[i]; o.crossDir && !seen[o.at] {
				seen[o.at] = true
				crossed = append(crossed, o.at)
			}
		}
	})
	slices.Sort(crossed)
	n := countKept(c.Meta, k, 17, 0, len(crossed))
	kept := uint64(0)
	if n > 0 {
		kept = crossed[n-1]
	}
	d.forEachDir(d.root, func(ino *inode) {
		ino.syncEntries(kept)
		for i := range ino.changes {
			if ino.changes[i].crossDir {
				ino.changes = ino.changes[:i]
				break
			}
		}
	})
}

// forEachDir visits every directory of the volatile, durable and intermediate states at least once.
func (d *Disk) forEachDir(ino *inode, visit func(*inode)) {
	if !ino.dir {
		return
	}
	visit(ino)
	for _, e := range ino.durable {
		d.forEachDir(e.ino, visit)
	}
	for _, e := range ino.entries {
		d.forEachDir(e.ino, visit)
	}
	for i := range ino.changes {
		if m := ino.changes[i].added.ino; m != nil {
			d.forEachDir(m, visit)
		}
	}
}

// crashTree applies a power loss to ino and its descendants.
func (d *Disk) crashTree(ino *inode, k key, c Crash) {
	k = k.with(ino.id)
	ino.crashContent(k, c)
	if !ino.dir {
		return
	}
	n := countKept(c.Meta, k, 5, 0, len(ino.changes))
	for i := range ino.changes[:n] {
		ino.durable = ino.changes[i].apply(ino.durable)
	}
	ino.changes = ino.changes[:0]
	ino.entries = append(ino.entries[:0], ino.durable...)
	for _, e := range ino.entries {
		d.crashTree(e.ino, k, c)
	}
}

// crashContent picks the surviving page of each block and the surviving size, and makes them durable.
func (ino *inode) crashContent(k key, c Crash) {
	for _, i := range ino.dirty {
		b := &ino.content[i]
		b.durable = b.pageAfterCrash(k.with(uint64(i)), c.Data)
		if c.Shorn {
			if p := garbleSector(b.durable, k.with(uint64(i))); p != nil {
				b.durable = p
			}
		}
		b.versions = b.versions[:0]
	}
	ino.dirty = ino.dirty[:0]
	ino.sizes = append(ino.sizes[:0], sizeVersion{size: ino.sizeAfterCrash(k, c)})
}

// sizeAfterCrash picks a size that the file had since its last sync, or a block boundary within an extension: a
// single write or allocation may reach the medium in pieces.
func (ino *inode) sizeAfterCrash(k key, c Crash) int64 {
	n := countKept(c.Meta, k, 6, 0, len(ino.sizes)-1)
	size := ino.sizes[n].size
	if c.Meta != KeepSome || n == 0 || k.draw(15, 0)%2 == 0 {
		return size
	}
	least := blocks(ino.sizes[n-1].size)
	if least >= size {
		return size
	}
	return least + int64(k.draw(16, 0)%uint64(blocks(size-least)/event.BlockSize))*event.BlockSize
}

// discardPastEOF drops the bytes beyond the end of each file. It must run after in-flight writes are applied, because
// a write that extends the file again exposes the durable data below it rather than zeros.
func (ino *inode) discardPastEOF() {
	for _, e := range ino.entries {
		e.ino.discardPastEOF()
	}
	size := ino.size()
	ino.content = ino.content[:min(len(ino.content), int(blocks(size)/event.BlockSize))]
	if tail := int(size % event.BlockSize); tail != 0 {
		if i := int(size / event.BlockSize); i < len(ino.content) && ino.content[i].durable != nil {
			p := new(page)
			copy(p[:tail], ino.content[i].durable[:tail])
			ino.content[i].durable = p
		}
	}
}

// pageAfterCrash picks the surviving contents of b. With KeepSome, half of the time all sectors come from one
// version; otherwise each sector is picked independently.
func (b *block) pageAfterCrash(k key, keep Keep) *page {
	whole := countKept(keep, k, 7, 0, len(b.versions))
	if keep != KeepSome || k.draw(8, 0)%2 == 0 {
		return b.version(whole)
	}
	p := new(page)
	for s := 0; s < event.BlockSize; s += event.SectorSize {
		if from := b.version(countKept(keep, k, 9, uint64(s), len(b.versions))); from != nil {
			copy(p[s:s+event.SectorSize], from[s:])
		}
	}
	return p
}

// version returns the page after the n-th unsynced change. Version 0 is the durable page.
func (b *block) version(n int) *page {
	if n == 0 {
		return b.durable
	}
	return b.versions[n-1].data
}

// countKept picks how many of n changes survive.
func countKept(keep Keep, k key, a, b uint64, n int) int {
	switch keep {
	case KeepNone:
		return 0
	case KeepAll:
		return n
	}
	return int(k.draw(a, b) % uint64(n+1))
}

// MarshalText encodes k for a plan.
func (k Keep) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText is the inverse of MarshalText.
func (k *Keep) UnmarshalText(text []byte) error {
	for c := KeepNone; c <= KeepAll; c++ {
		if string(text) == c.String() {
			*k = c
			return nil
		}
	}
	return fmt.Errorf("keep %q: want none, some or all", text)
}
