package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// A damaged log is repaired from another replica. First the damaged replica proposes an ISR without itself. If it was
// the leader, another ISR member takes over. If it was a follower, the leader starts a new epoch and so forgets the
// positions it reported. Once no commit can depend on the replica, it fetches the damaged range:
//   - If the leader has deleted the range, so does the follower.
//   - If the leader has the batches, they are written back in place (store.Patch).
//   - If they cannot be patched, the follower requests the whole log. An undamaged leader returns its log start
//     offset, and the follower discards its log and copies it again.
//   - If the leader is damaged too, the follower keeps its log and retries. Between them, the replicas may still hold
//     every record.
//   - If only deleted batches are lost, the follower keeps its log, and fetches their producer state in pages.

// damageState caches the list of partitions that are damaged or on a read-only store.
type damageState struct {
	valid    bool         // false after an assignment that may change the list
	count    uint64       // the store's damage counter when the list was built
	readOnly bool         // whether the store was read-only when the list was built
	parts    []*Partition // only partitions that have other replicas
}

// isImpaired reports whether p is damaged or on a read-only store.
func (s *Set) isImpaired(p *Partition) bool { return s.isReadOnly() || len(p.stored.Damaged()) > 0 }

// hasInferiorState reports whether the producer state of p may lack batches, and another replica could lead instead.
func (p *Partition) hasInferiorState() bool {
	return p.stored.DerivedHasGaps() && !p.replica.IsOnlyCandidate()
}

// refreshDamaged rebuilds the list of damaged partitions if it may be stale.
func (s *Set) refreshDamaged(out *event.Buf) {
	if n := s.store.DamageChanges(); !s.damage.valid || n != s.damage.count || s.isReadOnly() != s.damage.readOnly {
		for _, p := range s.damage.parts {
			p.replica.SetUnfitToLead(false) // The next ISR check sets it again if p is still damaged.
		}
		s.damage = damageState{valid: true, count: n, readOnly: s.isReadOnly()}
		for _, p := range s.inOrder() {
			if len(p.stored.Damaged()) > 0 && p.replica.IsOnlyCandidate() {
				s.store.ForgetDeletedDamage(p.stored, out) // No replica could supply better producer state.
				p.owner.OnDamageForgotten()
			}
			if s.isImpaired(p) && (len(p.replica.Assignment().Replicas) > 1 || p.replica.Assignment().IsFuture) {
				s.damage.parts = append(s.damage.parts, p)
			}
		}
	}
}

// startRepairs marks damaged replicas as unfit to lead and schedules their repair fetches. It returns the proposals
// with which damaged followers leave the ISR.
func (s *Set) startRepairs(out *event.Buf) (proposals []event.ISRProposal) {
	for _, p := range s.damage.parts {
		damaged := len(p.stored.Damaged()) > 0
		p.replica.SetUnfitToLead(s.isReadOnly() || damaged)
		if !damaged || s.store.State() != store.Ready || p.set != s {
			continue
		}
		x, due := p.replica.ProposeLeavingISR(p.hasReportedData())
		if due {
			out.Hit("shard/damaged-follower-resigns")
			proposals = append(proposals, x)
		}
		s.markPositionChanged(p)
	}
	return proposals
}

// hasReportedData reports whether this follower may have told the leader, in the current epoch, that it holds
// records.
func (p *Partition) hasReportedData() bool { return p.dataEpoch == p.replica.Epoch()+1 }

// noteReportedData remembers whether the position that was just sent tells the leader of any records.
func (p *Partition) noteReportedData() {
	if !isPatchRequest(&p.reported) && p.reported.Offset > p.reported.LogStart {
		p.dataEpoch = p.reported.LeaderEpoch + 1
	}
}

// safeToRepair reports whether no commit depends on this replica's data, or can come to depend on it.
func (s *Set) safeToRepair(p *Partition) bool {
	return p.replica.IsNonElectableFollower() && !p.hasReportedData()
}

// isPatchRequest reports whether st requests batches from st.Offset for a repair, rather than reporting a position.
func isPatchRequest(st *event.ReplicaState) bool { return st.LogStart < 0 && st.Offset >= 0 }

// buildRepairRequest returns the fetch position for the damaged follower p. wait is true if local I/O must finish
// first.
func (s *Set) buildRepairRequest(
	p *Partition, st *event.ReplicaState, out *event.Buf,
) (want event.ReplicaState, wait bool) {
	want = fullCopyRequest(st)
	next, stage := s.store.Patch(p.stored, out)
	if stage == store.PatchNeedsBatches {
		want.Offset = next
	}
	return want, stage == store.PatchPending
}

// fullCopyRequest returns the fetch position that requests the whole log: it has no records and no log start offset.
func fullCopyRequest(st *event.ReplicaState) event.ReplicaState {
	return event.ReplicaState{
		TP: st.TP, LeaderEpoch: st.LeaderEpoch, Offset: -1, LastEpoch: -1, LogStart: -1, Flushed: -1, HighWatermark: -1,
	}
}

// applyRepairResponse handles the leader's response for a damaged partition.
func (s *Set) applyRepairResponse(p *Partition, resp *event.ReplicaResponse, out *event.Buf) {
	if resp.LogStart > p.replica.HighWatermark() && p.matchesAtLogStart(resp) {
		// The leader deletes only committed records. Its high watermark may lie beyond where the two logs diverge.
		p.replica.UpdateHighWatermark(resp.LogStart)
		s.notifyProgress(p, out)
	}
	switch {
	case p.mayDeleteDamage(resp):
		out.Hit("shard/damage-deleted-by-leader")
		s.followLogStart(p, resp.LogStart, out)
		p.retryAt = s.now + fetchBackoff
		return
	case isPatchRequest(&p.reported) && resp.Code == event.CodeNone && len(resp.Records) > 0:
		s.store.PatchWith(p.stored, s.parseBatches(resp.Records), out)
		return
	case isPatchRequest(&p.reported) && resp.Code == event.CodeOffsetOutOfRange:
		p.stored.AbandonPatch()
		return
	}
	if resp.Offset >= 0 || resp.Code != event.CodeOffsetOutOfRange || resp.LeaderEpoch != p.replica.Epoch() ||
		!s.safeToRepair(p) || !s.canResetLog(resp.Producers) {
		out.Hit("shard/damage-kept")
		p.retryAt = s.now + fetchMaxWait
		return
	}
	out.Hit("shard/repair-full-copy")
	s.stats.Repaired.Add(Repaired{
		DamagedRange: DamagedRange{Name: p.name, TP: p.tp, Damage: p.stored.Damaged()[0]}, FullCopy: true,
	})
	s.resetLog(p, resp.LogStart, resp.Producers, out)
}

// describeLogStart tells a damaged follower where the log of p starts, because it need not repair deleted records. It
// does nothing unless p leads in the epoch of resp.
func (p *Partition) describeLogStart(resp *event.ReplicaResponse) {
	if p.replica.Role() != replica.Leader || p.replica.Epoch() != resp.LeaderEpoch {
		return
	}
	resp.LogStart = p.Log().Start()
	resp.StartEpoch, resp.HasStartEpoch = p.Log().RecordEpoch(resp.LogStart)
}

// matchesAtLogStart reports whether follower p has the first record of its leader's log. Logs that have the same epoch
// at one offset also have the same records before it (KIP-101).
func (p *Partition) matchesAtLogStart(resp *event.ReplicaResponse) bool {
	epoch, ok := p.Log().RecordEpoch(resp.LogStart)
	if mutant.Enabled(mutant.RepairIgnoresEpoch) {
		epoch = resp.StartEpoch
	}
	return ok && resp.HasStartEpoch && resp.StartEpoch == epoch && resp.LeaderEpoch == p.replica.Epoch()
}

// mayDeleteDamage reports whether follower p gets rid of its first damaged range by adopting the log start offset in
// resp. Unlike a full copy, that keeps the other records, of which the leader may have no intact copy.
func (p *Partition) mayDeleteDamage(resp *event.ReplicaResponse) bool {
	return resp.LeaderEpoch == p.replica.Epoch() && !p.hasInferiorState() &&
		p.stored.Damaged()[0].To <= p.followableStart(resp.LogStart)
}

// repairProducerState begins the repair of follower p if it has lost batches that are deleted.
func (s *Set) repairProducerState(p *Partition, out *event.Buf) {
	damage, found := s.store.RepairDeletedDamage(p.stored, out)
	if found {
		s.stats.Repaired.Add(Repaired{
			DamagedRange: DamagedRange{Name: p.name, TP: p.tp, Damage: damage}, StateOnly: true,
		})
	}
}

// recordPatch adds a patch that the store has completed to Stats.Repaired.
func (s *Set) recordPatch(x store.Patched) {
	if p := s.partitions[x.TP]; p != nil {
		s.stats.Repaired.Add(Repaired{
			DamagedRange: DamagedRange{Name: p.name, TP: x.TP, Damage: x.Damage}, Intact: x.Intact,
		})
		if x.Intact {
			s.markPositionChanged(p)
			p.owner.OnDamageForgotten()
		}
	}
}

// DamagedRange is a lost or corrupt offset range of a partition.
type DamagedRange struct {
	Name   string // topic name; empty until the partition is assigned
	TP     event.TP
	Damage store.Damage
}

// Repaired is a damaged range that was restored from another replica.
type Repaired struct {
	DamagedRange
	FullCopy  bool // the whole log was copied, rather than the range patched in place
	Intact    bool // nothing was copied, because the range has passed a later check
	StateOnly bool // the records were deleted, so only their producer state is copied
}
