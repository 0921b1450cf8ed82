package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// waive issues a waiver that begins now.
func (cl *Cluster) waive(kind waiver.Kind, scope waiver.Scope) *waiver.Waiver {
	return cl.waivers.Issue(kind, scope, cl.event)
}

// scope returns the scope of a loss on n.
func (n *node) scope(loss waiver.Loss) waiver.Scope { return waiver.Of(loss).On(event.NodeID(n.id)) }

// waiveFault issues the waivers that depend only on the action of a fault that has taken effect.
func (n *node) waiveFault(f *fault.Fault) {
	waives := f.Kind().Waives
	if waives&fault.WaivesClock != 0 {
		// The waiver covers only the change. Checkers ask whether one lies between the two readings that they compare.
		n.cl.waive(waiver.ClockFault, n.scope(waiver.Clock)).Close(n.cl.event)
	}
	if waives&fault.WaivesDisk != 0 {
		n.waiveDisk()
	}
	if waives&fault.WaivesWrites != 0 {
		n.waiveWrites()
	}
}

// waiveDisk issues a waiver for the moment of a disk fault. Checkers ask whether one lies in the time that matters to
// them. It is revoked when the disk is replaced.
func (n *node) waiveDisk() {
	issued := n.cl.waive(waiver.DiskFault, n.scope(waiver.Disk))
	issued.Close(n.cl.event)
	n.damages.waivers = append(n.damages.waivers, issued)
}

// failedWrites is the waiver for the latest write error of a node. It is nil if the node has recovered from all.
type failedWrites struct {
	waiver      *waiver.Waiver
	incarnation int
}

// waiveWrites lets the node's replicas resign, until settleWrites finds that they have all returned.
func (n *node) waiveWrites() {
	if n.failedWrites == nil {
		n.failedWrites = &failedWrites{waiver: n.cl.waive(waiver.DiskFault, n.scope(waiver.Writes))}
	}
	n.failedWrites.incarnation = n.incarnation
}

// settleWrites revokes the waiver for write errors once the node has restarted, has working disks, and is in the ISR of
// all its partitions.
func (n *node) settleWrites() {
	restarted := n.incarnation > n.failedWrites.incarnation && n.ready
	if !restarted || len(n.failing) > 0 || n.cl.now < n.deadUntil || !n.hasRecoveredAllStores() {
		return
	}
	id := event.NodeID(n.id)
	for t := range n.cl.ledger.Image().StoredTopics() {
		for p := range t.Partitions() {
			if slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id) {
				return
			}
		}
	}
	n.cl.Hit("world/write-errors-recovered")
	n.failedWrites.waiver.Revoke()
	n.failedWrites = nil
}

// isDamaged reports whether the log of tp may be damaged beyond repair.
func (cl *Cluster) isDamaged(tp event.TP) bool { return cl.waivers.Covers(cl.CurrentDamage(tp)) }

// CurrentDamage returns the scope of damage to the log of tp that is not repaired yet.
func (cl *Cluster) CurrentDamage(tp event.TP) waiver.Scope {
	return waiver.Of(waiver.Damage).In(tp).Since(cl.event)
}

// uncleanElection is a partition that may have an unclean election, or is recovering from one.
type uncleanElection struct {
	tp      event.TP
	waivers []*waiver.Waiver // to be closed when it has recovered
	epoch   int32            // a forced election is still possible before this leader epoch
}

func (cl *Cluster) electionOf(tp event.TP) int {
	return slices.IndexFunc(cl.elections, func(e uncleanElection) bool { return e.tp == tp })
}

// allowUncleanElection lets a replica outside the ISR and the ELR lead tp, until the partition has recovered.
func (cl *Cluster) allowUncleanElection(tp event.TP) {
	cl.uncleanElected[tp] = true
	if cl.electionOf(tp) < 0 {
		allowed := cl.waive(waiver.UncleanElection, waiver.Of(waiver.Election).In(tp))
		cl.elections = append(cl.elections, uncleanElection{tp: tp, waivers: []*waiver.Waiver{allowed}})
	}
}

// AllowForcedElection allows an unclean election of tp that a client is about to request in the given leader epoch.
func (cl *Cluster) AllowForcedElection(tp event.TP, epoch int32) {
	cl.allowUncleanElection(tp)
	cl.elections[cl.electionOf(tp)].epoch = epoch + 1
}

// allowRequestedElections allows the unclean elections that are due because their topic enables them: the partition
// has an active replica but no leader. Until then, all guarantees apply. With Expectations.ForceElections, it also
// allows those that have begun.
func (cl *Cluster) allowRequestedElections(im *metadata.Image) {
	active := func(n event.NodeID) bool {
		b := im.Broker(n)
		return b != nil && !b.Fenced && !b.InControlledShutdown
	}
	for t := range im.Topics() {
		automatic := cl.cfg.Faults.policyOf(t.Name).Unclean
		for p := range t.Partitions() {
			if automatic && p.Leader == metadata.NoLeader && slices.ContainsFunc(p.Replicas, active) ||
				cl.cfg.Faults.ForceElections && (p.Recovering || cl.awaitsTruncation(t.TP(p.Number), p)) {
				cl.allowUncleanElection(t.TP(p.Number))
			}
		}
	}
}

// awaitsTruncation reports whether no leader has taken over since a failback truncated p. That is an unclean election,
// although a partition with one replica is never recovering.
func (cl *Cluster) awaitsTruncation(tp event.TP, p *metadata.Partition) bool {
	return p.Truncation.Epoch > 0 && cl.ledger.Partition(tp).LeaderEpoch < p.Truncation.Epoch
}

// waiveRecords waives the records of tp from offset on, if an unclean election is allowed, and reports whether it is.
func (cl *Cluster) waiveRecords(tp event.TP, offset int64) bool {
	if !cl.waivers.Covers(waiver.Of(waiver.Election).In(tp).During(cl.event, cl.event)) {
		return false
	}
	cl.outcome.excuse(string(waiver.UncleanElection))
	if i := cl.electionOf(tp); i >= 0 {
		lost := cl.waive(waiver.UncleanElection, waiver.Of(waiver.Records).In(tp).Offsets(offset, waiver.Unbounded))
		cl.elections[i].waivers = append(cl.elections[i].waivers, lost)
	}
	return true
}

// waiveProducers waives the deleted batches whose producers r has yet to inherit, if it leads during an unclean
// election. The loss is permanent, because the followers that r resets inherit only what it has.
func (cl *Cluster) waiveProducers(r *ledger.Replica, producers *producer.Table) {
	if r.Role != replica.Leader || r.PageCursor == 0 || cl.electionOf(r.Partition.TP) < 0 {
		return
	}
	if r.Tier.Active && r.Start == r.Tier.End && r.End == r.Tier.End { // The leader is loading the uploaded state.
		return
	}
	for _, b := range r.Path.Below(r.Start) {
		if b.Header.ProducerID() < r.PageCursor-1 || b.Header.Control() {
			continue
		}
		lost := r.Partition.ProducerLoss().Offsets(b.Base, b.Next)
		if producers.Check(b.Header).Kind != producer.Duplicate && !cl.waivers.Covers(lost) {
			cl.Hit("world/leader-lacks-producer-page")
			cl.waive(waiver.UncleanElection, lost)
		}
	}
}

// waiveUnsavedProducers waives the producers of deleted batches that were never uploaded, if an unclean election has
// made a leader restart its log after them. No replica and no object has their state. A leader of a topic whose tiering
// is being disabled does not wait for the store, so it loses all of the state.
func (cl *Cluster) waiveUnsavedProducers(c ledger.Change) {
	r, end := c.Replica, c.Replica.Tier.End
	if r.Role != replica.Leader || end == 0 || r.Start != end || r.End != end || !c.NewLog && r.PageCursor == 0 {
		return
	}
	tp, saved := r.Partition.TP, int64(0)
	manifest, err := tier.DecodeManifest(cl.Object(tier.ManifestKey(tp, r.Tier.Manifest.ID)))
	if err == nil && r.Limits.Tier.Enabled {
		saved = manifest.End()
		// A manifest from another branch says nothing about the batches of this log after the two diverge.
		uploaded := r.Partition.BranchAt(r.Tier.Manifest.ID.Epoch).Committed.Below(saved)
		if !r.Path.HasPrefix(uploaded) {
			saved = r.Path.Common(uploaded).End()
		}
	}
	if saved < end && cl.waivers.Covers(r.Partition.Replacement().Offsets(0, end+1)) {
		cl.waive(waiver.UncleanElection, r.Partition.ProducerLoss().Offsets(saved, end))
	}
}

// settleElections closes the waivers of the partitions whose replicas all follow the new leader.
func (cl *Cluster) settleElections() {
	cl.elections = slices.DeleteFunc(cl.elections, func(e uncleanElection) bool {
		_, p := cl.ledger.Image().StoredPartition(e.tp)
		if p == nil || p.Leader == metadata.NoLeader || p.Recovering || p.LeaderEpoch < e.epoch ||
			!cl.ledger.Partition(e.tp).Settle(p.LeaderEpoch, cl.event) {
			return false
		}
		for _, open := range e.waivers {
			open.Close(cl.event)
		}
		return true
	})
}

// lostCopies is the replicas that a node may have lost, and has yet to restore.
type lostCopies struct {
	node   *node
	tp     event.TP // zero for all
	waiver *waiver.Waiver
}

// waiveCopies lets the node's replica of tp, or all its replicas if tp is zero, have a loss until they are restored.
func (n *node) waiveCopies(kind waiver.Kind, loss waiver.Loss, tp event.TP) {
	n.cl.lostCopies = append(n.cl.lostCopies, lostCopies{n, tp, n.cl.waive(kind, n.scope(loss).In(tp))})
}

// settleCopies closes the waivers of the replicas that have been restored.
func (cl *Cluster) settleCopies() {
	cl.lostCopies = slices.DeleteFunc(cl.lostCopies, func(c lostCopies) bool {
		n := c.node
		if !n.up || !n.ready || slices.ContainsFunc(cl.ledger.Partitions(), func(p *ledger.Partition) bool {
			return (c.tp == p.TP || c.tp == event.TP{}) && !n.hasRestored(p)
		}) || n.hasCorruption(c.tp) {
			return false
		}
		cl.Hit("world/copies-restored")
		c.waiver.Close(cl.event)
		return true
	})
}

// hasRestored reports whether the node's replica of p, if it should have one, is intact and either complete or not
// electable, and whether all replicas know which.
func (n *node) hasRestored(p *ledger.Partition) bool {
	id, own := event.NodeID(n.id), p.On(event.NodeID(n.id))
	_, meta := n.cl.ledger.Image().StoredPartition(p.TP)
	if meta == nil {
		return true
	}
	for _, r := range p.Replicas() {
		if r.Log != nil && r.PartitionEpoch < meta.PartitionEpoch {
			return false
		}
	}
	electable := slices.Contains(meta.ISR, id) || slices.Contains(meta.ELR, id)
	complete := own.Path.Below(own.Flushed).HasPrefix(p.BranchAt(meta.LeaderEpoch).Committed)
	return !slices.Contains(meta.Replicas, id) || own.Log != nil && !own.Damaged && (complete || !electable)
}

// waiveLostMetadata waives the cluster's metadata once n leads the quorum without some of it, if damage explains that.
func (n *node) waiveLostMetadata() {
	cl, newest := n.cl, n.cl.ledger.Image()
	if _, leads := n.broker.Leads(); !leads || newest == nil || !cl.waivers.Covers(waiver.Of(waiver.Quorum)) ||
		cl.waivers.Covers(ledger.MetadataLoss()) {
		return
	}
	log, _ := n.broker.Quorum()
	epoch, end := log.Partition().Log().EndOffsetFor(newest.Epoch())
	if newest.Offset() >= log.Base().End && (epoch != newest.Epoch() || end <= newest.Offset()) {
		cl.waive(waiver.Damaged, ledger.MetadataLoss())
	}
}
