package mirror

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// accept queues the batches of a successful fetch, which was sent at the wall time sentMs. It may instead stop or
// rewind the partition.
func (p *partition) accept(result *event.FetchPartitionReply, sentMs int64) {
	p.truncations = 0
	wasFresh := p.fresh
	if wasFresh { // The copy has no record yet that a removed tombstone could have applied to.
		p.progress.SafeMs = max(p.progress.SafeMs, sentMs)
	}
	p.noteClean(result)

	for _, batch := range result.Records {
		p.acceptBatch(batch, wasFresh, result.Purged)
		if p.stopped() || !p.probed {
			return
		}
	}

	// A source that is itself a copy looks empty until it has found its own first offset.
	sourceIsCopy := len(p.origin.Clusters) > 1
	startUndecided := p.fresh && result.HighWatermark == 0 && sourceIsCopy
	// A consumer cannot cross a gap that no batch follows, so such a gap is filled only if it ends the source's log.
	if p.position == result.HighWatermark && !startUndecided {
		p.fill(p.position)
		if !p.probed {
			return
		}
	}

	p.sourceStart = result.LogStart
	if p.backlog == 0 { // Otherwise the append decides whether the attempt has succeeded.
		p.progress.Started = !p.fresh
		p.failure = attemptFailure{}
	}
	p.observeSourceEnd(result.HighWatermark, sentMs)
}

// noteClean updates Checkpoint.Clean for the records of a fetch.
func (p *partition) noteClean(result *event.FetchPartitionReply) {
	clean := max(result.Clean, result.Purged)
	if p.fresh || p.skip != nil { // No earlier record stays.
		p.progress.Clean = clean
	} else if len(result.Records) > 0 {
		p.progress.Clean = min(p.progress.Clean, clean)
	}
}

// acceptBatch queues one fetched batch, with fillers for any gap before it. wasFresh is true if nothing had been copied
// before the fetch. purged is the offset after the last tombstone or marker that the leader reports as removed, or 0.
func (p *partition) acceptBatch(batch record.Batch, wasFresh bool, purged int64) {
	if batch.NextOffset() <= p.position {
		return
	}
	if cause, reason := p.whyUnacceptable(batch, wasFresh, purged); cause != "" {
		p.stop(cause, reason)
		return
	}

	p.position = batch.NextOffset()
	p.lastEpoch = batch.LeaderEpoch()
	if batch.Count() == 0 { // Its offsets become part of the gap before the next batch.
		return
	}
	p.fill(batch.BaseOffset())
	if p.probed {
		p.restoreProducer(batch)
		p.enqueue(batch)
	}
}

// whyUnacceptable returns why batch must not be the next one, or no cause.
func (p *partition) whyUnacceptable(batch record.Batch, wasFresh bool, purged int64) (event.StopCause, string) {
	base, next := batch.BaseOffset(), batch.NextOffset()
	largestBatch := p.manager.settings.LargestBatch()

	compacted := base > p.position || batch.Count() <= batch.LastOffsetDelta()
	if mutant.Enabled(mutant.MirrorMissesTombstones) {
		compacted = false
	}
	behindMs := p.manager.wall - p.progress.SafeMs
	mayLackTombstones := compacted && !wasFresh && behindMs > p.tombstoneMs && !p.skipsCompacted // MI-2
	// Each replica compacts on its own, so a new leader may long have removed a tombstone that the last one still had.
	leaderIsCleaner := compacted && purged > max(p.position, p.progress.Clean) && !p.skipsCompacted

	switch {
	case base < p.queueEnd:
		return event.StopDiverged, fmt.Sprintf(
			"the source's log has changed: its batch [%d, %d) overlaps the copy, which ends at %d",
			base, next, p.queueEnd)
	case base-p.queueEnd > maxGap:
		return event.StopTooLarge, fmt.Sprintf("the source's next offset, %d, is too large", base)
	case int64(len(batch)) > largestBatch:
		return event.StopTooLarge, fmt.Sprintf(
			"the source's batch [%d, %d) has %d bytes, but a log here can hold at most %d in one",
			base, next, len(batch), largestBatch)
	case mayLackTombstones:
		return event.StopCompacted, fmt.Sprintf("the source has compacted offsets from %d, and may have removed "+
			"tombstones or transaction markers: the copy has been behind for %d ms, and delete.retention.ms is %d",
			p.position, behindMs, p.tombstoneMs)
	case leaderIsCleaner:
		return event.StopCompacted, fmt.Sprintf("the source has compacted offsets from %d, and its leader has removed "+
			"tombstones or transaction markers below offset %d, but the copy has records of a log that was compacted "+
			"only below offset %d", p.position, purged, p.progress.Clean)
	}
	return "", ""
}

// fill queues fillers up to offset to, which fixes the first offset of the copy. If it cannot, it rewinds the
// partition.
func (p *partition) fill(to int64) {
	p.endSkip(to)
	if !p.probed {
		return
	}

	epoch := p.lastEpoch
	if p.fresh { // A filler without an epoch tells the next leader that nothing has been copied.
		epoch = -1
	}
	for _, filler := range fillers(p.queueEnd, to, epoch) {
		p.enqueue(filler)
	}
	p.fresh = false
}

// onOutOfRange handles a fetch that the source's leader has rejected. start is that leader's log start offset.
func (p *partition) onOutOfRange(start int64) {
	if p.fresh && (p.progress.Started || p.backlog > 0) {
		invariant.Violated("MI-2: %s would start at offset %d, but has already copied or queued up to offset %d",
			p.tp, start, p.queueEnd)
	}
	mayStartLater := p.fresh
	if mutant.Enabled(mutant.MirrorSkipsDeleted) {
		mayStartLater = true
	}
	switch {
	case start <= p.position:
		p.onTruncated(fmt.Sprintf("the source was truncated: its log ends before offset %d", p.position))
	case start-p.queueEnd > maxGap:
		p.stop(event.StopTooLarge, fmt.Sprintf("the source's first offset, %d, is too large", start))
	case mayStartLater:
		p.position = start
		p.lastEpoch = -1
	case p.skipsDeleted:
		p.rewind()
		p.skip = &skip{to: start}
	default:
		p.stop(event.StopDeleted,
			fmt.Sprintf("the source deleted offsets %d to %d before they were copied", p.position, start-1))
	}
}

// onTruncated handles a report that the source's leader lacks copied records. It stops the partition once that is
// confirmed.
func (p *partition) onTruncated(reason string) {
	p.truncations++
	if p.truncations >= truncatedAfter {
		p.stop(event.StopDiverged, reason)
		return
	}
	p.setFailure(event.FailChanged, reason)
	p.retryAt = p.manager.now + retryDelay()
	p.link.refreshBy(p.manager.now)
}

// sample is an observation that the source's log ended at or before offset at the wall time ms. Once the copy reaches
// that offset, it has everything that the source had at that time.
type sample struct{ offset, ms int64 }

// observeSourceEnd notes that the source's log ended at or before offset end at the wall time ms.
func (p *partition) observeSourceEnd(end, ms int64) {
	p.progress.SourceEnd = max(end, p.position)
	// An earlier sample is kept until the copy reaches it. Otherwise a copy that is always a little behind would never
	// reach any.
	if p.sample.ms == 0 || end <= p.progress.End {
		p.sample = sample{offset: end, ms: ms}
	}
	p.applySample()
}

// applySample advances the times of the checkpoint if the copy has reached the sample.
func (p *partition) applySample() {
	progress := &p.progress
	if p.sample.ms == 0 || progress.End < p.sample.offset {
		return
	}
	progress.SafeMs = max(progress.SafeMs, p.sample.ms)
	progress.SyncedMs = max(progress.SyncedMs, p.sample.ms)
	p.sample = sample{}
}
