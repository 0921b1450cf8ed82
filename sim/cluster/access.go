package cluster

import (
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

// accessFaults keeps a node from files which are intact. It waives no loss of data.
type accessFaults struct {
	deniedUntil event.Time
	deniedKind  event.FileKind // event.FileNone stands for all
	onlyReads   bool
	prevented   bool // a read has been denied at some point
	// Reads of unreadableKind fail while incarnation unreadableIn recovers its metadata store.
	unreadableIn   int
	unreadableKind event.FileKind
}

// denyAccess applies fault.DoDenyAccess.
func (n *node) denyAccess(f *fault.Fault) {
	kinds := []event.FileKind{
		event.FileNone, event.FileNone, event.FileSegment, event.FileSegment, event.FileIndex, event.FileChunk,
		event.FileCheckpoint, event.FileHardState,
	}
	for _, other := range n.cl.nodes {
		if other != n && !f.All {
			continue
		}
		a := &other.dirs.access
		a.deniedUntil = n.cl.now + f.For
		a.deniedKind, a.onlyReads = kinds[f.Seed%uint64(len(kinds))], rand.Mix2(f.Seed, 0)%2 == 0
	}
}

// makeMetadataUnreadable prepares the boots that follow fault.DoUnreadableStart. A node that starts late may replace
// its store and lose its vote for a while, so the fault is only a kill in a cluster that cannot afford that.
func (cl *Cluster) makeMetadataUnreadable(f *fault.Fault) {
	if !cl.allNodes(func(n *node) bool { return n.ready && n.halted == 0 && !n.damaged && n.mayLoseDisk() }) {
		return
	}
	kinds := []event.FileKind{event.FileHardState, event.FileCheckpoint, event.FileChunk}
	if cl.nodes[0].stores.DirectBytes == 0 { // Otherwise the journal refers to the segments, and would lose batches.
		kinds = append(kinds, event.FileSegment)
	}
	for _, n := range cl.nodes {
		n.dirs.access.unreadableIn, n.dirs.access.unreadableKind = n.incarnation+1, kinds[f.Seed%uint64(len(kinds))]
		n.dirs.lostMetadata = true
		n.waiveDisk()
	}
}

// failIfInaccessible makes e fail if one of these faults covers it.
func (n *node) failIfInaccessible(e *event.Effect) {
	a := &n.dirs.access
	if _, fails := n.failing[e.IO]; fails {
		return
	}
	if n.cl.now < a.deniedUntil && n.cl.phase == PhaseChaos && (a.deniedKind == event.FileNone ||
		a.deniedKind == e.File.Kind) && (!a.onlyReads || !modifiesDisk(e.Op)) {
		n.failing[e.IO] = ioFailure{seed: uint64(e.IO), status: event.StatusInaccessible}
		a.prevented = a.prevented || e.Op == event.OpReadFile
		n.waiveDisk()
		n.waiveWrites()
	}
	if a.unreadableIn == n.incarnation && n.reshard == nil && e.Op == event.OpReadFile &&
		e.File.Kind == a.unreadableKind && e.File.Store == event.MetadataManager {
		if _, home := n.broker.Quorum(); home.State() == store.Opening {
			n.failing[e.IO] = ioFailure{}
		}
	}
}

// checkNoFalseDamage fails the run if a worker reports damage although its files were only inaccessible (DISK13).
func (n *node) checkNoFalseDamage(worker int) {
	if !n.dirs.access.prevented || n.broker.Shard(worker).Store().DamageChanges() == 0 {
		return
	}
	for _, d := range n.broker.Workers()[worker].Damaged() {
		if strings.Contains(d.Damage.Reason, event.StatusInaccessible.String()) {
			n.cl.Fail(property.StoreRecovery, "an inaccessible file counts as damage: offsets "+d.Damage.Reason)
		}
	}
}
