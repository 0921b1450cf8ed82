package model

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// The longest delays of a mirror.
const (
	tickInterval  = 100 * event.Millisecond
	retryDelay    = 300 * event.Millisecond // after a failed request
	shortInterval = 500 * event.Millisecond // for a changed checkpoint, and between urgent rounds
	relocateDelay = event.Second            // while a leader at the source is unknown
	appendDelay   = 20 * event.Second       // after a failed append
)

// link is one broker's part of one mirror.
type link struct {
	*broker
	def    definition
	copies []*partition // that the broker leads, by topic and number

	bytes, skipped uint64     // copied bytes and skipped offsets
	rate           int64      // the broker's share of the limit, or 0
	paidAt         event.Time // when the bytes received so far are within the rate

	// Requests in flight, and when the next are due.
	fetching, measuring map[event.NodeID]int // by source broker
	unmeasured          []*partition         // whose lag the step must measure
	unbounded           []*partition         // whose start at the source the step must ask for
	locating, loading   bool
	locateAt, locatedAt event.Time
	loadAt              event.Time
	saving              int

	coordinator coordinator
}

func newLink(b *broker) *link {
	return &link{broker: b, fetching: map[event.NodeID]int{}, measuring: map[event.NodeID]int{}}
}

func (l *link) failf(name property.Name, format string, args ...any) {
	l.broker.failf(name, "mirror %s: %s", l.def.name, pretty.Sprintf(format, args...))
}

func (l *link) update(def definition) {
	if def.revision != l.def.revision {
		l.locateAt, l.paidAt = l.now, l.now
		l.coordinator = coordinator{access: l.coordinator.access}
	}
	l.def = def

	previous, total := l.copies, int64(0)
	l.copies = nil
	for _, t := range def.topics(l.image) {
		total += int64(t.Count())
		for assignment := range t.Partitions() {
			if int(assignment.Leader) == l.node {
				l.lead(t, assignment, previous)
			}
		}
	}
	for _, p := range previous {
		if !slices.Contains(l.copies, p) {
			p.close()
		}
	}
	l.rate = def.number(metadata.MirrorRate, 0)
	if l.rate > 0 {
		l.rate = max(1, l.rate*int64(len(l.copies))/max(1, total))
	}
}

// lead adds a partition to the link. It continues the one in previous that has the same leader epoch.
func (l *link) lead(t *metadata.Topic, assignment *metadata.Partition, previous []*partition) {
	var p *partition
	for _, old := range previous {
		if old.tp == t.TP(assignment.Number) && old.leaderEpoch == assignment.LeaderEpoch {
			p = old
		}
	}
	if p == nil {
		p = newPartition(l, t, assignment)
		l.locateAt = l.now
	}
	p.truncation = assignment.Truncation
	p.resume()
	l.copies = append(l.copies, p)
}

func (l *link) close() {
	for _, p := range l.copies {
		p.close()
	}
	l.copies = nil
	l.coordinator.current = nil
}

// onCall checks a client request that no round has sent, and returns the continuation for its response.
func (l *link) onCall(call *event.MirrorCall) func(event.Body) {
	l.checkSource(call)
	switch req := call.Request.(type) {
	case *event.Metadata:
		if req.All {
			return l.startRound()
		}
		return l.onLocate(req)
	case *event.Fetch:
		return l.onFetch(call.Broker, req)
	case *event.ListOffsets:
		return l.onListOffsets(call.Broker, req)
	case *event.OffsetFetch:
		return l.onLoad()
	case *event.OffsetCommit:
		return l.onSave(req)
	case *event.MirrorCopy:
		return l.onCopyAccess(req)
	}
	l.failf(property.MirrorSchedule, "%s is sent outside a round", pretty.Name(call.Request))
	return nil
}

// checkSource checks that a request to the source has the mirror's current address and credentials.
func (l *link) checkSource(call *event.MirrorCall) {
	s, c := call.Source, l.def.configs
	if s != nil && (call.Mirror != l.def.name || s.Servers != c[metadata.MirrorServers] ||
		s.Protocol != c.text(metadata.MirrorProtocol, "PLAINTEXT") ||
		s.Mechanism != c.text(metadata.MirrorMechanism, "SCRAM-SHA-512") ||
		s.User != c[metadata.MirrorUser] || s.Password != c[metadata.MirrorPassword] ||
		s.Registry != c[metadata.MirrorRegistry] ||
		s.SkipHostnameValidation != (c[metadata.MirrorHostnameCheck] == "none")) {
		l.failf(property.MirrorSteps, "%s does not use the configured connection", pretty.Name(call.Request))
	}
}

// find returns the led partition with the given name, or nil.
func (l *link) find(topic string, number int32) *partition {
	for _, p := range l.copies {
		if p.topic == topic && p.tp.Partition == number {
			return p
		}
	}
	l.failf(property.MirrorSteps, "a request names %s-%d, which this broker does not copy", topic, number)
	return nil
}

func (l *link) beforeTick() {
	if l.def.paused() || !l.coordinates() {
		l.resign()
	}
	for _, p := range l.copies {
		p.noteUnsaved()
	}
}

// afterTick checks that the tick has sent every request that is due.
func (l *link) afterTick() {
	if len(l.copies) > 0 && !l.locating && l.now >= l.locateAt {
		l.failf(property.MirrorSchedule, "the source's metadata is not read, although that is due")
	}
	for _, p := range l.copies {
		if due := p.overdue(); due != "" {
			p.failf(property.MirrorSchedule, "%s is due, but is not sent", due)
		}
	}
	l.checkRoundDue()
}

func (l *link) onLocate(req *event.Metadata) func(event.Body) {
	asked := l.copies
	for _, p := range asked {
		if !slices.Contains(req.Topics, event.MetadataTopic{Name: p.topic}) {
			p.failf(property.MirrorSchedule, "the request for the source's metadata omits the topic")
		}
	}
	l.locating, l.locateAt = true, l.now+l.def.refresh()
	return onResult(func(reply *event.MetadataReply) {
		l.locating, l.locatedAt = false, l.now
		for _, p := range asked {
			if reply == nil {
				p.fail()
			} else {
				p.locate(reply)
			}
			if reply == nil || p.leader.Node < 0 && p.stopped == "" {
				l.locateAt = min(l.locateAt, l.now+relocateDelay)
			}
		}
		idle := reply != nil && (l.def.paused() || l.paidAt > l.now+event.Second)
		for _, p := range l.copies {
			if idle && p.probed && p.stopped == "" && p.leader.Node >= 0 && l.measuring[p.leader.Node] == 0 {
				l.unmeasured = append(l.unmeasured, p)
			}
		}
	})
}

// afterStep checks that the step has asked the source for the offsets that the copies need.
func (l *link) afterStep() {
	if len(l.unbounded) > 0 {
		l.unbounded[0].failf(property.MirrorSchedule, "a fetch is out of range, but the source's start is not read")
	}
	if len(l.unmeasured) > 0 {
		l.unmeasured[0].failf(property.MirrorStatus, "the lag is not measured while the copy is paused or limited")
	}
}

// locate applies the source's metadata. A broker with old metadata may name a deposed leader, or an earlier topic.
func (p *partition) locate(reply *event.MetadataReply) {
	const recreatedAfter = 3 // consecutive responses
	mismatches := p.mismatches + 1
	p.mismatches, p.leader = 0, event.UnknownLeader()
	i := slices.IndexFunc(reply.Topics, func(t event.MetadataTopicReply) bool { return t.Name == p.topic })
	if i < 0 {
		p.fail()
		return
	}
	t := &reply.Topics[i]
	if t.ID == p.origin.Topic && p.stopped == causeRecreated {
		p.stopped = ""
	}
	switch number := int(p.tp.Partition); {
	case t.Code == event.CodeNone && t.ID != p.origin.Topic:
		p.fail()
		p.mismatches = mismatches
		if mismatches >= recreatedAfter {
			p.stop(causeRecreated)
		}
	case t.Code != event.CodeNone || number >= len(t.Partitions) || t.Partitions[number].Leader.Node < 0:
		p.fail()
	default:
		if named := t.Partitions[number].Leader; named.Epoch >= p.newest.Epoch {
			p.newest = named
		}
		p.leader = p.newest
	}
}
