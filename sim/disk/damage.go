package disk

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// badBlock is an unreadable block. left is the number of reads that will still fail; if it is negative, reads fail
// until the block is overwritten.
type badBlock struct {
	ino   *inode
	block int64
	left  int
}

// FailReads makes the next times reads of the block of f at off fail with StatusIOError. If times is negative, reads
// fail until the block is overwritten. It reports whether f exists.
func (d *Disk) FailReads(f event.File, off int64, times int) bool {
	ino := d.index[f]
	if ino == nil || ino.dir {
		return false
	}
	d.latent = append(d.latent, badBlock{ino: ino, block: off / event.BlockSize, left: times})
	return true
}

// Unreadable reports whether a read of the block of f at off would fail.
func (d *Disk) Unreadable(f event.File, off int64) bool {
	ino := d.index[f]
	return slices.ContainsFunc(d.latent, func(b badBlock) bool {
		return b.ino == ino && b.block == off/event.BlockSize
	})
}

// PermanentlyUnreadable reports whether reads of the block of f at off fail until it is overwritten.
func (d *Disk) PermanentlyUnreadable(f event.File, off int64) bool {
	return slices.ContainsFunc(d.latent, func(b badBlock) bool {
		return b.left < 0 && b.block == off/event.BlockSize && b.ino == d.index[f]
	})
}

// ClearReadErrors makes all blocks readable again.
func (d *Disk) ClearReadErrors() { d.latent = d.latent[:0] }

// consumeReadError reports whether a read of n bytes at off fails, and counts one failure against each bad block in
// the range.
func (d *Disk) consumeReadError(ino *inode, off, n int64) bool {
	bad := false
	kept := d.latent[:0]
	for _, b := range d.latent {
		if b.ino == ino && b.block >= off/event.BlockSize && b.block < (off+n)/event.BlockSize && b.left != 0 {
			bad = true
			b.left--
		}
		if b.left != 0 {
			kept = append(kept, b)
		}
	}
	d.latent = kept
	return bad
}

// clearBadBlocks makes an overwritten range readable again.
func (d *Disk) clearBadBlocks(ino *inode, off, n int64) {
	kept := d.latent[:0]
	for _, b := range d.latent {
		if b.ino != ino || b.block < off/event.BlockSize || b.block >= (off+n)/event.BlockSize {
			kept = append(kept, b)
		}
	}
	d.latent = kept
}

// FlipBit flips one bit of the byte of f at off. The damage survives crashes and lasts until the block is
// overwritten. It reports whether the byte exists.
func (d *Disk) FlipBit(f event.File, off int64, bit uint8) bool {
	return d.corruptBlock(f, off, func(b *block, p *page) *page {
		q := new(page)
		if p != nil {
			*q = *p
		}
		q[off%event.BlockSize] ^= 1 << (bit % 8)
		return q
	})
}

// Zero zeroes the block of f at off. Persistence and result are as for FlipBit.
func (d *Disk) Zero(f event.File, off int64) bool {
	return d.corruptBlock(f, off, func(*block, *page) *page { return nil })
}

// RevertBlock simulates a lost write by restoring the previous durable contents of the block of f at off. Persistence
// and result are as for FlipBit.
func (d *Disk) RevertBlock(f event.File, off int64) bool {
	return d.corruptBlock(f, off, func(b *block, _ *page) *page { return b.previous })
}

// Misdirect simulates a misdirected write: the block of g at goff gets the contents of the block of f at off, which
// reverts to its previous contents.
func (d *Disk) Misdirect(f event.File, off int64, g event.File, goff int64) bool {
	ino := d.index[f]
	if ino == nil || ino.dir {
		return false
	}
	p := ino.at(off)
	return d.corruptBlock(g, goff, func(*block, *page) *page { return p }) && d.RevertBlock(f, off)
}

// Shorten durably truncates f to size bytes. It reports whether f was longer.
func (d *Disk) Shorten(f event.File, size int64) bool {
	ino := d.index[f]
	if ino == nil || ino.dir || size >= ino.size() {
		return false
	}
	for off := size &^ (event.BlockSize - 1); off < ino.size(); off += event.BlockSize {
		d.corruptBlock(f, off, func(_ *block, p *page) *page {
			if p == nil || off >= size {
				return nil
			}
			q := new(page)
			copy(q[:size-off], p[:])
			return q
		})
	}
	for i := range ino.sizes {
		ino.sizes[i].size = min(ino.sizes[i].size, size)
	}
	d.reindex()
	return true
}

// LoseFile durably removes f and reports whether it existed. It does not support files that get renamed.
// f may also be the directory of a whole store.
func (d *Disk) LoseFile(f event.File) bool {
	if ino := d.index[f]; ino == nil || ino.dir && f.Kind != event.DirStore {
		return false
	}
	dir, name := d.index[f.Dir()], baseName(f)
	named := func(e entry) bool { return e.name == name }
	dir.entries, dir.durable = slices.DeleteFunc(dir.entries, named), slices.DeleteFunc(dir.durable, named)
	dir.changes = slices.DeleteFunc(dir.changes, func(c entryOp) bool { return c.removed == name || named(c.added) })
	d.reindex()
	return true
}

// BlockDigest hashes the visible contents of the block of f at off, so that a caller can detect whether injected
// damage changed anything.
func (d *Disk) BlockDigest(f event.File, off int64) uint64 {
	if ino := d.index[f]; ino != nil {
		if p := ino.at(off); p != nil {
			return rand.Label(string(p[:]))
		}
	}
	return rand.Label(string(make([]byte, event.BlockSize)))
}

// corruptBlock applies change to every version of the block of f at off. It reports whether off is within f.
func (d *Disk) corruptBlock(f event.File, off int64, change func(*block, *page) *page) bool {
	ino := d.index[f]
	if ino == nil || ino.dir || off < 0 || off >= ino.size() {
		return false
	}
	i := int(off / event.BlockSize)
	for len(ino.content) <= i {
		ino.content = append(ino.content, block{})
	}
	b := &ino.content[i]
	floor := change(b, b.durable)
	for v := range b.versions {
		b.versions[v].data = change(b, b.versions[v].data)
	}
	b.durable = floor
	return true
}

// FailSync completes the sync io with an I/O error. keep selects how much of the covered data reached the disk. The
// rest is dropped: reads no longer see it, and later syncs succeed without it. After a failed SyncFs, the next
// SyncFile of each affected file also fails, once.
//
// Directory entries and sizes stay pending until a sync succeeds, because a real file system shuts down when it loses
// metadata.
func (d *Disk) FailSync(io event.IOID, seed uint64, keep Keep, ev *event.Event) bool {
	o := d.take(io)
	if o == nil {
		return false
	}
	*ev = event.Event{Kind: event.KindIODone, To: io.Machine(), IO: io, Status: event.StatusIOError}
	k := key(seed)
	switch o.Op {
	case event.OpSyncFile:
		if ino := d.index[o.File]; ino != nil {
			ino.dropUnsynced(o.at, k, keep)
		}
	case event.OpSyncFs:
		d.dropUnsyncedTree(d.root, o.at, k, keep)
	}
	d.recycle(o)
	return true
}

func (d *Disk) dropUnsyncedTree(ino *inode, at uint64, k key, keep Keep) {
	if ino.dropUnsynced(at, k, keep) {
		if d.syncErrPending == nil {
			d.syncErrPending = map[*inode]bool{}
		}
		d.syncErrPending[ino] = true
	}
	for _, e := range ino.entries {
		d.dropUnsyncedTree(e.ino, at, k, keep)
	}
}

// dropUnsynced discards block versions up to sequence number at, except for what keep preserves. It reports whether
// there were any.
func (ino *inode) dropUnsynced(at uint64, k key, keep Keep) (any bool) {
	k = k.with(ino.id)
	kept := ino.dirty[:0]
	for _, i := range ino.dirty {
		b := &ino.content[i]
		n := 0
		for n < len(b.versions) && b.versions[n].at <= at {
			n++
		}
		any = any || n > 0
		old := block{durable: b.durable, versions: b.versions[:n]}
		b.durable = old.pageAfterCrash(k.with(uint64(i)), keep)
		b.versions = append(b.versions[:0], b.versions[n:]...)
		if len(b.versions) > 0 {
			kept = append(kept, i)
		}
	}
	ino.dirty = kept
	return any
}
