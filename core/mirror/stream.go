package mirror

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// A fetch asks for more bytes while the responses are full and fast, so that a long round trip carries enough, and an
// idle stream reserves little memory.
const (
	minFetch  = 1 << 20
	maxFetch  = 32 << 20
	slowFetch = 2 * event.Second
	// longWaitMs and shortWaitMs limit a fetch's wait for records. It is short if a partition may soon want to join.
	longWaitMs, shortWaitMs = 500, 20
)

// stream fetches the partitions that one source broker leads, one request at a time. The next request is sent while
// the batches of the last are appended.
type stream struct {
	link       *link
	broker     event.NodeID
	partitions []*partition // those that have had records last are at the end
	size       int64
	busy       bool
	measuring  bool
}

// fetched identifies the state of a partition when a fetch was sent.
type fetched struct {
	*partition
	probe  int
	leader event.Leader
}

// current reports whether the response still applies.
func (f fetched) current() bool {
	return f.probed && f.probes == f.probe && f.copying()
}

// copying reports whether the partition should fetch.
func (p *partition) copying() bool {
	return !p.closed && p.stopped == "" && p.link.State != metadata.MirrorPaused
}

// fetch sends the next request, if memory and the rate limit allow it.
func (s *stream) fetch() {
	l, m := s.link, s.link.m
	if s.busy || m.now < l.notBefore {
		return
	}
	room, limit := m.cfg.Memory-m.buffered, max(min(maxFetch, m.cfg.Memory/3), minFetch)
	size := max(min(s.size, limit, room), minFetch)
	if l.rate > 0 {
		size = min(size, l.rate/4+1)
	}
	req := &event.Fetch{MaxWaitMs: longWaitMs, MinBytes: 1, MaxBytes: int32(size)}
	var asked []fetched
	for _, p := range s.partitions {
		switch {
		case room < minFetch && p.backlog > 0:
			return
		case !p.copying():
		case !p.probed || p.fetching || m.now < p.retryAt || p.backlog > limit:
			req.MaxWaitMs = shortWaitMs
		default:
			// A leader from before the last batch would report a truncation.
			leader := event.Leader{Node: s.broker, Epoch: max(p.source.Epoch, p.epoch)}
			asked = append(asked, fetched{p, p.probes, leader})
			req.Partitions = append(req.Partitions, event.FetchPartition{
				Name: p.topic, ID: p.origin.Topic, Partition: p.tp.Partition, CurrentEpoch: leader.Epoch,
				LastFetchedEpoch: p.epoch, Offset: p.position, MaxBytes: int32(size),
			})
		}
	}
	m.out.Touch(len(s.partitions))
	if len(asked) == 0 {
		return
	}
	s.setBusy(asked, true)
	m.buffered += size
	sentAt, sentMs, revision := m.now, m.wall, l.Revision
	rate := l.rate // by the time of the response, the broker may lead nothing and have no share
	call(m, l.source(s.broker, req), func(r *event.FetchReply, failure string) {
		m.buffered -= size
		s.setBusy(asked, false)
		if failure == "" && r.Code != event.CodeNone {
			failure = describe(r.Code)
		}
		if failure != "" {
			s.size = minFetch
			for _, f := range asked {
				s.retry(f.partition, failure)
			}
			return
		}
		bytes := s.onFetched(asked, r, sentMs, revision)
		s.size = size / 2
		if bytes > size/2 && m.now-sentAt < slowFetch {
			s.size = 4 * size
		} else if bytes > size/4 {
			s.size = size
		}
		if rate > 0 && revision == l.Revision {
			l.notBefore = max(l.notBefore, sentAt-tickInterval) + event.Time(bytes)*event.Second/event.Time(rate)
		}
		s.fetch()
	})
}

func (s *stream) setBusy(asked []fetched, busy bool) {
	s.busy = busy
	for _, f := range asked {
		f.fetching = busy
	}
}

// retry makes p fetch again later, from the leader that the source then names.
func (s *stream) retry(p *partition, failure string) {
	p.fail(fmt.Sprintf("cannot fetch offset %d from source broker %d: %s", p.position, s.broker, failure))
	p.retryAt = s.link.m.now + backoff
	s.link.refreshSoon()
}

// onFetched applies a response, and returns the size of its records in bytes.
func (s *stream) onFetched(asked []fetched, r *event.FetchReply, sentMs, revision int64) (bytes int64) {
	var outOfRange []fetched
	served := map[*partition]bool{}
	for i, f := range asked {
		p, result := f.partition, &r.Partitions[i]
		bytes += int64(result.Bytes())
		if mutant.Enabled(mutant.MirrorIgnoresDivergence) {
			if result.Diverging {
				p.epoch = -1
				continue
			}
		}
		switch {
		case !f.current():
		case result.Code == event.CodeThrottlingQuotaExceeded: // the source's quota is a rate limit, not an error
			p.retryAt = s.link.m.now + tickInterval
		case result.Code == event.CodeOffsetOutOfRange:
			outOfRange = append(outOfRange, f)
		case result.Code != event.CodeNone:
			s.retry(p, describe(result.Code))
		case result.Diverging:
			p.stop(fmt.Sprintf("the source was truncated: its leader epoch %d ends at offset %d, but the copy has "+
				"epoch %d up to offset %d", result.DivergingEpoch, result.DivergingEnd, p.epoch, p.position))
		default:
			p.accept(result, sentMs)
			p.drainedAt = 0
			if p.position == result.HighWatermark && result.LastStable == result.HighWatermark {
				p.drainedAt = revision
			}
			p.progress.Open = result.LastStable < result.HighWatermark
			served[p] = len(result.Records) > 0
			p.advance()
		}
	}
	var last []*partition
	s.partitions = slices.DeleteFunc(s.partitions, func(p *partition) bool {
		if served[p] {
			last = append(last, p)
		}
		return served[p]
	})
	s.partitions = append(s.partitions, last...)
	s.findStarts(outOfRange)
	return bytes
}

// findStarts asks for the log start offsets of partitions whose fetch was out of range, in the same leader epoch.
func (s *stream) findStarts(asked []fetched) {
	if len(asked) == 0 {
		return
	}
	s.setBusy(asked, true)
	call(s.link.m, s.listOffsets(asked, event.TimestampEarliest), func(r *event.ListOffsetsReply, failure string) {
		s.setBusy(asked, false)
		for i, f := range asked {
			switch {
			case !f.current():
			case failure != "":
				s.retry(f.partition, failure)
			case r.Partitions[i].Code != event.CodeNone:
				s.retry(f.partition, describe(r.Partitions[i].Code))
			default:
				f.onOutOfRange(r.Partitions[i].Offset)
			}
		}
		s.fetch()
	})
}

// measureIdle updates the lag of the partitions that are paused, or held back by the rate limit.
func (s *stream) measureIdle() {
	m := s.link.m
	var asked []fetched
	for _, p := range s.partitions {
		if p.probed && p.stopped == "" && (!p.copying() || s.link.notBefore > m.now+event.Second) {
			asked = append(asked, fetched{p, p.probes, p.source})
		}
	}
	if s.measuring || len(asked) == 0 {
		return
	}
	s.measuring = true
	sentMs := m.wall
	call(m, s.listOffsets(asked, event.TimestampLatest), func(r *event.ListOffsetsReply, failure string) {
		s.measuring = false
		for i, f := range asked {
			if failure != "" || r.Partitions[i].Code != event.CodeNone {
				continue
			}
			f.observe(r.Partitions[i].Offset, sentMs)
			if !f.copying() {
				f.failure = ""
			}
		}
	})
}

func (s *stream) listOffsets(asked []fetched, timestamp int64) *event.MirrorCall {
	req := &event.ListOffsets{}
	for _, f := range asked {
		req.Partitions = append(req.Partitions, event.ListOffsetsPartition{
			Name: f.topic, Partition: f.tp.Partition, CurrentEpoch: f.leader.Epoch, Timestamp: timestamp,
		})
	}
	return s.link.source(s.broker, req)
}
