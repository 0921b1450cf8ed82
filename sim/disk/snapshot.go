package disk

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// Snapshot is a copy of the visible state of a file or directory tree.
type Snapshot struct{ ino *inode }

// Copy returns a snapshot of f, or nil if f does not exist.
func (d *Disk) Copy(f event.File) *Snapshot {
	ino := d.index[f]
	if ino == nil {
		return nil
	}
	c := ino.clone(map[*inode]*inode{})
	c.syncTree(d.seq)
	c.commitEntries()
	return &Snapshot{c}
}

// commitEntries recursively makes the visible directory entries durable.
func (ino *inode) commitEntries() {
	ino.durable = append(ino.durable[:0], ino.entries...)
	ino.changes = nil
	for _, e := range ino.entries {
		e.ino.commitEntries()
	}
}

// Restore replaces f with p and syncs the whole disk, like an operator who restores a backup while the broker is
// stopped. It returns a snapshot of the replaced state.
func (d *Disk) Restore(f event.File, p *Snapshot) *Snapshot {
	was := d.Copy(f)
	d.root.syncTree(d.seq)
	dir := d.index[f.Dir()]
	d.seq++
	c := p.ino.clone(map[*inode]*inode{})
	dir.change(entryOp{at: d.seq, added: entry{name: baseName(f), file: f, ino: c}})
	d.root.syncTree(d.seq)
	d.reindex()
	return was
}

// File returns the contents of f in the snapshot, or nil if it is absent. at is the file that was passed to Copy.
func (p *Snapshot) File(at, f event.File) []byte {
	ino := p.find(at, p.ino, f)
	if ino == nil || ino.dir {
		return nil
	}
	return ino.image()
}

func (p *Snapshot) find(at event.File, ino *inode, f event.File) *inode {
	if at == f {
		return ino
	}
	for _, e := range ino.entries {
		if found := p.find(e.fileIn(at), e.ino, f); found != nil {
			return found
		}
	}
	return nil
}

// Children lists the direct children of the copied directory at.
func (p *Snapshot) Children(at event.File) (out []event.File) {
	for _, e := range p.ino.entries {
		out = append(out, e.fileIn(at))
	}
	return out
}

// DigestOf hashes the visible names, sizes and contents of f and its descendants. The zero File is the whole disk.
func (d *Disk) DigestOf(f event.File) uint64 {
	h := key(1)
	for _, info := range d.Files() {
		if f != (event.File{}) && !within(info.File, f) {
			continue
		}
		image, _ := d.Image(info.File)
		if info.File.IsDir() {
			image = nil
		}
		h = h.with(rand.Label(info.File.Path())).with(uint64(info.Size)).with(rand.Label(string(image)))
	}
	return uint64(h)
}
