package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// shareGroup is the membership of a share group (KIP-932), with its progress in each partition. Members share
// partitions, so there is nothing to revoke: the assignment is a function of the subscriptions and is not stored.
type shareGroup struct {
	*group
	epoch      int32 // increases when members, subscriptions or subscribed topics change
	topicsHash int64
	members    map[string]*shareMember
	states     map[event.TP]event.ShareState

	memberSize, stateSize int // bytes of memory

	assignedFor int64 // offset of the image from which the assignment was computed; 0 if it is out of date
	reminder    coordinator.Timer
}

type shareMember struct {
	memberMetadata
	assigned partitions
	session  coordinator.Timer
}

func newShareGroup(g *group) *shareGroup {
	sg := &shareGroup{group: g, epoch: 1, members: map[string]*shareMember{}, states: map[event.TP]event.ShareState{}}
	g.membership = sg
	return sg
}

// findShareGroup returns a share group. It creates the group if create is set and the ID is unused.
func (c *Coordinator) findShareGroup(id event.GroupID, create bool) (*shareGroup, event.Failure) {
	switch {
	case id == "":
		return nil, failure(event.CodeInvalidGroupID, "GroupId can't be empty.")
	case !create || c.groups[string(id)] != nil:
		return findAs[*shareGroup](c, id, "share")
	case c.rt.Image().Level() < event.Level2:
		return nil, event.Failure{Code: event.CodeUnsupportedVersion, Reason: event.Level2.Required("share groups")}
	}
	base, code := c.findOrCreate(id)
	if base == nil {
		return nil, failure(code, "The group ID is too long, or the coordinator has too many groups.")
	}
	g := newShareGroup(base)
	g.writeEpoch()
	return g, event.Failure{}
}

func (c *Coordinator) shareHeartbeat(req *event.ShareHeartbeat) event.Body {
	joining := req.Epoch == event.EpochJoin
	g, f := c.findShareGroup(req.GroupID, joining)
	if g == nil {
		return req.ErrorReply(f)
	}
	m := g.members[req.MemberID]
	switch {
	case m == nil && !joining:
		f = failure(event.CodeUnknownMemberID, "Member %s is not a member of group %s.", req.MemberID, g.id)
	case req.Epoch > g.epoch:
		f = failure(event.CodeFencedMemberEpoch, "The group has epoch %d, not %d. The member must rejoin.",
			g.epoch, req.Epoch)
	case req.Epoch == event.EpochLeave:
		g.remove(m)
		return &event.ConsumerHeartbeatReply{MemberID: req.MemberID, Epoch: req.Epoch}
	default:
		m, f = g.update(cmp.Or(m, &shareMember{}), req)
	}
	if f.Code != event.CodeNone {
		return req.ErrorReply(f)
	}
	g.renewSession(m)
	g.assign()
	interval := c.rt.Image().GroupConfig(g.id, metadata.ShareHeartbeatInterval, c.cfg.shareHeartbeatMs)
	reply := &event.ConsumerHeartbeatReply{
		MemberID: m.MemberID, Epoch: g.epoch, IntervalMs: min(interval, g.sessionMs()/2),
	}
	if req.Epoch != g.epoch || req.Topics != nil {
		reply.Assignment = m.assigned.byID()
	}
	return reply
}

// update applies the changes in req to m, and adds m if it is new.
func (g *shareGroup) update(m *shareMember, req *event.ShareHeartbeat) (*shareMember, event.Failure) {
	next, added := m.memberMetadata, m.MemberID == ""
	next.MemberID, next.client, next.rack = req.MemberID, req.Client, cmp.Or(req.Rack, m.rack)
	if req.Topics != nil {
		next.topics = req.Topics
	}
	reassign := added || !slices.Equal(m.topics, next.topics)
	if !reassign && next.client == m.client && next.rack == m.rack {
		return m, event.Failure{}
	}
	growth := next.size() - m.size()
	switch limit := g.rt.MaxRecord(); {
	case len(g.id)+next.size() > limit:
		return nil, failure(event.CodeInvalidRequest, "The member's IDs and subscription exceed %d bytes.", limit)
	case added && len(g.members) >= g.cfg.maxShareSize || g.memberSize+growth > maxGroupRecords*limit:
		return nil, failure(event.CodeGroupMaxSizeReached, "The group is full, with %d members.", len(g.members))
	case !g.rt.CanGrow(growth):
		return nil, failure(event.CodeGroupMaxSizeReached, "The coordinator's share of memory.max.bytes is in use.")
	}
	m.memberMetadata, g.members[next.MemberID] = next, m
	if reassign {
		g.bumpEpoch()
	} else {
		g.memberSize += growth
	}
	g.writeMember(m)
	return m, event.Failure{}
}

func (g *shareGroup) remove(m *shareMember) {
	g.rt.Cancel(&m.session)
	delete(g.members, m.MemberID)
	g.bumpEpoch()
	g.rt.Write(groupKey(keyShareMember, g.id, m.MemberID), nil)
	g.recharge()
}

func (g *shareGroup) bumpEpoch() {
	g.epoch++
	g.topicsHash, g.assignedFor = g.distribute(), g.rt.Image().Offset()
	g.writeEpoch()
}

// assign brings the assignment up to date with the metadata.
func (g *shareGroup) assign() {
	if offset := g.rt.Image().Offset(); g.assignedFor != offset {
		g.assignedFor = offset
		if g.distribute() != g.topicsHash {
			g.bumpEpoch()
		}
	}
}

// distribute pairs the partitions of each topic with its subscribers in turn, until each has a partner. It returns
// a hash of the topics.
func (g *shareGroup) distribute() int64 {
	members, subscribers := g.sortedMembers(), map[string][]*shareMember{}
	for _, m := range members {
		m.assigned = nil
		for _, name := range m.topics {
			subscribers[name] = append(subscribers[name], m)
		}
	}
	hash, turn := uint64(0), 0
	for _, name := range slices.Sorted(maps.Keys(subscribers)) {
		t, among := g.rt.Image().TopicNamed(name), subscribers[name]
		if t == nil || t.Count() == 0 {
			continue
		}
		hash = rand.Mix2(hash, rand.Label(t.ID.String())+uint64(t.Count()))
		for i := range max(t.Count(), int32(len(among))) {
			m := among[turn%len(among)]
			m.assigned = append(m.assigned, event.TP{Topic: t.ID, Partition: i % t.Count()})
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
	return g.rt.Image().GroupConfig(g.id, metadata.ShareSessionTimeout, g.cfg.shareSessionMs)
}

func (g *shareGroup) renewSession(m *shareMember) {
	g.rt.Schedule(&m.session, millis(g.sessionMs()), func() { g.remove(m) })
}

// renewShareMember is renewWithoutWriting for share groups.
func (c *Coordinator) renewShareMember(req *event.ShareHeartbeat) {
	if g, _ := c.findShareGroup(req.GroupID, false); g != nil && g.members[req.MemberID] != nil {
		g.renewSession(g.members[req.MemberID])
	}
}

func (c *Coordinator) describeShareGroup(req *event.DescribeShareGroup) event.Body {
	g, f := c.findShareGroup(req.GroupID, false)
	if g == nil {
		return req.ErrorReply(f)
	}
	g.assign()
	reply := &event.DescribeConsumerGroupReply{
		State: g.listing().State, Assignor: "simple", Epoch: g.epoch, AssignmentEpoch: g.epoch,
	}
	for _, m := range g.sortedMembers() {
		reply.Members = append(reply.Members, event.ConsumerMember{
			Member: m.Member, Client: m.client, Epoch: g.epoch, Rack: m.rack, Topics: m.topics,
			Assignment: m.assigned.named(c.rt.Image()),
		})
	}
	return reply
}

func (g *shareGroup) listing() event.ListedGroup {
	l := event.ListedGroup{ID: g.id, ProtocolType: "share", State: stateStable, Type: "share"}
	if g.empty() {
		l.State = stateEmpty
	}
	return l
}

func (g *shareGroup) empty() bool { return len(g.members) == 0 }

func (g *shareGroup) footprint() int { return g.memberSize + g.stateSize }

func (g *shareGroup) resume() {
	g.distribute()
	for _, tp := range g.partitions() {
		g.stateSize += g.sizeOfState(tp)
	}
	for _, m := range g.sortedMembers() {
		g.renewSession(m)
	}
	g.remindLeaders()
}

func (g *shareGroup) erase() {
	g.rt.Cancel(&g.reminder)
	g.deleteStatesIf(func(event.TP) bool { return true })
	g.rt.Write(groupKey(keyShareGroup, g.id), nil)
}

// A share group refuses the requests of the other protocols.

func (*shareGroup) join(*coordinator.Call, *event.JoinGroup) event.Code {
	return event.CodeInconsistentGroupProtocol
}

func (*shareGroup) sync(*coordinator.Call, *event.SyncGroup) event.Code {
	return event.CodeUnknownMemberID
}

func (*shareGroup) heartbeat(*event.Heartbeat) event.Code { return event.CodeUnknownMemberID }

func (*shareGroup) leave(members []event.Member) []event.Code {
	return slices.Repeat([]event.Code{event.CodeUnknownMemberID}, len(members))
}

func (*shareGroup) checkCommit(*event.OffsetCommit, bool) event.Code {
	return event.CodeGroupIDNotFound
}

func (*shareGroup) subscriptions() (map[string]bool, bool) { return nil, false }
