package disk

import (
	"path"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// entry is a directory entry. Children keep their names when their directory is renamed. A child whose new path is
// not a valid event.File is only counted in listings. Segments follow their partition directory to another store; see
// fileIn.
type entry struct {
	name string
	file event.File
	ino  *inode
}

// fileIn returns the identity of the entry when its parent directory is f.
func (e *entry) fileIn(f event.File) event.File {
	if f.Kind != event.DirPartition {
		return e.file
	}
	file := e.file
	file.Store, file.Topic, file.Partition = f.Store, f.Topic, f.Partition
	return file
}

// entryOp is an atomic change to a directory. It removes a name, adds an entry or, for a rename, does both.
type entryOp struct {
	at       uint64
	removed  string
	added    entry
	crossDir bool // half of a cross-directory rename; the other half has the same at
}

func (o *entryOp) apply(list []entry) []entry {
	if o.removed != "" {
		if i, ok := find(list, o.removed); ok {
			list = append(list[:i], list[i+1:]...)
		}
	}
	if o.added.ino == nil {
		return list
	}
	i, ok := find(list, o.added.name)
	if !ok {
		list = append(list, entry{})
		copy(list[i+1:], list[i:])
	}
	list[i] = o.added
	return list
}

// find returns the position of name in a sorted list, and whether it is present.
func find(list []entry, name string) (int, bool) {
	i := sort.Search(len(list), func(i int) bool { return list[i].name >= name })
	return i, i < len(list) && list[i].name == name
}

// change applies o to the volatile entries of ino and records it as unsynced.
func (ino *inode) change(o entryOp) {
	ino.entries = o.apply(ino.entries)
	ino.changes = append(ino.changes, o)
}

// syncEntries makes entry changes up to sequence number at durable. It returns the sequence number of the last
// cross-directory rename among them, or 0.
func (ino *inode) syncEntries(at uint64) (crossed uint64) {
	if len(ino.changes) == 0 {
		return 0
	}
	n := 0
	for n < len(ino.changes) && ino.changes[n].at <= at {
		ino.durable = ino.changes[n].apply(ino.durable)
		if ino.changes[n].crossDir {
			crossed = ino.changes[n].at
		}
		n++
	}
	ino.changes = append(ino.changes[:0], ino.changes[n:]...)
	return crossed
}

// syncTree makes ino and its descendants durable up to sequence number at. This includes files removed since then,
// because a power loss may undo the removal.
func (ino *inode) syncTree(at uint64) {
	ino.sync(at)
	if !ino.dir {
		return
	}
	ino.syncEntries(at)
	for i := range ino.durable {
		ino.durable[i].ino.syncTree(at)
	}
	for _, c := range ino.changes {
		if c.added.ino != nil {
			c.added.ino.syncTree(at)
		}
	}
}

// create creates f and any missing parents. Existing files are left unchanged.
func (d *Disk) create(f event.File) event.Status {
	if d.index[f] != nil {
		return event.StatusOK
	}
	parent := f.Dir()
	if s := d.create(parent); s != event.StatusOK {
		return s
	}
	if !d.hasSpace(1) {
		return event.StatusNoSpace // for a block of the directory, or an inode
	}
	dir := d.index[parent]
	if !dir.dir {
		return event.StatusIOError
	}
	fullPath := f.Path()
	ino := newInode(fullPath, f.IsDir())
	d.seq++
	dir.change(entryOp{at: d.seq, added: entry{name: path.Base(fullPath), file: f, ino: ino}})
	d.index[f] = ino
	clear(d.lookups[:])
	return event.StatusOK
}

func (d *Disk) rename(from, to event.File) event.Status {
	ino := d.index[from]
	if ino == nil {
		return event.StatusNotFound
	}
	if from.Dir() != to.Dir() && (from.Kind != event.DirPartition || to.Kind != event.DirPartition) {
		invariant.Violated("V-2: cannot rename %s to %s: only partition directories may change parent",
			from.Path(), to.Path())
	}
	if from == to {
		return event.StatusOK
	}
	dir, other := d.index[from.Dir()], d.index[to.Dir()]
	d.seq++
	switch added := (entry{name: baseName(to), file: to, ino: ino}); {
	case dir == other:
		dir.change(entryOp{at: d.seq, removed: baseName(from), added: added})
	case other == nil:
		return event.StatusNotFound
	case d.index[to] != nil:
		return event.StatusIOError
	default:
		d.hasCrossDirRename = true
		dir.change(entryOp{at: d.seq, removed: baseName(from), crossDir: true})
		other.change(entryOp{at: d.seq, added: added, crossDir: true})
	}
	d.reindex()
	return event.StatusOK
}

// remove removes f recursively.
func (d *Disk) remove(f event.File) {
	ino := d.index[f]
	if ino == nil || ino == d.root {
		return
	}
	d.removeChildren(ino, func() bool { return true })
	d.seq++
	d.index[f.Dir()].change(entryOp{at: d.seq, removed: baseName(f)})
	if ino.dir {
		d.reindex()
		return
	}
	delete(d.index, f)
	clear(d.lookups[:])
	d.used -= blocks(ino.size())
}

// removeChildren removes entries of dir while more returns true. The order is random, because a real disk loop uses
// the file system's unspecified listing order.
func (d *Disk) removeChildren(dir *inode, more func() bool) {
	for len(dir.entries) > 0 && more() {
		e := dir.entries[key(dir.id).draw(14, d.seq)%uint64(len(dir.entries))]
		d.removeChildren(e.ino, more)
		if len(e.ino.entries) > 0 {
			return
		}
		d.seq++
		dir.change(entryOp{at: d.seq, removed: e.name})
	}
}

func (d *Disk) list(f event.File) ([]event.FileInfo, event.Status) {
	ino := d.index[f]
	switch {
	case ino == nil:
		return nil, event.StatusNotFound
	case !ino.dir:
		return nil, event.StatusIOError
	}
	out := make([]event.FileInfo, 0, len(ino.entries))
	foreign := int64(0)
	for _, e := range ino.entries {
		file := e.fileIn(f)
		if file.Dir() != f {
			foreign++
			continue
		}
		out = append(out, event.FileInfo{File: file, Size: e.ino.size()})
	}
	if foreign > 0 {
		out = append(out, event.FileInfo{Size: foreign})
	}
	return out, event.StatusOK
}

// reindex rebuilds the file index and recomputes the used space.
func (d *Disk) reindex() {
	d.index = make(map[event.File]*inode, len(d.index))
	d.index[event.File{}] = d.root
	clear(d.lookups[:])
	d.used = 0
	d.walk(event.File{}, d.root, true)
}

// walk indexes the descendants of dir. named is true if dir itself is indexed as f.
func (d *Disk) walk(f event.File, dir *inode, named bool) {
	for _, e := range dir.entries {
		file := e.fileIn(f)
		ok := named && file.Dir() == f
		if ok {
			d.index[file] = e.ino
		}
		d.used += blocks(e.ino.size())
		if e.ino.dir {
			d.walk(file, e.ino, ok)
		}
	}
}

// baseName returns the last element of f's path.
func baseName(f event.File) string { return path.Base(f.Path()) }
