package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// shareGroup is the membership of a share group (KIP-932), with its progress in each partition. Members share
// partitions, so there is nothing to revoke: the assignment is a function of the subscriptions and is not stored.
type shareGroup struct {
	classicRefusal
	group   *group
	runtime *coordinator.Partition
	cfg     *Config

	epoch      int32 // increases when members, subscriptions or subscribed topics change
	topicsHash int64
	members    map[string]*shareMember
	states     map[event.TP]event.ShareState
	origins    map[string]shareOrigin // by subscribed topic

	memberSize, stateSize int // bytes of memory

	assignedFor int64             // offset of the image from which the assignment was computed; 0 if it is out of date
	reminder    coordinator.Timer // see reminderInterval
}

type shareMember struct {
	memberMetadata
	assigned partitions
	session  coordinator.Timer
}

// newShareGroup returns an empty share group. The caller makes it the membership of g.
func newShareGroup(g *group) *shareGroup {
	return &shareGroup{
		group: g, runtime: g.runtime, cfg: g.coordinator.cfg, epoch: 1,
		members: map[string]*shareMember{}, states: map[event.TP]event.ShareState{},
	}
}

// findShareGroup returns a share group. It creates the group if create is set and the ID is unused.
func (c *Coordinator) findShareGroup(id event.GroupID, create bool) (*shareGroup, event.Failure) {
	switch {
	case id == "":
		return nil, failure(event.CodeInvalidGroupID, "GroupId can't be empty.")
	case !create || c.groups[string(id)] != nil:
		return findAs[*shareGroup](c, id, "share")
	}

	base, code := c.findOrCreate(id)
	if base == nil {
		return nil, c.creationFailure(id, code)
	}

	g := newShareGroup(base)
	base.membership = g
	g.writeEpoch()
	return g, event.Failure{}
}

// shareHeartbeat serves ShareGroupHeartbeat, with which a member joins, stays and leaves. Members have no epochs of
// their own: each has that of the group.
func (c *Coordinator) shareHeartbeat(req *event.ShareHeartbeat) event.Body {
	joining := req.Epoch == event.EpochJoin
	g, rejection := c.findShareGroup(req.GroupID, joining)
	if g == nil {
		return req.ErrorReply(c.heartbeatFailure(req.GroupID, req.Epoch, rejection))
	}

	m := g.members[req.MemberID]
	switch {
	case m == nil && !joining:
		return req.ErrorReply(failure(event.CodeUnknownMemberID, "Member %s is not a member of group %s.",
			req.MemberID, g.group.id))
	case req.Epoch > g.epoch:
		return req.ErrorReply(failure(event.CodeFencedMemberEpoch,
			"The group has epoch %d, not %d. The member must rejoin.", g.epoch, req.Epoch))
	case req.Epoch == event.EpochLeave:
		g.remove(m)
		return &event.ConsumerHeartbeatReply{MemberID: req.MemberID, Epoch: req.Epoch}
	case m == nil:
		m = &shareMember{}
	}

	rejection = g.update(m, req)
	if rejection.Code != event.CodeNone {
		return req.ErrorReply(rejection)
	}
	g.renewSession(m)
	g.assign()

	intervalMs := c.runtime.Image().GroupConfig(g.group.id, metadata.ShareHeartbeatInterval, c.cfg.shareHeartbeatMs)
	reply := &event.ConsumerHeartbeatReply{
		MemberID: m.MemberID, Epoch: g.epoch, IntervalMs: min(intervalMs, g.sessionMs()/2),
	}
	if req.Epoch != g.epoch || req.Topics != nil {
		reply.Assignment = m.assigned.byID()
	}
	return reply
}

// update applies the changes in req to m, and adds m if it is new.
func (g *shareGroup) update(m *shareMember, req *event.ShareHeartbeat) event.Failure {
	next := m.memberMetadata
	next.MemberID = req.MemberID
	next.client = req.Client
	next.rack = cmp.Or(req.Rack, m.rack)
	if req.Topics != nil {
		next.topics = req.Topics
	}
	added := m.MemberID == ""
	reassign := added || !slices.Equal(m.topics, next.topics)
	if !reassign && next.client == m.client && next.rack == m.rack {
		return event.Failure{}
	}

	growth := next.size() - m.size()
	limit := g.runtime.MaxRecord()
	switch {
	case len(g.group.id)+next.size() > limit:
		return memberTooLarge(event.CodeInvalidRequest, len(g.group.id)+next.size(), limit)
	case added && len(g.members) >= g.cfg.maxShareSize:
		return tooManyMembers(g.group.id, len(g.members), metadata.ShareMaxSize, g.cfg.maxShareSize)
	case g.memberSize+growth > maxGroupRecords*limit:
		return groupTooLarge(g.group.id, g.memberSize+growth, maxGroupRecords*limit)
	case !g.group.canGrow(growth):
		return outOfMemory(event.CodeGroupMaxSizeReached, g.group.id)
	}

	m.memberMetadata = next
	g.members[m.MemberID] = m
	if reassign {
		g.bumpEpoch() // also counts memberSize again
	} else {
		g.memberSize += growth
	}
	g.writeMember(m)
	return event.Failure{}
}

func (g *shareGroup) remove(m *shareMember) {
	g.runtime.Cancel(&m.session)
	delete(g.members, m.MemberID)
	g.bumpEpoch()
	g.runtime.Write(groupKey(keyShareMember, g.group.id, m.MemberID), nil)
	g.group.recharge()
}

// bumpEpoch starts the next epoch with a new assignment.
func (g *shareGroup) bumpEpoch() {
	g.epoch++
	g.topicsHash = g.distribute()
	g.assignedFor = g.runtime.Image().Offset()
	g.noteOrigins(false)
	g.startNewPartitions()
	g.writeEpoch()
}

// assign brings the assignment up to date with the metadata.
func (g *shareGroup) assign() {
	imageOffset := g.runtime.Image().Offset()
	if g.assignedFor == imageOffset {
		return
	}
	g.assignedFor = imageOffset
	hash := g.distribute()
	if hash != g.topicsHash {
		g.bumpEpoch()
	}
}

// distribute computes the assignment and memberSize. It pairs the partitions of each topic with its subscribers in
// turn, until every partition has a member and every subscriber a partition. It returns a hash of the topics.
func (g *shareGroup) distribute() int64 {
	members := g.sortedMembers()
	byTopic := map[string][]*shareMember{}
	for _, m := range members {
		m.assigned = nil
		for _, name := range m.topics {
			byTopic[name] = append(byTopic[name], m)
		}
	}

	var hash uint64
	turn := 0 // continues across topics, so that their extra partitions go to different members
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		topic := g.runtime.Image().TopicNamed(name)
		if topic == nil || topic.Count() == 0 {
			continue
		}
		hash = rand.Mix2(hash, rand.Label(topic.ID.String())+uint64(topic.Count()))
		subscribers := byTopic[name]
		for i := range max(topic.Count(), int32(len(subscribers))) {
			m := subscribers[turn%len(subscribers)]
			m.assigned = append(m.assigned, event.TP{Topic: topic.ID, Partition: i % topic.Count()})
			turn++
		}
	}

	g.memberSize = 0
	for _, m := range members {
		m.assigned = newPartitions(m.assigned)
		g.memberSize += memberBytes + m.size() + offsetBytes*len(m.assigned)
	}
	return int64(hash)
}

func (g *shareGroup) sortedMembers() []*shareMember {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *shareMember) int {
		return cmp.Compare(a.MemberID, b.MemberID)
	})
}

func (g *shareGroup) sessionMs() int32 {
	return g.runtime.Image().GroupConfig(g.group.id, metadata.ShareSessionTimeout, g.cfg.shareSessionMs)
}

func (g *shareGroup) renewSession(m *shareMember) {
	g.runtime.Schedule(&m.session, millis(g.sessionMs()), func() { g.remove(m) })
}

// renewShareMember keeps the sender in its group while the coordinator cannot serve its heartbeats. A heartbeat that
// would be fenced does not count.
func (c *Coordinator) renewShareMember(req *event.ShareHeartbeat) {
	g, _ := c.findShareGroup(req.GroupID, false)
	if g == nil {
		return
	}
	if m := g.members[req.MemberID]; m != nil && req.Epoch <= g.epoch {
		g.renewSession(m)
	}
}

func (c *Coordinator) describeShareGroup(req *event.DescribeShareGroup) event.Body {
	g, rejection := c.findShareGroup(req.GroupID, false)
	if g == nil {
		return req.ErrorReply(rejection)
	}

	g.assign()
	reply := &event.DescribeConsumerGroupReply{
		State: g.listing().State, Assignor: "simple", Epoch: g.epoch, AssignmentEpoch: g.epoch,
	}

	for _, m := range g.sortedMembers() {
		reply.Members = append(reply.Members, event.ConsumerMember{
			Member: m.Member, Client: m.client, Epoch: g.epoch, Rack: m.rack, Topics: m.topics,
			Assignment: m.assigned.named(c.runtime.Image()),
		})
	}
	return reply
}

func (g *shareGroup) listing() event.ListedGroup {
	state := stateStable
	if g.empty() {
		state = stateEmpty
	}
	return event.ListedGroup{ID: g.group.id, ProtocolType: "share", State: state, Type: "share"}
}

func (g *shareGroup) empty() bool { return len(g.members) == 0 }

func (g *shareGroup) footprint() int { return g.memberSize + g.stateSize }

func (g *shareGroup) resume() {
	g.noteOrigins(g.distribute() != g.topicsHash)
	for _, tp := range g.partitions() {
		g.stateSize += g.sizeOfState(tp)
	}
	for _, m := range g.sortedMembers() {
		g.renewSession(m)
	}
	g.remindLeaders()
}

func (g *shareGroup) erase() {
	g.runtime.Cancel(&g.reminder)
	g.deleteStatesIf(func(event.TP) bool { return true })
	if g.stateSize != 0 {
		invariant.Violated("G-14: share group %q has no states, but counts %d bytes for them", g.group.id, g.stateSize)
	}

	g.runtime.Write(groupKey(keyShareGroup, g.group.id), nil)

}

// classicRefusal is embedded by the memberships that refuse the requests of the classic protocol.
type classicRefusal struct{}

func (classicRefusal) join(*coordinator.Call, *event.JoinGroup) event.Code {
	return event.CodeInconsistentGroupProtocol
}

func (classicRefusal) sync(*coordinator.Call, *event.SyncGroup) event.Code {
	return event.CodeUnknownMemberID
}

func (classicRefusal) heartbeat(*event.Heartbeat) event.Code { return event.CodeUnknownMemberID }

func (classicRefusal) leave(members []event.Member) []event.Code {
	return slices.Repeat([]event.Code{event.CodeUnknownMemberID}, len(members))
}

func (*shareGroup) checkCommit(*event.OffsetCommit, bool) event.Code {
	return event.CodeGroupIDNotFound
}

func (*shareGroup) subscriptions() (map[string]bool, bool) { return nil, false }
