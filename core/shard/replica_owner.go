package shard

import (
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// replicaOwner implements replication.Owner. It passes the changes of a replica on to the requests that wait for it.
type replicaOwner struct {
	shard     *Shard
	partition *partition
}

// OnAssigned applies the parts of an assignment that replication does not know.
func (o replicaOwner) OnAssigned(a *event.Assignment, deposed bool, out *event.Buf) {
	s, p := o.shard, o.partition
	wasDeleted := p.deleted
	p.mirror = a.Mirror
	p.deleted = a.Deleted
	p.deletedMs = a.DeletedMs
	s.assignTier(p, a)
	s.assignmentSeq++
	p.assignmentSeq = s.assignmentSeq
	s.cleaner.enabled = s.cleaner.enabled || a.Limits.Compacted || s.cleaner.eraseAfter > 0

	if deposed {
		o.OnDeposed(out)
	}
	if p.deleted && !wasDeleted { // Clients get the same responses as from removePartition.
		s.trash.add(p)
		s.failPending(p, notLeaderReply(unknownLeader()), out)
		s.refreshWatches(p)
	}
}

// OnProgress completes the produce and DeleteRecords requests that are now satisfied, and notifies waiting consumers.
func (o replicaOwner) OnProgress(out *event.Buf) {
	s, p := o.shard, o.partition
	s.releaseFlushed(p, out)
	releases := true
	if mutant.Enabled(mutant.ReducedISRAcksLate) {
		releases = len(p.Replica().Assignment().ISR) == len(p.Replica().Assignment().Replicas)
	}
	if releases {
		s.releaseCommitted(p, out)
	}
	s.releaseTrims(p, out)
	if p.Producers().Transactional() {
		s.txnMonitor.wake(s.now)
	}
	s.refreshWatches(p)
}

// OnDeposed sends the waiting writers to the new leader.
func (o replicaOwner) OnDeposed(out *event.Buf) {
	o.shard.failPending(o.partition, notLeaderReply(o.partition.Replica().LeaderHint()), out)
}

// OnCutOff fails the writes that wait for a commit, so that clients look for a new leader instead of waiting for their
// timeout.
func (o replicaOwner) OnCutOff(out *event.Buf) {
	o.redirect(&o.partition.commitAcks, out)
	if o.shard.awaitsCommit(o.partition, 1) {
		o.redirect(&o.partition.flushAcks, out)
	}
}

// redirect fails all writes in acks on behalf of a leader that is cut off.
func (o replicaOwner) redirect(acks *ackQueue, out *event.Buf) {
	reply := notLeaderReply(unknownLeader())
	reply.CutOff = true
	for {
		x, ok := acks.pop(math.MaxInt64)
		if !ok {
			return
		}
		out.Hit("shard/cut-off-leader")
		o.shard.completeProduceItem(x.w, x.i, reply, out)
	}
}

func (o replicaOwner) OnDamageForgotten() { o.shard.refreshWatches(o.partition) }

func (o replicaOwner) IsSuspended() bool { return o.partition.divergesFromTier() }

func (o replicaOwner) AwaitsLowWatermark() bool { return len(o.partition.trims) > 0 }

func (o replicaOwner) IsCounted() bool { return !o.partition.deleted }
