package replication

import (
	"github.com/highwater-log/highwater/core/event"
)

// checkHandover brings the next ISR check forward if the successor of the leader p has caught up. It must be called
// after each assignment, and whenever a follower reports progress.
func (s *Set) checkHandover(p *Partition) {
	if p.replica.IsHandoverDue(s.now) {
		s.isr.nextCheck = min(s.isr.nextCheck, s.now)
	}
}

// proposeChange returns the proposal that is due for the leader p, if any. If p abandons a handover, it lets the owner
// send the acknowledgements that have waited for that.
func (s *Set) proposeChange(p *Partition, out *event.Buf) (event.ISRProposal, bool) {
	before, hw := p.replica.LeaderAckEnd(), p.replica.HighWatermark()
	x, due := p.replica.ProposeISRChange(s.now)
	if p.replica.HighWatermark() > hw {
		s.notifyProgress(p, out)
	}
	if p.replica.LeaderAckEnd() > before {
		out.Hit("shard/handover-abandoned")
		p.owner.OnProgress(out)
	}
	if p.replica.LeaderAckEnd() < before && !due {
		out.Hit("shard/handover-awaits-future")
	}
	if due && x.Intact && s.space.staysFull {
		out.Hit("shard/full-leader-hands-over")
	}
	if due && x.Kind == event.ProposeHandover {
		out.Hit("shard/handover-confirmed")
	}
	return x, due
}

// PrepareStop tells the replicas that the broker has begun a controlled shutdown.
func (s *Set) PrepareStop(out *event.Buf) {
	out.Touch(len(s.partitions))
	for _, p := range s.inOrder() {
		p.replica.PrepareStop()
	}
}

// OnLeaderAck records that the leader p has acknowledged a write with acks=1 whose records end at the given offset.
func (s *Set) OnLeaderAck(p *Partition, end int64) { p.replica.OnLeaderAck(end) }

// ListReplaceable returns this shard's part of an event.StopReport. It omits the partitions without an ELR, so those
// wait for this broker if a follower enters their ELR before it has stopped.
func (s *Set) ListReplaceable(out *event.Buf) (list []event.PartitionInEpoch) {
	out.Touch(len(s.partitions))
	for _, p := range s.inOrder() {
		if a := p.replica.Assignment(); len(a.ELR) > 0 && !a.IsFuture && p.replica.IsReplaceable() {
			out.Hit("shard/stopping-replica-replaceable")
			list = append(list, event.PartitionInEpoch{TP: p.tp, LeaderEpoch: a.LeaderEpoch})
		}
	}
	return list
}
