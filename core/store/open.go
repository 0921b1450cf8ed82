package store

import (
	"errors"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/journal"
	"github.com/highwater-log/highwater/core/log"
)

// openStep is how far the opening of a directory has come.
type recoveryStep uint8

const (
	recoveryScanning        recoveryStep = iota // listing and reading the small files
	recoveryFormatting                          // making the small files
	recoveryReadingJournal                      // the journal reads its ring
	recoveryReadingDirect                       // bytes that the ring refers to are read from their segments
	recoveryReconciling                         // partition folders are compared with the books
	recoverySyncing                             // what was read is made durable (WAL10): only then anything is written
	recoveryRecording                           // the hard state learns that it is, and a checkpoint of what is missing
	recoveryRebuilding                          // partial blocks, cut positions and derived state that need reads
	recoveryCheckpointing                       // everything recovered goes to the segments, then the checkpoint
	recoveryStartingJournal                     // the fresh incarnation's ring is prepared, and its first frames written
	recoveryFinishing                           // the hard state learns of them
)

// opening is what is known of a directory between Open and Ready.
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
	owner    interface {
		becomeReady(out *event.Buf)
		refuse(code event.HaltCode, reason string, out *event.Buf)
		refuseWith(r Refusal, out *event.Buf)
	}

	step          recoveryStep
	waiting       int // operations under way
	contents      dirContents
	dirs          []event.FileInfo // partition folders and tombstones
	foreign       bool             // entries that no store makes, in any of its folders
	validated     validation
	recovered     *journal.Recovery
	hasDirect     bool          // the frames recovered have direct entries
	directEntries []directEntry // direct entries behind the checkpoint
	holes         []hole        // what the segments lack
}

// Open looks at the directory, refuses it or makes it ready. It may take long; State tells when it is over.
func (s *Store) Open(now event.Time, out *event.Buf) {
	s.now = now
	s.recovery = s.newRecovery()
	s.recovery.scanDirectory(out)
}

// dir names one of the store's own directories.
func (e *env) dir(kind event.FileKind) event.File {
	return event.File{Kind: kind, Store: e.cfg.Machine}
}

// look lists the directories and reads hard state, sidecar and checkpoints.
func (r *recovery) scanDirectory(out *event.Buf) {
	r.waiting = 3
	missing := checkpointCopy{err: ErrEmpty}
	r.contents.images = [2]checkpointCopy{missing, missing}
	for i := range r.contents.hard {
		r.contents.hard[i].err, r.contents.sidecar[i].err = ErrEmpty, ErrEmpty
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
			} else {
				r.foreign = true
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

// lookAt reads one of the small files.
func (r *recovery) readControlFile(f event.FileInfo, out *event.Buf) {
	e := &r.contents
	switch f.File.Kind {
	case event.FileHardState:
		r.readHalves(f, slotSize, MagicHardState, func(i int, data []byte, err error) {
			h := &e.hard[i]
			h.value, h.save, h.err = decodeHard(data)
			h.err = firstError(err, h.err)
		}, out)
	case event.FileSidecar:
		r.readHalves(f, slotSize, MagicSidecar, func(i int, data []byte, err error) {
			c := &e.sidecar[i]
			c.value, c.err = decodeSidecar(data)
			c.save, c.err = c.value.generation, firstError(err, c.err)
		}, out)
	case event.FileCheckpoint:
		if f.File.Base >= stagedFirst {
			return // a Move's: it may be needed, whoever looks
		}
		var halves [2]half
		size, read := halfSize(f.Size), int64(0)
		r.readHalves(f, size, MagicCheckpoint, func(i int, data []byte, err error) {
			halves[i] = half{data, err}
			if read += size; read >= f.Size {
				e.images[f.File.Base&1] = decodeMirrored(r.settings(), halves)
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

// lookAtHalves reads the halves of a file, each of size bytes, by reads of their own: a block that cannot be read must not hide its twin.
func (r *recovery) readHalves(f event.FileInfo, size int64, magic uint32, use func(i int, data []byte, err error), out *event.Buf) {
	for i := range 2 {
		from := int64(i) * size
		if f.Size <= from {
			return
		}
		r.waiting++
		r.disk.readVerified(f.File, from, min(from+size, f.Size), IntactFunc(magic), func(data []byte, reason string, out *event.Buf) {
			r.waiting--
			use(i, data, asError(reason))
		}, out)
	}
}

// halfAt is half i of a file whose halves have size bytes, as much of it as there is.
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

func firstError(a, b error) error {
	if a != nil {
		return a
	}
	return b
}

// advanceOpening goes to the next step when everything of this one is done.
func (r *recovery) advance(out *event.Buf) {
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
		r.disk.syncFs(r.finishInterruptedCheckpoint, out)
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
		r.journal.Count(r.journal.Chunks()) // nobody is told of a frame before the hard state knows of the proofs, and of these
		if r.journal.Ready() {
			r.writeInitialFrames(out)
		}
	case recoveryFinishing:
		r.owner.becomeReady(out)
	}
}

// judged acts on the verdict over the small files.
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
		out.Hit("store/slot-rotten")
	}
	if v.image != nil && r.contents.images[v.copy].isUnmirrored() {
		out.Hit("store/half-rotten")
	}
	r.hard.restore(v)
	r.ckpt.restore(v)
	from := uint64(0)
	if v.image != nil {
		from = v.image.seq
		r.loadImage(v.image)
	}
	r.step = recoveryReadingJournal
	r.journal.Recover(v.hard.Super, from, out)
}

// unlearn removes for good a hard state that nobody can read. Behind a crash it might be readable again, and must not outlive what lies beside it.
func (r *recovery) eraseUnreadableHardState(then func(*event.Buf), out *event.Buf) {
	hard := &r.contents.hard
	if errors.Is(hard[0].err, ErrEmpty) && errors.Is(hard[1].err, ErrEmpty) {
		then(out)
		return
	}
	out.Hit("store/hard-state-unlearned")
	r.step, r.waiting = recoveryFormatting, 1
	r.disk.writePadded(r.dir(event.FileHardState), 0, make([]byte, slotsSize), false, func(out *event.Buf) { r.disk.syncFs(then, out) }, out)
}

// format makes an empty store: the small files exist and are durable before the hard state says that there is a store.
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

// formatted goes on once the files exist.
func (r *recovery) finishFormat(out *event.Buf) {
	r.waiting++
	r.disk.syncFs(func(out *event.Buf) {
		r.hard.writeSidecar(0, func(out *event.Buf) {
			r.hard.save(func(*Hard) {}, func(out *event.Buf) {
				r.hard.commitSidecar(func(out *event.Buf) {
					r.waiting--
					r.step = recoveryReadingJournal
					r.journal.Recover(r.hard.durable.Super, 0, out)
				}, out)
			}, out)
		}, out)
	}, out)
}

// load takes the partitions from a checkpoint. Nothing of them counts as durable before recovery is over (WAL10).
func (r *recovery) loadImage(m *image) {
	for i := range m.parts {
		x := &m.parts[i]
		p := r.parts.newPartition(x.tp, 0)
		p.log, p.hw, p.hwRecorded = x.log, x.hw, x.hw
		p.applied = journalPosition{Seq: m.seq, Count: x.count}
		if p.damage = x.damage; len(p.damage) > 0 {
			p.noteDamageChange()
			if end := p.damage[len(p.damage)-1].To; end > p.log.End() { // an earlier build ended the log before what was lost
				p.log.Gap(end)
			}
		}
		p.files, p.busy = nil, nil
		for k := range p.log.Segments() {
			p.adoptSegment(&p.log.Segments()[k])
		}
		f := p.active()
		f.headCRC, f.hasHeadCRC, f.indexedBytes = x.headCRC, true, 0
		p.derivedStale = p.derived != nil && p.derived.Load(x.derived) != nil
		r.parts.live = append(r.parts.live, p)
	}
	for _, x := range m.deleted {
		g := &pendingDeletion{p: &Partition{tp: x.tp, deleted: true}, applied: journalPosition{Seq: m.seq, Count: x.count}}
		if x.done {
			g.step = deletionDone
		}
		r.parts.deleted = append(r.parts.deleted, g)
	}
}

// adopt opens the file of a segment whose bytes a checkpoint vouches for.
func (p *Partition) adoptSegment(g *log.Segment) {
	f := p.openSegment(g.Base)
	f.size, f.durable, f.written, f.submitted, f.target = g.Size, g.Size, g.Size, g.Size, g.Size
	f.checkpointed, f.indexedBytes = true, g.Size
}

// found is the folder of tp as the listing of topics had it.
func (o *recovery) hasDir(kind event.FileKind, tp event.TP) bool {
	return slices.ContainsFunc(o.dirs, func(f event.FileInfo) bool { return f.File.Kind == kind && f.File.TP() == tp })
}
