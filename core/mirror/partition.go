package mirror

import (
	"cmp"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/timer"
)

// Limits on the appends of one partition. They keep the shard's steps short.
const (
	appendBytes   = 1 << 20
	appendBatches = 256
	maxAppends    = 4 // in flight
	appendTimeout = 30 * event.Second
	// maxAppendBackoff limits the backoff after failed appends, each of which wastes what was fetched for it.
	maxAppendBackoff = 32 * backoff
)

// partition copies one partition, during one leader epoch of this broker.
//
//	      committed         end      position
//	log ------|--appending---|--empty--|--------- source
type partition struct {
	link         *link
	topic        string
	tp           event.TP
	leaderEpoch  int32
	origin       metadata.Origin
	tombstoneMs  int64 // delete.retention.ms
	skipsDeleted bool  // see metadata.Mirror.SkipDeleted

	source     event.Leader // the partition's leader in the source
	stream     *stream      // nil if that is unknown
	mismatches int          // see recreatedAfter

	closed        bool // this broker no longer copies it
	loaded        bool // progress includes the stored checkpoint
	probed        bool // the offsets below match the log
	fetching      bool
	trimming      bool
	requests      int // probes and appends in flight
	probes        int // started so far; a fetch that precedes the last is void
	appendBackoff timer.Backoff
	retryAt       event.Time
	failure       string // why the last attempt failed
	stopped       string // why the partition will never continue

	fresh       bool  // nothing has been copied, so the copy may start at any offset
	start       int64 // the log start offset
	end         int64 // where the log will end once the queue is appended
	position    int64 // the next offset to fetch
	epoch       int32 // the source's leader epoch before position, or -1
	queue       []record.Batch
	backlog     int64 // bytes queued or being appended
	sourceStart int64
	skip        *skip // nil unless deleted offsets are being skipped
	sample      sample
	drainedAt   int64 // the revision at which the last fetch found nothing left, or 0

	progress Checkpoint // the fields that outlast a leader
	saved    Checkpoint // as last committed
}

// sample is an observation that the source's log ended at or before offset at the wall time ms.
type sample struct{ offset, ms int64 }

func newPartition(l *link, topic string, tp event.TP, leaderEpoch int32, origin metadata.Origin) *partition {
	return &partition{
		link: l, topic: topic, tp: tp, leaderEpoch: leaderEpoch, origin: origin, source: event.UnknownLeader(),
		appendBackoff: timer.Backoff{Min: backoff, Max: maxAppendBackoff},
		progress:      Checkpoint{Topic: tp.Topic, Epoch: -1, SourceEnd: -1, SafeMs: origin.CreatedMs},
	}
}

func (p *partition) close() {
	p.closed = true
	p.discardQueue()
}

// fail notes an error that a later attempt may not have.
func (p *partition) fail(reason string) { p.failure, p.drainedAt = reason, 0 }

// stop ends the copy for good. Batches that are already queued are still appended.
func (p *partition) stop(reason string) {
	p.stopped, p.drainedAt = cmp.Or(p.stopped, reason), 0
}

func (p *partition) shard() event.Machine {
	return event.Machine{Role: event.RoleShard, Index: metadata.ShardOf(p.tp, p.link.m.cfg.Shards)}
}

func (p *partition) hold(bytes int64) {
	p.backlog += bytes
	p.link.m.buffered += bytes
}

func (p *partition) discardQueue() {
	for _, b := range p.queue {
		p.hold(-int64(len(b)))
	}
	p.queue = nil
}

// advance sends the shard whatever is due.
func (p *partition) advance() {
	switch {
	case p.closed || !p.loaded:
	case p.probed:
		for len(p.queue) > 0 && p.requests < maxAppends {
			p.append()
		}
		p.trim()
	case p.requests == 0 && p.link.m.now >= p.retryAt: // an earlier append could still move the end of the log
		p.requests++
		p.probes++
		send(p.link.m, p.shard(), &event.ProbeMirror{TP: p.tp, LeaderEpoch: p.leaderEpoch}, p.onProbed)
	}
}

// onProbed continues the copy from the end of the log (MI-1).
func (p *partition) onProbed(r *event.MirrorProbed) {
	p.requests--
	if r.Code != event.CodeNone {
		p.failLocally(r.Failure)
		return
	}
	c, last := &p.progress, record.Batch(r.Last)
	if r.End < c.End { // after an unclean election
		c.SafeMs, c.SyncedMs, p.sample = p.origin.CreatedMs, 0, sample{}
	}
	if last != nil {
		c.Epoch = sourceEpoch(last)
	} else if r.End != c.End {
		c.Epoch = -1
	}
	if mutant.Enabled(mutant.MirrorForgetsEpoch) {
		c.Epoch = -1
	}
	c.End = r.End
	c.Started = c.Started || r.End > 0 && (last == nil || !last.IsFiller() || c.Epoch >= 0)
	p.probed, p.fresh, p.start, p.end, p.position, p.epoch = true, !c.Started, r.Start, r.End, r.End, c.Epoch
	p.drainedAt = 0
	p.beginSkip(r.Open)
	if p.stream != nil {
		p.stream.fetch()
	}
}

func (p *partition) failLocally(f event.Failure) {
	p.fail("cannot append: " + cmp.Or(f.Reason, describe(f.Code)))
	p.retryAt = p.link.m.now + p.appendBackoff.Peek()
	p.rewind()
}

// rewind discards what has been fetched, so that the copy continues from the end of the log.
func (p *partition) rewind() {
	p.probed, p.skip = false, nil
	p.discardQueue()
}

func (p *partition) enqueue(b record.Batch) {
	p.queue, p.end = append(p.queue, b), b.NextOffset()
	p.hold(int64(len(b)))
}

// accept queues the batches of a successful fetch, which was sent at the wall time sentMs.
func (p *partition) accept(r *event.FetchPartitionReply, sentMs int64) {
	c, fresh := &p.progress, p.fresh
	if fresh {
		c.SafeMs = max(c.SafeMs, sentMs)
	}
	for _, piece := range r.Records {
		b := record.Batch(piece)
		if b.NextOffset() <= p.position {
			continue
		}
		if reason := p.check(b, fresh); reason != "" {
			p.stop(reason)
			return
		}
		p.position, p.epoch = b.NextOffset(), b.LeaderEpoch()
		if b.Count() > 0 {
			if !p.fill(b.BaseOffset()) {
				return
			}
			p.enqueue(b)
		}
	}
	// A source that is itself a copy looks empty until it has found its own first offset.
	undecided := p.fresh && r.HighWatermark == 0 && len(p.origin.Clusters) > 1
	// A consumer cannot cross a gap that no batch follows, so such a gap is filled only if it ends the source's log.
	if p.position == r.HighWatermark && !undecided && !p.fill(p.position) {
		return
	}
	p.sourceStart = r.LogStart
	if p.backlog == 0 {
		c.Started, p.failure = !p.fresh, ""
	}
	p.observe(r.HighWatermark, sentMs)
}

// check returns why b must not be the next batch, or "".
func (p *partition) check(b record.Batch, fresh bool) string {
	compacted := b.BaseOffset() > p.position || b.Count() <= b.LastOffsetDelta()
	behindMs := p.link.m.wall - p.progress.SafeMs
	if mutant.Enabled(mutant.MirrorMissesTombstones) {
		compacted = false
	}
	switch {
	case b.BaseOffset() < p.end:
		return fmt.Sprintf("the source's log has changed: its batch [%d, %d) overlaps the copy, which ends at %d",
			b.BaseOffset(), b.NextOffset(), p.end)
	case b.BaseOffset()-p.end > maxGap:
		return fmt.Sprintf("the source's next offset, %d, is too large", b.BaseOffset())
	case int64(len(b)) > p.link.m.settings.LargestBatch():
		return fmt.Sprintf("the source's batch [%d, %d) has %d bytes, but a log here can hold at most %d in one",
			b.BaseOffset(), b.NextOffset(), len(b), p.link.m.settings.LargestBatch())
	case compacted && !fresh && behindMs > p.tombstoneMs: // MI-2
		return fmt.Sprintf("the source has compacted offsets from %d, and may have removed tombstones or transaction "+
			"markers: the copy has been behind for %d ms, and delete.retention.ms is %d",
			p.position, behindMs, p.tombstoneMs)
	}
	return ""
}

// fill queues fillers up to offset to, which fixes the first offset of the copy. If it cannot, it rewinds the partition
// and returns false.
func (p *partition) fill(to int64) bool {
	if !p.endSkip(to) {
		return false
	}
	epoch := p.epoch
	if p.fresh { // tells the next leader that nothing has been copied
		epoch = -1
	}
	for _, b := range fillers(p.end, to, epoch) {
		p.enqueue(b)
	}
	p.fresh = false
	return true
}

// onOutOfRange handles a fetch that the source's leader has rejected. start is that leader's log start offset.
func (p *partition) onOutOfRange(start int64) {
	fresh := p.fresh
	if mutant.Enabled(mutant.MirrorSkipsDeleted) {
		fresh = true
	}
	switch {
	case start <= p.position:
		p.stop(fmt.Sprintf("the source was truncated: its log ends before offset %d", p.position))
	case start-p.end > maxGap:
		p.stop(fmt.Sprintf("the source's first offset, %d, is too large", start))
	case fresh:
		p.position, p.epoch = start, -1
	case p.skipsDeleted:
		p.rewind()
		p.skip = &skip{to: start}
	default:
		p.stop(fmt.Sprintf("the source deleted offsets %d to %d before they were copied", p.position, start-1))
		p.progress.Overtaken = true
	}
}

// observe notes that the source's log ended at or before offset end at the wall time ms.
func (p *partition) observe(end, ms int64) {
	p.progress.SourceEnd = max(end, p.position)
	if p.sample.ms == 0 || end <= p.progress.End {
		p.sample = sample{end, ms}
	}
	p.passSample()
}

func (p *partition) passSample() {
	if c := &p.progress; p.sample.ms != 0 && p.sample.offset <= c.End {
		c.SafeMs, c.SyncedMs, p.sample = max(c.SafeMs, p.sample.ms), max(c.SyncedMs, p.sample.ms), sample{}
	}
}

// append sends the first batches of the queue to the shard.
func (p *partition) append() {
	m := p.link.m
	req := &event.ShardProduce{Acks: -1, Wait: appendTimeout, Deadline: m.now + appendTimeout}
	size, timestamp, epoch, end := int64(0), int64(0), int32(0), int64(0)
	for len(p.queue) > 0 && size < appendBytes && len(req.Items) < appendBatches {
		b := p.queue[0]
		p.queue[0], p.queue = nil, p.queue[1:]
		size, timestamp = size+int64(len(b)), max(timestamp, b.MaxTimestamp())
		epoch, end = sourceEpoch(b), b.NextOffset()
		req.Items = append(req.Items, event.ShardProduceItem{
			TP: p.tp, Batch: b, Internal: true, Mirrored: true, LeaderEpoch: p.leaderEpoch,
		})
	}
	p.requests++
	send(m, p.shard(), req, func(r *event.ShardProduced) {
		p.requests--
		p.hold(-size)
		for _, result := range r.Results {
			if result.Code != event.CodeNone && p.probed {
				p.failLocally(event.Failure{Code: result.Code, Reason: result.Reason})
				p.appendBackoff.Next()
			}
		}
		if c := &p.progress; p.probed && end > c.End {
			c.End, c.Epoch, c.Started, p.failure = end, epoch, true, ""
			p.appendBackoff.Reset()
			c.SyncedMs = max(c.SyncedMs, min(timestamp, m.wall))
			p.link.copied += uint64(size)
			p.passSample()
		}
		p.advance()
		if p.stream != nil {
			p.stream.fetch()
		}
	})
}

// wantedStart returns the source's log start offset, as far as the log can follow it.
func (p *partition) wantedStart() int64 { return min(p.sourceStart, p.progress.End) }

// trim deletes the records that the source has deleted.
func (p *partition) trim() {
	m, to := p.link.m, p.wantedStart()
	if p.trimming || to <= p.start || m.now < p.retryAt {
		return
	}
	p.trimming = true
	send(m, p.shard(), &event.ShardDeleteRecords{
		Deadline: m.now + appendTimeout, Index: []int{0}, TP: []event.TP{p.tp}, Mirrored: true,
		Items: []event.DeleteRecordsPartition{{Offset: to}},
	}, func(r *event.ShardDeletedRecords) {
		p.trimming = false
		if r.Results[0].Code == event.CodeNone {
			p.start = max(p.start, to)
		} else {
			p.retryAt = m.now + backoff
		}
	})
}
