package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Every commit gives the followers a new high watermark. Sending it at once would list each partition twice per round,
// and at a low rate it would take a round trip of its own. Only a consumer that reads from the follower waits for it.
// A follower without such consumers says so, and the leader then lets the partition's next records carry the high
// watermark, or sends all that are outstanding together (docs/internals/design/replication.md#fetching).

// The longest times for which the leader keeps a new high watermark from a follower.
const (
	highWatermarkDelay     = 10 * event.Millisecond
	lazyHighWatermarkDelay = 100 * event.Millisecond
)

// followerReadAge is how long a follower asks for prompt high watermarks after a consumer has fetched from it.
const followerReadAge = 60 * event.Second

// lazyWatermarks holds the partitions of a session whose only update is a high watermark that may wait.
type lazyWatermarks struct {
	allowed bool         // by the follower's latest request
	waiting []*Partition // may repeat partitions, and have some that were served since
	dueAt   event.Time   // valid if waiting is not empty
}

// add records that the follower at position x lacks the high watermark of p.
func (l *lazyWatermarks) add(now event.Time, p *Partition, x *followerPosition) {
	if x.listed || x.deferred {
		return
	}
	if len(l.waiting) == 0 {
		l.dueAt = now + lazyHighWatermarkDelay
	}
	x.deferred = true
	l.waiting = append(l.waiting, p)
}

// deadline returns when releaseWatermarks must be called.
func (l *lazyWatermarks) deadline() event.Time {
	if mutant.Enabled(mutant.WatermarkWithheld) {
		return event.Never
	}
	if len(l.waiting) == 0 {
		return event.Never
	}
	return l.dueAt
}

// releaseWatermarks lists the waiting partitions of f for a response at the end of this turn.
func (f *session) releaseWatermarks(out *event.Buf) {
	out.Touch(len(f.watermarks.waiting))
	for _, p := range f.watermarks.waiting {
		for i := range p.positions {
			if x := &p.positions[i]; x.session == f && x.deferred && !x.listed {
				out.Hit("shard/lazy-watermark-sent")
				f.list(p, x)
				f.urgent = true
			}
		}
	}
	clear(f.watermarks.waiting)
	f.watermarks.waiting = f.watermarks.waiting[:0]
}

// OnConsumerRead records that a consumer reads from follower p, whose leader then sends high watermarks promptly.
func (s *Set) OnConsumerRead(p *Partition) {
	if p.fetcher != nil {
		p.fetcher.readUntil = s.now + followerReadAge
	}
}
