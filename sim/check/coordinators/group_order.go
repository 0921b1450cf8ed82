package coordinators

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// precedence says whether a staged offset takes effect if its transaction commits.
type precedence uint8

const (
	// uncertain is an offset that was loaded, or that a write may have followed without a visible change.
	uncertain precedence = iota
	// newest is an offset after which no other has taken effect in its partition.
	newest
	// superseded is an offset after which another has.
	superseded
)

// checkOffsetOrder checks that of the offsets that have been committed for a partition, plainly or in transactions, the
// group has the one that was written last.
func (s *groupStep) checkOffsetOrder() {
	if len(s.before.Staged)+len(s.after.Staged) == 0 {
		return
	}
	marker, _ := s.request.(*event.WriteMarker)
	for i := range s.before.Staged {
		o := &s.before.Staged[i]
		if marker != nil && marker.Commit && marker.Producer.ID == o.ProducerID &&
			!slices.Contains(s.after.Staged, *o) {
			s.cl.Count(property.OffsetOrder)
			s.checkResolved(o)
			s.noteOverwrite(o, s.before.Staged[:i])
		}
	}
	if _, isCommit := s.request.(*event.OffsetCommit); isCommit {
		for i := range s.before.Staged {
			s.noteOverwrite(&s.before.Staged[i], s.before.Staged)
		}
	}

	next := map[group.OffsetView]precedence{}
	for i := range s.after.Staged {
		o := &s.after.Staged[i]
		mayRepeat := func(req *event.TxnOffsetCommit) bool { return s.commits(&req.OffsetCommit, o) }
		switch known := s.tracked.staged[*o]; {
		case !slices.Contains(s.before.Staged, *o):
			next[*o] = newest
		case known == newest || !slices.ContainsFunc(s.tracked.txnCommits, mayRepeat):
			next[*o] = known
		}
	}
	s.tracked.staged = next
}

// checkResolved checks the effect of the commit of the transaction that has staged o.
func (s *groupStep) checkResolved(o *group.OffsetView) {
	committed := *o
	committed.ProducerID = 0
	switch known := s.tracked.staged[*o]; {
	case known == superseded && s.replacesOffset(o):
		s.failf(property.OffsetOrder, "the transaction of producer %d overwrites a later offset of %s-%d",
			o.ProducerID, o.Topic, o.Partition)
	case known == newest && !slices.Contains(s.after.Offsets, committed):
		s.failf(property.OffsetOrder, "the transaction of producer %d commits, but its offset of %s-%d has no effect",
			o.ProducerID, o.Topic, o.Partition)
	case known == superseded:
		s.cl.Hit("fencing/txn-offset-superseded")
	}
}

// replacesOffset reports whether the step stores another offset in the partition of o.
func (s *groupStep) replacesOffset(o *group.OffsetView) bool {
	now := findOffset(s.after.Offsets, o.Topic, o.Partition)
	return now != nil && !slices.Contains(s.before.Offsets, *now)
}

// noteOverwrite records that the step may have stored an offset in the partition of o that follows those in earlier.
func (s *groupStep) noteOverwrite(o *group.OffsetView, earlier []group.OffsetView) {
	for _, other := range earlier {
		switch {
		case other.Topic != o.Topic || other.Partition != o.Partition:
		case s.replacesOffset(o):
			s.tracked.staged[other] = superseded
		case s.tracked.staged[other] == newest:
			s.tracked.staged[other] = uncertain
		}
	}
}
