package share

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// maxDeliveries caps share.delivery.count.limit, so that a count fits in a byte.
const maxDeliveries = 100

// group is a share group on this broker. It exists while it has sessions or partitions.
type group struct {
	*Manager
	groupConfig
	name       string
	members    map[string]*session
	partitions map[event.TP]*partition
}

type groupConfig struct {
	lockMs                               int32
	maxLocks                             int64
	deliveryLimit                        int8
	reset, deadLetterTopic               string
	readCommitted, mayRenew, copyRecords bool
}

func (m *Manager) group(name string) *group {
	g := m.groups[name]
	if g == nil {
		g = &group{Manager: m, name: name, members: map[string]*session{}, partitions: map[event.TP]*partition{}}
		m.groups[name] = g
		g.onImage()
	}
	return g
}

func (g *group) dropIfUnused() {
	if len(g.members)+len(g.partitions) == 0 {
		delete(g.groups, g.name)
	}
}

func (g *group) sortedPartitions() []*partition {
	return slices.SortedFunc(maps.Values(g.partitions), func(a, b *partition) int { return a.tp.Compare(b.tp) })
}

// onImage reads the group's configs, and drops the partitions whose leader epoch has ended.
func (g *group) onImage() {
	number := func(key string) int32 { return g.image.GroupConfig(g.name, key, g.cfg.Settings.Int32("group."+key)) }
	text := func(key string) string { return g.image.Override(event.ResourceGroup, g.name, key) }
	old := g.groupConfig
	g.groupConfig = groupConfig{
		lockMs:          number(metadata.ShareLockDuration),
		maxLocks:        min(int64(number(metadata.ShareMaxLocks)), g.maxWindow()),
		deliveryLimit:   int8(min(number(metadata.ShareDeliveryLimit), maxDeliveries)),
		reset:           cmp.Or(text(metadata.ShareOffsetReset), "latest"),
		deadLetterTopic: text(metadata.DeadLetterTopicName),
		readCommitted:   text(metadata.ShareIsolation) == "read_committed",
		mayRenew:        text(metadata.ShareRenew) != "false",
		copyRecords:     text(metadata.DeadLetterCopy) == "true",
	}
	for _, p := range g.sortedPartitions() {
		if _, now := g.image.Partition(p.tp); now == nil || now.Leader != g.cfg.Node || now.LeaderEpoch != p.epoch {
			p.drop()
		} else if old != g.groupConfig {
			p.unwatch()
		}
	}
}

// maxWindow limits the acquired offsets even within one batch, so that a snapshot always fits in a record.
func (m *Manager) maxWindow() int64 { return min(1<<14, m.cfg.MaxBatch/10) }

func (g *group) lockDuration() event.Time { return event.Time(g.lockMs) * event.Millisecond }

// released returns the status of an acquired offset whose consumer did not process it.
func (g *group) released(s status) status {
	if mutant.Enabled(mutant.ShareLimitIgnored) {
		return status{deliveries: s.deliveries}
	}
	if s.deliveries >= g.deliveryLimit {
		return g.failed(s, exhausted)
	}
	return status{deliveries: s.deliveries}
}

// failed returns the status of an offset that must not be delivered again.
func (g *group) failed(s status, cause state) status {
	if g.deadLetterTopic == "" {
		return status{state: finished}
	}
	return status{state: cause, deliveries: s.deliveries}
}

// session is a member's share session with this broker. It ends with the connection of its last ShareFetch.
type session struct {
	*group
	member   string
	conn     event.ConnID
	epoch    int32 // of the next request
	fetched  map[event.TP]bool
	turn     int      // rotates the partition that is read first
	fetching *request // the latest fetch, while it is in progress
	size     int64
	closed   bool
}

// session returns the session of req, after opening or advancing it.
func (m *Manager) session(req *event.ShareFetch, conn event.ConnID) (*session, event.Failure) {
	var s *session
	if g := m.groups[req.Group]; g != nil {
		s = g.members[req.Member]
	}
	opening := req.Epoch == event.EpochJoin
	switch {
	case opening && req.AcknowledgeOnly:
		return nil, failure(event.CodeInvalidShareSessionEpoch, "ShareAcknowledge cannot open a session.")
	case m.image == nil || s == nil && !opening:
		return nil, failure(event.CodeShareSessionNotFound, "The member has no share session on this broker.")
	case m.image.Level() < event.Level2:
		return nil, event.Failure{Code: event.CodeUnsupportedVersion, Reason: event.Level2.Required("share groups")}
	case !opening && req.Epoch != event.EpochLeave && req.Epoch != s.epoch:
		return nil, failure(event.CodeInvalidShareSessionEpoch, "The session's next epoch is %d.", s.epoch)
	case !m.hasRoom(s, req):
		return nil, failure(event.CodeShareSessionLimitReached, "The shard has %d share sessions and %d bytes of "+
			"share state: raise group.share.max.share.sessions or the memory budget.", m.sessions, m.memory)
	case s == nil:
		s = &session{group: m.group(req.Group), member: req.Member}
		s.members[s.member] = s
		m.sessions++
	}
	if opening { // a member that reopens its session keeps its locks
		s.fetched = map[event.TP]bool{}
	}
	if opening || !req.AcknowledgeOnly && conn != s.conn {
		s.unbind()
		s.conn, m.byConn[conn] = conn, append(m.byConn[conn], s)
	}
	s.epoch = req.Epoch%math.MaxInt32 + 1
	return s, event.Failure{}
}

// hasRoom reports whether the limits allow req to extend s, or to create it if it is nil.
func (m *Manager) hasRoom(s *session, req *event.ShareFetch) bool {
	added := 0
	if s == nil {
		if m.sessions >= int(m.cfg.Settings.Int32("group.share.max.share.sessions")) {
			return false
		}
		added = sessionSize + len(req.Group) + len(req.Member)
	}
	for i := range req.Partitions {
		if p := &req.Partitions[i]; !req.AcknowledgeOnly && (s == nil || !s.fetched[p.TP]) {
			added += itemSize + partitionSize + len(req.Group)
		}
	}
	return added == 0 || m.cfg.Memory == 0 || m.memory+int64(added) <= m.cfg.Memory
}

func (s *session) unbind() {
	s.byConn[s.conn] = slices.DeleteFunc(s.byConn[s.conn], func(other *session) bool { return other == s })
	if len(s.byConn[s.conn]) == 0 {
		delete(s.byConn, s.conn)
	}
}

// setFetching makes r, which may be nil, the only request that may acquire records.
func (s *session) setFetching(r *request) {
	if s.fetching != nil {
		s.wake(&s.fetching.task)
	}
	s.fetching = r
}

// close ends the session and releases its records.
func (s *session) close() {
	for _, p := range s.sortedPartitions() {
		if p.loaded() && p.replace(func(x status) bool { return x.heldBy(s) }, s.released) {
			p.save()
			p.notify()
		}
		for _, r := range p.requests {
			if r.session == s {
				r.discardRecords()
			}
		}
	}
	s.closed = true
	s.setFetching(nil)
	s.unbind()
	s.resize(&s.size, 0)
	s.sessions--
	delete(s.members, s.member)
	s.dropIfUnused()
}

func failure(code event.Code, format string, args ...any) event.Failure {
	return event.Failure{Code: code, Reason: fmt.Sprintf(format, args...)}
}
