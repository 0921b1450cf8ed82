package world

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Report fails the run with a violation of the named property, unless a waiver overlaps one of the scopes in which a
// loss would explain it. It reports whether the violation was waived. Result.Excused counts those.
func (w *World) Report(name property.Name, text string, scopes ...waiver.Scope) (waived bool) {
	if w.waivers.Match(scopes...) {
		if !slices.Contains(w.result.Waived, name) {
			w.result.Waived = append(w.result.Waived, name)
		}
		return true
	}
	w.Fail(name, text)
	return false
}

// waive issues a waiver that begins now.
func (w *World) waive(kind waiver.Kind, scope waiver.Scope) *waiver.Waiver {
	return w.waivers.Issue(kind, scope, w.event)
}

// scope returns the scope of a loss on n.
func (n *node) scope(loss waiver.Loss) waiver.Scope { return waiver.Of(loss).On(event.NodeID(n.id)) }

// waiveFault issues the waivers that depend only on the action of a fault that has taken effect.
func (n *node) waiveFault(f *fault.Fault) {
	switch f.Do {
	case fault.DoClockJump, fault.DoClockFreeze:
		// The waiver covers only the change. Checkers ask whether one lies between the two readings that they compare.
		n.w.waive(waiver.ClockFault, n.scope(waiver.Clock)).Close(n.w.event)
	case fault.DoWriteError, fault.DoSyncError, fault.DoDeadDisk, fault.DoFailDisk:
		n.waiveDisk()
		n.waiveWrites()
	case fault.DoFull:
		n.waiveDisk()
		n.w.waive(waiver.DiskFault, n.scope(waiver.Space))
	case fault.DoBitFlip, fault.DoZero, fault.DoStale, fault.DoMisdirect, fault.DoReadError, fault.DoTruncate,
		fault.DoDeleteFile, fault.DoRestore:
		n.waiveDisk()
	}
}

// waiveDisk issues a waiver for the moment of a disk fault. Checkers ask whether one lies in the time that matters to
// them. It is revoked when the disk is replaced.
func (n *node) waiveDisk() {
	issued := n.w.waive(waiver.DiskFault, n.scope(waiver.Disk))
	issued.Close(n.w.event)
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
		n.failedWrites = &failedWrites{waiver: n.w.waive(waiver.DiskFault, n.scope(waiver.Writes))}
	}
	n.failedWrites.incarnation = n.incarnation
}

// settleWrites revokes the waiver for write errors once the node has restarted, has working disks, and is in the ISR of
// all its partitions.
func (n *node) settleWrites() {
	restarted := n.incarnation > n.failedWrites.incarnation && n.ready
	if !restarted || len(n.failing) > 0 || n.w.now < n.deadUntil || !n.hasRecoveredAllStores() {
		return
	}
	id := event.NodeID(n.id)
	for t := range n.w.ledger.Image().StoredTopics() {
		for p := range t.Partitions() {
			if slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id) {
				return
			}
		}
	}
	n.w.hit("world/write-errors-recovered")
	n.failedWrites.waiver.Revoke()
	n.failedWrites = nil
}

// isDamaged reports whether the log of tp may be damaged beyond repair.
func (w *World) isDamaged(tp event.TP) bool { return w.waivers.Covers(w.currentDamage(tp)) }

func (w *World) currentDamage(tp event.TP) waiver.Scope {
	return waiver.Of(waiver.Damage).In(tp).During(w.event, w.event)
}

// uncleanElection is a partition that may have an unclean election, or is recovering from one.
type uncleanElection struct {
	tp      event.TP
	waivers []*waiver.Waiver // to be closed when it has recovered
	epoch   int32            // a forced election is still possible before this leader epoch
}

func (w *World) electionOf(tp event.TP) int {
	return slices.IndexFunc(w.elections, func(e uncleanElection) bool { return e.tp == tp })
}

// allowUncleanElection lets a replica outside the ISR and the ELR lead tp, until the partition has recovered.
func (w *World) allowUncleanElection(tp event.TP) {
	w.uncleanElected[tp] = true
	if w.electionOf(tp) < 0 {
		allowed := w.waive(waiver.UncleanElection, waiver.Of(waiver.Election).In(tp))
		w.elections = append(w.elections, uncleanElection{tp: tp, waivers: []*waiver.Waiver{allowed}})
	}
}

// allowRequestedElections allows the unclean elections that are due because their topic enables them: the partition
// has an active replica but no leader. Until then, all guarantees apply. An external client may request one at any
// time.
func (w *World) allowRequestedElections(im *metadata.Image) {
	active := func(n event.NodeID) bool {
		b := im.Broker(n)
		return b != nil && !b.Fenced && !b.InControlledShutdown
	}
	for t := range im.Topics() {
		automatic := w.plan.Header.TopicNamed(t.Name).Unclean
		for p := range t.Partitions() {
			if automatic && p.Leader == metadata.NoLeader && slices.ContainsFunc(p.Replicas, active) ||
				w.IsExternal() && (p.Recovering || w.awaitsTruncation(t.TP(p.Number), p)) {
				w.allowUncleanElection(t.TP(p.Number))
			}
		}
	}
}

// awaitsTruncation reports whether no leader has taken over since a failback truncated p. That is an unclean election,
// although a partition with one replica is never recovering.
func (w *World) awaitsTruncation(tp event.TP, p *metadata.Partition) bool {
	return p.Truncation.Epoch > 0 && w.ledger.Partition(tp).LeaderEpoch < p.Truncation.Epoch
}

// waiveRecords waives the records of tp from offset on, if an unclean election is allowed, and reports whether it is.
func (w *World) waiveRecords(tp event.TP, offset int64) bool {
	if !w.waivers.Match(waiver.Of(waiver.Election).In(tp).During(w.event, w.event)) {
		return false
	}
	if i := w.electionOf(tp); i >= 0 {
		lost := w.waive(waiver.UncleanElection, waiver.Of(waiver.Records).In(tp).Offsets(offset, waiver.Unbounded))
		w.elections[i].waivers = append(w.elections[i].waivers, lost)
	}
	return true
}

// waiveProducers waives the deleted batches whose producers r has yet to inherit, if it leads during an unclean
// election. The loss is permanent, because the followers that r resets inherit only what it has.
func (w *World) waiveProducers(r *ledger.Replica, producers *producer.Table) {
	if r.Role != replica.Leader || r.PageCursor == 0 || w.electionOf(r.Partition.TP) < 0 {
		return
	}
	if r.Tier.Active && r.Start == r.Tier.End && r.End == r.Tier.End { // The leader is loading the uploaded state.
		return
	}
	for _, b := range r.Path.Below(r.Start) {
		if b.Header.ProducerID() < r.PageCursor-1 || b.Header.Control() {
			continue
		}
		lost := waiver.Of(waiver.Producers).In(r.Partition.TP).Offsets(b.Base, b.Next)
		if producers.Check(b.Header).Kind != producer.Duplicate && !w.waivers.Covers(lost) {
			w.hit("world/leader-lacks-producer-page")
			w.waive(waiver.UncleanElection, lost)
		}
	}
}

// waiveUnsavedProducers waives the producers of deleted batches that were never uploaded, if an unclean election has
// made a leader restart its log after them. No replica and no object has their state. A leader of a topic whose tiering
// is being disabled does not wait for the store, so it loses all of the state.
func (w *World) waiveUnsavedProducers(c ledger.Change) {
	r, end := c.Replica, c.Replica.Tier.End
	if r.Role != replica.Leader || end == 0 || r.Start != end || r.End != end || !c.NewLog && r.PageCursor == 0 {
		return
	}
	tp, saved := r.Partition.TP, int64(0)
	manifest, err := tier.DecodeManifest(w.Object(tier.ManifestKey(tp, r.Tier.Manifest.ID)))
	if err == nil && r.Limits.Tier.Enabled {
		saved = manifest.End()
		// A manifest from another branch says nothing about the batches of this log after the two diverge.
		uploaded := r.Partition.BranchAt(r.Tier.Manifest.ID.Epoch).Committed.Below(saved)
		if !r.Path.HasPrefix(uploaded) {
			saved = r.Path.Common(uploaded).End()
		}
	}
	if saved < end && w.waivers.Covers(waiver.Of(waiver.Records).In(tp).Offsets(0, end+1)) {
		w.waive(waiver.UncleanElection, waiver.Of(waiver.Producers).In(tp).Offsets(saved, end))
	}
}

// settleElections closes the waivers of the partitions whose replicas all follow the new leader.
func (w *World) settleElections() {
	w.elections = slices.DeleteFunc(w.elections, func(e uncleanElection) bool {
		_, p := w.ledger.Image().StoredPartition(e.tp)
		if p == nil || p.Leader == metadata.NoLeader || p.Recovering || p.LeaderEpoch < e.epoch ||
			!w.ledger.Partition(e.tp).Settle(p.LeaderEpoch, w.event) {
			return false
		}
		for _, open := range e.waivers {
			open.Close(w.event)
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
	n.w.lostCopies = append(n.w.lostCopies, lostCopies{n, tp, n.w.waive(kind, n.scope(loss).In(tp))})
}

// settleCopies closes the waivers of the replicas that have been restored.
func (w *World) settleCopies() {
	w.lostCopies = slices.DeleteFunc(w.lostCopies, func(c lostCopies) bool {
		n := c.node
		if !n.up || !n.ready || slices.ContainsFunc(w.ledger.Partitions(), func(p *ledger.Partition) bool {
			return (c.tp == p.TP || c.tp == event.TP{}) && !n.hasRestored(p)
		}) || n.hasCorruption(c.tp) {
			return false
		}
		w.hit("world/copies-restored")
		c.waiver.Close(w.event)
		return true
	})
}

// hasRestored reports whether the node's replica of p, if it should have one, is intact and either complete or not
// electable, and whether all replicas know which.
func (n *node) hasRestored(p *ledger.Partition) bool {
	id, own := event.NodeID(n.id), p.On(event.NodeID(n.id))
	_, meta := n.w.ledger.Image().StoredPartition(p.TP)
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
	w, newest := n.w, n.w.ledger.Image()
	if _, leads := n.broker.Leads(); !leads || newest == nil || !w.waivers.Covers(waiver.Of(waiver.Quorum)) ||
		w.waivers.Covers(waiver.Of(waiver.Metadata)) {
		return
	}
	log, _ := n.broker.Quorum()
	epoch, end := log.Partition().Log().EndOffsetFor(newest.Epoch())
	if newest.Offset() >= log.Base().End && (epoch != newest.Epoch() || end <= newest.Offset()) {
		w.waive(waiver.Damaged, waiver.Of(waiver.Metadata))
	}
}
