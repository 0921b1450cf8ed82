package mirror

import (
	"encoding/base64"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/wire"
)

// States of a partition.
const (
	Starting = "starting" // the leader has not reached the source yet
	Copying  = "copying"
	Paused   = "paused"
	Failing  = "failing" // the last attempt failed, and is repeated
	Stopped  = "stopped" // the copy cannot continue
)

// Checkpoint is what the leader of a mirrored partition reports about it.
type Checkpoint event.MirrorCheckpoint

const (
	// maxReason keeps a checkpoint well within the default offset.metadata.max.bytes.
	maxReason = 500
	// idleCheckpointMs is how often a checkpoint is written if only its times have changed.
	idleCheckpointMs = 10_000
	// silenceMs is how long a fetch may take before the copy no longer counts as complete.
	silenceMs = 2500
)

// Metadata encodes everything but End. It uses base64, because clients expect the metadata of an offset to be UTF-8.
func (c *Checkpoint) Metadata() string {
	stored := event.MirrorCheckpoint(*c)
	stored.Reason = fmt.Sprintf("%.*s", maxReason, c.Reason)
	return base64.RawStdEncoding.EncodeToString(wire.Marshal(nil, &stored))
}

// ParseCheckpoint decodes a committed offset. ok is false if it is not a checkpoint of the given topic.
func ParseCheckpoint(topic event.UUID, offset int64, text string) (_ Checkpoint, ok bool) {
	c, ok := metadata.ConvertCheckpoint(text)
	if !ok {
		p, err := base64.RawStdEncoding.DecodeString(text)
		ok = err == nil && wire.Unmarshal(p, &c) == nil
	}
	c.End = offset
	return Checkpoint(c), ok && offset >= 0 && c.Topic == topic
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
