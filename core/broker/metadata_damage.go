package broker

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// suspectedDamage is a failed read of the metadata log, for which the broker is about to halt.
//
// A cluster member discards a damaged metadata store, and with it its vote. But a read also fails if another store's
// file system sync has failed and dropped the bytes, which a restart restores from the journal. Every later sync then
// fails too (IO-7), so the metadata manager tells the two apart with a sync of its own. It does nothing else meanwhile.
type suspectedDamage struct {
	refusal  store.Refusal
	synced   bool
	deadline event.Time // when the broker halts without the result of the sync
}

// damageSyncTimeout limits the wait for that sync, which may be queued behind one that a failing disk is retrying.
const damageSyncTimeout = 30 * event.Second

// haltOnUnreadableLog stops the metadata manager. The broker halts with refusal, unless its disk has failed.
func (mm *metadataManager) haltOnUnreadableLog(refusal store.Refusal, out *event.Buf) {
	switch {
	case mm.store.State() == store.ReadOnly:
		mm.haltOnMetadata(mm.store.Refusal(), out)
	case mm.standalone():
		mm.haltOnMetadata(refusal, out)
	default:
		mm.phase = stopping
		mm.unreadable = &suspectedDamage{refusal: refusal, deadline: mm.now + damageSyncTimeout}
		mm.store.SyncFileSystem(func(*event.Buf) { mm.unreadable.synced = true }, out)
	}
}

// stepUnreadable takes the place of Step after haltOnUnreadableLog.
func (mm *metadataManager) stepUnreadable(ev *event.Event, out *event.Buf) {
	if ev.Kind == event.KindIODone {
		mm.store.OnIO(ev, out)
	}
	switch d := mm.unreadable; {
	case mm.store.State() == store.ReadOnly:
		mm.haltOnMetadata(mm.store.Refusal(), out)
	case d.synced || mm.now >= d.deadline:
		mm.haltOnMetadata(d.refusal, out)
	}
}
