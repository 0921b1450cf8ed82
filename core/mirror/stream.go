package mirror

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fetchsize"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// A fetch asks for more bytes while the responses are full and fast, so that a long round trip carries enough, and an
// idle stream reserves little memory.
const (
	minFetch  = 1 << 20
	maxFetch  = 32 << 20
	slowFetch = 2 * event.Second
)

// After timeouts, a fetch asks for as little as minReducedFetch bytes. That grows again while responses arrive within
// fetchBudget.
const (
	minReducedFetch = 4 << 10
	fetchBudget     = 10 * event.Second
)

// Limits on a fetch's wait for records. The wait is short if another partition may soon be ready to join.
const (
	longWaitMs  = 500
	shortWaitMs = 20
)

// stream fetches the partitions that one source broker leads, one request at a time. The next request is sent while
// the batches of the last are appended.
type stream struct {
	manager *Manager
	link    *link
	broker  event.NodeID
	// partitions is in the order of the next fetch. Those that have had records last are at the end, so that a full
	// response does not starve the others.
	partitions []*partition
	nextSize   int64 // bytes that the next fetch would ask for, without the limits
	busy       bool  // a fetch, or the ListOffsets that follows it, is in flight
	measuring  bool  // the request of measureIdle is in flight
	// linkLimit applies while it is reduced, because the network may be too slow to deliver minFetch bytes in time.
	linkLimit fetchsize.Limit
}

// fetchItem is one partition of a request to the source, with its state when the request was sent.
type fetchItem struct {
	partition   *partition
	probes      int
	sourceEpoch int32 // the leader epoch that the request names
}

// current reports whether the response still applies to the partition.
func (it fetchItem) current() bool {
	p := it.partition
	return p.probed && p.probes == it.probes && p.shouldFetch()
}

// sentFetch is a fetch in flight.
type sentFetch struct {
	items    []fetchItem
	size     int64 // bytes asked for, and counted against the memory limit
	at       event.Time
	wallMs   int64
	revision int64 // of the mirror
	rate     int64 // of the link, which may lead nothing and have no share by the time of the response
}

// fetch sends the next request, if memory and the rate limit allow it.
func (s *stream) fetch() {
	m, l := s.manager, s.link
	if s.busy || m.now < l.nextFetchAt || s.awaitsMemory() {
		return
	}
	m.out.Touch(len(s.partitions))
	size := s.fetchSize()
	req, items := s.buildFetch(size)
	if len(items) == 0 {
		return
	}

	s.setBusy(items, true)
	m.buffered += size
	sent := &sentFetch{items: items, size: size, at: m.now, wallMs: m.wall, revision: l.def.Revision, rate: l.rate}
	call(m, l.toSource(s.broker, req), func(reply *event.FetchReply, failure string) {
		s.onFetched(sent, reply, failure)
	})
}

func (m *Manager) freeMemory() int64 { return m.cfg.Memory - m.buffered }

// sizeLimit returns the size of the largest fetch in bytes. It is also the backlog above which a partition is not
// fetched.
func (m *Manager) sizeLimit() int64 { return max(min(maxFetch, m.cfg.Memory/3), minFetch) }

// awaitsMemory reports whether memory is short and the stream's own appends will free some. A stream without a backlog
// always fetches, so that the others cannot starve it.
func (s *stream) awaitsMemory() bool {
	if s.manager.freeMemory() >= minFetch {
		return false
	}
	return slices.ContainsFunc(s.partitions, func(p *partition) bool { return p.backlog > 0 })
}

// fetchSize returns how many bytes the next fetch asks for.
func (s *stream) fetchSize() int64 {
	size := max(min(s.nextSize, s.manager.sizeLimit(), s.manager.freeMemory()), minFetch)
	if s.linkLimit.IsReduced() {
		size = int64(s.linkLimit.Bytes())
	}
	if rate := s.link.rate; rate > 0 {
		size = min(size, rate/4+1) // Small fetches spread the bytes evenly over each second.
	}
	if mutant.Enabled(mutant.VariantMirrorSmallFetches) {
		size = min(size, 3<<10)
	}
	if mutant.Enabled(mutant.VariantMirrorLargeFetches) {
		size = min(s.manager.sizeLimit(), cmp.Or(s.link.rate, maxFetch))
	}
	return size
}

// buildFetch returns a request for at most size bytes from the partitions that are ready, and one item for each.
func (s *stream) buildFetch(size int64) (req *event.Fetch, items []fetchItem) {
	m := s.manager
	req = &event.Fetch{MaxWaitMs: longWaitMs, MinBytes: 1, MaxBytes: int32(size)}
	for _, p := range s.partitions {
		if !p.shouldFetch() {
			continue
		}
		ready := p.probed && !p.fetching && m.now >= p.retryAt && p.backlog <= m.sizeLimit()
		if !ready {
			req.MaxWaitMs = shortWaitMs
			continue
		}

		if p.skip == nil && p.position < p.queueEnd {
			invariant.Violated("MI-1: %s fetches offset %d, but its queue ends at %d", p.tp, p.position, p.queueEnd)
		}
		// The epoch fences a source leader from before the last batch, which would wrongly report a truncation.
		epoch := max(p.sourceLeader.Epoch, p.lastEpoch, p.progress.Floor)
		items = append(items, fetchItem{partition: p, probes: p.probes, sourceEpoch: epoch})
		req.Partitions = append(req.Partitions, event.FetchPartition{
			Name: p.topic, ID: p.origin.Topic, Partition: p.tp.Partition, CurrentEpoch: epoch,
			LastFetchedEpoch: p.lastEpoch, Offset: p.position, MaxBytes: int32(size),
		})
	}
	return req, items
}

// setBusy marks the start or the end of a request for items.
func (s *stream) setBusy(items []fetchItem, busy bool) {
	if s.busy == busy {
		invariant.Violated("MI-5: the stream from source broker %d has overlapping requests", s.broker)
	}
	s.busy = busy
	for _, it := range items {
		if it.partition.fetching == busy {
			invariant.Violated("MI-5: %s is in overlapping requests to the source", it.partition.tp)
		}
		it.partition.fetching = busy
	}
}

func (s *stream) onFetched(sent *sentFetch, reply *event.FetchReply, failure string) {
	s.manager.buffered -= sent.size
	s.setBusy(sent.items, false)
	cause := event.FailUnreachable
	if failure == "" {
		cause = causeOf(reply.Code)
		failure = describe(reply.Code)
	}
	if failure != "" {
		s.nextSize = minFetch
		s.linkLimit.OnFailure(s.manager.now - sent.at)
		for _, it := range sent.items {
			s.retryLater(it.partition, cause, failure)
		}
		return
	}

	received := int64(0)
	for i := range sent.items {
		received += int64(reply.Partitions[i].Bytes())
	}
	s.applyResults(sent, reply.Partitions)
	s.adaptSize(sent, received)
	s.link.throttle(sent, received)
	s.fetch()
}

// adaptSize chooses the size of the next fetch from the bytes that the last one received.
func (s *stream) adaptSize(sent *sentFetch, received int64) {
	s.linkLimit.OnResponse(s.manager.now-sent.at, fetchBudget)
	fast := s.manager.now-sent.at < slowFetch
	switch {
	case received > sent.size/2 && fast:
		s.nextSize = 4 * sent.size
	case received > sent.size/4:
		s.nextSize = sent.size
	default:
		s.nextSize = sent.size / 2
	}
}

// throttle delays the link's next fetch by the time that the received bytes take at its rate.
func (l *link) throttle(sent *sentFetch, received int64) {
	if mutant.Enabled(mutant.MirrorUnthrottled) {
		return
	}
	if sent.rate <= 0 || sent.revision != l.def.Revision {
		return
	}
	// A delayed fetch starts up to one tick late. The link is credited with that time, but not with a longer pause.
	start := max(l.nextFetchAt, sent.at-tickInterval)
	l.nextFetchAt = start + event.Time(received)*event.Second/event.Time(sent.rate)
}

// retryLater makes p fetch again after a delay, from the leader that the source then names.
func (s *stream) retryLater(p *partition, cause event.FailureCause, failure string) {
	p.setFailure(cause, fmt.Sprintf("cannot fetch offset %d from source broker %d: %s", p.position, s.broker, failure))
	p.retryAt = s.manager.now + retryDelay()
	s.link.refreshBy(s.link.refreshedAt + retryDelay())
}

// applyResults applies the results of a fetch, which are in the order of its items.
func (s *stream) applyResults(sent *sentFetch, results []event.FetchPartitionReply) {
	var outOfRange []fetchItem
	hadRecords := map[*partition]bool{}
	for i, it := range sent.items {
		p, result := it.partition, &results[i]
		if mutant.Enabled(mutant.MirrorIgnoresDivergence) {
			if result.Diverging {
				p.lastEpoch = -1
				continue
			}
		}
		if !it.current() {
			continue
		}

		switch {
		case result.Code == event.CodeThrottlingQuotaExceeded: // The source's quota is a rate limit, not an error.
			p.retryAt = s.manager.now + tickInterval
		case result.Code == event.CodeOffsetOutOfRange:
			outOfRange = append(outOfRange, it)
		case result.Code != event.CodeNone:
			s.retryLater(p, causeOf(result.Code), describe(result.Code))
		case result.Diverging:
			p.onTruncated(fmt.Sprintf("the source was truncated: its leader epoch %d ends at offset %d, but the "+
				"copy has epoch %d up to offset %d", result.DivergingEpoch, result.DivergingEnd, p.lastEpoch,
				p.position))
		default:
			p.progress.Floor = it.sourceEpoch
			p.onFetched(sent, result)
			p.checkHanging(result, it.sourceEpoch)
			hadRecords[p] = len(result.Records) > 0
		}
	}
	s.moveToEnd(hadRecords)
	s.findStarts(outOfRange)
}

// onFetched applies a successful result, and appends its batches.
func (p *partition) onFetched(sent *sentFetch, result *event.FetchPartitionReply) {
	p.accept(result, sent.wallMs)

	p.progress.Open = result.LastStable < result.HighWatermark
	p.drainedAt = 0
	if p.position == result.HighWatermark && result.LastStable == result.HighWatermark {
		p.drainedAt = sent.revision
	}
	p.advance()
}

// moveToEnd moves the selected partitions behind the others, and otherwise keeps their order.
func (s *stream) moveToEnd(selected map[*partition]bool) {
	var moved []*partition
	kept := s.partitions[:0]
	for _, p := range s.partitions {
		if selected[p] {
			moved = append(moved, p)
		} else {
			kept = append(kept, p)
		}
	}
	s.partitions = append(kept, moved...)
}

// findStarts asks for the log start offsets of partitions whose fetch was out of range, in the same leader epoch.
func (s *stream) findStarts(items []fetchItem) {
	if len(items) == 0 {
		return
	}
	s.setBusy(items, true)
	call(s.manager, s.listOffsets(items, event.TimestampEarliest), func(reply *event.ListOffsetsReply, failure string) {
		s.setBusy(items, false)
		for i, it := range items {
			if !it.current() {
				continue
			}
			switch {
			case failure != "":
				s.retryLater(it.partition, event.FailUnreachable, failure)
			case reply.Partitions[i].Code != event.CodeNone:
				s.retryLater(it.partition, causeOf(reply.Partitions[i].Code), describe(reply.Partitions[i].Code))
			default:
				it.partition.onOutOfRange(reply.Partitions[i].Offset)
			}
		}
		s.fetch()
	})
}

// measureIdle updates the lag of the partitions that are paused, or held back by the rate limit.
func (s *stream) measureIdle() {
	m := s.manager
	if s.measuring {
		return
	}
	throttled := s.link.nextFetchAt > m.now+event.Second
	var items []fetchItem
	for _, p := range s.partitions {
		idle := throttled || !p.shouldFetch()
		if idle && p.probed && !p.stopped() {
			items = append(items, fetchItem{partition: p, probes: p.probes, sourceEpoch: p.sourceLeader.Epoch})
		}
	}
	if len(items) == 0 {
		return
	}

	s.measuring = true
	sentMs := m.wall
	call(m, s.listOffsets(items, event.TimestampLatest), func(reply *event.ListOffsetsReply, failure string) {
		s.measuring = false
		if failure != "" {
			return
		}
		for i, it := range items {
			if result := &reply.Partitions[i]; result.Code == event.CodeNone {
				it.partition.onMeasured(result.Offset, sentMs)
			}
		}
	})
}

func (p *partition) onMeasured(sourceEnd, sentMs int64) {
	p.observeSourceEnd(sourceEnd, sentMs)
	if !p.shouldFetch() { // No fetch will clear an earlier error, but the source has now responded.
		p.failure = attemptFailure{}
	}
}

func (s *stream) listOffsets(items []fetchItem, timestamp int64) *event.MirrorCall {
	req := &event.ListOffsets{}
	for _, it := range items {
		p := it.partition
		req.Partitions = append(req.Partitions, event.ListOffsetsPartition{
			Name: p.topic, Partition: p.tp.Partition, CurrentEpoch: it.sourceEpoch, Timestamp: timestamp,
		})
	}
	return s.link.toSource(s.broker, req)
}
