package mirror

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fetchsize"
	"github.com/highwater-log/highwater/core/metadata"
)

// link is this broker's part of one mirror.
type link struct {
	manager        *Manager
	def            metadata.Mirror
	skipsDeleted   func(topic string) bool // matches def.SkipDeleted
	skipsCompacted func(topic string) bool // matches def.SkipCompacted

	partitions []*partition // those that this broker leads, by topic name and number
	streams    []*stream    // one for each source broker that leads some of them
	copied     uint64       // bytes committed since the link was created
	skipped    uint64       // deleted offsets that were skipped since then

	rate        int64      // this broker's share of def.Rate, in bytes per second; 0 for no limit
	nextFetchAt event.Time // when rate allows the next fetch

	// Reading the source's metadata (locate.go).
	refreshing  bool
	refreshAt   event.Time
	refreshedAt event.Time

	checkpointer checkpointer
	rounds       rounds
	copier       copier
}

func newLink(m *Manager) *link {
	l := &link{manager: m}
	l.checkpointer.link = l
	l.rounds.link = l
	l.rounds.agreed = map[event.GroupID]configValues{}
	l.copier.link = l
	return l
}

// belongsTo reports whether def is a revision of the link's mirror, and not of a later mirror with the same name.
func (l *link) belongsTo(def *metadata.Mirror) bool {
	return l.def.Name == def.Name && l.def.ID == def.ID
}

func (l *link) paused() bool { return l.def.State == metadata.MirrorPaused }

func (l *link) promoting() bool { return l.def.State == metadata.MirrorPromoting }

// update applies the definition and the partition leaders of a new image.
func (l *link) update(def metadata.Mirror) {
	m := l.manager
	revised := def.Revision != l.def.Revision
	l.def = def
	if revised { // An operator's change takes effect without waiting for any timer.
		l.refreshAt = m.now
		l.nextFetchAt = m.now
		l.checkpointer.saveAt = m.now
		l.skipsDeleted = compile(def.SkipDeleted)
		l.skipsCompacted = compile(def.SkipCompacted)
		l.rounds.reset()
	}

	topics := m.image.TopicsOf(&def)
	l.updatePartitions(topics)

	total := int64(0)
	for _, topic := range topics {
		total += int64(topic.Count())
	}
	m.out.Touch(int(total))
	l.rate = shareOfRate(def.Rate, int64(len(l.partitions)), total)
}

// shareOfRate returns the part of a mirror's rate limit for a broker that leads led of its total partitions.
func shareOfRate(rate, led, total int64) int64 {
	if rate <= 0 {
		return 0
	}
	return max(rate*led/max(total, 1), 1)
}

// updatePartitions opens the partitions of topics whose leader epoch on this broker has begun, and closes those whose
// epoch has ended.
func (l *link) updatePartitions(topics []*metadata.Topic) {
	m := l.manager
	previous := l.partitions
	unmatched := make(map[event.TP]*partition, len(previous))
	for _, p := range previous {
		unmatched[p.tp] = p
	}

	l.partitions = nil
	for _, topic := range topics {
		origin, _ := m.image.Origin(topic.Name)
		compaction := m.settings.Limits(m.image.Configs(event.ResourceTopic, topic.Name)).Compaction
		skipsDeleted := l.skipsDeleted(topic.Name)
		skipsCompacted := l.skipsCompacted(topic.Name)
		for assignment := range topic.Partitions() {
			if assignment.Leader != m.cfg.Node {
				continue
			}
			tp := event.TP{Topic: topic.ID, Partition: assignment.Number}
			p := unmatched[tp]
			if p != nil && p.leaderEpoch == assignment.LeaderEpoch {
				delete(unmatched, tp)
			} else {
				p = newPartition(l, topic.Name, tp, assignment.LeaderEpoch, origin)
				p.shardIndex = m.image.ShardOf(m.cfg.Node, m.cfg.Shards, topic.ID, assignment)
				l.refreshAt = m.now
			}
			p.tombstoneMs = compaction.DeleteRetentionMs
			p.skipsDeleted = skipsDeleted
			p.truncation = assignment.Truncation
			p.skipsCompacted = skipsCompacted
			p.resumeOvertaken()
			l.partitions = append(l.partitions, p)
		}
	}

	for _, p := range previous {
		if unmatched[p.tp] == p {
			p.close()
		}
	}
}

// close ends the link of a mirror that has been promoted or deleted. Responses to its requests may still arrive.
func (l *link) close() {
	for _, p := range l.partitions {
		p.close()
	}
	l.partitions = nil
	l.streams = nil
	l.def.State = metadata.MirrorPromoted
	l.rounds.current = nil
}

func (l *link) tick() {
	l.manager.out.Touch(len(l.partitions))
	l.checkpointer.load()
	l.refresh()
	for _, p := range l.partitions {
		p.advance()
	}
	for _, s := range l.streams {
		s.fetch()
	}
	l.checkpointer.save()
	l.rounds.tick()
}

// toSource addresses req to a broker of the source. event.NoNode means the group's coordinator, or else any broker.
func (l *link) toSource(broker event.NodeID, req event.Body) *event.MirrorCall {
	return &event.MirrorCall{Mirror: l.def.Name, Source: new(l.def.Source), Broker: broker, Request: req}
}

// toTarget addresses req to its group's coordinator in this cluster.
func toTarget(req event.Body) *event.MirrorCall {
	return &event.MirrorCall{Broker: event.NoNode, Request: req}
}

// assignStreams groups the partitions by their leader at the source, and starts fetching.
func (l *link) assignStreams() {
	for _, s := range l.streams {
		s.partitions = slices.DeleteFunc(s.partitions, func(p *partition) bool {
			return p.closed || p.sourceLeader.Node != s.broker
		})
	}
	for _, p := range l.partitions {
		broker := p.sourceLeader.Node
		switch {
		case broker < 0:
			p.stream = nil
		case p.stream == nil || p.stream.broker != broker:
			p.stream = l.openStream(broker)
			p.stream.partitions = append(p.stream.partitions, p)
		}
	}
	l.streams = slices.DeleteFunc(l.streams, func(s *stream) bool { return len(s.partitions) == 0 })

	for _, s := range l.streams {
		s.measureIdle()
		s.fetch()
	}
}

// openStream returns the stream from a source broker, and creates it if necessary.
func (l *link) openStream(broker event.NodeID) *stream {
	for _, s := range l.streams {
		if s.broker == broker {
			return s
		}
	}
	s := &stream{manager: l.manager, link: l, broker: broker, linkLimit: fetchsize.New(minReducedFetch, minFetch)}
	l.streams = append(l.streams, s)
	return s
}
