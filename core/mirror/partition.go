package mirror

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/timer"
)

// Limits on the appends of one partition. They keep the shard's steps short.
const (
	appendBytes   = 1 << 20
	appendBatches = 256
	maxAppends    = 4 // appends that may be in flight at once
	appendTimeout = 30 * event.Second
	// maxAppendBackoff limits the backoff after failed appends, each of which wastes what was fetched for it.
	maxAppendBackoff = 9600 * event.Millisecond
)

// partition copies one partition, during one leader epoch of this broker.
//
//	logStart      progress.End                 queueEnd       position
//	    |--committed--|--queued or being appended--|--no records--|--not fetched yet--
type partition struct {
	manager        *Manager
	link           *link
	topic          string
	tp             event.TP
	leaderEpoch    int32
	shardIndex     uint8 // constant within the leader epoch
	origin         event.Origin
	truncation     event.Truncation // of the topic's last failback
	tombstoneMs    int64            // delete.retention.ms
	skipsDeleted   bool             // the topic matches metadata.Mirror.SkipDeleted
	skipsCompacted bool             // the topic matches metadata.Mirror.SkipCompacted

	// The partition at the source.
	sourceLeader event.Leader // its Node is negative if the leader is unknown
	newestLeader event.Leader // the one with the highest epoch that any metadata has named
	stream       *stream      // nil if the leader is unknown
	idMismatches int          // consecutive metadata responses with another topic ID
	truncations  int          // reports of a truncation since the last successful fetch
	sourceStart  int64        // the source's log start offset

	// The state of the copy.
	closed  bool           // this broker no longer copies the partition
	loaded  bool           // progress includes the stored checkpoint
	probed  bool           // the offsets below match the log
	failure attemptFailure // of the last attempt

	// Requests.
	fetching      bool       // a stream has a request in flight for the partition
	trimming      bool       // a ShardDeleteRecords is in flight
	inFlight      int        // appends, or the one probe
	probes        int        // started so far; a fetch that was sent before the last one is ignored
	retryAt       event.Time // no fetch, probe or trim starts before it
	appendBackoff timer.Backoff

	// Offsets and batches. They are valid while probed is set.
	fresh     bool  // nothing has been copied, so the copy may start at any offset
	logStart  int64 // the log start offset in this cluster
	queueEnd  int64 // where the log will end once the queue is appended
	position  int64 // the next offset to fetch
	lastEpoch int32 // the source's leader epoch before position, or -1
	queue     []record.Batch
	backlog   int64 // bytes queued or being appended
	skip      *skip // nil unless deleted offsets are being skipped
	open      openTransactions
	// resumed maps the ID with which a producer comes back from the source to the ID of its open transaction here.
	resumed   map[int64]int64
	sample    sample // the zero value unless the copy has yet to reach an observed end of the source
	drainedAt int64  // the mirror's revision when the last fetch was sent, if it found nothing left; otherwise 0

	// progress holds the fields of the checkpoint that accumulate, and that the next leader therefore continues from.
	// The checkpoint method derives the others.
	progress Checkpoint
	saved    Checkpoint // as last committed
}

func newPartition(l *link, topic string, tp event.TP, leaderEpoch int32, origin event.Origin) *partition {
	return &partition{
		manager:       l.manager,
		link:          l,
		topic:         topic,
		tp:            tp,
		leaderEpoch:   leaderEpoch,
		origin:        origin,
		sourceLeader:  event.UnknownLeader(),
		newestLeader:  event.UnknownLeader(),
		appendBackoff: timer.Backoff{Min: retryDelay(), Max: maxAppendBackoff},
		progress:      Checkpoint{Topic: tp.Topic, Epoch: -1, SourceEnd: -1, SafeMs: origin.CreatedMs},
	}
}

func (p *partition) close() {
	p.closed = true
	p.discardQueue()
}

// setFailure notes an error that a later attempt may not have.
func (p *partition) setFailure(cause event.FailureCause, reason string) {
	p.failure = attemptFailure{cause, reason}
	p.drainedAt = 0
}

// stop ends the copy, and keeps the first cause. Batches that are already queued are still appended.
func (p *partition) stop(cause event.StopCause, reason string) {
	if !p.stopped() {
		p.progress.Cause = cause
		p.progress.Reason = reason
	}
	p.drainedAt = 0
}

func (p *partition) stopped() bool { return p.progress.Cause != "" }

// shouldFetch reports whether the partition is neither closed, stopped nor paused.
func (p *partition) shouldFetch() bool { return !p.closed && !p.stopped() && !p.link.paused() }

// resumeStream lets the partition's stream fetch without waiting for the next tick.
func (p *partition) resumeStream() {
	if p.stream != nil {
		p.stream.fetch()
	}
}

func (p *partition) shard() event.Machine {
	return event.Machine{Role: event.RoleShard, Index: p.shardIndex}
}

// advance sends the shard whatever is due.
func (p *partition) advance() {
	if p.closed || !p.loaded {
		return
	}
	if p.probed {
		for len(p.queue) > 0 && p.inFlight < maxAppends {
			p.sendAppend()
		}
		p.trim()
		return
	}
	// A probe waits for the earlier appends, because they could still move the end of the log.
	if p.inFlight == 0 && p.manager.now >= p.retryAt {
		p.inFlight++
		p.probes++
		send(p.manager, p.shard(), &event.ProbeMirror{TP: p.tp, LeaderEpoch: p.leaderEpoch}, p.onProbed)
	}
}

// onProbed continues the copy from the end of the log (MI-1).
func (p *partition) onProbed(log *event.MirrorProbed) {
	p.inFlight--
	if p.probed || p.inFlight != 0 || p.backlog != 0 {
		invariant.Violated("MI-6: %s was copied during a probe: probed %t, %d appends in flight, backlog %d bytes",
			p.tp, p.probed, p.inFlight, p.backlog)
	}
	if log.Code != event.CodeNone {
		// Unlike a failed append, a failed probe wastes no fetch, so it does not lengthen the backoff.
		p.retryFromProbe(event.FailTarget, log.Failure, p.appendBackoff.Peek())
		return
	}

	p.fitProgressToLog(log)
	p.probed = true
	p.fresh = !p.progress.Started
	p.logStart = log.Start
	p.queueEnd = log.End
	p.position = log.End
	p.lastEpoch = p.progress.Epoch
	p.drainedAt = 0
	p.open = newOpenTransactions(log.Open, p.manager.now)
	p.beginSkip(log.Open)
	p.resumeTransactions(log.Open)
	p.resumeStream()
}

// fitProgressToLog corrects the checkpoint, which can be behind the log or ahead of it.
func (p *partition) fitProgressToLog(log *event.MirrorProbed) {
	progress, last := &p.progress, record.Batch(log.Last)
	if log.End < progress.End { // An unclean election has lost records, so the times that they proved are void.
		progress.SafeMs = p.origin.CreatedMs
		progress.SyncedMs = 0
		p.sample = sample{}
	}

	switch {
	case p.endsAtTruncation(log):
		progress.Epoch = p.truncation.SourceEpoch
		progress.Floor = 0 // It may be from another source.
	case last != nil && SourceEpoch(last) < 0 && log.End == progress.End:
		// Compaction has rewritten a filler without its epoch, or neither it nor the checkpoint has one.
	case last != nil:
		progress.Epoch = SourceEpoch(last)
	case log.End != progress.End: // The log is empty, and the checkpoint's epoch belongs to another offset.
		progress.Epoch = -1
	}
	if mutant.Enabled(mutant.MirrorForgetsEpoch) {
		progress.Epoch = -1
	}
	progress.End = log.End

	// Fillers without an epoch only lead up to the source's first offset, which may still move (see fill).
	onlyLeadingFillers := last != nil && last.IsFiller() && progress.Epoch < 0
	if log.End > 0 && !onlyLeadingFillers {
		progress.Started = true
	}
}

// retryFromProbe notes an error of the local log, and makes the partition probe it again after delay.
func (p *partition) retryFromProbe(cause event.FailureCause, f event.Failure, delay event.Time) {
	p.setFailure(cause, "cannot append: "+cmp.Or(f.Reason, describe(f.Code)))
	p.retryAt = p.manager.now + delay
	p.rewind()
}

// rewind discards what has been fetched, so that the copy continues from the end of the log.
func (p *partition) rewind() {
	p.probed = false
	p.skip = nil
	p.discardQueue()
}

// enqueue adds the next batch of the log to the queue.
func (p *partition) enqueue(batch record.Batch) {
	if !p.probed || p.closed || p.stopped() {
		invariant.Violated("MI-6: %s queues a batch, but is not copying: probed %t, closed %t, stopped %t",
			p.tp, p.probed, p.closed, p.stopped())
	}
	if batch.BaseOffset() != p.queueEnd {
		invariant.Violated("MI-1: %s queues a batch at offset %d, but its queue ends at %d",
			p.tp, batch.BaseOffset(), p.queueEnd)
	}
	p.queue = append(p.queue, batch)
	p.queueEnd = batch.NextOffset()
	p.open.apply(batch, p.manager.now)
	p.addBacklog(int64(len(batch)))
}

func (p *partition) discardQueue() {
	for _, batch := range p.queue {
		p.addBacklog(-int64(len(batch)))
	}
	p.queue = nil
}

// addBacklog counts bytes against the memory limit, or releases them if bytes is negative.
func (p *partition) addBacklog(bytes int64) {
	p.backlog += bytes
	p.manager.buffered += bytes
	if p.backlog < 0 || p.backlog > p.manager.buffered {
		invariant.Violated("MI-8: %s has a backlog of %d bytes, and %d are counted in all",
			p.tp, p.backlog, p.manager.buffered)
	}
}

// appended summarizes the batches of one append.
type appended struct {
	bytes        int64
	end          int64 // the offset after the last batch
	lastEpoch    int32 // the source's leader epoch of the last batch
	maxTimestamp int64
}

// sendAppend sends the first batches of the queue to the shard.
func (p *partition) sendAppend() {
	req := &event.ShardProduce{Acks: -1, Wait: appendTimeout, Deadline: p.manager.now + appendTimeout}
	var sent appended
	for len(p.queue) > 0 && sent.bytes < appendBytes && len(req.Items) < appendBatches {
		batch := p.queue[0]
		p.queue[0] = nil // The array must not keep the batch in memory after the append.
		p.queue = p.queue[1:]

		sent.bytes += int64(len(batch))
		sent.end = batch.NextOffset()
		sent.lastEpoch = SourceEpoch(batch)
		sent.maxTimestamp = max(sent.maxTimestamp, batch.MaxTimestamp())
		req.Items = append(req.Items, event.ShardProduceItem{
			TP: p.tp, Batch: batch, Internal: true, Mirrored: true, LeaderEpoch: p.leaderEpoch,
		})
	}
	p.inFlight++
	send(p.manager, p.shard(), req, func(reply *event.ShardProduced) { p.onAppended(sent, reply.Results) })
}

func (p *partition) onAppended(sent appended, results []event.ProducePartitionReply) {
	p.inFlight--
	p.addBacklog(-sent.bytes)

	// After the first failure the results no longer matter, because the next probe finds out what the log has.
	for i := range results {
		if result := &results[i]; p.probed && result.Code != event.CodeNone {
			delay := p.appendBackoff.Next()
			p.retryFromProbe(event.FailTarget, event.Failure{Code: result.Code, Reason: result.Reason}, delay)
		}
	}
	if p.probed && sent.end > p.progress.End {
		p.onCommitted(sent)
	}

	p.advance()
	p.resumeStream()
}

// onCommitted moves the progress to the end of a successful append.
func (p *partition) onCommitted(sent appended) {
	if sent.end > p.queueEnd {
		invariant.Violated("MI-7: %s is committed up to offset %d, but its queue ends at %d",
			p.tp, sent.end, p.queueEnd)
	}
	p.failure = attemptFailure{}
	p.appendBackoff.Reset()
	p.link.copied += uint64(sent.bytes)

	progress := &p.progress
	progress.End = sent.end
	progress.Epoch = sent.lastEpoch
	progress.Started = true
	progress.SyncedMs = max(progress.SyncedMs, min(sent.maxTimestamp, p.manager.wall))
	p.applySample()
}

// wantedStart returns the source's log start offset, as far as the log can follow it.
func (p *partition) wantedStart() int64 { return min(p.sourceStart, p.progress.End) }

// trim deletes the records that the source has deleted.
func (p *partition) trim() {
	m, start := p.manager, p.wantedStart()
	// An empty log has no batch that names the source's leader epoch, so a checkpoint must.
	if start == p.progress.End {
		start = min(start, p.saved.End)
	}
	if p.trimming || start <= p.logStart || m.now < p.retryAt {
		return
	}

	req := &event.ShardDeleteRecords{
		Deadline: m.now + appendTimeout, Index: []int{0}, TP: []event.TP{p.tp}, Mirrored: true,
		Items: []event.DeleteRecordsPartition{{Offset: start}},
	}
	p.trimming = true
	send(m, p.shard(), req, func(reply *event.ShardDeletedRecords) {
		p.trimming = false
		if reply.Results[0].Code == event.CodeNone {
			p.logStart = max(p.logStart, start)
		} else {
			p.retryAt = m.now + retryDelay()
		}
	})
}
