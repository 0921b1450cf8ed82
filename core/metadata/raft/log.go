package raft

import "github.com/highwater-log/highwater/core/event"

// Log is the state machine's read-only view of the replicated log: a *log.Log plus two snapshot IDs.
type Log interface {
	// Base returns the snapshot that precedes the log, which starts at Base().End. It is zero if the log starts at 0.
	Base() event.SnapshotID
	// Snapshot returns the latest durable snapshot, which is served to followers. It ends between the log start
	// offset and the high watermark, and may be zero only if the log starts at 0. It equals Base if the caller deletes
	// the records of each snapshot at once.
	//
	// A crash can come between storing a snapshot and replacing the log. Before calling New, the caller must therefore
	// replace the log with an empty one that starts at the snapshot's End, unless the log already starts there, or has
	// the record at End-1 in the snapshot's Epoch.
	Snapshot() event.SnapshotID
	// End returns the log end offset, and Flushed the offset after the last durable record. After a snapshot is
	// installed, Flushed stays below End until the log reset is durable.
	End() int64
	Flushed() int64
	// LastEpoch returns the leader epoch of the last record, or -1 if the log is empty.
	LastEpoch() int32
	// EndOffsetFor returns the largest epoch in the log that is <= epoch and its end offset, or (-1, -1).
	EndOffsetFor(epoch int32) (int32, int64)
}

// lastEpoch returns the epoch of the last record, which is in the base snapshot if the log is empty.
func (r *Raft) lastEpoch() int32 {
	if b := r.log.Base(); b.End > 0 && b.End == r.log.End() {
		return b.Epoch
	}
	return r.log.LastEpoch()
}

// endOffsetFor extends Log.EndOffsetFor with the base snapshot's last epoch. It returns (-1, -1) for older epochs.
func (r *Raft) endOffsetFor(epoch int32) (int32, int64) {
	known, end := r.log.EndOffsetFor(epoch)
	b := r.log.Base()
	switch {
	case b.End == 0 || end > b.End:
		return known, end
	case epoch < b.Epoch:
		return -1, -1
	}
	return b.Epoch, b.End
}
