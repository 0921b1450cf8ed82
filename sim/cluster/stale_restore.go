package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file simulates a partial restore from backup: before a boot, the journal, segments, hard state or checkpoints
// are replaced with an older copy. The broker must refuse to start unless no data is missing (WAL8). If it refuses,
// it must leave the store unmodified, so that putting the current files back loses nothing.

// backup is a copy of some files of one store.
type backup struct {
	where    string
	files    []event.File
	contents []*disk.Snapshot
	hard     store.HardState // the store's hard state when the copy was taken
}

// staleRestore records that a backup has replaced a store's current files.
type staleRestore struct {
	backup     // the current files that were replaced
	mustReject bool
	machine    event.Machine
	waiver     *waiver.Waiver
	digest     uint64 // of the store with the stale files in place
}

// backupFiles returns the files and directories that a backup of the given target covers.
func backupFiles(where string, m event.Machine) []event.File {
	switch where {
	case fault.InJournal:
		return []event.File{{Kind: event.DirJournal, Store: m}}
	case fault.InTopics:
		return []event.File{{Kind: event.DirTopics, Store: m}}
	case fault.InHardState:
		return []event.File{{Kind: event.FileHardState, Store: m}}
	}
	return []event.File{{Kind: event.FileCheckpoint, Store: m}, {Kind: event.FileCheckpoint, Store: m, Base: 1}}
}

func (n *node) takeBackup(f *fault.Fault) (applied bool) {
	m := n.targetStore(f)
	now := store.Examine(readControlFiles(n.disk, m))
	if n.restore != nil || now.Refusal != nil || now.Empty {
		return false // back up only intact stores
	}
	p := backup{where: f.Where, files: backupFiles(f.Where, m), hard: now.Hard}
	for _, file := range p.files {
		c := n.disk.Copy(file)
		if c == nil {
			return false
		}
		p.contents = append(p.contents, c)
	}
	n.backups[f.ID] = p
	return true
}

// restoreBackup restores the backup taken by an earlier fault, provided the broker's correct reaction is known.
func (n *node) restoreBackup(f *fault.Fault) (applied bool) {
	if n.cl.cfg.Faults.DestroyData {
		return false // the broker might halt later, because of other damage
	}
	p, ok := n.backups[f.On.After]
	m := n.targetStore(f)
	if broker.NeedsReshard(MetadataHardState(n.disk), n.shards()) {
		return false // once resharding commits, the replaced stores are never read
	}
	if !ok || n.restore != nil || !slices.Equal(p.files, backupFiles(p.where, m)) {
		return false
	}
	for _, file := range p.files {
		if _, ok := n.disk.Size(file); !ok {
			return false
		}
	}
	mustReject, mayUse := n.classifyBackup(&p, m)
	if !mustReject && !mayUse {
		n.cl.Hit("world/stale-restore-undetectable")
		return false
	}
	d := &staleRestore{backup: backup{where: p.where, files: p.files}, mustReject: mustReject, machine: m}
	for i, file := range p.files {
		d.contents = append(d.contents, n.disk.Restore(file, p.contents[i]))
	}
	d.digest = n.storeDigest(d)
	d.waiver = n.cl.waive(waiver.DiskFault, n.scope(waiver.StaleFiles))
	n.restore = d
	return true
}

// storeDigest returns the digest of the store that has the stale files.
func (n *node) storeDigest(d *staleRestore) uint64 {
	return n.disk.DigestOf(event.File{Kind: event.DirStore, Store: d.machine})
}

// applyDamage calls inject and updates the digest of any stale restore, so that onRestoreRejected does not blame the
// broker for the injected change.
func (n *node) applyDamage(inject func(*fault.Fault) bool, f *fault.Fault) (applied bool) {
	d := n.restore
	unchanged := d != nil && n.storeDigest(d) == d.digest
	applied = inject(f)
	if unchanged {
		d.digest = n.storeDigest(d)
	}
	return applied
}

// classifyBackup reports whether the broker must reject p, or may use it because the missing data exists elsewhere.
// If neither, the staleness is undetectable, because the hard state records the journal's progress with a delay.
func (n *node) classifyBackup(p *backup, m event.Machine) (mustReject, mayUse bool) {
	now := store.Examine(readControlFiles(n.disk, m))
	if now.Refusal != nil || now.Empty || now.Hard.Generation == 0 {
		return false, false
	}
	h, then := &now.Hard, &p.hard
	foreign := then.Directory != h.Directory
	switch p.where {
	case fault.InJournal:
		newest := uint64(0)
		for _, f := range journal.Scan(h.Super.Secret, chunksOf(p)) {
			if f.Incarnation == h.Super.Incarnation {
				newest = max(newest, f.Seq)
			}
		}
		return h.Super.Durable > h.Super.First && newest+1 < h.Super.Durable, h.Super.Durable == h.Super.First
	case fault.InTopics:
		return foreign || then.Generation+1 < h.Generation, false
	case fault.InHardState:
		settled := slotsEqual(readControlFiles(n.disk, m).Identity)
		return foreign || settled && then.Generation < h.Generation, then.Generation == h.Generation
	}
	return false, true
}

// slotsEqual reports whether the two slots of a file are identical.
func slotsEqual(file []byte) bool {
	return len(file) >= 2*event.BlockSize &&
		string(file[:event.BlockSize]) == string(file[event.BlockSize:2*event.BlockSize])
}

// chunksOf returns the chunk files of a journal backup.
func chunksOf(p *backup) (out []journal.ChunkImage) {
	for _, f := range p.contents[0].Children(p.files[0]) {
		if f.Kind == event.FileChunk {
			out = append(out, journal.ChunkImage{Number: f.Base, Data: p.contents[0].File(p.files[0], f)})
		}
	}
	return out
}

// onRestoreRejected checks that a broker that rejected stale files left the store unmodified (refusal-changes-nothing).
// It then puts the current files back and restarts the broker.
func (n *node) onRestoreRejected(text string) {
	d := n.restore
	n.restore = nil
	d.waiver.Close(n.cl.event)
	cl := n.cl
	cl.countIntervention(InterventionStaleRestore)
	cl.Hit("world/stale-restore-rejected")
	cl.Count(property.RefusalChangesNothing, property.StaleFilesRefused)
	if n.storeDigest(d) != d.digest {
		cl.Fail(property.RefusalChangesNothing,
			"the broker refused to start but modified the store, expected it to be untouched; halt reason: "+text)
		return
	}
	n.restart(disk.Crash{}, 50*event.Millisecond)
	for i, file := range d.files {
		n.disk.Restore(file, d.contents[i])
	}
}

// checkRestoreAccepted fails the run if the broker became ready with stale files that it had to reject
// (stale-files-refused).
func (n *node) checkRestoreAccepted() {
	if d := n.restore; d != nil {
		n.restore = nil
		d.waiver.Close(n.cl.event)
		n.cl.Hit("world/stale-restore-used")
		if d.mustReject {
			n.cl.Fail(property.StaleFilesRefused, "the broker started with a stale copy of its "+d.where+
				" files that lacks data, expected it to refuse to start")
		}
	}
}
