package disk

import "github.com/highwater-log/highwater/core/event"

// Detached is the directory of a store that has been taken off its disk.
type Detached struct{ entry entry }

// Detach durably removes the directory of m's store and returns it, or nil if there is none. No operation may be in
// flight.
func (d *Disk) Detach(m event.Machine) *Detached {
	f := event.File{Kind: event.DirStore, Store: m}
	i, found := find(d.root.entries, baseName(f))
	if !found {
		return nil
	}
	detached := &Detached{d.root.entries[i]}
	d.LoseFile(f)
	return detached
}

// Attach durably undoes Detach. The disk must have no other store of that name.
func (d *Disk) Attach(x *Detached) {
	add := entryOp{added: x.entry}
	d.root.entries = add.apply(d.root.entries)
	d.root.durable = add.apply(d.root.durable)
	d.reindex()
}
