package store

import (
	"cmp"
	"errors"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

// recoveryStep is the progress of recovery.
type recoveryStep uint8

const (
	recoveryScanning        recoveryStep = iota // list directories and read the control files
	recoveryFormatting                          // create the control files of a new store
	recoveryReadingJournal                      // wait for the journal to read its chunks
	recoveryReadingDirect                       // read the blocks that direct entries refer to, then replay
	recoveryReconciling                         // compare partition directories with the log state
	recoverySyncing                             // make what was read durable before writing anything (WAL10)
	recoveryRecording                           // save the durable bound and any holes
	recoveryRebuilding                          // load partial blocks, resolve truncations, rebuild derived state
	recoveryCheckpointing                       // write everything to the segments and take a checkpoint
	recoveryStartingJournal                     // start a new journal incarnation and write its first frames
	recoveryFinishing                           // record those frames in the hard state
)

// recovery takes a store from Open to Ready, or refuses to open it.
type recovery struct {
	*env
	journal  *journal.Journal
	disk     *diskIO
	parts    *partitionSet
	hard     *hardStateWriter
	writer   *logWriter
	segments *segmentWriter
	ckpt     *checkpointer
	reader   *logReader
	retain   *retainer
	recheck  *rechecker
	owner    interface {
		becomeReady(out *event.Buf)
		refuse(code event.HaltCode, reason string, out *event.Buf)
		refuseWith(r Refusal, out *event.Buf)
	}

	step          recoveryStep
	waiting       int          // operations that the current step waits for
	unvisited     []*Partition // see visitPartitions
	visit         func(*Partition, *event.Buf)
	contents      dirContents
	dirs          []event.FileInfo // partition directories and tombstones
	journalFiles  []event.FileInfo
	foreign       bool // some directory of the store has unrecognized entries
	validated     validation
	recovered     *journal.Recovery
	hasDirect     bool          // there are direct entries after the checkpoint
	directEntries []directEntry // those entries, until they are validated
	// lastDirect has the frame of each partition's last such entry. It is never iterated.
	lastDirect map[event.TP]uint64
	holes      []hole       // segments that are too short
	gapped     []*Partition // partitions whose batches the replay found missing
	movedFrom  []event.File // segments whose direct batches the replay has moved to another
}

// Open starts recovery, formatting the directory if it is empty. Recovery has ended when State is no longer Opening.
func (s *Store) Open(now event.Time, out *event.Buf) {
	s.now = now
	if s.cfg.Offline != "" {
		s.state, s.refusal = ReadOnly, Refusal{Code: event.HaltDisk, Text: s.cfg.Offline}
		return
	}
	s.recovery = s.newRecovery()
	s.recovery.scanDirectory(out)
}

// scanDirectory lists the store's directories and reads the control files: hard state, sidecar and checkpoints.
func (r *recovery) scanDirectory(out *event.Buf) {
	r.waiting = 3
	missing := checkpointCopy{err: format.ErrEmpty}
	r.contents.images = [2]checkpointCopy{missing, missing}
	for i := range r.contents.hard {
		r.contents.hard[i].err, r.contents.sidecar[i].err = format.ErrEmpty, format.ErrEmpty
	}
	r.disk.list(r.dir(event.DirStore), func(files []event.FileInfo, out *event.Buf) {
		r.waiting--
		for _, f := range files {
			r.readControlFile(f, out)
		}
	}, out)
	r.disk.list(r.dir(event.DirJournal), func(files []event.FileInfo, out *event.Buf) {
		r.waiting--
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
		r.waiting--
		for _, f := range files {
			switch f.File.Kind {
			case event.DirPartition, event.DirTombstone:
				r.dirs = append(r.dirs, f)
			case event.FileSidecar:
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
	case event.FileSidecar:
		r.readHalves(f, slotSize, format.MagicSidecar, func(i int, data []byte, err error) {
			c := &e.sidecar[i]
			c.value, c.err = decodeSidecar(data)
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
		r.waiting++
		r.disk.readVerified(f.File, from, min(from+size, f.Size), format.IntactFunc(magic),
			func(data []byte, reason string, out *event.Buf) {
				r.waiting--
				use(i, data, asError(reason))
			}, out)
	}
}

// halfAt returns the part of half i that exists in data, given the size of a half.
func halfAt(data []byte, i int, size int64) []byte {
	n := int64(len(data))
	return data[min(int64(i)*size, n):min(int64(i+1)*size, n)]
}

// readError is why a file could not be read.
type readError string

func (e readError) Error() string { return string(e) }

func asError(reason string) error {
	if reason == "" {
		return nil
	}
	return readError(reason)
}

// advance starts the next step if the current one is complete.
func (r *recovery) advance(out *event.Buf) {
	r.continueVisits(out)
	if r.state != Opening || r.waiting > 0 {
		return
	}
	switch r.step {
	case recoveryScanning:
		r.validateControlFiles(out)
	case recoveryFormatting:
		r.finishFormat(out)
	case recoveryReadingJournal:
		if rec, ok := r.journal.Recovery(); ok {
			r.validateJournal(rec, out)
			r.advance(out)
		}
	case recoveryReadingDirect:
		r.replayJournal(out)
		r.advance(out)
	case recoveryReconciling:
		r.step = recoverySyncing
		r.waiting++
		r.disk.syncFs(r.settleSlots, out)
	case recoverySyncing:
		r.step = recoveryRecording
		r.proveRecovered(out)
		r.persistHoles(out)
		r.advance(out)
	case recoveryRecording:
		r.step = recoveryRebuilding
		r.beginRebuild(out)
		r.advance(out)
	case recoveryRebuilding:
		r.maybeCheckpoint(out)
	case recoveryStartingJournal:
		r.journal.RegisterChunks(r.journal.Chunks()) // the count is saved before any append is acknowledged
		if r.journal.Ready() {
			r.writeInitialFrames(out)
		}
	case recoveryFinishing:
		for _, p := range r.parts.live {
			p.tail.copyReplayed()
		}
		r.owner.becomeReady(out)
	}
}

// validateControlFiles rejects the directory, formats it, or loads its checkpoint and starts reading the journal.
func (r *recovery) validateControlFiles(out *event.Buf) {
	r.validated = validateDir(&r.contents)
	v := &r.validated
	if v.refusal != nil {
		r.owner.refuseWith(*v.refusal, out)
		return
	}
	if v.needsFormat {
		r.eraseUnreadableHardState(r.beginFormat, out)
		return
	}
	if v.slotCorrupt {
		out.Hit("store/slot-corrupt")
	}
	if v.image != nil && r.contents.images[v.copy].isUnmirrored() {
		out.Hit("store/checkpoint-mirror-corrupt")
	}
	r.hard.restore(v)
	r.ckpt.restore(v)
	from := uint64(0)
	if v.image != nil {
		from = v.image.seq
		r.loadImage(v.image)
		r.journal.SetLayout(v.image.retained.Ring)
		r.retain.reconcile(v.image.retained.Ring, r.journalFiles, out)
	}
	r.step = recoveryReadingJournal
	r.journal.Recover(v.hard.Super, from, out)
}

// eraseUnreadableHardState durably zeroes an invalid hard state before formatting. Otherwise it could become readable
// again after a crash, next to files that no longer belong to it.
func (r *recovery) eraseUnreadableHardState(then func(*event.Buf), out *event.Buf) {
	hard := &r.contents.hard
	if errors.Is(hard[0].err, format.ErrEmpty) && errors.Is(hard[1].err, format.ErrEmpty) {
		then(out)
		return
	}
	out.Hit("store/hard-state-unlearned")
	r.step, r.waiting = recoveryFormatting, 1
	r.disk.writePadded(r.dir(event.FileHardState), 0, make([]byte, slotsSize), false, func(out *event.Buf) {
		r.disk.syncFs(then, out)
	}, out)
}

// beginFormat creates empty control files. They must be durable before a valid hard state marks the directory as a
// store.
func (r *recovery) beginFormat(out *event.Buf) {
	out.Hit("store/formatted")
	r.hard.initialize()
	files := []event.File{
		r.dir(event.FileHardState), r.dir(event.FileSidecar),
		{Kind: event.FileCheckpoint, Store: r.cfg.Machine}, {Kind: event.FileCheckpoint, Store: r.cfg.Machine, Base: 1},
	}
	r.waiting = len(files)
	for i, file := range files {
		r.disk.create(file, func(out *event.Buf) {
			if i >= 2 {
				r.waiting--
				return
			}
			r.disk.writePadded(file, 0, make([]byte, slotsSize), false, func(out *event.Buf) { r.waiting-- }, out)
		}, out)
	}
	r.step = recoveryFormatting
}

// finishFormat syncs the new files, then writes the first sidecar and hard state.
func (r *recovery) finishFormat(out *event.Buf) {
	r.waiting++
	r.disk.syncFs(func(out *event.Buf) {
		r.hard.writeSidecar(0, func(out *event.Buf) {
			r.hard.save(func(*HardState) {}, func(out *event.Buf) {
				r.hard.commitSidecar(func(out *event.Buf) {
					r.waiting--
					r.step = recoveryReadingJournal
					r.journal.Recover(r.hard.durable.Super, 0, out)
				}, out)
			}, out)
		}, out)
	}, out)
}

// loadImage restores the partitions from a checkpoint. Nothing counts as flushed until recovery has synced it
// (WAL10).
func (r *recovery) loadImage(m *image) {
	for i := range m.parts {
		x := &m.parts[i]
		p := r.parts.newPartition(x.tp, 0)
		p.log, p.hw, p.hwRecorded = x.log, x.hw, x.hw
		p.applied = journalPosition{Seq: m.seq, Count: x.count}
		p.damage = x.damage
		if len(p.damage) > 0 {
			p.noteDamageChange()
			if end := p.damage[len(p.damage)-1].To; end > p.log.End() { // older builds ended the log at the damage
				p.log.SkipTo(end)
			}
		}
		p.files, p.busy = nil, nil
		for k := range p.log.Segments() {
			p.adoptSegment(&p.log.Segments()[k])
		}
		f := p.active()
		f.ExpectHead(x.headCRC)
		f.indexedBytes = 0
		p.derived.restore(x.derived, p.log.End())
		r.parts.live = append(r.parts.live, p)
	}
	r.retain.restore(&m.retained)
	for _, x := range m.deleted {
		g := &pendingDeletion{
			p: &Partition{tp: x.tp, deleted: true}, applied: journalPosition{Seq: m.seq, Count: x.count},
		}
		if x.done {
			g.step = deletionDone
		}
		r.parts.deleted = append(r.parts.deleted, g)
	}
}

// adoptSegment adds the file state for a segment loaded from a checkpoint.
func (p *Partition) adoptSegment(g *log.Segment) {
	f := p.openSegment(g.Base)
	f.revision = g.Revision
	f.Adopt(g.Size)
	f.checkpointed, f.indexedBytes = true, g.Size
}

// maxRecoveryOps is the number of operations in flight at which visitPartitions pauses.
const maxRecoveryOps = 128

// visitPartitions calls visit for each partition, as the operations that it starts complete.
func (r *recovery) visitPartitions(visit func(*Partition, *event.Buf), out *event.Buf) {
	r.unvisited, r.visit = r.parts.live, visit
	r.continueVisits(out)
}

func (r *recovery) continueVisits(out *event.Buf) {
	for ; len(r.unvisited) > 0 && r.waiting < maxRecoveryOps && r.state == Opening; r.unvisited = r.unvisited[1:] {
		r.visit(r.unvisited[0], out)
	}
}
