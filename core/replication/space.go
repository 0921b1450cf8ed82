package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// spaceCheckInterval is how often a shard with a full disk checks which of its followers can store records.
const spaceCheckInterval = 250 * event.Millisecond

// spaceState is what a Set knows of a full disk. Followers report it to their leaders, which then send nothing that
// would be discarded, and know to whom they can hand over.
type spaceState struct {
	staysFull bool       // see SetStaysFull
	checkAt   event.Time // of the next checkSpace; 0 if the disk had room at the previous one
}

// refusedBatch describes the batch that a follower's full disk has not taken. The zero value means none.
type refusedBatch struct {
	logEnd    int64 // of the follower at that time
	epoch     int32 // Another leader may have another batch there.
	bytes     int
	essential bool
}

// SetStaysFull records whether the disk has been full for so long that the leaders should hand over.
func (s *Set) SetStaysFull(yes bool) { s.space.staysFull = yes }

// onNoSpace records that the store has refused the next batch of follower p.
func (s *Set) onNoSpace(p *Partition, b record.Batch, out *event.Buf) {
	out.Hit("shard/follower-lacks-space")
	p.fetcher.pipeline.stop()
	if !s.store.Full() { // Only this oversized batch does not fit, and only another attempt shows when it does.
		p.retryAt = s.now + fetchMaxWait
		return
	}
	if mutant.Enabled(mutant.FullFollowerRefetches) {
		return
	}
	p.refused = refusedBatch{
		logEnd: p.Log().End(), epoch: p.replica.Epoch(), bytes: len(b), essential: s.isEssentialBatch(p, b),
	}
}

// spaceOf returns which records follower p can store.
func (s *Set) spaceOf(p *Partition) event.Space {
	switch r := &p.refused; {
	case !s.store.Full():
		return event.SpaceAmple
	case r.bytes == 0, r.logEnd != p.Log().End(), r.epoch != p.replica.Epoch(),
		r.essential && s.store.EssentialAdmission(r.bytes) != store.NoSpace:
		return event.SpaceLow
	}
	return event.SpaceNone
}

// spaceDeadline returns when checkSpace is due.
func (s *Set) spaceDeadline() event.Time {
	switch {
	case s.space.checkAt != 0:
		return s.space.checkAt
	case len(s.fetchers) > 0 && s.store.Full():
		return s.now
	}
	return event.Never
}

// checkSpace makes the followers report their space, if it has changed.
func (s *Set) checkSpace(out *event.Buf) {
	s.space.checkAt = 0
	if len(s.fetchers) > 0 && s.store.Full() {
		s.space.checkAt = s.now + spaceCheckInterval
	}
	out.Touch(len(s.partitions))
	for _, p := range s.inOrder() {
		if p.fetcher != nil && p.reported.Space != s.spaceOf(p) {
			s.markPositionChanged(p)
		}
	}
}
