package mirror

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

const (
	// relocateDelay is the longest pause between metadata requests while a partition's source leader is unknown.
	relocateDelay = event.Second
	// recreatedAfter is how many consecutive metadata responses must show another topic ID. A single one may be stale.
	recreatedAfter = 3
	// truncatedAfter is how many fetches must report a truncation, each after reading the metadata again. A broker that
	// has just begun to copy a partition cannot tell whether the first leader that it hears of has been deposed.
	truncatedAfter = 5
)

// refreshBy makes the link read the source's metadata no later than at.
func (l *link) refreshBy(at event.Time) { l.refreshAt = min(l.refreshAt, at) }

// refresh reads the source's metadata for the led partitions, if that is due.
func (l *link) refresh() {
	m := l.manager
	if l.refreshing || m.now < l.refreshAt || len(l.partitions) == 0 {
		return
	}

	asked := l.partitions
	req := &event.Metadata{}
	for i, p := range asked {
		if i == 0 || p.topic != asked[i-1].topic {
			req.Topics = append(req.Topics, event.MetadataTopic{Name: p.topic})
		}
	}
	l.refreshing = true
	l.refreshAt = m.now + l.def.Refresh
	call(m, l.toSource(event.NoNode, req), func(reply *event.MetadataReply, failure string) {
		l.onRefreshed(asked, reply, failure)
	})
}

func (l *link) onRefreshed(asked []*partition, reply *event.MetadataReply, failure string) {
	now := l.manager.now
	l.refreshing = false
	l.refreshedAt = now
	if failure != "" {
		l.refreshBy(now + relocateDelay)
		for _, p := range asked {
			p.setFailure(event.FailUnreachable, "cannot reach the source: "+failure)
		}
		return
	}

	topics := make(map[string]*event.MetadataTopicReply, len(reply.Topics))
	for i := range reply.Topics {
		topics[reply.Topics[i].Name] = &reply.Topics[i]
	}
	for _, p := range asked {
		p.locate(topics[p.topic])
		if p.sourceLeader.Node < 0 && !p.stopped() {
			l.refreshBy(now + relocateDelay)
		}
	}
	l.assignStreams()
}

// locate finds the partition's leader in the source's metadata. topic is nil if the response does not have it, and
// otherwise lists its partitions in order.
func (p *partition) locate(topic *event.MetadataTopicReply) {
	earlierMismatches := p.idMismatches
	p.idMismatches = 0
	p.sourceLeader = event.UnknownLeader()

	// The other ID can be that of an earlier topic, from a broker with old metadata. The topic can also have been
	// undeleted. Fetches name it by ID, so the copy has no record of the other one.
	if topic != nil && topic.ID == p.origin.Topic && p.progress.Cause == event.StopRecreated {
		p.progress.Cause = ""
	}

	number := int(p.tp.Partition)
	switch {
	case topic == nil || topic.Code == event.CodeUnknownTopicOrPartition:
		p.setFailure(event.FailMissing, "the topic has been deleted from the source")
	case topic.Code != event.CodeNone:
		p.setFailure(causeOf(topic.Code), "cannot describe the source topic: "+describe(topic.Code))
	case topic.ID != p.origin.Topic:
		reason := fmt.Sprintf("the source topic was recreated: its ID is %s, not %s",
			metadata.IDString(topic.ID), metadata.IDString(p.origin.Topic))
		p.setFailure(event.FailChanged, reason)
		p.idMismatches = earlierMismatches + 1
		if p.idMismatches >= recreatedAfter {
			p.stop(event.StopRecreated, reason)
		}
	case number >= len(topic.Partitions) || topic.Partitions[number].Leader.Node < 0:
		p.setFailure(event.FailUnavailable, "the source partition has no leader")
	default:
		// A broker with old metadata may name a deposed leader, which can lack records that have been committed since.
		if named := topic.Partitions[number].Leader; named.Epoch >= p.newestLeader.Epoch {
			p.newestLeader = named
		}
		p.sourceLeader = p.newestLeader
	}
}
