package shard

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

// ledSet lists the led partitions that have other replicas. An update does not visit the partitions that have not
// changed, so that creating a topic or changing an ISR stays cheap on a shard with many partitions.
type ledSet struct {
	list    []*partition // sorted by TP
	changed []event.TP   // since the last update
}

// noteRoleChange records that the role or the assignment of tp may have changed, or that it was removed.
func (s *Shard) noteRoleChange(tp event.TP) {
	s.isr.led.changed = append(s.isr.led.changed, tp)
	s.roles.stale = true
}

// update applies the changes, given all partitions of the shard, and returns the list. It leaves earlier results intact.
func (l *ledSet) update(all map[event.TP]*partition) []*partition {
	if len(l.changed) == 0 {
		return l.list
	}
	slices.SortFunc(l.changed, event.TP.Compare)
	rest, list := l.list, make([]*partition, 0, len(l.list))
	for _, tp := range slices.Compact(l.changed) {
		i, found := slices.BinarySearchFunc(rest, tp, func(p *partition, tp event.TP) int { return p.tp.Compare(tp) })
		list, rest = append(list, rest[:i]...), rest[i:]
		if found {
			rest = rest[1:]
		}
		if p := all[tp]; p != nil && p.replica.Role() == replica.Leader && len(p.replica.Assignment().Replicas) > 1 {
			list = append(list, p)
		}
	}
	l.list, l.changed = append(list, rest...), nil
	return l.list
}
