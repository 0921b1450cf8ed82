package world

import (
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file plays the server after a write error. The operator acts only once the broker reports that it has given up,
// so a store that never reopens fails the run's liveness check.

// promisedReopens is how often in a row docs/operating/disks.md lets a broker reopen its stores.
const promisedReopens = 5

// reopenState is what a process remembers from one of its brokers to the next.
type reopenState struct {
	count    broker.Reopens // as the last broker has returned it
	observed int            // as the simulator has counted it
	pending  bool           // the next boot is in the same process
	gaveUp   bool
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
	_, home := n.broker.Quorum()
	if !n.readOnly && n.broker.Shard(worker).Store().State() != store.ReadOnly && home.State() != store.ReadOnly {
		return
	}
	s := n.broker.Workers()[worker].Stats()
	n.readOnly = true
	if s.Shard.Unrecoverable != "" {
		n.noteDamagedShard(worker)
	} else if len(n.failing) > 0 {
		n.w.hit("world/disk-error-freezes")
	}
	if !n.dirs.reopen.gaveUp && (s.Reopen.Refusal != "" || s.Reopen.Count == broker.MaxReopens) {
		n.checkGivingUp()
		n.scheduleRestart()
	}
}

// checkGivingUp checks that a broker has a reason to leave a write error to its operator.
func (n *node) checkGivingUp() {
	n.dirs.reopen.gaveUp = true
	if n.dirs.reopen.observed == promisedReopens {
		n.w.result.excuse(ExcuseReopenLimit)
		return
	}
	var unreadableMetadata []waiver.Scope
	if len(n.w.nodes) == 1 {
		unreadableMetadata = append(unreadableMetadata, n.scope(waiver.MetadataLog|waiver.Unsynced))
	}
	n.w.Report(property.Liveness, "the broker stopped reopening its stores before the limit", unreadableMetadata...)
}

// restartAfterWriteError restarts a broker that has halted after a write error, and reports whether it did.
func (n *node) restartAfterWriteError(code event.HaltCode) bool {
	w, r := n.w, &n.dirs.reopen
	if len(n.failing) == 0 {
		return false
	}
	crash := disk.Crash{Seed: w.event, InFlight: disk.KeepSome}
	// A stop or a resharding ends the process in any case, and its operator starts the next one.
	attended := n.stopping || w.phase == phaseStop || n.reshard != nil
	if !attended {
		if next, delay, ok := n.broker.Reopen(code); ok {
			*r = reopenState{count: next, observed: r.observed + 1, pending: true}
			if r.observed > promisedReopens {
				w.Failf(property.UnexpectedHalt, "the broker reopens its stores %d times in a row", r.observed)
			}
			n.restart(crash, delay+10*event.Millisecond)
			return true
		}
	}
	if code != event.HaltDisk {
		return false
	}
	if !attended {
		n.checkGivingUp()
	}
	w.hit("world/disk-error-halts")
	n.restart(crash, 50*event.Millisecond)
	return true
}
