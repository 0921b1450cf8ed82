package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// States that only KIP-848 groups have.
const (
	stateAssigning   = "Assigning"
	stateReconciling = "Reconciling"
)

// consumerGroup is the membership of a KIP-848 group.
type consumerGroup struct {
	group   *group
	runtime *coordinator.Partition
	cfg     *Config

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
	epoch, previousEpoch int32
	state                memberState

	target   partitions         // what the assignor has chosen for it
	assigned partitions         // what it may consume now
	revoking partitions         // what it has been told to release, but may still be consuming
	since    map[event.TP]int32 // the epoch at which it got each assigned or revoking partition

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

// classic reports whether the member uses JoinGroup and SyncGroup.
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
		group: g, runtime: g.runtime, cfg: g.coordinator.cfg, epoch: 1, assignmentEpoch: 1,
		members: map[string]*consumerMember{}, byInstance: map[string]*consumerMember{},
		owners: map[event.TP]*consumerMember{},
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

// reconciled reports whether m has exactly its target.
func (g *consumerGroup) reconciled(m *consumerMember) bool {
	return m.state == memberStable && m.epoch == g.assignmentEpoch
}

func (g *consumerGroup) listing() event.ListedGroup {
	listing := event.ListedGroup{ID: g.group.id, ProtocolType: consumerProtocolType, Type: "consumer"}
	reconciling := func(m *consumerMember) bool { return !g.reconciled(m) }
	switch {
	case g.empty():
		listing.State = stateEmpty
	case g.epoch > g.assignmentEpoch:
		listing.State = stateAssigning
	case slices.ContainsFunc(g.sortedMembers(), reconciling):
		listing.State = stateReconciling
	default:
		listing.State = stateStable
	}
	return listing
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
	g.runtime.Cancel(&g.regexes.timer)
	for _, m := range g.sortedMembers() {
		g.runtime.Cancel(&m.session)
		g.runtime.Cancel(&m.rebalance)
		g.writeMemberTombstones(m)
	}
	g.runtime.Write(groupKey(keyAssignmentEpoch, g.group.id), nil)
	g.runtime.Write(groupKey(keyGroupEpoch, g.group.id), nil)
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

// count adds m to the totals if delta is 1, and subtracts it if delta is -1.
func (g *consumerGroup) count(m *consumerMember, delta int) {
	g.size += delta * m.size()
	if m.classic() {
		g.classics += delta
		g.support.add(m.protocols, delta)
	}
}

// checkTotals compares the totals with members, which must be all members of g.
func (g *consumerGroup) checkTotals(members []*consumerMember) {
	if invariant.Expensive {
		size, classics := 0, 0
		for _, m := range members {
			size += m.size()
			if m.classic() {
				classics++
			}
		}
		if size != g.size || classics != g.classics {
			invariant.Violated("G-14: group %q counts %d bytes and %d classic members, but has %d and %d",
				g.group.id, g.size, g.classics, size, classics)
		}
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
		g.group.coordinator.confirmLeader() // G-10
		return nil, event.CodeFencedInstanceID
	}
	return m, event.CodeNone
}

// maxGroupRecords limits the metadata of a group's members to this multiple of the largest record.
const maxGroupRecords = 16

// checkRoom checks that next can replace the metadata of m, or be added if m is nil. Half of each record is reserved
// for the member's partitions.
func (g *consumerGroup) checkRoom(m *consumerMember, next *memberMetadata) event.Failure {
	growth := next.size()
	if m != nil {
		growth -= m.size()
	}
	memberLimit := g.runtime.MaxRecord() / 2
	groupLimit := maxGroupRecords * g.runtime.MaxRecord()

	switch {
	case len(g.group.id)+next.size() > memberLimit:
		return memberTooLarge(event.CodeUnknownServer, len(g.group.id)+next.size(), memberLimit)
	case m == nil && len(g.members) >= g.cfg.maxConsumerSize:
		return tooManyMembers(g.group.id, len(g.members), metadata.ConsumerMaxSize, g.cfg.maxConsumerSize)
	case g.size+growth > groupLimit:
		return groupTooLarge(g.group.id, g.size+growth, groupLimit)
	case !g.group.canGrow(growth):
		return outOfMemory(event.CodeGroupMaxSizeReached, g.group.id)
	}
	return event.Failure{}
}

// update stores next as the metadata of m, or of a new member if m is nil. If the member ID differs, a restarted
// static member takes over the partitions of m.
func (g *consumerGroup) update(m *consumerMember, next *memberMetadata) *consumerMember {
	added := m == nil
	replaced := !added && m.MemberID != next.MemberID
	if !added && !replaced && bytes.Equal(m.encode(), next.encode()) {
		return m
	}

	if added {
		m = &consumerMember{previousEpoch: -1}
	} else {
		g.unindex(m)
	}
	if replaced {
		g.writeMemberTombstones(m)
	}
	resubscribed := m.regex != next.regex || m.assignor != next.assignor || !slices.Equal(m.topics, next.topics)
	m.memberMetadata = *next
	g.index(m)

	if added || resubscribed {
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
	if g.members[m.MemberID] != m {
		invariant.Violated("G-14: member %q is removed from group %q, which does not have it", m.MemberID, g.group.id)
	}
	g.runtime.Cancel(&m.session)
	g.runtime.Cancel(&m.rebalance)
	g.release(m, slices.Concat(m.assigned, m.revoking))
	g.unindex(m)
	g.writeMemberTombstones(m)
}

// membersRemoved starts the next epoch. It may convert the group, so the caller must not use g afterwards.
func (g *consumerGroup) membersRemoved() {
	g.bumpEpoch()
	if g.empty() {
		if g.size != 0 || g.classics != 0 || len(g.support) > 0 || len(g.owners) > 0 {
			invariant.Violated("G-14: empty group %q still counts %d bytes, %d classic members, %d protocols and %d "+
				"owned partitions", g.group.id, g.size, g.classics, len(g.support), len(g.owners))
		}
		// There is nothing to assign, and the next member need not wait for the assignment interval.
		g.assignmentEpoch = g.epoch
		g.assignedAt = 0
		g.writeAssignmentEpoch()
	}
	g.downgradeIfAllClassic()
}

// fence removes a member that has left or timed out. Like membersRemoved, it may convert the group.
func (g *consumerGroup) fence(m *consumerMember) {
	g.remove(m)
	g.membersRemoved()
	g.group.recharge()
}

func (g *consumerGroup) sessionMs() int32 {
	return g.runtime.Image().GroupConfig(g.group.id, metadata.GroupSessionTimeout, g.cfg.consumerSessionMs)
}

func (g *consumerGroup) renewSession(m *consumerMember) {
	g.runtime.Schedule(&m.session, millis(cmp.Or(m.sessionMs, g.sessionMs())), func() { g.fence(m) })
}

// startRebalanceTimer removes m unless it takes its next step within its rebalance timeout.
func (g *consumerGroup) startRebalanceTimer(m *consumerMember) {
	g.runtime.Schedule(&m.rebalance, millis(m.rebalanceMs), func() { g.fence(m) })
}

// checkCommit also accepts an older epoch, if the member has held each of the partitions since then (KIP-1251).
func (g *consumerGroup) checkCommit(req *event.OffsetCommit, _ bool) event.Code {
	if req.Generation < 0 && g.empty() {
		return event.CodeNone // the client uses the group only to store offsets
	}
	m := g.members[req.MemberID]
	switch {
	case m == nil:
		return event.CodeUnknownMemberID
	case !m.classic() && !req.KnowsEpochs:
		return event.CodeUnsupportedVersion
	case req.Generation == m.epoch:
		return event.CodeNone
	}

	for _, requested := range req.Topics {
		topic := g.group.coordinator.topic(requested.MetadataTopic)
		for _, p := range requested.Partitions {
			if topic == nil || topic.Partition(p.Partition) == nil {
				continue // the partition fails with its own error
			}
			since, held := m.since[event.TP{Topic: topic.ID, Partition: p.Partition}]
			if mutant.Enabled(mutant.GroupCommitPredatesOwner) {
				since = 0
			}
			if !held || req.Generation < since || req.Generation > m.epoch {
				return m.staleEpochCode()
			}
		}
	}
	return event.CodeNone
}

// staleEpochCode returns the error for an offset request with a wrong epoch, in the protocol of m.
func (m *consumerMember) staleEpochCode() event.Code {
	if m.classic() {
		return event.CodeIllegalGeneration
	}
	return event.CodeStaleMemberEpoch
}

// checkFetch returns an error code unless req comes from a member with its current epoch, or names no member.
func (g *consumerGroup) checkFetch(req *event.OffsetFetch) event.Code {
	if req.MemberID == "" && req.MemberEpoch < 0 {
		return event.CodeNone
	}
	m := g.members[req.MemberID]
	if m == nil {
		return event.CodeUnknownMemberID
	}
	if m.epoch != req.MemberEpoch {
		return m.staleEpochCode()
	}
	return event.CodeNone
}

func (c *Coordinator) describeConsumerGroup(req *event.DescribeConsumerGroup) *event.DescribeConsumerGroupReply {
	g, rejection := findAs[*consumerGroup](c, req.GroupID, "consumer")
	if req.GroupID == "" {
		rejection = event.Failure{Code: event.CodeInvalidGroupID}
	}
	if g == nil {
		return &event.DescribeConsumerGroupReply{Failure: rejection}
	}

	image := c.runtime.Image()
	members := g.sortedMembers()
	reply := &event.DescribeConsumerGroupReply{
		State: g.listing().State, Assignor: g.selectAssignor(members), Epoch: g.epoch,
		AssignmentEpoch: g.assignmentEpoch,
	}
	for _, m := range members {
		owned := newPartitions(slices.Concat(m.assigned, m.revoking))
		reply.Members = append(reply.Members, event.ConsumerMember{
			Member: m.Member, Client: m.client, Epoch: m.epoch, Rack: m.rack, Regex: m.regex, Topics: m.topics,
			Assignment: owned.named(image), Target: m.target.named(image), Classic: m.classic(),
		})
	}
	return reply
}
