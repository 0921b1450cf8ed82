package mirror

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// link is this broker's part of one mirror.
type link struct {
	metadata.Mirror
	m          *Manager
	partitions []*partition // those that this broker leads, by topic name and number
	streams    []*stream
	copied     uint64 // bytes committed since the link was created
	skipped    uint64 // deleted offsets that were skipped since then

	skipsDeleted func(topic string) bool

	rate      int64      // this broker's share of Rate
	notBefore event.Time // of the next fetch, by rate

	refreshing             bool
	refreshAt, refreshedAt event.Time // of the source's metadata

	checkpointer checkpointer
	rounds       rounds
}

// update applies the definition and the partition leaders of a new image.
func (l *link) update(def metadata.Mirror) {
	m := l.m
	if def.Revision != l.Revision {
		l.refreshAt, l.notBefore, l.checkpointer.saveAt = m.now, m.now, m.now
		l.skipsDeleted = compile(def.SkipDeleted)
		l.rounds.reset(&def)
	}
	l.Mirror = def
	previous := l.partitions
	old := make(map[event.TP]*partition, len(previous))
	for _, p := range previous {
		old[p.tp] = p
	}
	l.partitions = nil
	total := int64(0)
	for _, t := range m.image.TopicsOf(&def) {
		origin, _ := m.image.Origin(t.Name)
		policy := m.settings.Limits(m.image.Configs(event.ResourceTopic, t.Name)).Compaction
		skipsDeleted := l.skipsDeleted(t.Name)
		total += int64(t.Count())
		for x := range t.Partitions() {
			tp := event.TP{Topic: t.ID, Partition: x.Number}
			if x.Leader != m.cfg.Node {
				continue
			}
			p := old[tp]
			if p != nil && p.leaderEpoch == x.LeaderEpoch {
				delete(old, tp)
			} else {
				p, l.refreshAt = newPartition(l, t.Name, tp, x.LeaderEpoch, origin), m.now
			}
			p.tombstoneMs, p.skipsDeleted = policy.DeleteRetentionMs, skipsDeleted
			p.resumeOvertaken()
			l.partitions = append(l.partitions, p)
		}
	}
	m.out.Touch(int(total))
	for _, p := range previous {
		if old[p.tp] == p {
			p.close()
		}
	}
	l.rate = 0
	if def.Rate > 0 {
		l.rate = max(def.Rate*int64(len(l.partitions))/max(total, 1), 1)
	}
}

func (l *link) close() {
	for _, p := range l.partitions {
		p.close()
	}
	l.partitions, l.streams, l.State = nil, nil, metadata.MirrorPromoted
	l.rounds.current = nil
}

func (l *link) tick() {
	l.m.out.Touch(len(l.partitions))
	l.checkpointer.load(l)
	l.refresh()
	for _, p := range l.partitions {
		p.advance()
	}
	for _, s := range l.streams {
		s.fetch()
	}
	l.checkpointer.save(l)
	l.rounds.tick(l)
}

// source returns a call to a broker of the source.
func (l *link) source(broker event.NodeID, req event.Body) *event.MirrorCall {
	return &event.MirrorCall{Mirror: l.Name, Source: new(l.Source), Broker: broker, Request: req}
}

// refreshSoon makes the link look for new leaders at the source.
func (l *link) refreshSoon() { l.refreshAt = min(l.refreshAt, l.refreshedAt+backoff) }

// refresh reads the source's metadata for the led partitions, if that is due.
func (l *link) refresh() {
	m := l.m
	if l.refreshing || m.now < l.refreshAt || len(l.partitions) == 0 {
		return
	}
	req, asked := &event.Metadata{}, l.partitions
	for i, p := range asked {
		if i == 0 || p.topic != asked[i-1].topic {
			req.Topics = append(req.Topics, event.MetadataTopic{Name: p.topic})
		}
	}
	l.refreshing, l.refreshAt = true, m.now+l.Refresh
	call(m, l.source(event.NoNode, req), func(r *event.MetadataReply, failure string) {
		l.refreshing, l.refreshedAt = false, m.now
		if failure != "" {
			l.refreshAt = min(l.refreshAt, m.now+event.Second)
			for _, p := range asked {
				p.fail("cannot reach the source: " + failure)
			}
			return
		}
		topics := make(map[string]*event.MetadataTopicReply, len(r.Topics))
		for i := range r.Topics {
			topics[r.Topics[i].Name] = &r.Topics[i]
		}
		for _, p := range asked {
			p.locate(topics[p.topic])
		}
		l.assignStreams()
	})
}

// recreatedAfter is how many consecutive metadata responses must show another topic ID. A single one may be stale.
const recreatedAfter = 3

// locate finds the partition's leader in the source's metadata. t may be nil. Partitions are in order.
func (p *partition) locate(t *event.MetadataTopicReply) {
	mismatches := p.mismatches
	p.source, p.mismatches = event.UnknownLeader(), 0
	switch n := int(p.tp.Partition); {
	case t == nil || t.Code == event.CodeUnknownTopicOrPartition:
		p.fail("the topic has been deleted from the source")
	case t.Code != event.CodeNone:
		p.fail("cannot describe the source topic: " + describe(t.Code))
	case t.ID != p.origin.Topic:
		reason := fmt.Sprintf("the source topic was recreated: its ID is %s, not %s",
			metadata.IDString(t.ID), metadata.IDString(p.origin.Topic))
		p.mismatches = mismatches + 1
		if p.mismatches >= recreatedAfter {
			p.stop(reason)
		}
		p.fail(reason)
	case n >= len(t.Partitions) || t.Partitions[n].Leader.Node < 0:
		p.fail("the source partition has no leader")
	default:
		p.source = t.Partitions[n].Leader
		return
	}
	if p.stopped == "" {
		p.link.refreshAt = min(p.link.refreshAt, p.link.m.now+event.Second)
	}
}

// assignStreams groups the partitions by their leader at the source, and starts fetching.
func (l *link) assignStreams() {
	for _, s := range l.streams {
		s.partitions = slices.DeleteFunc(s.partitions, func(p *partition) bool {
			return p.closed || p.source.Node != s.broker
		})
	}
	for _, p := range l.partitions {
		switch {
		case p.source.Node < 0:
			p.stream = nil
		case p.stream == nil || p.stream.broker != p.source.Node:
			i := slices.IndexFunc(l.streams, func(s *stream) bool { return s.broker == p.source.Node })
			if i < 0 {
				i, l.streams = len(l.streams), append(l.streams, &stream{link: l, broker: p.source.Node})
			}
			p.stream = l.streams[i]
			p.stream.partitions = append(p.stream.partitions, p)
		}
	}
	l.streams = slices.DeleteFunc(l.streams, func(s *stream) bool { return len(s.partitions) == 0 })
	for _, s := range l.streams {
		s.measureIdle()
		s.fetch()
	}
}
