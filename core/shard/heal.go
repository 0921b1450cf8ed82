package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// A log of which a part is lost here may be whole elsewhere:
//
//	leader, damaged       proposes the in-sync set without itself; another member leads, and it follows
//	follower, damaged     proposes the in-sync set without itself; its leader begins another epoch, in which it has heard nothing of it
//	then                  nobody counts on what it has, and it asks for the batches that it lacks
//	the leader has them   they are put back where they were (store.Patch)
//	they cannot be        the follower asks for everything, as one that has nothing at all. A leader that is whole says where its log begins: the
//	                      follower drops what it has, and copies the log anew
//	the leader lacks them says so: the follower keeps what it has, and asks again. Together they may have all there is

// hurt is what is known of damage here.
type hurt struct {
	known  bool         // and holds for the assignments of now
	wounds uint64       // of the store, when it was looked through last
	frozen bool         // the same of the shard
	parts  []*partition // that have others to turn to
}

// findHurt lists the damaged partitions anew when there may be others.
func (s *Shard) findHurt() {
	if n := s.store.Wounds(); !s.hurt.known || n != s.hurt.wounds || s.frozen != s.hurt.frozen {
		for _, p := range s.hurt.parts {
			p.replica.Unfit(false) // heal says otherwise of those that still are
		}
		s.hurt = hurt{known: true, wounds: n, frozen: s.frozen}
		for _, sp := range s.store.Partitions() {
			if p := s.partitions[sp.TP()]; p != nil && (s.frozen || len(sp.Damaged()) > 0) && len(p.replica.Assignment().Replicas) > 1 {
				s.hurt.parts = append(s.hurt.parts, p)
			}
		}
	}
}

// heal has damaged partitions led by others, and asks for those that nobody counts on. It returns the in-sync sets without this broker that followers
// propose.
func (s *Shard) heal(out *event.Buf) (asks []event.ISRProposal) {
	for _, p := range s.hurt.parts {
		damaged := len(p.log.Damaged()) > 0
		p.replica.Unfit(s.frozen || damaged)
		if !damaged || s.store.State() != store.Ready || s.partitions[p.tp] != p {
			continue
		}
		if x, due := p.replica.Resign(p.vouched()); due {
			out.Hit("shard/damaged-follower-resigns")
			asks = append(asks, x)
		}
		s.tellLeader(p)
	}
	return asks
}

// vouched reports whether the leader may have heard in this epoch that something of the log is on the disk here.
func (p *partition) vouched() bool {
	return !lacks(&p.said) && p.said.Offset > p.said.LogStart && p.said.LeaderEpoch == p.replica.Epoch()
}

// spare reports whether nobody counts on what p has, nor will.
func (s *Shard) spare(p *partition) bool { return p.replica.Spare() && !p.vouched() }

// lacks reports whether a follower says nothing of its log, and wants batches for it from st.Offset on.
func lacks(st *event.ReplicaState) bool { return st.LogStart < 0 && st.Offset >= 0 }

// wants is what the damaged follower p asks for. wait: nothing yet, its disk is at work.
func (s *Shard) wants(p *partition, st *event.ReplicaState, out *event.Buf) (want event.ReplicaState, wait bool) {
	want = nothing(st)
	next, stage := s.store.Patch(p.log, out)
	if stage == store.PatchAsks {
		want.Offset = next
	}
	return want, stage == store.PatchWaits
}

// nothing is what a follower says that wants everything: its log has no records, and no place where it begins.
func nothing(st *event.ReplicaState) event.ReplicaState {
	return event.ReplicaState{TP: st.TP, LeaderEpoch: st.LeaderEpoch, Offset: -1, LastEpoch: -1, LogStart: -1, Flushed: -1, HighWatermark: -1}
}

// mend takes the answer to what p has asked for.
func (s *Shard) mend(p *partition, a *event.ReplicaResponse, out *event.Buf) {
	switch {
	case lacks(&p.said) && a.Code == event.CodeNone && len(a.Records) > 0:
		s.store.PatchWith(p.log, s.parse(a.Records), out)
		return
	case lacks(&p.said) && a.Code == event.CodeOffsetOutOfRange:
		p.log.GiveUp()
		return
	}
	if a.Offset >= 0 || a.Code != event.CodeOffsetOutOfRange || a.LeaderEpoch != p.replica.Epoch() || !s.spare(p) || !s.mayBegin(a.Producers) {
		out.Hit("shard/damage-kept")
		p.again = s.now + holdAnswer
		return
	}
	out.Hit("shard/damage-copied-anew")
	s.repaired = append(s.repaired, Repaired{Wounded: Wounded{Name: p.name, TP: p.tp, Damage: p.log.Damaged()[0]}, Anew: true})
	s.anew(p, a.LogStart, a.Producers, out)
}

// notePatched tells what was put back.
func (s *Shard) notePatched() {
	for _, x := range s.store.TakePatched() {
		if p := s.partitions[x.TP]; p != nil {
			s.repaired = append(s.repaired, Repaired{Wounded: Wounded{Name: p.name, TP: x.TP, Damage: x.Damage}})
		}
	}
}
