package replication

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// RolledBack describes a replica that has returned without committed records, as from a snapshot of its disk.
type RolledBack struct {
	Name string // topic name
	TP   event.TP
	Node event.NodeID
}

// SetUnconfirmed records that p was assigned to this broker before its process started, so that its log, or the lack
// of one, may come from a snapshot of the disk. It precedes the first Assign.
func (s *Set) SetUnconfirmed(p *Partition) { p.replica.SetUnconfirmed() }

// onRollback acts on a new result of comparing the log of the leader p with that of follower n.
func (s *Set) onRollback(p *Partition, n event.NodeID, result replica.Rollback, out *event.Buf) {
	switch result {
	case replica.NoRollback:
		return
	case replica.LeaderMayBeBehind:
		out.Hit("shard/follower-ahead")
	case replica.LeaderRolledBack:
		out.Hit("shard/leader-rolled-back")
		s.stats.RolledBack.Add(RolledBack{Name: p.name, TP: p.tp, Node: s.cfg.Node})
	case replica.FollowerRolledBack:
		out.Hit("shard/follower-rolled-back")
		s.stats.RolledBack.Add(RolledBack{Name: p.name, TP: p.tp, Node: n})
	}
	s.isr.nextCheck = min(s.isr.nextCheck, s.now)
}

// trimToLead deletes the records that follower p must not have when its leader yields to it. It reports whether p must
// wait for that before it fetches, because the leader gives up after a number of fetches with the old log start.
func (s *Set) trimToLead(p *Partition, out *event.Buf) (wait bool) {
	start := p.followableStart(p.replica.DueLogStart())
	if start <= p.Log().Start() || s.isImpaired(p) {
		return false
	}
	out.Hit("shard/follower-trims-to-lead")
	result := s.advanceLogStart(p, start, out)
	if result == TrimAwaitsRepair {
		return false
	}
	p.retryAt = s.now + fetchBackoff
	return true
}

// expireComparisons lets the leaders serve that have waited too long for another replica. Unlike the ISR check, it also
// runs while the controller does not respond.
func (s *Set) expireComparisons(out *event.Buf) {
	s.isr.comparisonDeadline = 0
	for _, p := range s.isr.led {
		if p.replica.ExpireComparison(s.now) {
			out.Hit("shard/comparison-expired")
			s.notifyProgress(p, out)
		}
		s.noteComparison(p)
	}
}

// noteComparison schedules the end of the wait of p for the other replicas, if it waits.
func (s *Set) noteComparison(p *Partition) {
	if due := p.replica.ComparisonDeadline(); due < cmp.Or(s.isr.comparisonDeadline, event.Never) {
		s.isr.comparisonDeadline = due
	}
}
