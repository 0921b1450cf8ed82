package disk

import (
	"bytes"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// Disk simulates one data directory. Create it with New. It is not safe for concurrent use.
type Disk struct {
	root           *inode
	index          map[event.File]*inode // files of the volatile image; never iterated
	lookups        [32]lookup            // a cache of index, cleared whenever that changes
	pending        []*op                 // in flight, in submission order
	spare          []*op
	latent         []badBlock
	syncErrPending map[*inode]bool // files whose next sync fails after a failed SyncFs; never iterated
	seq            uint64          // sequence number of the last change to the volatile image
	used           int64           // bytes in the volatile image, rounded up to blocks per file
	limit          int64           // capacity in bytes; 0 for no limit

	lastOp      event.Op // last completed operation
	lastDurable bool

	recent [64]span // ring of recent durable writes, for HoldsDurably
	newest int      // index into recent

	hasCrossDirRename bool // since the last power loss
	sparse            bool
	keepHistory       bool
	history           [][]byte // all durable writes and removed segments, for EverHeld; aliased by pages
	// formerSegments join history when it is next searched. That is rare, and until then no page is copied.
	formerSegments []*inode
	scratch        []byte // buffer for HoldsDurably
	copies         *copies
}

// span records a write to a file range.
type span struct {
	file   event.File
	off, n int64
	data   []byte // aliased by the file's pages until they are overwritten; nil if a crash interrupted the write
}

// op is one operation in flight.
type op struct {
	event.Effect
	at       uint64 // Disk.seq at submission; a sync covers changes up to here
	ino      *inode // inode of File at submission, or nil; a crash may change its name
	snapshot []byte // copy of Data at submission, to check V-4
}

// New returns an empty disk.
func New() *Disk { return NewIn(nil) }

// NewIn returns an empty disk that, like its clones, keeps its contents in arena, which may be nil.
func NewIn(arena *Arena) *Disk {
	d := &Disk{root: newInode("", true), copies: &copies{arena: arena}}
	d.reindex()
	return d
}

// SetCapacity limits the disk to limit bytes, or removes the limit if it is 0. Existing data is kept.
func (d *Disk) SetCapacity(limit int64) { d.limit = limit }

// Used returns the space used by files, in bytes.
func (d *Disk) Used() int64 { return d.used }

// lookup is an entry of Disk.index.
type lookup struct {
	file event.File
	ino  *inode
}

// lookUp returns the inode of f, or nil. Most operations use the same file as their store's last one of that kind.
func (d *Disk) lookUp(f *event.File) *inode {
	l := &d.lookups[(int(f.Kind)+8*(int(f.Store.Role)+int(f.Store.Index)))%len(d.lookups)]
	if l.ino == nil || l.file != *f {
		*l = lookup{*f, d.index[*f]}
	}
	return l.ino
}

// Submit queues a disk effect. The disk does not change until the operation completes.
func (d *Disk) Submit(e *event.Effect) {
	d.checkInvariants(e)
	var o *op
	if n := len(d.spare); n > 0 {
		o, d.spare = d.spare[n-1], d.spare[:n-1]
	} else {
		o = new(op)
	}
	*o = op{Effect: *e, at: d.seq, ino: d.lookUp(&e.File)}
	if e.Op == event.OpWriteFile {
		o.snapshot = e.Data
		if !d.sparse {
			o.snapshot = d.copies.clone(e.Data)
		}
	}
	d.pending = append(d.pending, o)
}

// Pending returns the number of operations in flight.
func (d *Disk) Pending() int { return len(d.pending) }

// PendingReadsWithBuffer returns the number of in-flight reads that have a caller-provided buffer.
func (d *Disk) PendingReadsWithBuffer() (n int) {
	for _, o := range d.pending {
		if o.Op == event.OpReadFile && o.Data != nil {
			n++
		}
	}
	return n
}

// PendingIO returns the ID and type of the i-th in-flight operation, in submission order.
func (d *Disk) PendingIO(i int) (event.IOID, event.Op) { return d.pending[i].IO, d.pending[i].Op }

// Complete executes the operation io and overwrites ev with its completion event. If io is not in flight, it does
// nothing and returns false.
func (d *Disk) Complete(io event.IOID, ev *event.Event) bool {
	o := d.take(io)
	if o == nil {
		return false
	}
	*ev = event.Event{Kind: event.KindIODone, To: io.Machine(), IO: io}
	d.execute(o, ev)
	d.recycle(o)
	return true
}

// Fail completes the operation io with status. A failed write leaves a subset of its sectors, chosen by seed, in the
// volatile image. Other operations, including syncs, have no effect.
func (d *Disk) Fail(io event.IOID, status event.Status, seed uint64, ev *event.Event) bool {
	o := d.take(io)
	if o == nil {
		return false
	}
	*ev = event.Event{Kind: event.KindIODone, To: io.Machine(), IO: io, Status: status}
	if o.Op == event.OpWriteFile {
		d.tearWrite(o, key(seed), KeepSome)
	}
	d.recycle(o)
	return true
}

// Last returns the type of the last completed operation, and whether it was a durable write.
func (d *Disk) Last() (op event.Op, durable bool) { return d.lastOp, d.lastDurable }

func (d *Disk) take(io event.IOID) *op {
	for i, o := range d.pending {
		if o.IO == io {
			d.pending = append(d.pending[:i], d.pending[i+1:]...)
			d.lastOp, d.lastDurable = o.Op, o.Durable
			return o
		}
	}
	return nil
}

func (d *Disk) recycle(o *op) {
	*o = op{}
	d.spare = append(d.spare, o)
}

// execute applies o to the disk and stores the result in ev.
func (d *Disk) execute(o *op, ev *event.Event) {
	switch o.Op {
	case event.OpCreateFile:
		ev.Status = d.create(o.File)
	case event.OpAllocateFile:
		ev.Status = d.allocate(o.File, o.Length)
	case event.OpWriteFile:
		ev.N, ev.Status = d.write(o)
	case event.OpReadFile:
		d.read(o, ev)
	case event.OpTruncateFile:
		ev.Status = d.truncate(o.File, o.Length)
	case event.OpRenameFile:
		ev.Status = d.rename(o.File, *o.RenameTo)
	case event.OpRemoveFile:
		d.recordSegments(o.File.Kind, d.index[o.File])
		d.remove(o.File)
	case event.OpListDir:
		ev.Files, ev.Status = d.list(o.File)
	case event.OpStatFile:
		ino := d.lookUp(&o.File)
		if ino == nil {
			ev.Status = event.StatusNotFound
		} else {
			ev.N = ino.size()
		}
	case event.OpSyncFile:
		ev.Status = d.syncFile(o.File, o.at)
	case event.OpSyncDir:
		ev.Status = d.syncDir(o.File, o.at)
	case event.OpSyncFs:
		d.root.syncTree(o.at)
	default:
		invariant.Violated("IO-5: %s is not a disk effect", &o.Effect)
	}
}

func (d *Disk) allocate(f event.File, length int64) event.Status {
	ino := d.index[f]
	if ino == nil {
		return event.StatusNotFound
	}
	if length <= ino.size() {
		return event.StatusOK
	}
	if !d.hasSpace(length - ino.size()) {
		return event.StatusNoSpace
	}
	d.resize(ino, length)
	return event.StatusOK
}

func (d *Disk) truncate(f event.File, length int64) event.Status {
	ino := d.index[f]
	switch {
	case ino == nil:
		return event.StatusNotFound
	case length > ino.size() && !d.hasSpace(length-ino.size()):
		return event.StatusNoSpace
	}
	if length < ino.sizes[0].size {
		d.recordSegments(f.Kind, ino)
	}
	d.seq++
	ino.zeroFrom(length, d.seq)
	d.resize(ino, length)
	return event.StatusOK
}

func (d *Disk) write(o *op) (int64, event.Status) {
	n := int64(len(o.Data))
	ino := d.lookUp(&o.File)
	if ino == nil {
		return 0, event.StatusNotFound
	}
	if grow := o.Offset + n - ino.size(); grow > 0 && !d.hasSpace(grow) {
		return 0, event.StatusNoSpace
	}
	if !bytes.Equal(o.Data, o.snapshot) {
		invariant.Violated("V-4: the bytes of write %x to %s changed in flight", o.IO, o.File.Path())
	}
	d.clearBadBlocks(ino, o.Offset, n)
	d.seq++
	if d.sparse {
		ino.writeSparse(o.Offset, o.Data, d.seq, o.Durable)
	} else {
		ino.write(o.Offset, o.snapshot, d.seq, o.Durable)
	}
	if o.Offset+n > ino.size() {
		d.resize(ino, o.Offset+n)
	}
	if o.Durable {
		ino.raiseMinSize(o.Offset + n)
	}
	if o.Durable && !d.sparse {
		d.addRecent(span{o.File, o.Offset, n, o.snapshot})
		if d.keepHistory {
			d.history = append(d.history, o.snapshot)
		}
	}
	return n, event.StatusOK
}

func (d *Disk) addRecent(w span) {
	d.newest = (d.newest + 1) % len(d.recent)
	d.recent[d.newest] = w
}

func (d *Disk) read(o *op, ev *event.Event) {
	ino := d.lookUp(&o.File)
	switch {
	case ino == nil:
		ev.Status = event.StatusNotFound
	case d.consumeReadError(ino, o.Offset, o.Length):
		ev.Status = event.StatusIOError
	default:
		if o.Data == nil {
			ev.Data = d.copies.read(ino, o.Offset, o.Length)
		} else {
			ev.Data = ino.read(o.Data, o.Offset, o.Length)
		}
		ev.N = int64(len(ev.Data))
		if ev.N < o.Length {
			ev.Status = event.StatusShort
		}
	}
}

func (d *Disk) syncFile(f event.File, at uint64) event.Status {
	ino := d.index[f]
	if ino == nil {
		return event.StatusNotFound
	}
	if d.syncErrPending[ino] {
		delete(d.syncErrPending, ino)
		return event.StatusIOError
	}
	ino.sync(at)
	return event.StatusOK
}

func (d *Disk) syncDir(f event.File, at uint64) event.Status {
	if d.index[f] == nil {
		return event.StatusNotFound
	}
	last := uint64(0) // last cross-directory rename that becomes durable
	for ; f.Kind != event.FileNone; f = f.Dir() {
		last = max(last, d.index[f].syncEntries(at))
	}
	d.root.syncEntries(at)
	if last > 0 { // all earlier changes become durable too; see crashCrossDirRenames
		d.forEachDir(d.root, func(ino *inode) { ino.syncEntries(last) })
	}
	return event.StatusOK
}

// resize sets the volatile size of ino and accounts for the space.
func (d *Disk) resize(ino *inode, size int64) {
	d.used += blocks(size) - blocks(ino.size())
	d.seq++
	ino.sizes = append(ino.sizes, sizeVersion{at: d.seq, size: size})
}

func (d *Disk) hasSpace(grow int64) bool { return d.limit == 0 || d.used+grow <= d.limit }

// blocks rounds size up to whole blocks, in bytes.
func blocks(size int64) int64 { return (size + event.BlockSize - 1) &^ (event.BlockSize - 1) }

func aligned(off, n int64) bool {
	return off >= 0 && n > 0 && off%event.BlockSize == 0 && n%event.BlockSize == 0
}
