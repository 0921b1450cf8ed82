package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/journal"
)

// Store is one machine's data directory: a journal, the segments of its partitions, two checkpoints, and the hard state.
type Store struct {
	env
	refusal Refusal

	journal  *journal.Journal
	disk     diskIO
	parts    partitionSet
	hard     hardStateWriter
	cache    tailCache
	writer   logWriter
	direct   directWriter
	segments segmentWriter
	indexes  indexer
	ckpt     checkpointer
	reader   logReader
	scrub    scrubber
	patcher  patcher
	recovery *recovery // nil before Open and once recovery has ended
}

// New is a store that has not looked at its directory yet.
func New(cfg Config) *Store {
	alloc := cfg.Alloc
	cfg.Alloc = func(size int) *event.Buffer {
		b := alloc(size)
		b.Owner = cfg.Machine
		return b
	}
	s := &Store{env: env{cfg: cfg}}
	s.journal = journal.New(journal.Config{
		Store: cfg.Machine, ChunkSize: cfg.ChunkSize, MaxChunks: cfg.MaxChunks, MaxFrame: cfg.MaxFrame,
		InFlight: cfg.InFlight, Writing: cfg.Writing, Reserve: cfg.Reserve, SealAfter: cfg.SealAfter, Alloc: cfg.Alloc, NextIO: s.disk.nextID,
	})
	s.wire()
	return s
}

// State is where the store is in its life.
func (s *Store) State() State { return s.state }

// Refusal says why the store is Refused or Failed, and in which way the broker ends for it.
func (s *Store) Refusal() Refusal { return s.refusal }

// OnIO takes the completion of an operation of this store.
func (s *Store) OnIO(ev *event.Event, out *event.Buf) {
	s.now = ev.Now
	if then, ok := s.disk.takeCompletion(ev.IO); ok {
		if s.state != Failed && s.state != Refused {
			then(ev, out)
		}
	} else if s.state != Failed && s.state != Refused && !s.journal.OnIO(ev, out) {
		invariant.Violated("S-9: completion %x belongs to no operation", uint64(ev.IO))
	}
	s.advance(out)
}

// OnTick lets time pass.
func (s *Store) OnTick(now event.Time, out *event.Buf) {
	s.now = now
	if s.ckpt.isCapturing() {
		s.ckpt.captureNext(s.cfg.ImageStep)
	}
	if (s.state == Ready || s.state == Stopping) && !s.ckpt.final || s.isStartingIncarnation() {
		s.journal.OnTick(now, out)
	}
	s.advance(out)
}

// beginning reports whether the journal is being prepared for a new incarnation: on a full file system it waits, and tries again (DISK7).
func (s *Store) isStartingIncarnation() bool {
	return s.state == Opening && s.recovery != nil && s.recovery.step == recoveryStartingJournal
}

// EndTurn closes the flush group of the turn: everything staged since the last call goes to the disk, now or, if enough
// frames are under way, as soon as one of them is complete.
func (s *Store) EndTurn(now event.Time, out *event.Buf) {
	s.now = now
	if s.state == Ready || s.state == Stopping {
		if s.journal.Accepts() {
			s.direct.closeRuns(out)
			if s.writer.staged && s.state == Ready && s.Room() > 0 {
				s.writer.stageHighWatermarks()
			}
			s.writer.staged = false
		}
		s.journal.EndTurn(now, out)
		if s.state == Ready && s.Room() <= 0 {
			out.Hit("store/throttled")
		}
	}
	s.advance(out)
}

// NextDeadline is when OnTick is due next.
func (s *Store) NextDeadline() event.Time {
	return min(s.nextWriteDeadline(), s.disk.nextDeadline(), s.scrub.nextDeadline())
}

func (s *Store) nextWriteDeadline() event.Time {
	if s.isStartingIncarnation() {
		return s.journal.NextDeadline()
	}
	if s.state != Ready && s.state != Stopping || s.ckpt.final {
		return event.Never // a completion will come first
	}
	if s.ckpt.isCapturing() {
		return s.now
	}
	return min(s.journal.NextDeadline(), s.hard.boundAt, s.ckpt.nextDeadline())
}

// margin is room kept for what an append stages beside its batch: a block's prefix and a roll.
const appendOverhead = 2 * event.BlockSize

// Room is how many bytes of batches may be staged now. At or below 0, produce is held back until completions free some.
func (s *Store) Room() int64 {
	return s.writer.capacity()
}

func (lw *logWriter) capacity() int64 { return lw.capacityAfter(0) }

// RoomAnew is Room for a batch whose log is deleted, and made anew, in the same step: any batch has it some time.
func (s *Store) RoomAnew() int64 { return s.writer.capacityAfter(3) } // with where the batch's epoch starts

// RoomBeside is how many bytes may be known of a log that is made anew with such a batch: both go into one frame.
func (s *Store) RoomBeside(batch int) int { return int(s.writer.capacityAfter(4)) - batch }

// roomBehind is Room when so many notes are staged before.
func (lw *logWriter) capacityAfter(entries int) int64 {
	if lw.state != Ready {
		return 0
	}
	memory := lw.cfg.ChunkSize*int64(lw.cfg.MaxChunks) - lw.parts.unwritten
	ring := lw.journal.Capacity() - lw.cfg.Reserve - lw.journal.Occupied() - lw.direct.referenced - lw.direct.runs.bytes
	if lw.direct.referenced+lw.direct.runs.bytes == 0 {
		ring = memory
	}
	gathered := lw.direct.runs.bytes + int64(len(lw.direct.runs.open))*(appendOverhead+journal.EntryOverhead) // each may have to go through the journal
	return min(lw.journal.RoomBehind(entries)-appendOverhead-gathered, memory, ring)
}

// RoomFor is Room for several batches that come one behind the other: their bytes together.
func (s *Store) RoomFor(batches int64) int64 {
	return s.Room() - (batches-1)*(appendOverhead+journal.EntryOverhead)
}

// MaxBatch is the size in bytes of the largest batch that Append takes: one frame of the journal must hold it. Larger ones
// are to be refused, not held back, because Room never grows to them.
func (s *Store) MaxBatch() int64 {
	return s.writer.maxBatch()
}

func (lw *logWriter) maxBatch() int64 { return int64(lw.journal.MaxPayload()) - appendOverhead }

// advance does what has become possible. Every entry of the machine ends here.
func (s *Store) advance(out *event.Buf) {
	if s.state == Refused || s.state == Failed || s.state == ReadOnly || s.state == Stopped {
		return
	}
	if failed, reason := s.journal.Failed(); failed {
		s.fail("journal: "+reason, out)
		return
	}
	if s.stopRequested && s.isStartingIncarnation() && s.journal.Starved() {
		s.abortStop(s.dir(event.DirJournal))
		return
	}
	s.disk.retryAfterNoSpace(out)
	if s.recovery != nil {
		s.recovery.advance(out)
	}
	if s.state == Ready || s.state == Stopping {
		s.writer.advanceFlushed(out)
		s.writer.advanceTrims(out)
		s.segments.advanceDeletions(out)
		s.hard.maybeSaveBound(out)
		if !s.ckpt.final {
			s.hard.maybeSaveChunkCount(out)
		}
		s.disk.maintainReserve(out)
		s.ckpt.maybeBegin(out)
		s.advanceStop(out)
	}
	s.ckpt.advance(out)
	s.segments.advance(out)
	s.scrub.advance(out)
	s.maybeFinishStop(out)
	if invariant.Expensive {
		s.parts.checkInvariants()
	}
}

// check verifies what is kept as a sum.
func (ps *partitionSet) checkInvariants() {
	unwritten := int64(0)
	for _, p := range ps.live {
		for _, d := range p.damage {
			if d.To > p.log.End() {
				invariant.Violated("S-23: offsets [%d, %d) of %s-%d are lost, its log ends at %d", d.From, d.To, p.tp.Topic, p.tp.Partition, p.log.End())
			}
		}
		for _, f := range p.files {
			unwritten += f.size - f.written
			if f.written > f.size || f.durable > f.size || ps.state == Ready && f.written > f.durable {
				invariant.Violated("S-4: segment %d of %s-%d: written %d, durable %d, size %d",
					f.base, p.tp.Topic, p.tp.Partition, f.written, f.durable, f.size)
			}
		}
	}
	if unwritten != ps.unwritten {
		invariant.Violated("S-11: %d bytes are not in their segments, the books say %d", unwritten, ps.unwritten)
	}
}
