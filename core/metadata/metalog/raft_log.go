package metalog

import "github.com/highwater-log/highwater/core/event"

// raftLog adapts Log to raft.Log.
type raftLog struct{ l *Log }

func (b raftLog) Base() event.SnapshotID     { return b.l.base }
func (b raftLog) Snapshot() event.SnapshotID { return b.l.latest.id }
func (b raftLog) End() int64                 { return b.l.part.Log().End() }
func (b raftLog) LastEpoch() int32           { return b.l.part.Log().LastEpoch() }

// Flushed stays below End until a log reset is durable, because a crash before then restores the old log.
func (b raftLog) Flushed() int64 {
	if b.l.resetPending {
		return b.l.base.End - 1
	}
	return b.l.part.Log().Flushed()
}

func (b raftLog) EndOffsetFor(epoch int32) (int32, int64) { return b.l.part.Log().EndOffsetFor(epoch) }
