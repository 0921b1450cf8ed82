package mirror

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

const (
	// checkpointInterval is how often a checkpoint is written if it has changed in more than its times.
	checkpointInterval = 500 * event.Millisecond
	// partitionsPerCommit limits the checkpoints in one request.
	partitionsPerCommit = 500
)

// checkpoint returns the current state of p.
func (p *partition) checkpoint() Checkpoint {
	if p.closed {
		invariant.Violated("MI-6: %s reports its progress after leader epoch %d has ended", p.tp, p.leaderEpoch)
	}
	c := p.progress
	c.Revision = p.link.def.Revision
	c.WrittenMs = p.manager.wall
	c.Paused = p.link.paused()
	c.Settled = p.probed && p.backlog == 0
	if c.Settled && c.End != p.queueEnd {
		invariant.Violated("MI-7: %s has nothing to append, but is committed up to offset %d instead of %d",
			p.tp, c.End, p.queueEnd)
	}
	if c.Epoch >= 0 || c.End == 0 {
		c.Floor = 0
	}
	c.Drained = c.Settled && p.drained()
	c.State, c.Reason = p.reportedState()
	c.Failure = ""
	if c.State == Failing {
		c.Failure = p.failure.cause
	}
	return c
}

// drained reports whether the log matches the source's, as of a fetch that was sent during the current promotion.
func (p *partition) drained() bool {
	foundNothingLeft := p.link.promoting() && p.drainedAt == p.link.def.Revision
	hasAllRecords := p.progress.End == p.position
	trimmed := p.logStart >= p.wantedStart()
	return foundNothingLeft && hasAllRecords && trimmed && !p.stopped() && p.open.overdue == nil
}

// reportedState returns Checkpoint.State and Checkpoint.Reason.
func (p *partition) reportedState() (state, reason string) {
	switch {
	case p.stopped():
		return Stopped, p.progress.Reason
	case p.failure.cause != "":
		return Failing, p.failure.reason
	case p.link.paused():
		return Paused, ""
	case !p.probed || p.sourceLeader.Node < 0 || p.progress.SourceEnd < 0:
		return Starting, ""
	default:
		return Copying, ""
	}
}

// restore continues from the checkpoint of an earlier leader.
func (p *partition) restore(stored Checkpoint) {
	if p.loaded || p.probes > 0 {
		invariant.Violated("MI-6: %s loads its checkpoint twice, or after %d probes", p.tp, p.probes)
	}
	p.progress = stored
}

// checkpointer loads and saves the checkpoints of a link's partitions.
type checkpointer struct {
	link    *link
	loading bool
	loadAt  event.Time
	saving  int // requests in flight
	saveAt  event.Time
}

// group returns the group whose offsets are the mirror's checkpoints.
func (cp *checkpointer) group() event.GroupID {
	return event.GroupID(metadata.MirrorGroupPrefix + cp.link.def.Name)
}

// readAll calls then, in a later step, with all checkpoints of the mirror or with an error message.
func (cp *checkpointer) readAll(then func(found map[event.TP]Checkpoint, failure string)) {
	m := cp.link.manager
	req := &event.OffsetFetch{GroupID: cp.group(), All: true}
	call(m, toTarget(req), func(reply *event.OffsetFetchReply, failure string) {
		if failure == "" {
			failure = describe(reply.Code)
		}
		if failure != "" {
			then(nil, "cannot read the mirror's checkpoints: "+failure)
			return
		}
		then(cp.parse(reply.Topics), "")
	})
}

// parse decodes committed offsets. It ignores those of deleted topics, those of an earlier mirror with the same name,
// and those that are not checkpoints.
func (cp *checkpointer) parse(topics []event.TopicOffsets) map[event.TP]Checkpoint {
	m := cp.link.manager
	found := map[event.TP]Checkpoint{}
	for _, offsets := range topics {
		m.out.Touch(len(offsets.Partitions))
		topic := m.image.TopicNamed(offsets.Name)
		if topic == nil {
			continue
		}
		for _, committed := range offsets.Partitions {
			c, ok := ParseCheckpoint(topic.ID, committed.Offset, committed.Metadata)
			if ok && c.Revision >= cp.link.def.ID {
				found[event.TP{Topic: topic.ID, Partition: committed.Partition}] = c
			}
		}
	}
	return found
}

// load reads the checkpoints of partitions whose leader this broker has become.
func (cp *checkpointer) load() {
	if cp.loading || cp.link.manager.now < cp.loadAt {
		return
	}
	var asked []*partition
	for _, p := range cp.link.partitions {
		if !p.loaded {
			asked = append(asked, p)
		}
	}
	if len(asked) == 0 {
		return
	}
	cp.loading = true
	cp.readAll(func(found map[event.TP]Checkpoint, failure string) { cp.onLoaded(asked, found, failure) })
}

func (cp *checkpointer) onLoaded(asked []*partition, found map[event.TP]Checkpoint, failure string) {
	cp.loading = false
	if failure != "" {
		cp.loadAt = cp.link.manager.now + retryDelay()
		for _, p := range asked {
			p.setFailure(event.FailTarget, failure)
		}
		return
	}

	for _, p := range asked {
		if stored, ok := found[p.tp]; ok {
			p.restore(stored)
		}
		p.loaded = true
		p.failure = attemptFailure{}
		p.resumeOvertaken()
		p.advance()
	}
}

// save commits the checkpoints that are due.
func (cp *checkpointer) save() {
	now := cp.link.manager.now
	if cp.saving > 0 || now < cp.saveAt {
		return
	}
	cp.saveAt = now + checkpointInterval

	var due []*partition
	for _, p := range cp.link.partitions {
		// A partition that is not loaded must not overwrite what its earlier leader has stored.
		if current := p.checkpoint(); p.loaded && current.supersedes(&p.saved) {
			due = append(due, p)
		}
	}
	for chunk := range slices.Chunk(due, partitionsPerCommit) {
		cp.commit(chunk)
	}
}

// commit writes the checkpoints of partitions in one request. Those that fail are still due at the next save.
func (cp *checkpointer) commit(partitions []*partition) {
	req := cp.link.newCommit(cp.group())
	sent := make([]Checkpoint, len(partitions))
	for i, p := range partitions {
		sent[i] = p.checkpoint()
		addOffset(req, p.topic, p.tp.Partition, sent[i].End, sent[i].Metadata())
	}

	cp.saving++
	call(cp.link.manager, toTarget(req), func(reply *event.GroupReply, failure string) {
		cp.saving--
		if failure != "" {
			return
		}
		for i, p := range partitions {
			if reply.Items[i] == event.CodeNone {
				p.saved = sent[i]
			}
		}
	})
}

// newCommit returns a commit that the group's coordinator accepts only at the mirror's current revision.
func (l *link) newCommit(group event.GroupID) *event.OffsetCommit {
	return &event.OffsetCommit{GroupID: group, Member: event.Member{MemberID: l.def.MemberID()}, Generation: -1}
}

// addOffset adds a partition to req. The partitions of a topic must be added consecutively.
func addOffset(req *event.OffsetCommit, topic string, partition int32, offset int64, text string) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].Name != topic {
		req.Topics = append(req.Topics, event.TopicOffsets{MetadataTopic: event.MetadataTopic{Name: topic}})
	}
	last := &req.Topics[len(req.Topics)-1]
	last.Partitions = append(last.Partitions,
		event.PartitionOffset{Partition: partition, LeaderEpoch: -1, Offset: offset, Metadata: text})
}
