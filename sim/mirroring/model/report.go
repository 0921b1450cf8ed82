package model

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

const (
	idleMs    = 10_000 // after which a checkpoint is written again
	staleMs   = 20_000 // after which it no longer describes a working leader
	silenceMs = 2500   // after which the source counts as unreachable
)

// observation says that the source's log ended at or before an offset at a wall time.
type observation struct{ end, ms int64 }

func (p *partition) observe(end, ms int64) {
	p.progress.SourceEnd = max(end, p.next)
	if p.observed.ms == 0 || end <= p.progress.End {
		p.observed = observation{end, ms}
	}
	p.reachObserved()
}

// reachObserved notes the time of an observation whose records the copy has.
func (p *partition) reachObserved() {
	if c, o := &p.progress, p.observed; o.ms != 0 && c.End >= o.end {
		c.SafeMs, c.SyncedMs = max(c.SafeMs, o.ms), max(c.SyncedMs, o.ms)
		p.observed = observation{}
	}
}

func (p *partition) state() string {
	switch {
	case p.stopped != "":
		return mirror.Stopped
	case p.failing:
		return mirror.Failing
	case p.def.paused():
		return mirror.Paused
	case p.probed && p.leader.Node >= 0 && p.progress.SourceEnd >= 0:
		return mirror.Copying
	}
	return mirror.Starting
}

// report returns the checkpoint that the leader must report now. Its Reason is the cause of a stop.
func (p *partition) report() mirror.Checkpoint {
	c := p.progress
	c.Revision, c.Paused, c.WrittenMs = p.def.revision, p.def.paused(), p.wall
	c.State, c.Reason = p.state(), p.stopped
	c.Settled = p.probed && !p.appending()
	c.Drained = c.Settled && p.def.promoting() && p.drainedAt == c.Revision && c.End == p.next && p.stopped == "" &&
		p.start >= min(p.sourceStart, c.End)
	if c.Epoch >= 0 || c.End == 0 {
		c.Floor = 0
	}
	return c
}

// causeOf returns the cause that the reason of a stopped copy names, or else the reason. It is "" in other states.
func causeOf(state, reason string) string {
	if state != mirror.Stopped {
		return ""
	}
	for _, cause := range [...]string{
		causeRecreated, causeTruncated, causeOvertaken, causeCompacted, causeOverlap, causeOversized,
	} {
		if strings.Contains(reason, cause) {
			return cause
		}
	}
	return reason
}

// lagRecords returns the lag that c stands for, or -1 if it is unknown.
func lagRecords(c *mirror.Checkpoint) int64 {
	if c.SourceEnd < 0 {
		return -1
	}
	return max(0, c.SourceEnd-c.End)
}

// lagMs is lagRecords for the time lag at the wall time nowMs. It keeps growing unless the copy is known to advance.
func lagMs(c *mirror.Checkpoint, nowMs int64) int64 {
	state := c.State
	if nowMs-c.WrittenMs > staleMs {
		state = ""
	}
	measured := state == mirror.Paused || state == mirror.Copying && c.WrittenMs-c.SyncedMs <= silenceMs
	switch {
	case measured && lagRecords(c) == 0:
		return 0
	case c.SyncedMs == 0:
		return -1
	case state == mirror.Copying:
		nowMs = c.WrittenMs
	}
	return max(0, nowMs-c.SyncedMs)
}

// noteUnsaved records, before a tick, since when the stored checkpoint could have been replaced by a better one.
func (p *partition) noteUnsaved() {
	now, saved := p.report(), p.saved
	age, caughtUp := now.WrittenMs-saved.WrittenMs, lagMs(&now, now.WrittenMs) == 0
	outdated := age < 0 || age >= idleMs || caughtUp != (lagMs(&saved, saved.WrittenMs) == 0)
	saved.SafeMs, saved.SyncedMs, saved.WrittenMs = now.SafeMs, now.SyncedMs, now.WrittenMs
	if !p.unsaved {
		p.unsavedAt = p.now
	}
	p.unsaved = p.loaded && p.saving == 0 && (outdated || now != saved)
}

// onSave checks the checkpoints in a commit, and returns the continuation for its response.
func (l *link) onSave(req *event.OffsetCommit) func(event.Body) {
	l.checkMember(req)
	var copies []*partition
	var sent []mirror.Checkpoint
	for _, t := range req.Topics {
		for _, o := range t.Partitions {
			p := l.find(t.Name, o.Partition)
			if p == nil {
				return nil
			}
			p.checkReport(o)
			p.unsaved = false
			copies, sent = append(copies, p), append(sent, p.report())
		}
	}
	l.saving++
	return onResult(func(reply *event.GroupReply) {
		l.saving--
		for i, p := range copies {
			if reply != nil && reply.Items[i] == event.CodeNone {
				p.saved = sent[i]
			}
		}
	})
}

func (l *link) checkMember(req *event.OffsetCommit) {
	if req.MemberID != l.def.memberID() {
		l.failf(property.MirrorSteps, "a commit of revision %d has the member ID %q", l.def.revision, req.MemberID)
	}
}

func (p *partition) checkReport(o event.PartitionOffset) {
	got, ok := mirror.ParseCheckpoint(p.tp.Topic, o.Offset, o.Metadata)
	want := p.report()
	explained := got.Reason != "" == (got.State == mirror.Stopped || got.State == mirror.Failing)
	got.Reason = causeOf(got.State, got.Reason)
	switch {
	case !p.loaded:
		p.failf(property.MirrorStatus, "the checkpoint of the last leader is replaced before it has been read")
	case !ok || !explained:
		p.failf(property.MirrorStatus, "the checkpoint %q is unreadable, or its reason does not fit", o.Metadata)
	case got.End > p.committedEnd() && p.truncation.Epoch == 0: // The ledger does not tell what a failback has kept.
		p.failf(property.MirrorStatus, "it is reported as copied up to offset %d, but only %d is committed", got.End,
			p.committedEnd())
	case got != want:
		p.failf(property.MirrorStatus, "the checkpoint is wrong (expected -> reported): %s", pretty.Diff(want, got))
	}
	for _, ageMs := range [...]int64{0, idleMs + 1000, staleMs + 1000} {
		if at := p.wall + ageMs; got.LagRecords() != lagRecords(&got) || got.LagMs(at) != lagMs(&got, at) {
			p.failf(property.MirrorStatus, "after %d ms, %v is shown as a lag of %d records and %d ms, expected %d "+
				"and %d", ageMs, got, got.LagRecords(), got.LagMs(at), lagRecords(&got), lagMs(&got, at))
		}
	}
}

// committedEnd returns the highest offset up to which the cluster has committed the partition.
func (p *partition) committedEnd() (end int64) {
	for _, b := range p.w.Ledger().Partition(p.tp).Branches {
		end = max(end, b.Committed.End())
	}
	return end
}

// checkpointsIn returns the checkpoints in a response, except for those of earlier topics and mirrors with the same
// name. It returns nil if the request has failed.
func (l *link) checkpointsIn(reply *event.OffsetFetchReply) map[event.TP]mirror.Checkpoint {
	if reply == nil || reply.Code != event.CodeNone {
		return nil
	}
	found := map[event.TP]mirror.Checkpoint{}
	for _, offsets := range reply.Topics {
		t := l.image.TopicNamed(offsets.Name)
		for _, o := range offsets.Partitions {
			if t == nil || !strings.Contains(o.Metadata, t.ID.String()) {
				continue
			}
			if c, ok := mirror.ParseCheckpoint(t.ID, o.Offset, o.Metadata); ok && c.Revision >= l.def.id {
				found[t.TP(o.Partition)] = c
			}
		}
	}
	return found
}

// onLoad returns the continuation for the checkpoints of the partitions whose leader the broker has become.
func (l *link) onLoad() func(event.Body) {
	asked := slices.DeleteFunc(slices.Clone(l.copies), func(p *partition) bool { return p.loaded })
	l.loading = true
	return onResult(func(reply *event.OffsetFetchReply) {
		found := l.checkpointsIn(reply)
		l.loading, l.loadAt = false, l.now+retryDelay
		for _, p := range asked {
			if stored, ok := found[p.tp]; ok {
				p.progress = stored
				p.stopped = cmp.Or(causeOf(stored.State, stored.Reason), p.stopped)
			}
			p.loaded, p.failing = found != nil, found == nil
			p.resume()
		}
	})
}

// checkStats checks the broker's metrics, which are sampled once per second.
func (b *broker) checkStats() {
	if len(b.links) > 0 && b.now < b.statsAt {
		return
	}
	got := b.w.Broker(b.node).Workers()[0].Stats().Mirrors
	if got == nil || len(b.links) == 0 {
		if got != nil || len(b.links) > 0 {
			b.failf(property.MirrorStatus, "%d mirrors are active, but the metrics are %v", len(b.links), got)
		}
		return
	}
	b.statsAt = b.now + event.Second

	var topics []mirror.TopicStats
	for _, l := range b.links {
		topics = append(topics, l.topicStats()...)
	}
	sameLink := func(s mirror.LinkStats, l *link) bool {
		return s.Name == l.def.name && s.Bytes == l.bytes && s.Skipped == l.skipped &&
			l.coordinator.problems.match(s.Problems)
	}
	sameTopic := func(s, want mirror.TopicStats) bool {
		s.Reason = causeOf(s.State, s.Reason)
		return s == want
	}
	if !slices.EqualFunc(got.Mirrors, b.links, sameLink) {
		b.failf(property.MirrorStatus, "the metrics %v have other bytes, skipped offsets or problems than the mirrors",
			got.Mirrors)
	}
	if !slices.EqualFunc(got.Topics, topics, sameTopic) {
		b.failf(property.MirrorStatus, "the metrics are %v, expected %v", got.Topics, topics)
	}
}

func (l *link) topicStats() (topics []mirror.TopicStats) {
	for _, p := range l.copies {
		if len(topics) == 0 || topics[len(topics)-1].Topic != p.topic {
			topics = append(topics, mirror.TopicStats{Mirror: l.def.name, Topic: p.topic})
		}
		t, c := &topics[len(topics)-1], p.report()
		t.LagRecords += max(0, lagRecords(&c))
		t.LagMs = max(t.LagMs, lagMs(&c, l.wall))
		if c.State == mirror.Stopped && t.Stopped == 0 || c.State == mirror.Failing && t.State == "" {
			t.Partition, t.State, t.Reason = p.tp.Partition, c.State, c.Reason
		}
		switch c.State {
		case mirror.Stopped:
			t.Stopped++
		case mirror.Failing:
			t.Failing++
		}
	}
	return topics
}
