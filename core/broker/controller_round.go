package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// roundStage is what a round decides next. The stages run in this order.
type roundStage uint8

const (
	stageTrash roundStage = iota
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
	stageRequests
	stageEnd
)

// roundSize limits the requests per round.
const roundSize = 64

// decideRound makes the decisions of the open round, until one of them becomes a task. It reports whether there is
// something to commit, or whether a new round must look at what has happened during a task.
func (mm *metadataManager) decideRound(out *event.Buf) bool {
	d, r := &mm.active, &mm.active.round
	for r.stage < stageEnd {
		d.wall = mm.wall
		repeat := mm.decideStage(out)
		if r.draft == nil { // A voter change has taken over the round.
			return true
		}
		if !repeat {
			r.stage++
		}
		if d.task.isBusy() {
			out.Hit("broker/decided-in-task")
			r.paused = true
			return false
		}
	}
	if len(r.waiting) == 0 && len(r.responses) == 0 {
		paused := r.paused
		*r = round{}
		return paused
	}
	if len(r.waiting) == 0 && !mm.standalone() {
		// A deposed leader could reject requests based on a stale image. Committing a no-op proves leadership.
		out.Hit("broker/refusals-committed")
		r.waiting = mm.buildBatches([]metadata.Record{&metadata.NoOpRecord{}})
	}
	r.draft, r.progressAt = nil, mm.now
	return true
}

// decideStage starts at most one decision of the current stage, and reports whether the stage may have more.
func (mm *metadataManager) decideStage(out *event.Buf) (repeat bool) {
	d, r := &mm.active, &mm.active.round
	if stageUnclean <= r.stage && r.stage < stageRequests && len(r.waiting) > 0 {
		return false
	}
	switch r.stage {
	case stageTrash:
		mm.expireTrash(out)
	case stageSessions:
		r.fencings, r.diskFailures = mm.checkSessions(out), mm.takeDiskFailures()
	case stageFencing:
		return mm.decideFencing(out)
	case stageShutdowns:
		return mm.decideShutdown(out)
	case stageDiskFailures:
		return mm.decideDiskFailure(out)
	case stageProducerIDs:
		if mm.recoveryEpoch != 0 {
			mm.recoveryEpoch = 0
			mm.stageRecords(d.controller.SkipProducerIDs(r.draft), out)
		}
	case stageLinks:
		mm.avoidBrokenLinks(r.draft, out)
	case stageRebalance:
		mm.rebalanceLeaders(r.draft, out)
	case stageUnclean:
		mm.electUnclean(out)
	case stageVoters:
		mm.startVoterChange(out)
	case stageHealing:
		return mm.heal(out)
	case stageGrowth:
		mm.replicateInternalTopics(out)
	case stageRequests:
		return mm.decideRequest(out)
	}
	return false
}

// decision is one decision of a round.
type decision struct {
	// decide returns the records for the round's draft. It follows the rules of event.Task.Work, and may use the
	// controller, which belongs to the task while one is in flight.
	decide func(draft *metadata.Image, notes *event.Buf) []metadata.Record
	// accept, unless it is nil, runs on the manager's thread and reports whether the records join the round.
	accept func(records []metadata.Record, out *event.Buf) bool
	// newPartitions is about the number of partitions that the decision creates.
	newPartitions int
}

// decide adds x to the round, now or when its task has returned. Any decision may visit every partition.
func (mm *metadataManager) decide(x decision, out *event.Buf) {
	r := &mm.active.round
	draft, wall, maxBatch := r.draft, mm.wall, mm.maxBatch
	var records []metadata.Record
	var batches []record.Batch
	mm.compute(&mm.active.task, draft.PartitionCount()+x.newPartitions, func(notes *event.Buf) {
		records = x.decide(draft, notes)
		if len(records) > 0 {
			notes.Touch(len(records))
			controller.AssignShards(draft, records)
			draft, batches = controller.Draft(draft, records), packRecords(records, wall, maxBatch)
		}
	}, func(out *event.Buf) {
		if x.accept == nil || x.accept(records, out) {
			r.draft, r.waiting = draft, append(r.waiting, batches...)
		}
	}, out)
}

// decideByScan is decide for a function that visits every partition once.
func (mm *metadataManager) decideByScan(scan func(*metadata.Image, *event.Buf) []metadata.Record, out *event.Buf) {
	mm.decide(decision{decide: func(draft *metadata.Image, notes *event.Buf) []metadata.Record {
		notes.Touch(controller.ScanCost(draft))
		return scan(draft, notes)
	}}, out)
}

// stageRecords is decide for records that are known already.
func (mm *metadataManager) stageRecords(records []metadata.Record, out *event.Buf) {
	if len(records) > 0 {
		mm.decide(decision{decide: func(*metadata.Image, *event.Buf) []metadata.Record { return records }}, out)
	}
}

func (mm *metadataManager) decideFencing(out *event.Buf) bool {
	r, c := &mm.active.round, mm.active.controller
	if len(r.fencings) == 0 {
		return false
	}
	change := r.fencings[0]
	r.fencings = r.fencings[1:]
	mm.decideByScan(func(im *metadata.Image, _ *event.Buf) []metadata.Record {
		return c.Fence(im, change.node, change.fence)
	}, out)
	return true
}

func (mm *metadataManager) decideShutdown(out *event.Buf) bool {
	d := &mm.active
	if len(d.shutdowns) == 0 {
		return false
	}
	q, c := d.shutdowns[0], d.controller
	d.shutdowns = d.shutdowns[1:]
	// The previous round may have registered the broker's next process, which is not shutting down.
	if b := d.round.draft.Broker(q.node); b != nil && b.Epoch == q.epoch && !isInactive(b) {
		mm.decideByScan(func(im *metadata.Image, _ *event.Buf) []metadata.Record {
			return c.BeginControlledShutdown(im, q.node)
		}, out)
	}
	return true
}

func (mm *metadataManager) decideDiskFailure(out *event.Buf) bool {
	r, c := &mm.active.round, mm.active.controller
	if len(r.diskFailures) == 0 {
		return false
	}
	heartbeat := r.diskFailures[0]
	r.diskFailures = r.diskFailures[1:]
	// Every round gets the controller's own failure again, so a task for each would never end.
	if b := r.draft.Broker(heartbeat.Broker); b == nil || len(heartbeat.Offline) <= len(b.Offline) {
		return true
	}
	mm.decideByScan(func(im *metadata.Image, notes *event.Buf) []metadata.Record {
		records := c.MarkOffline(im, heartbeat)
		if len(records) > 0 {
			notes.Hit("broker/shard-offline")
		}
		return records
	}, out)
	return true
}

func (mm *metadataManager) electUnclean(out *event.Buf) {
	d, c := &mm.active, mm.active.controller
	if d.uncleanChecked == mm.image {
		return
	}
	d.uncleanChecked = mm.image
	mm.decide(decision{decide: func(im *metadata.Image, notes *event.Buf) []metadata.Record {
		records, notices := c.ElectUnclean(im)
		for _, text := range notices {
			notes.Hit("broker/unclean-election")
			notes.Audit(event.Audit{Request: "unclean leader election: acknowledged records may be lost", Detail: text})
		}
		return records
	}}, out)
}

func (mm *metadataManager) replicateInternalTopics(out *event.Buf) {
	if d := &mm.active; d.growthChecked != mm.image {
		d.growthChecked = mm.image
		mm.stageRecords(d.controller.ReplicateInternalTopics(d.round.draft), out)
	}
}

// decideRequest decides the part of the first queued request that the draft allows. The router has screened the
// request, but its image may predate a revocation. The request stays in the queue until it is decided, so that a
// cancellation or a change of the controller finds it there.
func (mm *metadataManager) decideRequest(out *event.Buf) bool {
	d, r := &mm.active, &mm.active.round
	// Sessions are checked only between rounds, so a round with slow decisions ends early.
	full := len(r.responses) == roundSize || len(r.responses) > 0 && mm.now >= r.progressAt+mm.times.heartbeat
	if len(d.queue) == 0 || changesVoters(d.queue[0].body) || full {
		return false
	}
	queued, im, c := d.queue[0], r.draft, d.controller
	q, screened := mm.screen(im, queued, out)
	respond := func(reply event.ControllerReply) {
		d.queue = slices.Delete(d.queue, 0, 1)
		r.responses = append(r.responses, response{queued, reply})
	}
	if q.body == nil {
		respond(screened.Reply.(event.ControllerReply)) // a router forwards only requests that have a rule
		return true
	}
	finish := func(records []metadata.Record, reply event.ControllerReply, out *event.Buf) {
		if q.client != nil {
			screened.Finish(reply)
			d.guard.AuditChange(im, q.client, q.body, records, out)
		}
		respond(reply)
	}
	if reply := mm.prepareRequest(&q, out); reply != nil {
		finish(nil, reply, out)
		return true
	}
	var reply event.ControllerReply
	mm.decide(decision{
		newPartitions: requestedPartitions(q.body),
		decide: func(im *metadata.Image, notes *event.Buf) (records []metadata.Record) {
			records, reply = decideOnImage(c, im, &q, notes)
			return records
		},
		accept: func(records []metadata.Record, out *event.Buf) bool {
			if len(d.queue) == 0 || d.queue[0] != queued { // Its client has disconnected.
				return false
			}
			mm.noteDecision(im, &q, records, reply, out)
			finish(records, reply, out)
			return true
		},
	}, out)
	return true
}

// requestedPartitions returns about how many partitions a request may create.
func requestedPartitions(body event.Body) (n int) {
	switch req := body.(type) {
	case *event.CreateTopics:
		for i := range req.Topics {
			n += max(int(req.Topics[i].Partitions), len(req.Topics[i].Assignment), 1)
		}
	case *event.CreatePartitions:
		for i := range req.Topics {
			n += max(int(req.Topics[i].Count), 0)
		}
	case *event.CreateMirrorTopic:
		n = max(int(req.Partitions), 0)
	}
	return n
}
