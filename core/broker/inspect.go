package broker

import (
	"iter"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metadata/metalog"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
)

// Image returns the current immutable metadata image, or nil early in startup. Call it on worker 0's thread.
func (b *Broker) Image() *metadata.Image { return b.manager.image }

// Leads returns the quorum epoch and whether this broker is the active controller. Call it on worker 0's thread.
func (b *Broker) Leads() (epoch int32, yes bool) {
	if b.manager.log == nil {
		return -1, false
	}
	return b.manager.log.Leads()
}

// Replicas iterates over the broker's replicas, shard by shard. Call it only if all workers run on one thread.
func (b *Broker) Replicas() iter.Seq[shard.ReplicaView] {
	return func(yield func(shard.ReplicaView) bool) {
		for _, c := range b.workers {
			for held := range c.shard.Replicas() {
				if !yield(*held) {
					return
				}
			}
		}
	}
}

// Mismatches lists the ranges in which a follower's records differ from this leader's. Call it only if all workers
// run on one thread.
func (b *Broker) Mismatches() (list []replication.Mismatch) {
	for _, c := range b.workers {
		list = append(list, c.shard.Mismatches()...)
	}
	return list
}

// Replica returns the broker's replica of tp. Call it only if all workers run on one thread.
func (b *Broker) Replica(tp event.TP) (held shard.ReplicaView, ok bool) {
	for _, c := range b.workers {
		held, ok = c.shard.Replica(tp)
		if ok {
			break
		}
	}
	return held, ok
}

// Shard returns worker i's shard. Call it on that worker's thread, and do not modify the shard.
func (b *Broker) Shard(i int) *shard.Shard { return b.workers[i].shard }

// Coordinators returns worker i's runtimes for groups and for transactions, and its share manager. Call it on that
// worker's thread, and do not modify them.
func (b *Broker) Coordinators(i int) (groups, txns *coordinator.Runtime, shares *share.Manager) {
	w := b.workers[i]
	return w.groups, w.txns, w.shares
}

// Quorum returns the metadata log, which is nil early in startup, and its store. Call it on worker 0's thread, and do
// not modify them.
func (b *Broker) Quorum() (*metalog.Log, *store.Store) { return b.manager.log, b.manager.store }

// ControllerIdle reports whether the controller is running and has no decision waiting to be committed. Call it on
// worker 0's thread.
func (b *Broker) ControllerIdle() bool {
	mm := b.manager
	notStarted := mm.phase == catchingUp && mm.claimIsPending() // see awaitsClaimAsLeader
	return mm.phase != stopping && !notStarted && mm.active.IsIdle()
}

// Image returns the immutable image that the worker serves requests from, or nil if it is not ready.
func (w *Worker) Image() *metadata.Image { return w.router.Image() }

// ClockDoubt returns how wrong the worker considered the wall clock in its last step.
func (w *Worker) ClockDoubt() event.ClockDoubt { return w.clock.Doubt() }
