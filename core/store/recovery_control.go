package store

import (
	"cmp"
	"errors"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// readControlFiles lists the store's directories, and reads the hard state, the identity file and the checkpoints.
func (r *recovery) readControlFiles(out *event.Buf) {
	missing := checkpointCopy{err: format.ErrEmpty}
	r.contents.images = [2]checkpointCopy{missing, missing}
	for i := range r.contents.hard {
		r.contents.hard[i].err, r.contents.identity[i].err = format.ErrEmpty, format.ErrEmpty
	}
	r.disk.list(r.dir(event.DirStore), func(files []event.FileInfo, out *event.Buf) {
		for _, f := range files {
			r.readControlFile(f, out)
		}
	}, out)
	r.disk.list(r.dir(event.DirJournal), func(files []event.FileInfo, out *event.Buf) {
		for _, f := range files {
			if f.File.Kind == event.FileChunk {
				r.contents.chunks++
			}
			if f.File.Kind == event.FileNone {
				r.foreign = true
			} else {
				r.journalFiles = append(r.journalFiles, f)
			}
		}
	}, out)
	r.disk.list(r.dir(event.DirTopics), func(files []event.FileInfo, out *event.Buf) {
		for _, f := range files {
			switch f.File.Kind {
			case event.DirPartition, event.DirTombstone:
				r.dirs = append(r.dirs, f)
			case event.FileIdentity:
				r.readControlFile(f, out)
			default:
				r.foreign = true
			}
		}
		r.contents.partitions = len(r.dirs)
	}, out)
}

// readControlFile reads f if it is a control file, and notes it if it is unrecognized.
func (r *recovery) readControlFile(f event.FileInfo, out *event.Buf) {
	e := &r.contents
	switch f.File.Kind {
	case event.FileHardState:
		r.readHalves(f, slotSize, format.MagicHardState, func(i int, data []byte, err error) {
			h := &e.hard[i]
			h.value, h.save, h.err = decodeHard(data)
			h.err = cmp.Or(err, h.err)
		}, out)
	case event.FileIdentity:
		r.readHalves(f, slotSize, format.MagicIdentity, func(i int, data []byte, err error) {
			c := &e.identity[i]
			c.value, c.err = decodeIdentity(data)
			c.save, c.err = c.value.generation, cmp.Or(err, c.err)
		}, out)
	case event.FileCheckpoint:
		if f.File.Base >= stagedFirst {
			return // a reshard's staged image; leave it alone
		}
		e.images[f.File.Base&1].exists = true
		var halves [2]half
		size, read := halfSize(f.Size), int64(0)
		r.readHalves(f, size, format.MagicCheckpoint, func(i int, data []byte, err error) {
			halves[i] = half{data, err}
			read += size
			if read >= f.Size {
				c := decodeMirrored(r.settings(), halves)
				c.exists, c.size = true, f.Size
				e.images[f.File.Base&1] = c
			}
		}, out)
	case event.FileReserve:
		r.disk.noteReserveSize(f.Size)
	case event.DirJournal, event.DirTopics:
	default:
		e.hasForeign = e.hasForeign || f.File.Kind == event.FileNone
		r.foreign = r.foreign || e.hasForeign
	}
}

// readHalves reads two halves of size bytes each. The reads are separate, so that a bad block affects only one half.
func (r *recovery) readHalves(
	f event.FileInfo, size int64, magic uint32, use func(i int, data []byte, err error), out *event.Buf,
) {
	for i := range 2 {
		from := int64(i) * size
		if f.Size <= from {
			return
		}
		r.disk.readVerified(f.File, from, min(from+size, f.Size), format.IntactFunc(magic),
			func(data []byte, err error, _ *event.Buf) { use(i, data, err) }, out)
	}
}

// chooseCheckpoint refuses the directory, has it formatted, or loads the checkpoint that the journal continues.
func (r *recovery) chooseCheckpoint(out *event.Buf) {
	r.validated = validateDir(&r.contents)
	v := &r.validated
	switch {
	case v.refusal != nil:
		r.refuseWith(*v.refusal, out)
		return
	case v.needsFormat:
		r.phase = recoveryFormatting
		r.steps = slices.Insert(r.steps, 0,
			(*recovery).eraseHardState, (*recovery).createControlFiles, (*recovery).saveFirstHardState)
		return
	case v.slotCorrupt:
		out.Hit("store/slot-corrupt")
	}
	r.hard.restore(v)
	r.ckpt.restore(v)
	if v.image == nil {
		return
	}
	if r.contents.images[v.copy].isUnmirrored() {
		out.Hit("store/checkpoint-mirror-corrupt")
	}
	r.loadImage(v.image)
	r.journal.SetLayout(v.image.retained.Ring)
	r.retain.reconcile(v.image.retained.Ring, r.journalFiles, out)
}

// loadImage restores the partitions from a checkpoint. Nothing counts as flushed until recovery has synced it
// (WAL10).
func (r *recovery) loadImage(m *image) {
	for i := range m.parts {
		x := &m.parts[i]
		p := r.parts.newPartition(x.tp, 0)
		p.log, p.hw, p.hwRecorded = x.log, x.hw, x.hw
		p.damage = x.damage
		if len(p.damage) > 0 {
			p.noteDamageChange()
			if end := p.damage[len(p.damage)-1].To; end > p.log.End() { // older builds ended the log at the damage
				p.log.SkipTo(end)
			}
		}
		p.files, p.busy = nil, nil
		for _, g := range p.log.Segments() {
			f := p.openSegment(g.Base)
			f.revision, f.indexedBytes = g.Revision, g.Size
			f.Adopt(g.Size)
		}
		p.active().ExpectPartial(x.lastBlockCRC)
		p.active().indexedBytes = 0
		p.derived.restore(x.derived, p.log.End())
		r.parts.live = append(r.parts.live, p)
	}
	r.retain.restore(&m.retained)
	for _, x := range m.deleted {
		if !x.done {
			r.parts.deleted = append(r.parts.deleted, &pendingDeletion{p: &Partition{tp: x.tp, deleted: true}})
		}
	}
}

// eraseHardState durably zeroes an invalid hard state before formatting. Otherwise it could become readable again
// after a crash, next to files that no longer belong to it.
func (r *recovery) eraseHardState(out *event.Buf) {
	if h := &r.contents.hard; errors.Is(h[0].err, format.ErrEmpty) && errors.Is(h[1].err, format.ErrEmpty) {
		return
	}
	out.Hit("store/hard-state-unlearned")
	r.disk.writePadded(r.dir(event.FileHardState), 0, make([]byte, slotsSize), false, func(out *event.Buf) {
		r.disk.syncFs(proceed, out)
	}, out)
}

// createControlFiles creates the empty control files of a new store.
func (r *recovery) createControlFiles(out *event.Buf) {
	out.Hit("store/formatted")
	for _, file := range []event.File{r.dir(event.FileHardState), r.dir(event.FileIdentity)} {
		r.disk.create(file, func(out *event.Buf) {
			r.disk.writePadded(file, 0, make([]byte, slotsSize), false, proceed, out)
		}, out)
	}
	r.disk.create(r.checkpointFile(0), proceed, out)
	r.disk.create(r.checkpointFile(1), proceed, out)
}

// saveFirstHardState marks the directory as a store, once its control files are durable.
func (r *recovery) saveFirstHardState(out *event.Buf) {
	r.hard.initialize()
	r.disk.syncFs(func(out *event.Buf) { r.hard.publish(0, func(*HardState) {}, proceed, out) }, out)
}
