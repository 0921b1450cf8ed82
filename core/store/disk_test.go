package store

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// fakeDisk executes file effects. It keeps what a running process sees (volatile), what survives a power loss
// (durable), and the unsynced operations between the two. It fails the test if operations on a file overlap, or if a
// durable write depends on a file size or directory entry that is not durable.
type fakeDisk struct {
	rng           *rand.Rand
	volatile      map[event.File][]byte
	durable       map[event.File][]byte
	pending       []pendingOp
	inFlight      []inFlightOp
	serial        int
	fatal         func(format string, args ...any)
	failNext      event.Op           // the next operation of this kind fails
	failReads     map[event.File]int // number of upcoming reads that fail
	corruptReads  map[event.File]int // number of upcoming reads that return corrupt data
	unreadable    map[blockAddr]bool // blocks that cannot be read until they are written
	inaccessible  *event.File        // every operation on it fails
	probes        map[string]int
	watch         func(*event.Effect) // called for each submitted operation
	limit         int64               // capacity in bytes; 0 for unlimited
	released      func(*event.Buffer) // called for each released buffer
	noSpaceErrors int
	slow          bool // favor journal I/O, so that the journal fills during checkpoints
	slowReads     bool // reads outlast trims, replacements and checkpoints
	sharesReads   bool // a read returns the file's own memory if it can
}

type blockAddr struct {
	file event.File
	off  int64
}

// touchesUnreadable calls do for each unreadable block that e touches, and reports whether there was one.
func (d *fakeDisk) touchesUnreadable(e *event.Effect, do func(blockAddr)) (met bool) {
	for at := range d.unreadable {
		if at.file == e.File && e.Offset < at.off+event.BlockSize && at.off < e.Offset+e.Length {
			met = true
			do(at)
		}
	}
	return met
}

type pendingOp struct {
	effect event.Effect
	serial int
}

type inFlightOp struct {
	effect event.Effect
	mark   int // operations with a lower serial were complete when it was submitted
}

func newDisk(rng *rand.Rand, fatal func(string, ...any)) *fakeDisk {
	return &fakeDisk{
		rng: rng, volatile: map[event.File][]byte{}, durable: map[event.File][]byte{}, fatal: fatal,
		probes: map[string]int{},
	}
}

// submit consumes the effects in out.
func (d *fakeDisk) submit(out *event.Buf) {
	for _, name := range out.Probes() {
		d.probes[name]++
	}
	for _, e := range out.Effects() {
		if e.Op == event.OpRelease {
			poisonBuffer(e.Memory)
			if d.released != nil {
				d.released(e.Memory)
			}
			continue
		}
		for _, x := range d.inFlight {
			if conflict(&x.effect, &e) {
				d.fatal("operation %d of %s overlaps operation %d", e.Op, e.File.Path(), x.effect.Op)
			}
		}
		if d.watch != nil {
			d.watch(&e)
		}
		d.inFlight = append(d.inFlight, inFlightOp{effect: e, mark: d.serial})
	}
	out.Reset()
}

// poisonBuffer overwrites a released buffer, to expose use after release.
func poisonBuffer(m *event.Buffer) {
	for at := copy(m.Bytes, "\xdb"); at < len(m.Bytes); {
		at += copy(m.Bytes[at:], m.Bytes[:at])
	}
}

func conflict(a, b *event.Effect) bool {
	if a.File != b.File || a.Op >= event.OpSyncFile || b.Op >= event.OpSyncFile ||
		a.Op == event.OpListDir || b.Op == event.OpListDir || a.Op == event.OpStatFile || b.Op == event.OpStatFile {
		return false
	}
	if a.Op == event.OpAllocateFile || b.Op == event.OpAllocateFile {
		return a.Op != event.OpReadFile && a.Op != event.OpWriteFile && b.Op != event.OpReadFile &&
			b.Op != event.OpWriteFile ||
			a.File.Kind != event.FileSegment
	}
	// A truncation affects only the bytes after the new size.
	before := func(cut, e *event.Effect) bool {
		return cut.Op == event.OpTruncateFile && e.Offset+e.Length <= cut.Length
	}
	if ranged := b.Op == event.OpReadFile || b.Op == event.OpWriteFile; ranged && before(a, b) {
		return false
	}
	if ranged := a.Op == event.OpReadFile || a.Op == event.OpWriteFile; ranged && before(b, a) {
		return false
	}
	read := func(e *event.Effect) bool { return e.Op == event.OpReadFile }
	ranged := func(e *event.Effect) bool { return e.Op == event.OpReadFile || e.Op == event.OpWriteFile }
	if read(a) && read(b) {
		return false
	}
	if ranged(a) && ranged(b) {
		return a.Offset < b.Offset+b.Length && b.Offset < a.Offset+a.Length
	}
	return true
}

// delaysReads reports whether no operation completes now, because all are slow reads.
func (d *fakeDisk) delaysReads() bool {
	return d.slowReads && !slices.ContainsFunc(d.inFlight, changesDisk) && d.rng.Intn(32) > 0
}

// complete finishes a random in-flight operation and returns its event.
func (d *fakeDisk) complete(now event.Time) *event.Event {
	i := d.rng.Intn(len(d.inFlight))
	for k := 0; k < 8 && d.slow && d.inFlight[i].effect.File.Kind != event.FileChunk; k++ {
		i = d.rng.Intn(len(d.inFlight))
	}
	for k := 0; k < 8 && d.slowReads && !changesDisk(d.inFlight[i]); k++ {
		i = d.rng.Intn(len(d.inFlight))
	}
	x := d.inFlight[i]
	d.inFlight = slices.Delete(d.inFlight, i, i+1)
	e := &x.effect
	ev := &event.Event{Kind: event.KindIODone, Now: now, IO: e.IO}
	if d.inaccessible != nil && *d.inaccessible == e.File {
		ev.Status = event.StatusInaccessible
		return ev
	}
	if d.failReads[e.File] > 0 && e.Op == event.OpReadFile {
		d.failReads[e.File]--
		ev.Status = event.StatusIOError
		return ev
	}
	if e.Op == event.OpReadFile && d.touchesUnreadable(e, func(blockAddr) {}) {
		ev.Status = event.StatusIOError
		return ev
	}
	if d.failNext == e.Op {
		d.failNext = 0
		if e.Op == event.OpWriteFile {
			d.applyInFlight(e, d.rng)
		}
		ev.Status = event.StatusIOError
		return ev
	}
	if d.full(e) {
		ev.Status = event.StatusNoSpace
		return ev
	}
	switch e.Op {
	case event.OpListDir:
		ev.Files = d.list(e.File)
	case event.OpReadFile:
		data, ok := d.volatile[e.File]
		if !ok {
			ev.Status = event.StatusNotFound
			break
		}
		from, to := min(e.Offset, int64(len(data))), min(e.Offset+e.Length, int64(len(data)))
		if d.sharesReads && e.Data == nil {
			ev.Data, d.volatile[e.File] = data[from:to:to], slices.Clip(data)
		} else {
			ev.Data = append(e.Data[:0], data[from:to]...)
		}
		if d.corruptReads[e.File] > 0 && len(ev.Data) > 0 {
			d.corruptReads[e.File]--
			for i := 0; i < len(ev.Data); i += 100 {
				ev.Data[i] ^= 0x40
			}
		}
		ev.N = to - from
		if ev.N < e.Length {
			ev.Status = event.StatusShort
		}
	case event.OpSyncFs:
		d.sync(x.mark, func(*event.Effect) bool { return true })
	case event.OpSyncFile:
		d.sync(x.mark, func(p *event.Effect) bool { return p.File == e.File && p.Op != event.OpRemoveFile })
	case event.OpSyncDir:
		for _, gone := range slices.Clone(d.pending) { // Earlier writes must not land in a later file of that name.
			if g := gone.effect; gone.serial < x.mark && (g.Op == event.OpRemoveFile || g.Op == event.OpRenameFile) {
				d.sync(gone.serial, func(p *event.Effect) bool {
					return changesName(p) || p.File == g.File || g.File.IsDir() && within(p.File, g.File)
				})
			}
		}
		d.sync(x.mark, changesName)
	case event.OpRenameFile:
		if _, exists := d.volatile[e.File]; !exists && len(d.inside(d.volatile, e.File)) == 0 {
			ev.Status = event.StatusNotFound
			break
		}
		d.change(e)
	default:
		if _, ok := d.volatile[e.File]; !ok && (e.Op == event.OpWriteFile || e.Op == event.OpTruncateFile) {
			d.fatal("operation %d on %s, which does not exist", e.Op, e.File.Path())
		}
		ev.N = e.Length
		d.change(e)
	}
	return ev
}

func changesName(e *event.Effect) bool {
	return e.Op == event.OpCreateFile || e.Op == event.OpRemoveFile || e.Op == event.OpRenameFile
}

// full reports whether e fails with ENOSPC. The part of a write that needs no new blocks is still applied.
func (d *fakeDisk) full(e *event.Effect) bool {
	if d.limit == 0 || e.Op != event.OpCreateFile && e.Op != event.OpAllocateFile && e.Op != event.OpWriteFile {
		return false
	}
	data, there := d.volatile[e.File]
	size, grow := int64(len(data)), int64(0)
	switch {
	case e.Op == event.OpCreateFile && !there:
		grow = event.BlockSize
	case e.Op != event.OpCreateFile:
		grow = e.Offset + e.Length - size
	}
	if grow <= 0 || d.used()+grow <= d.limit {
		return false
	}
	if part := size - e.Offset; e.Op == event.OpWriteFile && part > 0 {
		written := *e
		written.Data, written.Length = e.Data[:part], part
		d.applyUnsynced(&written)
	}
	d.noSpaceErrors++
	return true
}

func (d *fakeDisk) used() (n int64) {
	for _, data := range d.volatile {
		n += ceilBlock(int64(len(data)) + 1)
	}
	return n
}

// change applies e to the volatile image and, if it is a durable write, to the durable image.
func (d *fakeDisk) change(e *event.Effect) {
	apply(d.volatile, e, nil)
	if e.Op == event.OpWriteFile {
		d.touchesUnreadable(e, func(at blockAddr) { delete(d.unreadable, at) })
	}
	if e.Op == event.OpWriteFile && e.Durable && e.File.Kind == event.FileSegment {
		d.changeDurably(e)
		return
	}
	if e.Op == event.OpWriteFile && e.Durable {
		if int64(len(d.durable[e.File])) < e.Offset+e.Length {
			d.fatal("durable write of %s up to %d, its durable size is %d",
				e.File.Path(), e.Offset+e.Length, len(d.durable[e.File]))
		}
		d.sync(d.serial, func(p *event.Effect) bool { return p.File == e.File && p.Op == event.OpWriteFile })
		apply(d.durable, e, nil)
		return
	}
	kept := *e
	kept.Data = slices.Clone(e.Data) // the buffer is reused after completion
	d.pending = append(d.pending, pendingOp{kept, d.serial})
	d.serial++
}

// changeDurably applies a durable segment write, which may extend the file. Its range, the file size and earlier
// truncations become durable; unrelated writes need not. The directory entry must already be durable.
func (d *fakeDisk) changeDurably(e *event.Effect) {
	if _, ok := d.durable[e.File]; !ok {
		d.fatal("durable write to %s, whose directory entry is not durable", e.File.Path())
	}
	last := -1
	for i := range d.pending {
		if p := &d.pending[i].effect; p.File == e.File && (p.Op != event.OpWriteFile || conflict(p, e)) {
			last = d.pending[i].serial
		}
	}
	d.sync(last+1, func(p *event.Effect) bool { return p.File == e.File })
	apply(d.durable, e, nil)
}

// sync makes the pending operations that match and were complete before mark durable, in their order.
func (d *fakeDisk) sync(mark int, match func(*event.Effect) bool) {
	d.pending = slices.DeleteFunc(d.pending, func(p pendingOp) bool {
		if p.serial >= mark || !match(&p.effect) {
			return false
		}
		apply(d.durable, &p.effect, nil)
		return true
	})
}

// kill simulates a process crash: each in-flight operation is dropped, applied or torn.
func (d *fakeDisk) kill() {
	for i := range d.inFlight {
		e := &d.inFlight[i].effect
		switch d.rng.Intn(3) {
		case 0:
		case 1:
			if e.Op < event.OpSyncFile && e.Op != event.OpReadFile && e.Op != event.OpListDir {
				d.applyInFlight(e, nil)
			}
		case 2:
			if e.Op == event.OpWriteFile {
				d.applyInFlight(e, d.rng)
			}
		}
	}
	d.inFlight = nil
}

// applyInFlight applies an interrupted operation to the volatile image. If tear is set, only some sectors are
// written.
func (d *fakeDisk) applyInFlight(e *event.Effect, tear *rand.Rand) {
	if _, ok := d.volatile[e.File]; !ok && (e.Op == event.OpWriteFile || e.Op == event.OpTruncateFile) {
		return
	}
	if tear != nil {
		for at := int64(0); at < e.Length; at += event.SectorSize {
			if tear.Intn(2) == 0 {
				part := *e
				part.Offset, part.Length, part.Data = e.Offset+at, event.SectorSize, e.Data[at:at+event.SectorSize]
				d.applyUnsynced(&part)
			} else if tear.Intn(8) == 0 {
				part := *e
				part.Offset, part.Length, part.Data = e.Offset+at, event.SectorSize, d.garbage()
				d.applyUnsynced(&part)
			}
		}
		return
	}
	d.applyUnsynced(e)
}

// garbage returns the random content of a torn sector.
func (d *fakeDisk) garbage() []byte {
	p := make([]byte, event.SectorSize)
	d.rng.Read(p)
	return p
}

func (d *fakeDisk) applyUnsynced(e *event.Effect) {
	part := *e
	part.Data = slices.Clone(e.Data)
	apply(d.volatile, &part, nil)
	d.pending = append(d.pending, pendingOp{part, d.serial})
	d.serial++
}

// losePower keeps each unsynced operation, or each sector of an unsynced write, with probability keep.
func (d *fakeDisk) losePower(keep float64) { d.losePowerKeeping(keep, keep) }

// losePowerKeeping is losePower with a separate probability for the operations other than writes.
func (d *fakeDisk) losePowerKeeping(keep, keepOthers float64) {
	for i := range d.pending {
		e := &d.pending[i].effect
		if e.Op == event.OpWriteFile {
			if _, ok := d.durable[e.File]; ok {
				apply(d.durable, d.torn(e, keep), func() bool { return d.rng.Float64() < keep })
			}
			continue
		}
		d.tearTruncate(e, keep)
		if d.rng.Float64() < keepOthers {
			apply(d.durable, e, nil)
		}
	}
	d.pending = nil
	d.volatile = shareFiles(d.durable)
}

// shareFiles returns a copy of image. Both share the content of each file until one of them changes it; see own.
func shareFiles(image map[event.File][]byte) map[event.File][]byte {
	for f, data := range image {
		image[f] = slices.Clip(data)
	}
	return maps.Clone(image)
}

// own returns the content of a file, extended to at least size bytes, in memory that may be changed. Content without
// spare capacity may be shared, and is copied.
func own(data []byte, size int64) []byte {
	n := max(int64(len(data)), size)
	if int64(cap(data)) <= n {
		return append(make([]byte, 0, n+n/8+1), data...)[:n]
	}
	clear(data[len(data):n])
	return data[:n]
}

// torn returns e, sometimes with one sector replaced by garbage.
func (d *fakeDisk) torn(e *event.Effect, keep float64) *event.Effect {
	if keep == 0 || keep == 1 || d.rng.Intn(3) > 0 {
		return e
	}
	t := *e
	t.Data = slices.Clone(e.Data)
	copy(t.Data[int(e.Length)/event.SectorSize*d.rng.Intn(100)/100*event.SectorSize:], d.garbage())
	return &t
}

// tearTruncate sometimes corrupts the sector in which the truncation e ends, if the file system had to rewrite it to
// zero the rest.
func (d *fakeDisk) tearTruncate(e *event.Effect, keep float64) {
	data, at := d.durable[e.File], e.Length/event.SectorSize*event.SectorSize
	if e.Op != event.OpTruncateFile || e.Length >= int64(len(data)) || at == e.Length || keep == 0 || keep == 1 ||
		d.rng.Intn(3) > 0 {
		return
	}
	if end := min(at+event.SectorSize, int64(len(data))); !format.AllZero(data[e.Length:end]) {
		d.probes["test/sheared-by-a-cut"]++
		d.durable[e.File] = own(data, 0)
		copy(d.durable[e.File][at:end], d.garbage())
	}
}

// apply applies e to image. If sector is not nil, it decides for each sector whether it is written.
func apply(image map[event.File][]byte, e *event.Effect, sector func() bool) {
	switch e.Op {
	case event.OpCreateFile:
		if _, ok := image[e.File]; !ok {
			image[e.File] = []byte{}
		}
	case event.OpAllocateFile:
		if data, ok := image[e.File]; ok && int64(len(data)) < e.Length {
			image[e.File] = own(data, e.Length)
		}
	case event.OpWriteFile:
		data, ok := image[e.File]
		if !ok {
			return // removed or renamed since
		}
		step := e.Length
		if sector != nil {
			step = event.SectorSize
		}
		for at := int64(0); at < e.Length; at += step {
			if from, to := e.Offset+at, e.Offset+min(at+step, e.Length); sector == nil || sector() {
				data = own(data, to)
				copy(data[from:to], e.Data[at:])
			}
		}
		image[e.File] = data
	case event.OpTruncateFile:
		data, ok := image[e.File]
		if !ok {
			return
		}
		if int64(len(data)) < e.Length {
			data = own(data, e.Length)
		}
		image[e.File] = data[:e.Length:e.Length]
	case event.OpRemoveFile:
		delete(image, e.File)
		if e.File.IsDir() {
			for f := range image {
				if within(f, e.File) {
					delete(image, f)
				}
			}
		}
	case event.OpRenameFile:
		if data, ok := image[e.File]; ok && !e.File.IsDir() {
			delete(image, e.File)
			image[*e.RenameTo] = data
			return
		}
		for f, data := range image {
			if within(f, e.File) && f.Kind != event.DirTombstone {
				delete(image, f)
				moved := *e.RenameTo
				if moved.Kind == event.DirPartition { // into another store
					moved.Kind, moved.Base = f.Kind, f.Base
					image[moved] = data
					continue
				}
				moved.Revision, moved.Base = f.Revision, f.Base<<2|int64(f.Kind-event.FileSegment)
				image[moved] = data
			}
		}
	}
}

// within reports whether f is inside dir. A file in a tombstone is keyed by DirTombstone, with its name packed into
// Base.
func within(f, dir event.File) bool {
	switch dir.Kind {
	case event.DirStore:
		return f.Store == dir.Store
	case event.DirJournal:
		return f.Store == dir.Store && f.Dir() == dir
	}
	if f.Store != dir.Store || f.TP() != dir.TP() {
		return false
	}
	if dir.Kind == event.DirTombstone {
		return f.Kind == event.DirTombstone
	}
	return f.Kind == event.FileSegment || f.Kind == event.FileIndex
}

func (d *fakeDisk) inside(image map[event.File][]byte, dir event.File) (list []event.File) {
	for f := range image {
		if within(f, dir) {
			list = append(list, f)
		}
	}
	return list
}

// list returns the entries of dir, in a deterministic order.
func (d *fakeDisk) list(dir event.File) (list []event.FileInfo) {
	seen := map[event.File]bool{}
	add := func(f event.File, size int64) {
		if !seen[f] {
			seen[f] = true
			list = append(list, event.FileInfo{File: f, Size: size})
		}
	}
	for f, data := range d.volatile {
		if f.Store != dir.Store {
			continue
		}
		partDir := event.File{Kind: event.DirPartition, Store: f.Store, Topic: f.Topic, Partition: f.Partition}
		switch {
		case dir.Kind == event.DirTopics && (f.Kind == event.FileSegment || f.Kind == event.FileIndex):
			add(partDir, 0)
		case dir.Kind == event.DirTopics && f.Kind == event.DirTombstone:
			partDir.Kind = event.DirTombstone
			add(partDir, 0)
		case f.Kind != event.DirTombstone && f.Dir() == dir:
			add(f, int64(len(data)))
		}
	}
	slices.SortFunc(list, func(a, b event.FileInfo) int {
		x, y := a.File, b.File
		return cmp.Or(x.TP().Compare(y.TP()), cmp.Compare(x.Base, y.Base), cmp.Compare(x.Revision, y.Revision),
			cmp.Compare(y.Kind, x.Kind))
	})
	return list
}

func (d *fakeDisk) String() string {
	return fmt.Sprintf("%d files, %d unsynced operations, %d in flight",
		len(d.volatile), len(d.pending), len(d.inFlight))
}
