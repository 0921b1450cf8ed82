package mirror

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// States of a partition.
const (
	Starting = "starting" // the leader has not reached the source yet
	Copying  = "copying"
	Paused   = "paused"
	Failing  = "failing" // the last attempt failed, and is repeated
	Stopped  = "stopped" // the copy cannot continue
)

// Checkpoint is what the leader of a mirrored partition reports about it. It is stored as a committed offset of the
// mirror's group. The log, not the checkpoint, determines where a copy continues. Times are in Unix milliseconds.
type Checkpoint struct {
	Topic     event.UUID // in this cluster
	Revision  int64      // of the mirror, as the leader knew it
	End       int64      // the offset after the last committed batch
	Epoch     int32      // the source's leader epoch before End, or -1
	SourceEnd int64      // the source's last known high watermark, or -1
	Started   bool       // the first offset of the copy is fixed
	Paused    bool       // the mirror was paused at Revision
	Settled   bool       // End is the end of the log, and no append is pending
	Drained   bool       // in the promotion of Revision, the source had nothing after End and no open transaction
	Open      bool       // the source had an open transaction
	Overtaken bool       // the copy has stopped because the source deleted the records after End
	Skipped   Range      // the last offsets that the copy skipped because the source had deleted them
	SafeMs    int64      // the source did not remove a tombstone after End unless delete.retention.ms has passed since
	SyncedMs  int64      // estimates when the source last ended at End; 0 if unknown
	WrittenMs int64
	State     string
	Reason    string // for Failing and Stopped
	// Floor is the epoch of the source's leader that has confirmed End, if Epoch is -1 and End is not 0, and otherwise
	// 0. An earlier leader of the source may lack the offsets below End without having been truncated.
	Floor int32
	// Clean is the lowest offset below which a leader of the source had compacted its log when it served the copy. The
	// copy needs no tombstone below it. It is 0 if the source does not report that, as Kafka does not.
	Clean int64
}

// Range is the offsets [From, To).
type Range struct{ From, To int64 }

const (
	checkpointFormat = "1 %s %d %d %d %t %t %t %t %t %t %d %d %d %d %d %s"
	floorPrefix      = " floor="
	cleanPrefix      = " clean="
	// maxReason keeps a checkpoint well within the default offset.metadata.max.bytes.
	maxReason = 500
	// idleCheckpointMs is how often a checkpoint is written if only its times have changed.
	idleCheckpointMs = 10_000
	// silenceMs is how long a fetch may take before the copy no longer counts as complete.
	silenceMs = 2500
)

// Metadata encodes everything but End.
func (c *Checkpoint) Metadata() string {
	optional := "" // Older releases ignore what follows the state.
	if c.Floor > 0 {
		optional += fmt.Sprint(floorPrefix, c.Floor)
	}
	if c.Clean > 0 {
		optional += fmt.Sprint(cleanPrefix, c.Clean)
	}
	return fmt.Sprintf(checkpointFormat+"%s\n%.*s", c.Topic, c.Revision, c.Epoch, c.SourceEnd, c.Started, c.Paused,
		c.Settled, c.Drained, c.Open, c.Overtaken, c.Skipped.From, c.Skipped.To, c.SafeMs, c.SyncedMs, c.WrittenMs,
		c.State, optional, maxReason, c.Reason)
}

// ParseCheckpoint decodes a committed offset. ok is false if it is not a checkpoint of the given topic.
func ParseCheckpoint(topic event.UUID, offset int64, text string) (c Checkpoint, ok bool) {
	fields, reason, _ := strings.Cut(text, "\n")
	c = Checkpoint{Topic: topic, End: offset, Reason: reason}
	var id string
	_, err := fmt.Sscanf(fields, checkpointFormat, &id, &c.Revision, &c.Epoch, &c.SourceEnd, &c.Started, &c.Paused,
		&c.Settled, &c.Drained, &c.Open, &c.Overtaken, &c.Skipped.From, &c.Skipped.To, &c.SafeMs, &c.SyncedMs,
		&c.WrittenMs, &c.State)
	if _, floor, found := strings.Cut(fields, floorPrefix); found && err == nil {
		_, err = fmt.Sscan(floor, &c.Floor)
	}
	if _, clean, found := strings.Cut(fields, cleanPrefix); found && err == nil {
		_, err = fmt.Sscan(clean, &c.Clean)
	}
	return c, err == nil && offset >= 0 && id == hex.EncodeToString(topic[:])
}

// LagRecords returns how many offsets the source had after End, or -1 if that is unknown.
func (c *Checkpoint) LagRecords() int64 {
	if c.SourceEnd < 0 {
		return -1
	}
	return max(c.SourceEnd-c.End, 0)
}

// LagMs estimates how long before the wall time nowMs the source received the oldest record that the copy may lack. It
// returns -1 if that is unknown.
func (c *Checkpoint) LagMs(nowMs int64) int64 {
	copying := c.State == Copying && !c.IsStale(nowMs)
	paused := c.State == Paused && !c.IsStale(nowMs)
	sourceResponds := c.WrittenMs-c.SyncedMs <= silenceMs
	lagRecordsIsCurrent := paused || copying && sourceResponds

	switch {
	case lagRecordsIsCurrent && c.LagRecords() == 0:
		return 0
	case c.SyncedMs == 0:
		return -1
	case copying: // The copy has advanced since the checkpoint, so the checkpoint's age is not lag.
		return max(c.WrittenMs-c.SyncedMs, 0)
	default:
		return max(nowMs-c.SyncedMs, 0)
	}
}

// IsStale reports whether a leader should have replaced c by the wall time nowMs.
func (c *Checkpoint) IsStale(nowMs int64) bool { return nowMs-c.WrittenMs > 2*idleCheckpointMs }

// supersedes reports whether c, the current state of a partition, should replace the stored checkpoint.
func (c *Checkpoint) supersedes(stored *Checkpoint) bool {
	ageMs := c.WrittenMs - stored.WrittenMs
	if ageMs < 0 || ageMs >= idleCheckpointMs { // The age is negative if the clock has been set back.
		return true
	}
	caughtUp, wasCaughtUp := c.LagMs(c.WrittenMs) == 0, stored.LagMs(stored.WrittenMs) == 0
	return caughtUp != wasCaughtUp || c.withoutTimes() != stored.withoutTimes()
}

// withoutTimes returns c without the fields that change even while the source is idle.
func (c *Checkpoint) withoutTimes() Checkpoint {
	rest := *c
	rest.SafeMs = 0
	rest.SyncedMs = 0
	rest.WrittenMs = 0
	return rest
}
