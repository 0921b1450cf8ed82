package model

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// The causes for which a copy stops, as words that its reported reason must contain.
const (
	causeRecreated = "was recreated"
	causeTruncated = "was truncated"
	causeOvertaken = "before they were copied"
	causeCompacted = "has compacted offsets"
	causeOverlap   = "log has changed"
	causeOversized = "can hold at most"
)

// partition is the copy of one partition during one leader epoch.
type partition struct {
	*link
	topic       string
	tp          event.TP
	leaderEpoch int32
	origin      metadata.Origin
	truncation  event.Truncation

	// What the source has said.
	leader, newest          event.Leader
	mismatches, truncations int // consecutive reports of another topic ID, and of a truncation
	sourceStart             int64
	observed                observation // that the copy has yet to reach, if any
	drainedAt               int64       // the revision at which a fetch found nothing left, or 0

	closed, loaded, probed, failing bool
	stopped                         string // the cause, or ""

	// Requests in flight.
	probing, trimming, asking bool
	appends                   int
	probes                    int // so far
	retryAt                   event.Time

	// These are valid while probed is set.
	fresh            bool // nothing has been copied
	start, end, next int64
	lastEpoch        int32  // at the source, before next
	queue            []span // what the log must get next; it ends at end
	skipTo           int64  // the source's log start offset while deleted records are skipped, or 0
	open             []event.ProducerState
	progress, saved  mirror.Checkpoint
	unsaved          bool
	unsavedAt        event.Time
}

// span describes a batch.
type span struct {
	Base, Next  int64
	SourceEpoch int32
	Records     int32
	Aborts      int64 // the producer of an abort marker that the mirror adds, or 0
}

func newPartition(l *link, t *metadata.Topic, assignment *metadata.Partition) *partition {
	origin := originOf(l.image, t.Name)
	return &partition{
		link: l, topic: t.Name, tp: t.TP(assignment.Number), leaderEpoch: assignment.LeaderEpoch, origin: origin,
		leader: event.UnknownLeader(), newest: event.UnknownLeader(),
		progress: mirror.Checkpoint{Topic: t.ID, Epoch: -1, SourceEnd: -1, SafeMs: origin.CreatedMs},
	}
}

func (p *partition) failf(name property.Name, format string, args ...any) {
	p.link.failf(name, "%s-%d: %s", p.topic, p.tp.Partition, pretty.Sprintf(format, args...))
}

func (p *partition) close() { p.closed, p.queue = true, nil }

func (p *partition) fail() { p.failing, p.drainedAt = true, 0 }

func (p *partition) stop(cause string) { p.stopped, p.drainedAt = cmp.Or(p.stopped, cause), 0 }

func (p *partition) running() bool { return !p.closed && p.stopped == "" && !p.def.paused() }

func (p *partition) appending() bool { return len(p.queue)+p.appends > 0 }

// skips reports whether a pattern of the mirror, such as metadata.MirrorSkipDeleted, matches the topic.
func (p *partition) skips(key string) bool { return p.matches(p.def.configs[key], p.topic) }

// resume ends a stop that the operator has overridden.
func (p *partition) resume() {
	if p.progress.Overtaken && p.skips(metadata.MirrorSkipDeleted) {
		p.stopped, p.progress.Overtaken = "", false
	}
	if p.stopped == causeCompacted && p.skips(metadata.MirrorSkipCompacted) {
		p.stopped = ""
	}
}

// rewind discards what has been fetched.
func (p *partition) rewind() { p.probed, p.skipTo, p.queue = false, 0, nil }

func (p *partition) failLocally() {
	p.fail()
	p.rewind()
	p.retryAt = p.now + appendDelay
}

// overdue returns a request that the partition should have sent by the end of a tick, or "".
func (p *partition) overdue() string {
	switch ready := p.now >= p.retryAt; {
	case !p.loaded && !p.loading && p.now >= p.loadAt:
		return "the request for its checkpoint"
	case p.loaded && !p.probed && !p.probing && p.appends == 0 && ready:
		return "the probe of its log"
	case len(p.queue) > 0 && p.appends == 0:
		return "an append"
	case p.probed && !p.trimming && p.trimTo() > p.start && ready:
		return "the deletion of the records that the source has deleted"
	case p.probed && p.running() && !p.asking && p.leader.Node >= 0 && p.fetching[p.leader.Node] == 0 && ready &&
		p.now >= p.paidAt:
		return "a fetch"
	case p.unsaved && p.now >= p.unsavedAt+shortInterval:
		return "its checkpoint"
	}
	return ""
}

// trimTo returns where the log should start. It is emptied only once a checkpoint has its end.
func (p *partition) trimTo() int64 {
	if p.sourceStart < p.progress.End {
		return p.sourceStart
	}
	return min(p.progress.End, p.saved.End)
}

// onShardRequest checks a request to the partition's shard, and returns the continuation for its response.
func (p *partition) onShardRequest(body event.Body) func(event.Body) {
	switch req := body.(type) {
	case *event.ProbeMirror:
		if !p.loaded || p.probed || p.appends > 0 || req.LeaderEpoch != p.leaderEpoch {
			p.failf(property.MirrorSchedule, "the log is probed out of turn, or in leader epoch %d", req.LeaderEpoch)
		}
		p.probing = true
		p.probes++
		return func(reply event.Body) { p.onProbed(reply.(*event.MirrorProbed)) }
	case *event.ShardDeleteRecords:
		offset := req.Items[0].Offset
		if offset > p.trimTo() {
			p.failf(property.MirrorSteps, "the records below offset %d are deleted, but the source starts at %d, "+
				"the copy ends at %d and its checkpoint at %d", offset, p.sourceStart, p.progress.End, p.saved.End)
		}
		p.trimming = true
		return func(reply event.Body) {
			p.trimming = false
			if reply.(*event.ShardDeletedRecords).Results[0].Code == event.CodeNone {
				p.start = max(p.start, offset)
			} else {
				p.retryAt = p.now + retryDelay
			}
		}
	}
	return p.onAppend(body.(*event.ShardProduce))
}

// onProbed continues at the end of the log, which may be before or after the checkpoint.
func (p *partition) onProbed(log *event.MirrorProbed) {
	p.probing = false
	if log.Code != event.CodeNone {
		p.failLocally()
		return
	}
	c, last, t := &p.progress, record.Batch(log.Last), p.truncation
	if log.End < c.End {
		c.SafeMs, c.SyncedMs, p.observed = p.origin.CreatedMs, 0, observation{}
	}
	switch {
	case t.Offset > 0 && log.End == t.Offset && (last == nil || last.LeaderEpoch() < t.Epoch): // after a failback
		c.Epoch, c.Floor = t.SourceEpoch, 0
	case last != nil && (mirror.SourceEpoch(last) >= 0 || log.End != c.End):
		c.Epoch = mirror.SourceEpoch(last)
	case log.End != c.End:
		c.Epoch = -1
	}
	c.End = log.End
	c.Started = c.Started || log.End > 0 && (last == nil || !last.IsFiller() || c.Epoch >= 0)

	p.probed, p.fresh, p.drainedAt, p.retryAt = true, !c.Started, 0, p.now+retryDelay
	p.start, p.end, p.next, p.lastEpoch = log.Start, log.End, log.End, c.Epoch
	if p.skipTo > 0 {
		p.open, p.next, p.lastEpoch, c.SafeMs = log.Open, p.skipTo, -1, p.wall
	}
}

// onAppend checks that the log gets exactly the batches of the queue, on all in-sync replicas.
func (p *partition) onAppend(req *event.ShardProduce) func(event.Body) {
	var last span
	var bytes, newestMs int64
	for i := range req.Items {
		item := &req.Items[i]
		b := record.Batch(item.Batch)
		last = span{Base: b.BaseOffset(), Next: b.NextOffset(), SourceEpoch: mirror.SourceEpoch(b), Records: b.Count()}
		if m, isMarker := b.Marker(); isMarker && !m.Commit && last.SourceEpoch < 0 {
			last.Aborts = b.ProducerID()
		}
		if len(p.queue) == 0 || last != p.queue[0] || req.Acks != -1 || item.LeaderEpoch != p.leaderEpoch {
			p.failf(property.MirrorSteps, "%v is appended with acks=%d in leader epoch %d, but the source's "+
				"responses call for %v", last, req.Acks, item.LeaderEpoch, p.queue[:min(1, len(p.queue))])
			return nil
		}
		p.queue = p.queue[1:]
		bytes, newestMs = bytes+int64(len(b)), max(newestMs, b.MaxTimestamp())
	}
	p.appends++
	return func(reply event.Body) {
		p.appends--
		for _, result := range reply.(*event.ShardProduced).Results {
			if result.Code != event.CodeNone && p.probed {
				p.failLocally()
			}
		}
		if c := &p.progress; p.probed && last.Next > c.End {
			p.failing = false
			p.bytes += uint64(bytes)
			c.End, c.Epoch, c.Started = last.Next, last.SourceEpoch, true
			c.SyncedMs = max(c.SyncedMs, min(newestMs, p.wall))
			p.reachObserved()
		}
	}
}
