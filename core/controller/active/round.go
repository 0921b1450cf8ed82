package active

import (
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// round is a group of decisions that are committed together (AC-5).
type round struct {
	open        bool
	voterChange bool           // The round consists of a single voter change.
	waiting     []record.Batch // the batches that are not yet appended
	end         int64          // the log end offset after the last appended batch
	responses   []response
	progressAt  event.Time // when the round began, made its last decision or last appended a batch

	// The remaining fields are used while the round makes its decisions.
	draft        *metadata.Image // the image with the records so far; nil after the last decision
	stage        stage
	paused       bool // The round has waited for a task.
	fencings     []fencingChange
	diskFailures []*event.BrokerHeartbeat
}

// response is held until its round is committed (AC-6).
type response struct {
	request Request
	reply   event.ControllerReply
}

// isAppended reports whether the round is open and all its records are in the log.
func (r *round) isAppended() bool { return r.open && r.draft == nil && len(r.waiting) == 0 }

// stage is what a round decides next. The stages run in this order.
type stage uint8

const (
	stageTrash stage = iota
	stageSessions
	stageFencing
	stageShutdowns
	stageDiskFailures
	stageProducerIDs
	stageLinks
	stageRebalance
	// The following stages, up to the requests, look at the committed image. They act only in a round without records.
	stageUnclean
	stageVoters
	stageHealing
	stageGrowth
	stageParked
	stageRequests
	stageEnd
)

// advanceRound continues the open round, or begins one if the image includes the whole log.
func (c *Controller) advanceRound(out *event.Buf) Progress {
	r, im, end := &c.epoch.round, c.in.Image, c.quorum.End()
	if im.Offset() >= end {
		invariant.Violated("AC-1: the image includes offset %d, but the leader's log ends at %d", im.Offset(), end)
	}
	switch {
	case c.task.IsBusy():
		return Waiting
	case r.draft != nil:
		return c.decideRound(out)
	case r.open:
		return c.commitRound(out)
	case im.Offset()+1 < end || im.Epoch() != c.epoch.number:
		return Waiting
	}
	*r = round{open: true, draft: im, end: end, progressAt: c.in.Now}
	return c.decideRound(out)
}

// decideRound makes the decisions of the open round, until one of them becomes a task.
func (c *Controller) decideRound(out *event.Buf) Progress {
	r := &c.epoch.round
	for r.stage < stageEnd {
		c.deciderWallMs = c.in.WallMs
		c.deciderDoubt = c.in.Doubt
		repeat := c.decideStage(out)
		if r.draft == nil { // A voter change has taken over the round.
			return Advanced
		}
		if !repeat {
			r.stage++
		}
		if c.task.IsBusy() {
			out.Hit("broker/decided-in-task")
			r.paused = true
			return Waiting
		}
	}
	if len(r.waiting) == 0 && len(r.responses) == 0 {
		paused := r.paused
		*r = round{}
		if paused { // A new round must look at what has happened during the task.
			return Advanced
		}
		return Waiting
	}
	if len(r.waiting) == 0 && !c.isStandalone() {
		// A deposed leader could reject requests based on a stale image. Committing a no-op proves leadership.
		out.Hit("broker/refusals-committed")
		r.waiting = c.packRecords([]metadata.Record{&metadata.NoOpRecord{}})
	}
	r.draft = nil
	r.progressAt = c.in.Now
	return Advanced
}

// decideStage starts at most one decision of the current stage, and reports whether the stage may have more.
func (c *Controller) decideStage(out *event.Buf) (repeat bool) {
	r := &c.epoch.round
	if stageUnclean <= r.stage && r.stage < stageParked && len(r.waiting) > 0 {
		return false
	}
	switch r.stage {
	case stageTrash:
		c.expireTrash(out)
	case stageSessions:
		r.fencings = c.checkSessions(out)
		r.diskFailures = c.takeDiskFailures()
	case stageFencing:
		return c.decideFencing(out)
	case stageShutdowns:
		return c.decideShutdown(out)
	case stageDiskFailures:
		return c.decideDiskFailure(out)
	case stageProducerIDs:
		c.skipProducerIDs(out)
	case stageLinks:
		c.avoidBrokenLinks(out)
	case stageRebalance:
		c.rebalanceLeaders(out)
	case stageUnclean:
		c.electUnclean(out)
	case stageVoters:
		c.startVoterChange(out)
	case stageHealing:
		return c.advanceHealing(out)
	case stageGrowth:
		c.replicateInternalTopics(out)
	case stageParked:
		c.resumeParked()
	case stageRequests:
		return c.decideRequest(out)
	}
	return false
}

// commitRound appends the open round's remaining batches, and sends its responses once the image includes them all.
func (c *Controller) commitRound(out *event.Buf) Progress {
	r := &c.epoch.round
	for len(r.waiting) > 0 {
		appended := c.quorum.Append(r.waiting[0], out)
		if !appended {
			out.Hit("broker/metadata-no-space")
			return Blocked
		}
		r.waiting = r.waiting[1:]
		r.end = c.quorum.End()
		r.progressAt = c.in.Now
		c.owner.RequestTick() // If this is the turn's last poll, only another one serves the parked fetches.
	}
	if c.in.Image.Offset()+1 < r.end {
		return Waiting
	}
	done := *r
	*r = round{}
	for _, held := range done.responses {
		c.owner.Respond(held.request, held.reply, done.end-1, out)
	}
	return Advanced
}

// BlockedSince returns since when the next batch of a decided round has waited to be appended, or Never if none waits.
func (c *Controller) BlockedSince() event.Time {
	r := &c.epoch.round
	if len(r.waiting) == 0 || r.draft != nil {
		return event.Never
	}
	return r.progressAt
}

// decision is one decision of a round.
type decision struct {
	// decide returns the records for the round's draft. It follows the rules of event.Task.Work, so of the Controller's
	// fields it may use only decider.
	decide func(draft *metadata.Image, notes *event.Buf) []metadata.Record
	// accept, unless it is nil, runs on the Controller's thread and reports whether the records join the round.
	accept func(records []metadata.Record, out *event.Buf) bool
	// newPartitions is about the number of partitions that the decision creates.
	newPartitions int
}

// decide adds next to the round, now or when its task has returned. Any decision may visit every partition.
func (c *Controller) decide(next decision, out *event.Buf) {
	r := &c.epoch.round
	draft, wallMs, maxBatch := r.draft.WithStopping(c.stoppingBrokers()), c.in.WallMs, c.maxBatch()
	var records []metadata.Record
	var batches []record.Batch
	work := func(notes *event.Buf) {
		records = next.decide(draft, notes)
		if len(records) > 0 {
			notes.Touch(len(records))
			controller.AssignShards(draft, records)
			draft = controller.Draft(draft, records)
			batches = metadata.PackRecords(records, wallMs, maxBatch)
		}
	}
	addToRound := func(out *event.Buf) {
		accepted := next.accept == nil || next.accept(records, out)
		if accepted {
			r.draft = draft
			r.waiting = append(r.waiting, batches...)
		}
	}
	c.task.Compute(draft.PartitionCount()+next.newPartitions, work, addToRound, out)
}

// decideByScan is decide for a function that visits every partition once.
func (c *Controller) decideByScan(scan func(*metadata.Image, *event.Buf) []metadata.Record, out *event.Buf) {
	c.decide(decision{decide: func(draft *metadata.Image, notes *event.Buf) []metadata.Record {
		notes.Touch(controller.ScanCost(draft))
		return scan(draft, notes)
	}}, out)
}

// addRecords is decide for records that are known already.
func (c *Controller) addRecords(records []metadata.Record, out *event.Buf) {
	if len(records) > 0 {
		c.decide(decision{decide: func(*metadata.Image, *event.Buf) []metadata.Record { return records }}, out)
	}
}

// maxBatch returns the size limit of a batch in bytes. The records of one request always fit in one batch and so commit
// atomically; only a registration may need more.
func (c *Controller) maxBatch() int { return record.HeaderSize + c.cfg.Decisions.MaxBytes }

func (c *Controller) packRecords(records []metadata.Record) []record.Batch {
	return metadata.PackRecords(records, c.in.WallMs, c.maxBatch())
}

// skipProducerIDs skips the IDs that lost voters may have allocated, once after a quorum recovery.
func (c *Controller) skipProducerIDs(out *event.Buf) {
	if c.mustSkipProducerIDs {
		c.mustSkipProducerIDs = false
		c.addRecords(c.decider.SkipProducerIDs(c.epoch.round.draft), out)
	}
}

// electUnclean searches each image once for leaderless partitions that allow an unclean election.
func (c *Controller) electUnclean(out *event.Buf) {
	if c.epoch.uncleanChecked == c.in.Image {
		return
	}
	c.epoch.uncleanChecked = c.in.Image
	c.decide(decision{decide: func(im *metadata.Image, notes *event.Buf) []metadata.Record {
		records, notices := c.decider.ElectUnclean(im)
		for _, text := range notices {
			notes.Hit("broker/unclean-election")
			notes.Audit(event.Audit{Request: "unclean leader election: acknowledged records may be lost", Detail: text})
		}
		return records
	}}, out)
}

// replicateInternalTopics searches each image once for internal topics with too few replicas.
func (c *Controller) replicateInternalTopics(out *event.Buf) {
	if c.epoch.growthChecked == c.in.Image {
		return
	}
	c.epoch.growthChecked = c.in.Image
	c.addRecords(c.decider.ReplicateInternalTopics(c.epoch.round.draft), out)
}
