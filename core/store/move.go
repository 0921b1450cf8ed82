package store

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// Move changes the number of shards of a broker's data directory, from n that were stopped cleanly to m that have never
// run. It is a machine of file effects like a store, and a crash at any of them leaves a directory that the next one
// finishes, or that was not changed:
//
//	shard-0/checkpoint-g  shard-1/checkpoint-g      final images of the old set
//	      \      \            /       /
//	       read, judged, dealt out by Place         moveLooking
//	      /      |            |       \
//	shard-0/checkpoint-2,3  ...  shard-m-1/...      moveStaging: files that nobody knows yet; then SyncFs
//	                  |
//	home/hard-state: Set, Moving = m                moveRecording: the point of no return
//	                  |
//	fresh small files, partition folders renamed    moveReading, moveMaking, moveCarrying; then SyncFs (moveSettling)
//	                  |
//	shard-m .. shard-n-1 removed                    moveClearing; then SyncFs
//	                  |
//	home/hard-state: Shards = m, Moving = m         moveSwitching: only what is staged is still to go
//	                  |
//	staged images removed; then SyncFs              moveSweeping
//	                  |
//	home/hard-state: Moving = 0                     moveEnding: the new set may be opened
//
// Up to the first record, the old set is as it was, and may be used again; what is staged lies there, unseen, until the next
// change writes over it. From the record on, the staged images are all that counts: each step is a function of them and of the
// record, so it is done again from the beginning after a crash. A rename is in one of two places; a small file is written anew.
type Move struct {
	cfg      MoveConfig
	metadata *Store
	shards   []*Store // by number: they order operations, and are never opened
	step     reshardStep
	waiting  int // operations under way
	refusal  Refusal
	images   []*image // by new shard, from moveLooking or moveReading on
	moves    []partitionMove
	next     int // of carry
	total    int
	from     int
	set      event.UUID
}

// MoveConfig is what a Move is told.
type MoveConfig struct {
	Home   Config
	Shards []Config // of the larger set, by number; their secrets are those of the new stores
	To     int      // how many shards there are to be, unless a change to another number is under way: that one is finished
	Set    event.UUID
	Place  func(tp event.TP, shards int) int
}

type reshardStep uint8

const (
	reshardOpening reshardStep = iota // of home
	reshardScanning
	reshardStaging
	reshardCommitting
	reshardReading
	reshardCreating
	reshardRenaming
	reshardSyncing
	reshardRemoving
	reshardSwitching
	reshardCleaning
	reshardFinishing
	reshardStopping // of home
	reshardDone
	reshardRefused
)

// carriage is a partition's folder that has to be in the store of another shard.
type partitionMove struct {
	tp       event.TP
	from, to int
}

// Staged images have the numbers behind those of the checkpoint's two copies, and there are two of them for the same reason.
const (
	stagedFirst  = 2
	stagedCopies = 2
)

// SetDirectory is the directory id of shard i in the set that a change of the number of shards has made.
func SetDirectory(set event.UUID, i int) event.UUID {
	set[len(set)-1] = byte(i)
	return set
}

// NewMove is a Move that has not looked at anything yet.
func NewMove(cfg MoveConfig) *Move {
	m := &Move{cfg: cfg, metadata: New(cfg.Home)}
	for i, c := range cfg.Shards {
		c.Machine = event.Machine{Role: event.RoleShard, Index: uint8(i)}
		m.shards = append(m.shards, New(c))
	}
	return m
}

// Start opens home.
func (m *Move) Start(now event.Time, out *event.Buf) { m.metadata.Open(now, out) }

// Done reports whether the directory has the new number of shards, and home has stopped.
func (m *Move) Done() bool { return m.step == reshardDone }

// Refusal says why the Move has ended without that, nil while it has not.
func (m *Move) Refusal() *Refusal {
	if m.step != reshardRefused {
		return nil
	}
	return &m.refusal
}

// Progress tells how many partition folders are where they belong, of how many that have to be moved.
func (m *Move) Progress() (moved, total int) { return m.total - len(m.moves) + m.next, m.total }

// OnIO takes the completion of an operation.
func (m *Move) OnIO(ev *event.Event, out *event.Buf) {
	at := ev.IO.Machine()
	if at.Role == event.RoleMetadata {
		m.metadata.OnIO(ev, out)
	} else if s := m.shards[at.Index]; m.step != reshardRefused {
		then, _ := s.disk.takeCompletion(ev.IO)
		if s.state == Opening {
			then(ev, out)
		}
	}
	m.advance(ev.Now, out)
}

// OnTick lets time pass.
func (m *Move) OnTick(now event.Time, out *event.Buf) {
	m.metadata.OnTick(now, out)
	m.metadata.EndTurn(now, out)
	for _, s := range m.shards {
		s.now = now
		s.disk.retryAfterNoSpace(out)
	}
	m.advance(now, out)
}

// NextDeadline is when OnTick is due next.
func (m *Move) NextDeadline() event.Time {
	if m.step >= reshardDone {
		return event.Never
	}
	next := m.metadata.NextDeadline()
	for _, s := range m.shards {
		next = min(next, s.disk.nextRetry())
	}
	return next
}

// advance does what has become possible.
func (m *Move) advance(now event.Time, out *event.Buf) {
	for m.failed() || m.step < reshardDone && m.nextStep(now, out) {
		if m.step == reshardRefused {
			return
		}
	}
}

// failed takes over the end of a store.
func (m *Move) failed() bool {
	if m.step >= reshardDone {
		return false
	}
	for _, s := range append(m.shards[:len(m.shards):len(m.shards)], m.metadata) {
		if s.state == Refused || s.state == Failed || s.state == ReadOnly {
			m.step, m.refusal = reshardRefused, s.refusal
			return true
		}
	}
	return false
}

// refuse ends the Move.
func (m *Move) refuse(code event.HaltCode, format string, args ...any) {
	m.step = reshardRefused
	m.refusal = Refusal{Code: code, Text: fmt.Sprintf(format, args...)}
}

// forward goes to the next step when everything of this one is done.
func (m *Move) nextStep(now event.Time, out *event.Buf) bool {
	if m.waiting > 0 {
		return false
	}
	switch m.step {
	case reshardOpening:
		if m.metadata.State() != Ready {
			return false
		}
		m.begin(out)
	case reshardScanning:
		if m.isScanning() {
			return false
		}
		m.redistribute(out)
	case reshardStaging:
		m.step = reshardCommitting
		set, to := m.set, int32(m.cfg.To)
		m.sync(func(out *event.Buf) { m.saveHardState(func(h *Hard) { h.Set, h.Moving, h.Lives = set, to, nil }, out) }, out)
	case reshardCommitting:
		m.readStaged(out)
	case reshardReading:
		m.createStores(out)
	case reshardCreating:
		m.step = reshardRenaming
		m.submitRenames(out)
	case reshardRenaming:
		if m.next < len(m.moves) {
			return false
		}
		m.step = reshardSyncing
		m.sync(func(*event.Buf) {}, out)
	case reshardSyncing:
		m.removeOldStores(out)
	case reshardRemoving:
		m.step = reshardSwitching
		to := int32(m.cfg.To)
		m.sync(func(out *event.Buf) { m.saveHardState(func(h *Hard) { h.Shards = to }, out) }, out)
	case reshardSwitching:
		m.removeStaged(out)
	case reshardCleaning:
		m.step = reshardFinishing
		m.sync(func(out *event.Buf) { m.saveHardState(func(h *Hard) { h.Moving = 0 }, out) }, out)
	case reshardFinishing:
		m.step = reshardStopping
		m.metadata.Stop(now, out)
	case reshardStopping:
		if m.metadata.State() != Stopped {
			return false
		}
		m.step = reshardDone
	}
	return true
}

// begin finds out what home says.
func (m *Move) begin(out *event.Buf) {
	hard := m.metadata.Hard()
	m.from, m.set = max(1, int(hard.Shards)), hard.Set
	switch {
	case max(m.from, int(hard.Moving), m.cfg.To) > len(m.shards):
		m.refuse(event.HaltRefused, "the data directory has %d shards, of which this start was not told. Nothing in it was changed",
			max(m.from, int(hard.Moving)))
	case hard.Moving != 0:
		out.Hit("store/move-resumed")
		m.cfg.To = int(hard.Moving)
		if m.from == m.cfg.To {
			m.removeStaged(out)
			return
		}
		m.readStaged(out)
	case m.from == m.cfg.To:
		m.step = reshardFinishing
	default:
		m.set = SetDirectory(m.cfg.Set, 0)
		m.scanOldStores(out)
	}
}

// sync makes everything that was written durable, whichever store it is of.
func (m *Move) sync(then func(*event.Buf), out *event.Buf) {
	m.waiting++
	m.metadata.disk.syncFs(func(out *event.Buf) {
		m.waiting--
		then(out)
	}, out)
}

// record makes a change of home's hard state durable. The first one is the point of no return.
func (m *Move) saveHardState(change func(*Hard), out *event.Buf) {
	m.waiting++
	m.metadata.hard.save(change, func(*event.Buf) { m.waiting-- }, out)
}

// sweep takes away what the new set was made from.
func (m *Move) removeStaged(out *event.Buf) {
	m.step = reshardCleaning
	for _, s := range m.shards[:m.cfg.To] {
		for k := range stagedCopies {
			m.waiting++
			s.disk.remove(s.stagedFile(k), func(*event.Buf) { m.waiting-- }, out)
		}
	}
}

// stagedFile names copy k of a staged image.
func (e *env) stagedFile(k int) event.File {
	f := e.dir(event.FileCheckpoint)
	f.Base = int64(stagedFirst + k)
	return f
}
