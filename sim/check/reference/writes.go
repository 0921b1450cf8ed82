package reference

import (
	"bytes"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/waiver"
)

// storeWrites tracks the control files of one store in one incarnation.
type storeWrites struct {
	slots      []slotWrite  // in flight
	syncs      []event.IOID // the file system syncs that have begun since the last publication; they may overlap
	synced     bool         // one of them has completed
	checkpoint event.File   // written since the last publication; zero if none
	published  event.File
	saved      store.HardState
}

// slotWrite is a write to one slot of a file.
type slotWrite struct {
	io   event.IOID
	file event.File
}

func (m *Model) writesOf(owner event.Machine) *storeWrites {
	return &m.node.stores[cluster.StoreNumber(owner)]
}

// checkWrites checks each write when it is issued: data is synced before a checkpoint, the checkpoint before the
// identity file names it, and one slot of a file before the other.
func (m *Model) checkWrites(ev *event.Event, effects []event.Effect) {
	if ev.Kind == event.KindIODone {
		s := m.writesOf(ev.To)
		if len(s.slots) > 0 {
			s.slots = slices.DeleteFunc(s.slots, func(w slotWrite) bool { return w.io == ev.IO })
		}
		s.synced = s.synced || slices.Contains(s.syncs, ev.IO) && ev.Status == event.StatusOK
	}
	for i := range effects {
		switch e := &effects[i]; {
		case e.Op == event.OpHalt:
			m.node.stopped = e.Halt == event.HaltClean
		case e.Op == event.OpSyncFs:
			s := m.writesOf(ev.To)
			s.syncs = append(s.syncs, e.IO)
		case e.Op != event.OpWriteFile:
		case e.File.Kind == event.FileCheckpoint:
			s := m.writesOf(ev.To)
			s.checkpoint = e.File
			if s.published != (event.File{}) && (!s.synced || e.File == s.published) {
				m.failf(property.WriteOrder, "writes %s, which is the current checkpoint or covers unsynced data",
					e.File.Path())
			}
		case e.File.Kind == event.FileHardState || e.File.Kind == event.FileIdentity:
			m.checkSlotWrite(m.writesOf(ev.To), e)
		}
	}
}

func (m *Model) checkSlotWrite(s *storeWrites, e *event.Effect) {
	m.cl.Count(property.WriteOrder)
	for _, other := range s.slots {
		if other.file == e.File {
			m.failf(property.WriteOrder, "writes both slots of %s at once, so a crash could tear both", e.File.Path())
		}
	}
	s.slots = append(s.slots, slotWrite{e.IO, e.File})
	if e.File.Kind != event.FileIdentity || s.checkpoint == (event.File{}) {
		return
	}
	d := m.cl.Disk(int(m.node.id))
	if size, _ := d.Size(s.checkpoint); !d.IsDurable(s.checkpoint, 0, size) {
		m.unless(m.diskFaultSinceBoot()).failf(property.WriteOrder,
			"publishes %s before it is durable", s.checkpoint.Path())
	}
	s.published, s.checkpoint, s.synced = s.checkpoint, event.File{}, false
	s.syncs = nil
}

// diskFaultSinceBoot returns the scope of a fault that may have undone a write of the current process.
func (m *Model) diskFaultSinceBoot() waiver.Scope {
	return m.local(waiver.Disk).Since(m.node.bootedAt)
}

// Saved implements event.Observer.
func (m *Model) Saved(owner event.Machine, state any) {
	s, want := m.writesOf(owner), state.(store.HardState)
	if old := &s.saved; want.Term < old.Term || want.Generation < old.Generation ||
		want.Super.Incarnation < old.Super.Incarnation ||
		want.Term == old.Term && !old.VoteDirectory.IsZero() && want.VoteDirectory != old.VoteDirectory {
		m.failf(property.WriteOrder, "hard state of %s went back: %s", owner, pretty.Diff(*old, want))
	}
	s.saved = want
	file := event.File{Kind: event.FileHardState, Store: owner}
	var checked []byte
	for slot := range int64(2) {
		data, exists := m.cl.Disk(int(m.node.id)).DurableBlock(file, slot*event.BlockSize)
		if !exists && want.Generation == 0 {
			return // the store is being formatted
		}
		if checked != nil && bytes.Equal(data, checked) {
			return
		}
		checked = data
		got, err := store.DecodeHardState(data)
		if err != nil || !sameHardState(&got, &want) {
			m.unless(m.diskFaultSinceBoot()).failf(property.WriteOrder,
				"hard state slot %d of %s would be recovered as %+v (error: %v), expected %+v",
				slot, owner, got, err, want)
		}
	}
}

func sameHardState(a, b *store.HardState) bool {
	return a.Directory == b.Directory && a.Cluster == b.Cluster && a.Node == b.Node && a.Term == b.Term &&
		a.Vote == b.Vote && a.Super == b.Super && a.Generation == b.Generation && a.HasJournal == b.HasJournal &&
		a.Clean == b.Clean && a.Shards == b.Shards && a.Set == b.Set && a.ReshardTo == b.ReshardTo &&
		a.VoteDirectory == b.VoteDirectory && a.LostHardState == b.LostHardState && a.Level == b.Level &&
		slices.Equal(a.ShardIncarnations, b.ShardIncarnations) && slices.Equal(a.BootstrapVoters, b.BootstrapVoters)
}
