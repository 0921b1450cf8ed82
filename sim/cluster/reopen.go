package cluster

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/broker/metastore"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file carries out broker.Restart, as the server does. The operator acts only if the broker refuses to reopen its
// stores, so a store that never reopens fails the run's liveness check.

// reopenState is what a process remembers from one of its brokers to the next.
type reopenState struct {
	next    broker.Restart
	pending bool // the next boot is in the same process
	refused bool
}

// onBoot forgets the state unless the process continues.
func (r *reopenState) onBoot() {
	if !r.pending {
		*r = reopenState{}
	}
	r.pending = false
}

// watchStores notes the stores of a worker that accept no writes.
func (n *node) watchStores(worker int) {
	n.checkNoFalseDamage(worker)
	_, home := n.broker.Quorum()
	if !n.readOnly && n.broker.Shard(worker).Store().State() != store.ReadOnly && home.State() != store.ReadOnly {
		return
	}
	s := n.broker.Workers()[worker].Stats()
	n.readOnly = true
	if s.Shard.Unrecoverable != "" {
		n.noteDamagedShard(worker)
	} else if len(n.failing) > 0 {
		n.cl.Hit("world/disk-error-freezes")
	}
	if !n.dirs.reopen.refused && s.Reopen.Refusal != "" {
		n.checkRefusal()
		n.scheduleRestart()
	}
}

// checkRefusal checks that a broker has a reason to leave a write error to its operator.
func (n *node) checkRefusal() {
	n.dirs.reopen.refused = true
	var unreadableMetadata []waiver.Scope
	if len(n.cl.nodes) == 1 {
		unreadableMetadata = append(unreadableMetadata, n.scope(waiver.MetadataLog|waiver.Unsynced))
	}
	n.cl.Report(property.Liveness, "the broker refuses to reopen its stores", unreadableMetadata...)
}

// restartItself restarts a halted broker that asks for it with a reason, and reports whether it did.
func (n *node) restartItself(code event.HaltCode) bool {
	cl := n.cl
	crash := disk.Crash{Seed: cl.event, InFlight: disk.KeepSome}
	// A stop or a resharding ends the process in any case, and its operator starts the next one.
	attended := n.stopping || cl.phase == PhaseStop || n.reshard != nil
	if attended && code == event.HaltDisk && len(n.failing) > 0 {
		cl.Hit("world/disk-error-halts")
		n.restart(crash, 50*event.Millisecond)
		return true
	}
	if n.reshard != nil {
		return false
	}
	r, ok := n.broker.Restart(code)
	if !ok || !n.hasCauseFor(&r, code, attended) {
		return false
	}
	n.dirs.reopen = reopenState{next: r, pending: !attended}
	n.restart(crash, r.Delay+10*event.Millisecond)
	for _, i := range r.DiscardShards {
		n.setAside(i)
	}
	if r.DiscardMetadata {
		cl.Hit("world/bad-disk-metadata-discarded")
		n.noteReplacement()
		n.changeMetadata(metastore.Discard(n.dirs.metadata.dir))
	}
	return true
}

// hasCauseFor reports whether a fault explains the restart that a broker asks for.
func (n *node) hasCauseFor(r *broker.Restart, code event.HaltCode, attended bool) bool {
	switch {
	case len(r.DiscardShards) > 0: // noteDamagedShard has checked these.
		return true
	case r.DiscardMetadata:
		return n.swapped == nil && n.restore == nil &&
			(n.dirs.access.unreadableIn == n.incarnation || n.badDiskDamaged() && n.mayHalt())
	case attended:
		return false
	case code == event.HaltClean && n.dirs.damaged != 0 && n.readFailed:
		// The broker cannot tell whether it has refused the shard for what it failed to read, so it tries again.
		n.cl.Hit("world/damaged-shard-retried")
		return true
	case code == event.HaltClean:
		return len(n.failing) > 0 || n.damaged || n.dirs.metadata.replacement.CanRetry
	}
	// After a refusal, the broker would wait forever for a block that a fault has destroyed.
	return code == event.HaltDisk && len(n.failing) > 0
}

// restartIfTooOld restarts a broker that has refused a level above its release's, and reports whether it did.
func (n *node) restartIfTooOld() bool {
	level := MetadataHardState(n.disk).Level
	for id := range n.cl.nodes {
		if im := n.cl.Image(id); im != nil {
			level = max(level, im.Level())
		}
	}
	if level <= n.release {
		return false
	}
	n.cl.Hit("world/old-release-refused")
	n.restart(disk.Crash{}, 50*event.Millisecond)
	return true
}
