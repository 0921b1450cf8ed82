package store

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Reshard changes the shard count of a data directory from n cleanly stopped stores to m new ones. Like a Store, it
// only emits effects. After a crash, the old stores are either unchanged or the next Reshard finishes the job.
//
//	reshardScanning     read and validate the old checkpoints; assign their partitions with Place
//	reshardStaging      remove the reserves; write the new images to checkpoint-2 and -3, which Open ignores
//	reshardCommitting   SyncFs; save Set and ReshardTo = m in home/hard-state: the commit point
//	reshardReading      read the staged images back
//	reshardCreating     write new control files
//	reshardRenaming     move the partition directories
//	reshardSyncing      SyncFs
//	reshardRemoving     remove shard-m to shard-(n-1)
//	reshardSwitching    SyncFs; save Shards = m
//	reshardCleaning     remove the staged images
//	reshardFinishing    SyncFs; save ReshardTo = 0: the new stores may be opened
//
// Before the commit point the old stores remain usable, and a later attempt overwrites any staged images. After it,
// each step is idempotent and depends only on the staged images and the hard state, so the steps are simply repeated
// after a crash.
type Reshard struct {
	cfg      ReshardConfig
	metadata *Store
	shards   []*Store // by shard index; used only for file I/O, never opened
	step     reshardStep
	waiting  int // renames, and operations of the metadata store, in flight
	refusal  Refusal
	images   []*image // by new shard index
	moves    []partitionMove
	next     int // index into moves
	total    int
	from     int
	set      event.UUID
}

// ReshardConfig configures a Reshard.
type ReshardConfig struct {
	Metadata Config
	Shards   []Config // by shard index, for the larger of the two counts; supplies the new journal secrets
	To       int      // target shard count; ignored if an interrupted reshard must be finished
	Set      event.UUID
	Place    func(tp event.TP, shards int) int
}

type reshardStep uint8

const (
	reshardOpening reshardStep = iota // opening the metadata store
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
	reshardStopping // stopping the metadata store
	reshardDone
	reshardRefused
)

// partitionMove is a partition directory that must move to another shard.
type partitionMove struct {
	tp       event.TP
	from, to int
}

// Staged images are numbered after the two checkpoint files. There are two copies, so that one may be corrupt.
const (
	stagedFirst  = 2
	stagedCopies = 2
)

// SetDirectory returns the directory ID of shard i after the reshard with the ID set.
func SetDirectory(set event.UUID, i int) event.UUID {
	set[len(set)-1] = byte(i)
	return set
}

// NewReshard returns a Reshard that does nothing until Start.
func NewReshard(cfg ReshardConfig) *Reshard {
	m := &Reshard{cfg: cfg, metadata: New(cfg.Metadata)}
	for i, c := range cfg.Shards {
		c.Machine = event.Machine{Role: event.RoleShard, Index: uint8(i)}
		m.shards = append(m.shards, New(c))
	}
	return m
}

// Start begins the reshard by opening the metadata store.
func (m *Reshard) Start(now event.Time, out *event.Buf) { m.metadata.Open(now, out) }

// Done reports whether the directory has the new shard count and the metadata store has stopped.
func (m *Reshard) Done() bool { return m.step == reshardDone }

// Refusal returns why the reshard failed, or nil.
func (m *Reshard) Refusal() *Refusal {
	if m.step != reshardRefused {
		return nil
	}
	return &m.refusal
}

// Progress returns how many partition directory renames have been submitted, and how many are needed.
func (m *Reshard) Progress() (moved, total int) { return m.total - len(m.moves) + m.next, m.total }

// OnIO handles the completion of a file operation.
func (m *Reshard) OnIO(ev *event.Event, out *event.Buf) {
	at := ev.IO.Machine()
	if at.Role == event.RoleMetadata {
		m.metadata.OnIO(ev, out)
	} else if s := m.shards[at.Index]; m.step != reshardRefused {
		then, _ := s.disk.takeCompletion(ev)
		if s.state == Opening {
			then(ev, out)
		}
	}
	m.advance(ev.Now, out)
}

// OnTick runs the timers that are due at now.
func (m *Reshard) OnTick(now event.Time, out *event.Buf) {
	m.metadata.OnTick(now, out)
	m.metadata.EndTurn(now, out)
	for _, s := range m.shards {
		s.now = now
		s.disk.retryAfterNoSpace(out)
	}
	m.advance(now, out)
}

// NextDeadline returns when OnTick must next be called.
func (m *Reshard) NextDeadline() event.Time {
	if m.step >= reshardDone {
		return event.Never
	}
	next := m.metadata.NextDeadline()
	for _, s := range m.shards {
		next = min(next, s.disk.nextRetry())
	}
	return next
}

// advance takes steps until one has to wait.
func (m *Reshard) advance(now event.Time, out *event.Buf) {
	for m.failed() || m.step < reshardDone && m.nextStep(now, out) {
		if m.step == reshardRefused {
			return
		}
	}
}

// failed ends the reshard if one of its stores has just failed, and reports whether it did.
func (m *Reshard) failed() bool {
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

func (m *Reshard) refuse(code event.HaltCode, format string, args ...any) {
	m.step = reshardRefused
	m.refusal = Refusal{Code: code, Text: fmt.Sprintf(format, args...)}
}

// nextStep starts the next step if the current one is complete, and reports whether it did.
func (m *Reshard) nextStep(now event.Time, out *event.Buf) bool {
	if m.waiting > 0 || slices.ContainsFunc(m.shards, func(s *Store) bool { return !s.disk.isIdle() }) {
		return false
	}
	switch m.step {
	case reshardOpening:
		if m.metadata.State() != Ready {
			return false
		}
		m.begin(out)
	case reshardScanning:
		m.redistribute(out)
	case reshardStaging:
		m.step = reshardCommitting
		set, to := m.set, int32(m.cfg.To)
		m.sync(func(out *event.Buf) {
			m.saveHardState(func(h *HardState) { h.Set, h.ReshardTo, h.ShardIncarnations = set, to, nil }, out)
		}, out)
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
		m.sync(proceed, out)
	case reshardSyncing:
		m.removeOldStores(out)
	case reshardRemoving:
		m.step = reshardSwitching
		to := int32(m.cfg.To)
		m.sync(func(out *event.Buf) { m.saveHardState(func(h *HardState) { h.Shards = to }, out) }, out)
	case reshardSwitching:
		m.removeStaged(out)
	case reshardCleaning:
		m.step = reshardFinishing
		m.sync(func(out *event.Buf) { m.saveHardState(func(h *HardState) { h.ReshardTo = 0 }, out) }, out)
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

// begin uses the metadata store's hard state to decide whether to start, resume or skip the reshard.
func (m *Reshard) begin(out *event.Buf) {
	hard := m.metadata.Hard()
	m.from, m.set = max(1, int(hard.Shards)), hard.Set
	switch {
	case max(m.from, int(hard.ReshardTo), m.cfg.To) > len(m.shards):
		m.refuse(event.HaltRefused,
			"the data directory has %d shards, more than the broker prepared for at startup. "+
				"The directory was not modified",
			max(m.from, int(hard.ReshardTo)))
	case hard.ReshardTo != 0:
		out.Hit("store/reshard-resumed")
		m.cfg.To = int(hard.ReshardTo)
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

// sync makes the completed writes of all stores durable.
func (m *Reshard) sync(then func(*event.Buf), out *event.Buf) {
	m.waiting++
	m.metadata.disk.syncFs(func(out *event.Buf) {
		m.waiting--
		then(out)
	}, out)
}

// saveHardState saves a change to the metadata store's hard state.
func (m *Reshard) saveHardState(change func(*HardState), out *event.Buf) {
	m.waiting++
	m.metadata.hard.save(change, func(*event.Buf) { m.waiting-- }, out)
}

func (m *Reshard) removeStaged(out *event.Buf) {
	m.step = reshardCleaning
	for _, s := range m.shards[:m.cfg.To] {
		for k := range stagedCopies {
			s.disk.remove(s.stagedFile(k), proceed, out)
		}
	}
}

// stagedFile returns the name of copy k of a reshard's staged image.
func (e *env) stagedFile(k int) event.File { return e.checkpointFile(stagedFirst + k) }
