package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// States that only KIP-848 groups have.
const (
	stateAssigning   = "Assigning"
	stateReconciling = "Reconciling"
)

// consumerGroup is the membership of a KIP-848 group.
type consumerGroup struct {
	*group
	epoch           int32 // increases when members, subscriptions or subscribed topics change
	topicsHash      int64 // of the subscribed topics' IDs and partition counts
	assignmentEpoch int32 // the epoch for which the members' targets were computed
	assignedAt      int64 // Unix milliseconds; 0 if the next assignment need not wait
	members         map[string]*consumerMember

	// Derived from the members.
	byInstance map[string]*consumerMember
	owners     map[event.TP]*consumerMember // of assigned and revoking partitions
	classics   int                          // members that use the classic protocol
	support    protocolSupport              // among those members
	size       int                          // sum of the members' sizes

	imageOffset int64 // of the metadata image for which topicsHash is current
	regexes     regexMatcher
}

// memberState is the progress of a member towards its target. The values are stored.
type memberState int8

const (
	memberStable     memberState = iota
	memberRevoking               // must release partitions before it gets the next epoch
	memberUnreleased             // waits for other members to release partitions
)

type consumerMember struct {
	memberMetadata
	epoch, previousEpoch       int32
	state                      memberState
	target, assigned, revoking partitions
	since                      map[event.TP]int32 // the epoch at which it got each assigned or revoking partition

	identity *event.Identity // from its last heartbeat to this coordinator, if ACLs are enforced

	session   coordinator.Timer
	rebalance coordinator.Timer // limits a revocation, or a classic member's join or sync
}

// memberMetadata is what a member has reported about itself.
type memberMetadata struct {
	event.Member
	client                event.Client
	rack, regex, assignor string
	topics                []string // sorted and distinct; never modified
	rebalanceMs           int32
	sessionMs             int32     // classic members only
	protocols             protocols // classic members only
}

func (m *memberMetadata) classic() bool { return len(m.protocols) > 0 }

// size returns an upper bound on the bytes of the member's metadata record, without the group ID.
func (m *memberMetadata) size() int {
	n := len(m.MemberID) + len(m.InstanceID) + len(m.client.ClientID) + len(m.client.ClientHost) + len(m.rack) +
		len(m.regex) + len(m.assignor) + m.protocols.size() + fixedFields
	for _, name := range m.topics {
		n += len(name) + 16
	}
	return n
}

func newConsumerGroup(g *group) *consumerGroup {
	return &consumerGroup{
		group: g, epoch: 1, assignmentEpoch: 1, members: map[string]*consumerMember{},
		byInstance: map[string]*consumerMember{}, owners: map[event.TP]*consumerMember{},
	}
}

// sortedMembers orders by instance ID first, so that a restarted static member keeps its position.
func (g *consumerGroup) sortedMembers() []*consumerMember {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *consumerMember) int {
		if (a.InstanceID == "") != (b.InstanceID == "") {
			return len(b.InstanceID) - len(a.InstanceID) // static members first, as in Kafka
		}
		return cmp.Or(strings.Compare(a.InstanceID, b.InstanceID), strings.Compare(a.MemberID, b.MemberID))
	})
}

func (g *consumerGroup) empty() bool { return len(g.members) == 0 }

func (g *consumerGroup) reconciled(m *consumerMember) bool {
	return m.state == memberStable && m.epoch == g.assignmentEpoch
}

func (g *consumerGroup) listing() event.ListedGroup {
	l := event.ListedGroup{ID: g.id, ProtocolType: consumerProtocolType, State: stateStable, Type: "consumer"}
	switch {
	case g.empty():
		l.State = stateEmpty
	case g.epoch > g.assignmentEpoch:
		l.State = stateAssigning
	case slices.ContainsFunc(g.sortedMembers(), func(m *consumerMember) bool { return !g.reconciled(m) }):
		l.State = stateReconciling
	}
	return l
}

// resume also builds the derived state, because a compacted log presents a group's records in any order.
func (g *consumerGroup) resume() {
	for _, m := range g.sortedMembers() {
		g.index(m)
		for _, tp := range slices.Concat(m.assigned, m.revoking) {
			g.owners[tp] = m
		}
		g.renewSession(m)
		if m.state == memberRevoking {
			g.startRebalanceTimer(m)
		}
	}
}

func (g *consumerGroup) erase() {
	g.rt.Cancel(&g.regexes.timer)
	for _, m := range g.sortedMembers() {
		g.rt.Cancel(&m.session)
		g.rt.Cancel(&m.rebalance)
		g.writeMemberTombstones(m)
	}
	g.rt.Write(groupKey(keyAssignmentEpoch, g.id), nil)
	g.rt.Write(groupKey(keyGroupEpoch, g.id), nil)
}

// index adds m to the lookup tables and totals. unindex must precede any change to its metadata.
func (g *consumerGroup) index(m *consumerMember) {
	g.members[m.MemberID] = m
	if m.InstanceID != "" {
		g.byInstance[m.InstanceID] = m
	}
	g.count(m, 1)
}

func (g *consumerGroup) unindex(m *consumerMember) {
	delete(g.members, m.MemberID)
	delete(g.byInstance, m.InstanceID)
	g.count(m, -1)
}

func (g *consumerGroup) count(m *consumerMember, delta int) {
	g.size += delta * m.size()
	if m.classic() {
		g.classics += delta
		g.support.add(m.protocols, delta)
	}
}

// member looks up a member. A static member that another process has replaced is fenced.
func (g *consumerGroup) member(id event.Member) (*consumerMember, event.Code) {
	m := g.members[id.MemberID]
	if id.InstanceID != "" {
		m = g.byInstance[id.InstanceID]
	}
	switch {
	case m == nil:
		return nil, event.CodeUnknownMemberID
	case m.MemberID != id.MemberID:
		g.confirmLeader() // G-10
		return nil, event.CodeFencedInstanceID
	}
	return m, event.CodeNone
}

// maxGroupRecords limits the metadata of a group's members to this multiple of the largest record.
const maxGroupRecords = 16

// checkRoom checks that next can replace the metadata of m, or be added if m is nil. Half of each record is reserved
// for the member's partitions.
func (g *consumerGroup) checkRoom(m *consumerMember, next *memberMetadata) event.Failure {
	size := g.size + next.size()
	if m != nil {
		size -= m.size()
	}
	switch limit := g.rt.MaxRecord() / 2; {
	case len(g.id)+next.size() > limit:
		return failure(event.CodeUnknownServer, "The member's IDs and subscription exceed %d bytes.", limit)
	case m == nil && len(g.members) >= g.cfg.maxConsumerSize || size > maxGroupRecords*g.rt.MaxRecord():
		return failure(event.CodeGroupMaxSizeReached,
			"The group is full, with %d members and %d bytes of subscriptions.", len(g.members), g.size)
	case !g.rt.CanGrow(size - g.size):
		return failure(event.CodeGroupMaxSizeReached, "The coordinator's share of memory.max.bytes is in use.")
	}
	return event.Failure{}
}

// update stores next as the metadata of m, or of a new member if m is nil. If the member ID differs, a restarted
// static member takes over the partitions of m.
func (g *consumerGroup) update(m *consumerMember, next *memberMetadata) *consumerMember {
	added := m == nil
	if added {
		m = &consumerMember{previousEpoch: -1}
	} else if bytes.Equal(m.encode(), next.encode()) && m.MemberID == next.MemberID {
		return m
	} else {
		g.unindex(m)
	}
	replaced := !added && m.MemberID != next.MemberID
	if replaced {
		g.writeMemberTombstones(m)
	}
	reassign := added || m.regex != next.regex || m.assignor != next.assignor || !slices.Equal(m.topics, next.topics)
	m.memberMetadata = *next
	g.index(m)
	if reassign {
		g.bumpEpoch()
	}
	if added || replaced {
		g.writeMember(m)
	} else {
		g.writeMetadata(m)
	}
	return m
}

// remove deletes a member and frees its partitions. The caller then calls membersRemoved.
func (g *consumerGroup) remove(m *consumerMember) {
	g.rt.Cancel(&m.session)
	g.rt.Cancel(&m.rebalance)
	g.release(m, slices.Concat(m.assigned, m.revoking))
	g.unindex(m)
	g.writeMemberTombstones(m)
}

// membersRemoved starts the next epoch. It may convert the group, so the caller must not use g afterwards.
func (g *consumerGroup) membersRemoved() {
	g.bumpEpoch()
	if g.empty() {
		g.assignmentEpoch, g.assignedAt = g.epoch, 0
		g.writeAssignmentEpoch()
	}
	g.downgradeIfAllClassic()
}

func (g *consumerGroup) fence(m *consumerMember) {
	g.remove(m)
	g.membersRemoved()
	g.recharge()
}

func (g *consumerGroup) sessionMs() int32 {
	return g.rt.Image().GroupConfig(g.id, metadata.GroupSessionTimeout, g.cfg.consumerSessionMs)
}

func (g *consumerGroup) renewSession(m *consumerMember) {
	g.rt.Schedule(&m.session, millis(cmp.Or(m.sessionMs, g.sessionMs())), func() { g.fence(m) })
}

func (g *consumerGroup) startRebalanceTimer(m *consumerMember) {
	g.rt.Schedule(&m.rebalance, millis(m.rebalanceMs), func() { g.fence(m) })
}

// checkCommit also accepts an older epoch, if the member has held each of the partitions since then (KIP-1251).
func (g *consumerGroup) checkCommit(req *event.OffsetCommit, _ bool) event.Code {
	if req.Generation < 0 && g.empty() {
		return event.CodeNone
	}
	m, stale := g.members[req.MemberID], event.CodeStaleMemberEpoch
	switch {
	case m == nil:
		return event.CodeUnknownMemberID
	case m.classic():
		stale = event.CodeIllegalGeneration
	case !req.KnowsEpochs:
		return event.CodeUnsupportedVersion
	}
	if req.Generation == m.epoch {
		return event.CodeNone
	}
	for _, t := range req.Topics {
		topic := g.topic(t.MetadataTopic)
		for _, p := range t.Partitions {
			if topic == nil || topic.Partition(p.Partition) == nil {
				continue // fails with its own error
			}
			since, held := m.since[event.TP{Topic: topic.ID, Partition: p.Partition}]
			if !held || req.Generation < since || req.Generation > m.epoch {
				return stale
			}
		}
	}
	return event.CodeNone
}

func (g *consumerGroup) checkFetch(req *event.OffsetFetch) event.Code {
	switch m := g.members[req.MemberID]; {
	case req.MemberID == "" && req.MemberEpoch < 0:
		return event.CodeNone
	case m == nil:
		return event.CodeUnknownMemberID
	case m.epoch == req.MemberEpoch:
		return event.CodeNone
	case m.classic():
		return event.CodeIllegalGeneration
	}
	return event.CodeStaleMemberEpoch
}

func (c *Coordinator) describeConsumerGroup(req *event.DescribeConsumerGroup) *event.DescribeConsumerGroupReply {
	g, f := findAs[*consumerGroup](c, req.GroupID, "consumer")
	if req.GroupID == "" {
		f = event.Failure{Code: event.CodeInvalidGroupID}
	}
	if g == nil {
		return &event.DescribeConsumerGroupReply{Failure: f}
	}
	members := g.sortedMembers()
	reply := &event.DescribeConsumerGroupReply{
		State: g.listing().State, Assignor: g.selectAssignor(members), Epoch: g.epoch,
		AssignmentEpoch: g.assignmentEpoch,
	}
	for _, m := range members {
		reply.Members = append(reply.Members, event.ConsumerMember{
			Member: m.Member, Client: m.client, Epoch: m.epoch, Rack: m.rack, Regex: m.regex, Topics: m.topics,
			Assignment: newPartitions(slices.Concat(m.assigned, m.revoking)).named(c.rt.Image()),
			Target:     m.target.named(c.rt.Image()), Classic: m.classic(),
		})
	}
	return reply
}
