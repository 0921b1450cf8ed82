package model

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
)

// sentItem is one partition of a request to the source.
type sentItem struct {
	*partition
	probesThen int
	epoch      int32 // the source's leader epoch that the request names
}

// applies reports whether the response still concerns the copy.
func (it sentItem) applies() bool { return it.probed && it.probes == it.probesThen && it.running() }

// onFetch checks a fetch, and returns the continuation for its response.
func (l *link) onFetch(from event.NodeID, req *event.Fetch) func(event.Body) {
	if l.now < l.paidAt || l.rate > 0 && int64(req.MaxBytes) > l.rate {
		l.failf(property.MirrorRate, "a fetch of %d bytes is sent %d ms before the rate of %d bytes per second allows "+
			"one", req.MaxBytes, max(0, l.paidAt-l.now)/event.Millisecond, l.rate)
	}
	var asked []sentItem
	for _, item := range req.Partitions {
		p := l.find(item.Name, item.Partition)
		if p == nil {
			return nil
		}
		p.checkFetch(from, &item)
		p.asking = true
		asked = append(asked, sentItem{p, p.probes, item.CurrentEpoch})
	}
	l.fetching[from]++
	sentAt, sentMs, revision, rate := l.now, l.wall, l.def.revision, l.rate
	return onResult(func(reply *event.FetchReply) {
		l.fetching[from]--
		failed, received := reply == nil || reply.Code != event.CodeNone, 0
		for i, it := range asked {
			it.asking = false
			if failed {
				it.retry()
				continue
			}
			received += reply.Partitions[i].Bytes()
			if it.applies() {
				it.onFetched(&reply.Partitions[i], sentMs, revision)
			}
		}
		if !failed && rate > 0 && revision == l.def.revision {
			l.paidAt = max(l.paidAt, sentAt-tickInterval) + event.Time(received)*event.Second/event.Time(rate)
		}
	})
}

// checkFetch checks that a fetch lets the source detect a truncation, a deposed leader and a recreated topic.
func (p *partition) checkFetch(from event.NodeID, got *event.FetchPartition) {
	want := event.FetchPartition{
		Name: p.topic, ID: p.origin.Topic, Partition: p.tp.Partition, Offset: p.next, LastFetchedEpoch: p.lastEpoch,
		CurrentEpoch: max(p.leader.Epoch, p.lastEpoch, p.progress.Floor), MaxBytes: got.MaxBytes,
	}
	switch {
	case !p.running() || !p.probed:
		p.failf(property.MirrorSteps, "it is fetched, although the mirror is %s and the copy is %s %s", p.def.state,
			p.state(), p.stopped)
	case *got != want || from != p.leader.Node:
		p.failf(property.MirrorSteps, "broker %d of the source gets the fetch %v, expected broker %d and %v", from,
			*got, p.leader.Node, want)
	}
}

// retry notes an error of the source, whose leader may have changed.
func (p *partition) retry() {
	p.fail()
	p.retryAt = p.now + retryDelay
	p.locateAt = min(p.locateAt, p.locatedAt+retryDelay)
}

func (it sentItem) onFetched(result *event.FetchPartitionReply, sentMs, revision int64) {
	switch {
	case result.Code == event.CodeThrottlingQuotaExceeded:
		it.retryAt = it.now + tickInterval
	case result.Code == event.CodeOffsetOutOfRange:
		it.unbounded = append(it.unbounded, it.partition)
	case result.Code != event.CodeNone:
		it.retry()
	case result.Diverging:
		it.onTruncated()
	default:
		it.progress.Floor = it.epoch
		it.accept(result, sentMs)
		it.progress.Open, it.drainedAt = result.LastStable < result.HighWatermark, 0
		if it.next == result.HighWatermark && !it.progress.Open {
			it.drainedAt = revision
		}
	}
}

// onTruncated stops the copy once enough leaders have confirmed that the source lacks its records.
func (p *partition) onTruncated() {
	const confirmations = 5
	p.truncations++
	if p.truncations >= confirmations {
		p.stop(causeTruncated)
		return
	}
	p.fail()
	p.retryAt, p.locateAt = p.now+retryDelay, min(p.locateAt, p.now)
}

// accept queues the batches of a fetch, unless they could leave the copy wrong.
func (p *partition) accept(result *event.FetchPartitionReply, sentMs int64) {
	c, wasFresh, clean := &p.progress, p.fresh, max(result.Clean, result.Purged)
	p.truncations = 0
	if wasFresh {
		c.SafeMs = max(c.SafeMs, sentMs)
	}
	if wasFresh || p.skipTo > 0 {
		c.Clean = clean
	} else if len(result.Records) > 0 {
		c.Clean = min(c.Clean, clean)
	}

	for _, data := range result.Records {
		b := record.Batch(data)
		if b.NextOffset() <= p.next {
			continue
		}
		if cause := p.refusal(b, wasFresh, result.Purged); cause != "" {
			p.stop(cause)
			return
		}
		p.next, p.lastEpoch = b.NextOffset(), b.LeaderEpoch()
		if b.Count() == 0 {
			continue
		}
		if !p.fill(b.BaseOffset()) {
			return
		}
		p.enqueue(span{Next: b.NextOffset(), SourceEpoch: b.LeaderEpoch(), Records: b.Count()})
	}

	// An empty source that is itself a copy may still start at any offset.
	undecided := p.fresh && result.HighWatermark == 0 && len(p.origin.Clusters) > 1
	if p.next == result.HighWatermark && !undecided && !p.fill(p.next) {
		return
	}
	p.sourceStart = result.LogStart
	if !p.appending() {
		c.Started, p.failing = !p.fresh, false
	}
	p.observe(result.HighWatermark, sentMs)
}

// refusal returns the cause for which the copy must stop before b, or "".
func (p *partition) refusal(b record.Batch, wasFresh bool, purged int64) string {
	switch {
	case b.BaseOffset() < p.end:
		return causeOverlap
	case int64(len(b)) > p.w.Broker(p.node).Settings().LargestBatch():
		return causeOversized
	case b.BaseOffset() <= p.next && b.Count() > b.LastOffsetDelta(), p.skips(metadata.MirrorSkipCompacted):
		return ""
	}
	limits := p.settings().Limits(p.image.Configs(event.ResourceTopic, p.topic))
	expired := !wasFresh && p.wall-p.progress.SafeMs > limits.Compaction.DeleteRetentionMs
	if expired || purged > max(p.next, p.progress.Clean) {
		return causeCompacted
	}
	return ""
}

func (p *partition) enqueue(s span) {
	s.Base, p.end = p.end, s.Next
	p.queue = append(p.queue, s)
}

// fill covers the offsets below to that the source no longer has. Skipped ones begin with an abort marker for each open
// transaction. It reports whether those fit.
func (p *partition) fill(to int64) bool {
	if gap := to - p.end; p.skipTo > 0 && gap != 0 {
		if gap < int64(len(p.open)) {
			p.failLocally()
			return false
		}
		p.progress.Skipped.From, p.progress.Skipped.To = p.end, to
		p.skipped += uint64(gap)
		for _, txn := range p.open {
			p.enqueue(span{Next: p.end + 1, SourceEpoch: -1, Records: 1, Aborts: txn.ID})
		}
	}
	epoch := p.lastEpoch
	if p.fresh {
		epoch = -1
	}
	for p.end < to {
		p.enqueue(span{Next: min(to, p.end+record.MaxFillerOffsets), SourceEpoch: epoch})
	}
	p.skipTo, p.fresh = 0, false
	return true
}

// onListOffsets checks a request for the starts or the ends of the source's logs, and returns the continuation for its
// response.
func (l *link) onListOffsets(from event.NodeID, req *event.ListOffsets) func(event.Body) {
	forStarts := len(l.unbounded) > 0
	timestamp, inFlight, waiting := int64(event.TimestampLatest), l.measuring, &l.unmeasured
	if forStarts {
		timestamp, inFlight, waiting = event.TimestampEarliest, l.fetching, &l.unbounded
	}
	var asked []sentItem
	for _, item := range req.Partitions {
		p := l.find(item.Name, item.Partition)
		if p == nil {
			return nil
		}
		if item.Timestamp != timestamp || item.CurrentEpoch < 0 {
			p.failf(property.MirrorSchedule, "the source is asked for %v, expected timestamp %d and its leader epoch",
				item, timestamp)
		}
		p.asking = p.asking || forStarts
		*waiting = slices.DeleteFunc(*waiting, func(other *partition) bool { return other == p })
		asked = append(asked, sentItem{p, p.probes, item.CurrentEpoch})
	}
	inFlight[from]++
	sentMs := l.wall
	return onResult(func(reply *event.ListOffsetsReply) {
		inFlight[from]--
		for i, it := range asked {
			it.asking = it.asking && !forStarts
			switch answered := reply != nil && reply.Partitions[i].Code == event.CodeNone; {
			case !forStarts && answered:
				it.observe(reply.Partitions[i].Offset, sentMs)
				it.failing = it.failing && it.running()
			case !forStarts || !it.applies():
			case answered:
				it.onOutOfRange(reply.Partitions[i].Offset)
			default:
				it.retry()
			}
		}
	})
}

// onOutOfRange handles a fetch that the source has rejected, given the start of its log.
func (p *partition) onOutOfRange(start int64) {
	switch {
	case start <= p.next:
		p.onTruncated()
	case p.fresh:
		p.next, p.lastEpoch = start, -1
	case p.skips(metadata.MirrorSkipDeleted):
		p.rewind()
		p.skipTo = start
	default:
		p.stop(causeOvertaken)
		p.progress.Overtaken = true
	}
}
