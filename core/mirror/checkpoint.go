package mirror

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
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
}

// Range is the offsets [From, To).
type Range struct{ From, To int64 }

const (
	checkpointFormat = "1 %s %d %d %d %t %t %t %t %t %t %d %d %d %d %d %s"
	// maxReason keeps a checkpoint well within the default offset.metadata.max.bytes.
	maxReason = 500
)

// Metadata encodes everything but End.
func (c *Checkpoint) Metadata() string {
	return fmt.Sprintf(checkpointFormat+"\n%.*s", c.Topic, c.Revision, c.Epoch, c.SourceEnd, c.Started, c.Paused,
		c.Settled, c.Drained, c.Open, c.Overtaken, c.Skipped.From, c.Skipped.To, c.SafeMs, c.SyncedMs, c.WrittenMs,
		c.State, maxReason, c.Reason)
}

// ParseCheckpoint decodes a committed offset. ok is false if it is not a checkpoint of the given topic.
func ParseCheckpoint(topic event.UUID, offset int64, text string) (c Checkpoint, ok bool) {
	var id string
	text, c.Reason, _ = strings.Cut(text, "\n")
	_, err := fmt.Sscanf(text, checkpointFormat, &id, &c.Revision, &c.Epoch, &c.SourceEnd, &c.Started, &c.Paused,
		&c.Settled, &c.Drained, &c.Open, &c.Overtaken, &c.Skipped.From, &c.Skipped.To, &c.SafeMs, &c.SyncedMs,
		&c.WrittenMs, &c.State)
	c.Topic, c.End = topic, offset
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
	inContact := (c.State == Copying || c.State == Paused) && !c.IsStale(nowMs)
	switch {
	case inContact && c.LagRecords() == 0 && (c.State == Paused || c.WrittenMs-c.SyncedMs <= silenceMs):
		return 0
	case c.SyncedMs == 0:
		return -1
	case inContact && c.State == Copying:
		nowMs = c.WrittenMs
	}
	return max(nowMs-c.SyncedMs, 0)
}

// IsStale reports whether a leader should have replaced c by the wall time nowMs.
func (c *Checkpoint) IsStale(nowMs int64) bool { return nowMs-c.WrittenMs > 2*idleCheckpointMs }

const (
	// A checkpoint is written every checkpointInterval if it has changed in more than its times.
	checkpointInterval = 500 * event.Millisecond
	idleCheckpointMs   = 10_000
	// silenceMs is how long a fetch may take before the copy no longer counts as complete.
	silenceMs = 2500
	// maxCommitted is the number of partitions in one commit.
	maxCommitted = 500
)

// checkpoint returns the current state of p.
func (p *partition) checkpoint() Checkpoint {
	l, c := p.link, p.progress
	c.Revision, c.WrittenMs, c.Settled = l.Revision, l.m.wall, p.probed && p.backlog == 0
	c.Paused = l.State == metadata.MirrorPaused
	c.Drained = l.State == metadata.MirrorPromoting && c.Settled && p.drainedAt == l.Revision && p.stopped == "" &&
		c.End == p.position && p.start >= p.wantedStart()
	c.State, c.Reason = Copying, ""
	switch {
	case p.stopped != "":
		c.State, c.Reason = Stopped, p.stopped
	case p.failure != "":
		c.State, c.Reason = Failing, p.failure
	case c.Paused:
		c.State = Paused
	case !p.probed || p.source.Node < 0 || c.SourceEnd < 0:
		c.State = Starting
	}
	return c
}

// checkpointer loads and saves the checkpoints of a link's partitions.
type checkpointer struct {
	loading        bool
	saving         int // requests in flight
	loadAt, saveAt event.Time
}

// target returns a call to a group coordinator of this cluster.
func target(req event.Body) *event.MirrorCall {
	return &event.MirrorCall{Broker: event.NoNode, Request: req}
}

func (l *link) group() event.GroupID { return event.GroupID(metadata.MirrorGroupPrefix + l.Name) }

// readCheckpoints calls then with all checkpoints of the mirror, or with an error message.
func (l *link) readCheckpoints(then func(found map[event.TP]Checkpoint, failure string)) {
	req := &event.OffsetFetch{GroupID: l.group(), All: true}
	call(l.m, target(req), func(r *event.OffsetFetchReply, failure string) {
		if failure == "" && r.Code != event.CodeNone {
			failure = describe(r.Code)
		}
		if failure != "" {
			then(nil, "cannot read the mirror's checkpoints: "+failure)
			return
		}
		found := map[event.TP]Checkpoint{}
		for _, offsets := range r.Topics {
			t := l.m.image.TopicNamed(offsets.Name)
			for i := 0; t != nil && i < len(offsets.Partitions); i++ {
				o := &offsets.Partitions[i]
				if c, ok := ParseCheckpoint(t.ID, o.Offset, o.Metadata); ok {
					found[event.TP{Topic: t.ID, Partition: o.Partition}] = c
				}
			}
			l.m.out.Touch(len(offsets.Partitions))
		}
		then(found, "")
	})
}

// load reads the checkpoints of partitions whose leader this broker has become.
func (x *checkpointer) load(l *link) {
	needed := slices.ContainsFunc(l.partitions, func(p *partition) bool { return !p.loaded })
	if !needed || x.loading || l.m.now < x.loadAt {
		return
	}
	x.loading = true
	asked := slices.DeleteFunc(slices.Clone(l.partitions), func(p *partition) bool { return p.loaded })
	l.readCheckpoints(func(found map[event.TP]Checkpoint, failure string) {
		x.loading = false
		if failure != "" {
			x.loadAt = l.m.now + backoff
		}
		for _, p := range asked {
			p.fail(failure)
			if c, ok := found[p.tp]; ok {
				p.progress = c
				if c.State == Stopped {
					p.stopped = c.Reason
				}
			}
			p.loaded = failure == ""
			p.resumeOvertaken()
			p.advance()
		}
	})
}

// save commits the checkpoints that are due.
func (x *checkpointer) save(l *link) {
	m := l.m
	if x.saving > 0 || m.now < x.saveAt {
		return
	}
	x.saveAt = m.now + checkpointInterval
	var due []*partition
	for _, p := range l.partitions {
		c := p.checkpoint()
		lagChanged := (c.LagMs(c.WrittenMs) == 0) != (p.saved.LagMs(p.saved.WrittenMs) == 0)
		c.SafeMs, c.SyncedMs, c.WrittenMs = p.saved.SafeMs, p.saved.SyncedMs, p.saved.WrittenMs
		if age := m.wall - c.WrittenMs; p.loaded && (c != p.saved || lagChanged || age < 0 || age >= idleCheckpointMs) {
			due = append(due, p)
		}
	}
	for chunk := range slices.Chunk(due, maxCommitted) {
		req, states := l.newCommit(l.group()), make([]Checkpoint, len(chunk))
		for i, p := range chunk {
			states[i] = p.checkpoint()
			addOffset(req, p.topic, p.tp.Partition, states[i].End, states[i].Metadata())
		}
		x.saving++
		call(m, target(req), func(r *event.GroupReply, failure string) {
			x.saving--
			for i, p := range chunk {
				if failure == "" && r.Items[i] == event.CodeNone {
					p.saved = states[i]
				}
			}
		})
	}
}

// newCommit returns a commit that the group's coordinator accepts only at the mirror's current revision.
func (l *link) newCommit(group event.GroupID) *event.OffsetCommit {
	return &event.OffsetCommit{GroupID: group, Member: event.Member{MemberID: l.MemberID()}, Generation: -1}
}

func addOffset(req *event.OffsetCommit, topic string, partition int32, offset int64, text string) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].Name != topic {
		req.Topics = append(req.Topics, event.TopicOffsets{MetadataTopic: event.MetadataTopic{Name: topic}})
	}
	t := &req.Topics[len(req.Topics)-1]
	t.Partitions = append(t.Partitions,
		event.PartitionOffset{Partition: partition, LeaderEpoch: -1, Offset: offset, Metadata: text})
}
