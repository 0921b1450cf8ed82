package disk

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Files lists the files and directories of the volatile image whose paths are valid event.Files, parents first, in
// name order.
func (d *Disk) Files() []event.FileInfo {
	return d.root.appendFiles(make([]event.FileInfo, 0, len(d.index)), event.File{})
}

// appendFiles appends the descendants of the directory ino, which is named f.
func (ino *inode) appendFiles(out []event.FileInfo, f event.File) []event.FileInfo {
	for i := range ino.entries {
		e := &ino.entries[i]
		file := e.fileIn(f)
		if file.Dir() != f {
			continue
		}
		out = append(out, event.FileInfo{File: file, Size: e.ino.size()})
		if e.ino.dir {
			out = e.ino.appendFiles(out, file)
		}
	}
	return out
}

// List returns the entries of the directory f that Files includes, in name order.
func (d *Disk) List(f event.File) []event.FileInfo {
	files, _ := d.list(f) // a missing directory has no entries
	return slices.DeleteFunc(files, func(info event.FileInfo) bool { return info.File.Kind == event.FileNone })
}

// Walk visits all files and directories of the volatile image, including those that Files omits, parents first, in
// name order. path is relative to the data directory; image is nil for a directory.
func (d *Disk) Walk(visit func(path string, dir bool, image []byte)) {
	var walk func(at string, dir *inode)
	walk = func(at string, dir *inode) {
		for _, e := range dir.entries {
			if e.ino.dir {
				visit(at+e.name, true, nil)
				walk(at+e.name+"/", e.ino)
			} else {
				visit(at+e.name, false, e.ino.image())
			}
		}
	}
	walk("", d.root)
}

// Size returns the volatile size of f in bytes, and whether f exists.
func (d *Disk) Size(f event.File) (int64, bool) {
	ino := d.index[f]
	if ino == nil {
		return 0, false
	}
	return ino.size(), true
}

// DurableWrite returns the range of a recent durable write to a file of the given kind and store. Rank 0 is the
// newest. Writes that begin with a block of zeros erase old data, and do not count. ok is false if too few writes are
// recorded.
func (d *Disk) DurableWrite(kind event.FileKind, store event.Machine, rank int) (f event.File, off, n int64, ok bool) {
	for i := range d.recent {
		w := &d.recent[(d.newest+len(d.recent)-i)%len(d.recent)]
		erases := len(w.data) >= event.BlockSize && page(w.data) == page{}
		if w.n == 0 || w.file.Kind != kind || w.file.Store != store || erases {
			continue
		}
		if rank == 0 {
			return w.file, w.off, w.n, true
		}
		rank--
	}
	return event.File{}, 0, 0, false
}

// Recent visits the recent durable writes, newest first, until visit returns false. For segments, it includes those
// that a crash interrupted, because recovery may find them intact.
func (d *Disk) Recent(visit func(f event.File, off, n int64) bool) {
	for i := range d.recent {
		w := &d.recent[(d.newest+len(d.recent)-i)%len(d.recent)]
		if w.n == 0 || !visit(w.file, w.off, w.n) {
			return
		}
	}
}

// Written reports whether the block of f at off holds anything but zeros.
func (d *Disk) Written(f event.File, off int64) bool {
	ino := d.index[f]
	if ino == nil {
		return false
	}
	p := ino.at(off)
	return p != nil && *p != page{}
}

// Image returns a copy of the visible contents of f, and whether f exists.
func (d *Disk) Image(f event.File) ([]byte, bool) {
	ino := d.index[f]
	if ino == nil {
		return nil, false
	}
	return ino.image(), true
}

// View returns the visible contents of f, or nil if it does not exist. The caller must not modify them.
func (d *Disk) View(f event.File) []byte {
	ino := d.index[f]
	if ino == nil {
		return nil
	}
	return d.copies.read(ino, 0, ino.size())
}

// DurableBlock returns the block of f at off as it would be after a power loss with KeepNone, and whether f would
// exist. The result is nil for a hole or beyond the end of the file. The caller must not modify it.
func (d *Disk) DurableBlock(f event.File, off int64) ([]byte, bool) {
	ino := d.durableInode(f)
	if ino == nil {
		return nil, false
	}
	i, n := int(off/event.BlockSize), min(ino.sizes[0].size-off, event.BlockSize)
	if n <= 0 || i >= len(ino.content) || ino.content[i].durable == nil {
		return nil, true
	}
	return ino.content[i].durable[:n], true
}

// image returns a copy of the volatile contents.
func (ino *inode) image() []byte {
	out := make([]byte, ino.size())
	for i := range ino.content {
		if p := ino.content[i].page(); p != nil && i*event.BlockSize < len(out) {
			copy(out[i*event.BlockSize:], p[:])
		}
	}
	return out
}

// DurableImage returns the contents that f would have after a power loss with KeepNone, and whether f would exist.
func (d *Disk) DurableImage(f event.File) ([]byte, bool) {
	ino := d.durableInode(f)
	if ino == nil {
		return nil, false
	}
	return ino.durableImage(nil), true
}

// IsDurable reports whether the n visible bytes of f at off survive any power loss.
func (d *Disk) IsDurable(f event.File, off, n int64) bool {
	ino := d.durableInode(f)
	if ino == nil || ino != d.index[f] || d.hasUnsyncedEntry(f) {
		return false
	}
	for _, s := range ino.sizes {
		if s.size < off+n {
			return false
		}
	}
	for i := off / event.BlockSize; i <= (off+n-1)/event.BlockSize && i < int64(len(ino.content)); i++ {
		if len(ino.content[i].versions) > 0 {
			return false
		}
	}
	return true
}

// durableImage returns the durable contents, reusing into if it is large enough.
func (ino *inode) durableImage(into []byte) []byte {
	size := int(ino.sizes[0].size)
	out := slices.Grow(into[:0], size)[:size]
	for i := 0; i*event.BlockSize < size; i++ {
		p := &zeroPage
		if i < len(ino.content) && ino.content[i].durable != nil {
			p = ino.content[i].durable
		}
		copy(out[i*event.BlockSize:], p[:])
	}
	return out
}

// durableInode finds f in the durable image.
func (d *Disk) durableInode(f event.File) *inode {
	if f.Kind == event.FileNone {
		return d.root
	}
	parent := f.Dir()
	dir := d.durableInode(parent)
	if dir == nil {
		return nil
	}
	for i := range dir.durable {
		if e := &dir.durable[i]; e.file.Kind == f.Kind && e.file.Base == f.Base && e.fileIn(parent) == f {
			return e.ino
		}
	}
	return nil
}

// hasUnsyncedEntry reports whether an unsynced change affects the entry of f or of an ancestor.
func (d *Disk) hasUnsyncedEntry(f event.File) bool {
	for ; f.Kind != event.FileNone; f = f.Dir() {
		changes := d.index[f.Dir()].changes
		if len(changes) == 0 {
			continue
		}
		name := baseName(f)
		for _, c := range changes {
			if c.removed == name || c.added.ino != nil && c.added.name == name {
				return true
			}
		}
	}
	return false
}

// Clone returns an independent copy of d without the in-flight operations. The two share immutable pages.
func (d *Disk) Clone() *Disk {
	clones := map[*inode]*inode{}
	c := &Disk{
		root: d.root.clone(clones), seq: d.seq, limit: d.limit, hasCrossDirRename: d.hasCrossDirRename,
		copies: d.copies,
	}
	for _, b := range d.latent {
		if ino := clones[b.ino]; ino != nil {
			c.latent = append(c.latent, badBlock{ino: ino, block: b.block, left: b.left})
		}
	}
	c.reindex()
	return c
}

// CloneStore returns an unlimited disk with a copy of one store's directory and of its operations in flight, but no
// read errors. The copy keeps new contents in arena, which may be nil. The caller must end those operations with Kill
// or LosePower.
func (d *Disk) CloneStore(store event.Machine, arena *Arena) *Disk {
	root, clones := *d.root, map[*inode]*inode{}
	foreign := func(e entry) bool { return e.ino != nil && e.file.Store != store }
	root.entries = slices.DeleteFunc(slices.Clone(root.entries), foreign)
	root.durable = slices.DeleteFunc(slices.Clone(root.durable), foreign)
	root.changes = slices.DeleteFunc(slices.Clone(root.changes), func(o entryOp) bool { return foreign(o.added) })
	c := &Disk{
		root: root.clone(clones), seq: d.seq, hasCrossDirRename: d.hasCrossDirRename, copies: &copies{arena: arena},
	}
	c.reindex()
	for _, o := range d.pending {
		if o.File.Store == store && o.Op != event.OpReadFile { // A read would fill the original's buffer.
			c.pending = append(c.pending, &op{Effect: o.Effect, at: o.at, ino: clones[o.ino], snapshot: o.snapshot})
		}
	}
	return c
}

func (ino *inode) clone(clones map[*inode]*inode) *inode {
	if ino == nil {
		return nil
	}
	if c := clones[ino]; c != nil {
		return c
	}
	c := &inode{
		id: ino.id, dir: ino.dir,
		sizes:   append([]sizeVersion(nil), ino.sizes...),
		content: append([]block(nil), ino.content...),
		dirty:   append([]int(nil), ino.dirty...),
		entries: append([]entry(nil), ino.entries...),
		durable: append([]entry(nil), ino.durable...),
		changes: append([]entryOp(nil), ino.changes...),
	}
	clones[ino] = c
	for _, i := range c.dirty {
		c.content[i].versions = append([]version(nil), c.content[i].versions...)
	}
	for i := range c.content {
		if len(c.content[i].versions) == 0 {
			c.content[i].versions = nil
		}
	}
	for i := range c.entries {
		c.entries[i].ino = c.entries[i].ino.clone(clones)
	}
	for i := range c.durable {
		c.durable[i].ino = c.durable[i].ino.clone(clones)
	}
	for i := range c.changes {
		c.changes[i].added.ino = c.changes[i].added.ino.clone(clones)
	}
	return c
}
