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
	"github.com/highwater-log/highwater/core/wire"
)

// States that classic groups lack.
const (
	stateAssigning   = "Assigning"
	stateReconciling = "Reconciling"
)

// incrementalGroup is what KIP-848 groups and streams groups have in common: the coordinator computes a target for each
// member, and each member converges on it by itself. For a streams group, "partition" means a task in one role.
type incrementalGroup struct {
	group    *group
	runtime  *coordinator.Partition
	cfg      *Config
	kind     *incrementalKind
	protocol incrementalProtocol // the membership that embeds this struct

	epoch           int32 // increases when members, subscriptions or subscribed topics change
	topicsHash      int64 // of the subscribed topics' IDs and partition counts
	assignmentEpoch int32 // the epoch for which the members' targets were computed
	assignedAt      int64 // Unix milliseconds; 0 if the next assignment need not wait
	members         map[string]*consumerMember

	// Derived from the members.
	byInstance map[string]*consumerMember
	owners     map[event.TP]*consumerMember // of assigned and revoking partitions, other than standby tasks
	classics   int                          // members that use the classic protocol
	support    protocolSupport              // among those members
	size       int                          // sum of the members' sizes

	imageOffset int64 // of the metadata image for which topicsHash is current
}

// incrementalKind holds the names, record types and broker settings of one type of incrementalGroup.
type incrementalKind struct {
	name string // the group type and protocol type

	keyGroupEpoch, keyMember, keyAssignmentEpoch, keyTarget, keyAssignment int16

	session, heartbeat setting
	assignmentInterval dynamicSetting
	sizeConfig         string
	maxSize            int
}

// incrementalProtocol is the behaviour in which the types of incrementalGroup differ.
type incrementalProtocol interface {
	membership
	checkFetch(req *event.OffsetFetch) event.Code

	// keeps reports whether m need not release an assigned partition to reach its target.
	keeps(m *consumerMember, tp event.TP) bool
	// isFree reports whether m lacks a partition and may have it now.
	isFree(m *consumerMember, tp event.TP) bool
	// acquire gives m those of the wanted partitions that are free (G-5), and returns what it may then consume.
	acquire(m *consumerMember, wanted partitions) partitions
	// replace returns what m may consume when it has just been told to release m.revoking.
	replace(m *consumerMember) partitions
	// own records that m owns a partition.
	own(m *consumerMember, tp event.TP)
	// release frees partitions that m owns. The caller removes them from m.assigned or m.revoking.
	release(m *consumerMember, released partitions)
	// heldSince returns the epoch from which m may commit offsets for a partition of a topic.
	heldSince(m *consumerMember, topic *metadata.Topic, partition int32) (epoch int32, held bool)
	// afterRemoval follows the removal of members. It may convert the group.
	afterRemoval()

	writeEpoch()
	encodeMetadata(m *memberMetadata) []byte
	// putSet writes set to a target or assignment record, with the epoch of each partition unless since is nil.
	putSet(w *wire.Writer, set partitions, since map[event.TP]int32)
	// readSet reverses putSet.
	readSet(d decoder, since map[event.TP]int32) partitions
}

// memberState is the progress of a member towards its target. The values are stored.
type memberState int8

const (
	memberStable     memberState = iota
	memberRevoking               // must release partitions before it gets the next epoch
	memberUnreleased             // waits for other members to release partitions
)

// consumerMember is a member of an incrementalGroup.
type consumerMember struct {
	memberMetadata
	epoch, previousEpoch int32
	state                memberState

	target   partitions         // what the assignor has chosen for it
	assigned partitions         // what it may consume now
	revoking partitions         // what it has been told to release, but may still be consuming
	since    map[event.TP]int32 // the epoch at which it got each assigned or revoking partition

	offsets, endOffsets []event.TaskOffset // in a streams group: its last report, which is not stored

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
	sessionMs             int32           // classic members only
	protocols             protocols       // classic members only
	process               *streamsProcess // members of streams groups only
}

// classic reports whether the member uses JoinGroup and SyncGroup.
func (m *memberMetadata) classic() bool { return len(m.protocols) > 0 }

// size returns an upper bound on the bytes of the member's metadata record, without the group ID.
func (m *memberMetadata) size() int {
	n := len(m.MemberID) + len(m.InstanceID) + len(m.client.ClientID) + len(m.client.ClientHost) + len(m.rack) +
		len(m.regex) + len(m.assignor) + m.protocols.size() + m.process.size() + fixedFields
	for _, name := range m.topics {
		n += len(name) + 16
	}
	return n
}

func newIncrementalGroup(g *group, protocol incrementalProtocol, kind *incrementalKind) incrementalGroup {
	return incrementalGroup{
		group: g, runtime: g.runtime, cfg: g.coordinator.cfg, kind: kind, protocol: protocol, epoch: 1,
		assignmentEpoch: 1, members: map[string]*consumerMember{}, byInstance: map[string]*consumerMember{},
		owners: map[event.TP]*consumerMember{},
	}
}

// configured returns the group's value of a setting.
func (g *incrementalGroup) configured(s setting) int32 {
	return g.runtime.Image().GroupConfig(g.group.id, s.name, s.fallback)
}

// configuredNow is configured for a setting whose default can change at run time.
func (g *incrementalGroup) configuredNow(s dynamicSetting) int32 {
	fallback := s.static.At(g.runtime.Image(), g.runtime.Node()).Int32(s.defaultName)
	return g.configured(setting{s.name, fallback})
}

// sortedMembers orders by instance ID first, so that a restarted static member keeps its position.
func (g *incrementalGroup) sortedMembers() []*consumerMember {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *consumerMember) int {
		if (a.InstanceID == "") != (b.InstanceID == "") {
			return len(b.InstanceID) - len(a.InstanceID) // static members first, as in Kafka
		}
		return cmp.Or(strings.Compare(a.InstanceID, b.InstanceID), strings.Compare(a.MemberID, b.MemberID))
	})
}

func (g *incrementalGroup) empty() bool { return len(g.members) == 0 }

// reconciled reports whether m has exactly its target.
func (g *incrementalGroup) reconciled(m *consumerMember) bool {
	return m.state == memberStable && m.epoch == g.assignmentEpoch
}

func (g *incrementalGroup) listing() event.ListedGroup {
	listing := event.ListedGroup{ID: g.group.id, ProtocolType: g.kind.name, Type: g.kind.name}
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
func (g *incrementalGroup) resume() {
	for _, m := range g.sortedMembers() {
		g.index(m)
		for _, tp := range slices.Concat(m.assigned, m.revoking) {
			g.protocol.own(m, tp)
		}
		g.renewSession(m)
		if m.state == memberRevoking {
			g.startRebalanceTimer(m)
		}
	}
}

func (g *incrementalGroup) erase() {
	for _, m := range g.sortedMembers() {
		g.runtime.Cancel(&m.session)
		g.runtime.Cancel(&m.rebalance)
		g.writeMemberTombstones(m)
	}
	g.runtime.Write(groupKey(g.kind.keyAssignmentEpoch, g.group.id), nil)
	g.runtime.Write(groupKey(g.kind.keyGroupEpoch, g.group.id), nil)
}

// index adds m to the lookup tables and totals. unindex must precede any change to its metadata.
func (g *incrementalGroup) index(m *consumerMember) {
	g.members[m.MemberID] = m
	if m.InstanceID != "" {
		g.byInstance[m.InstanceID] = m
	}
	g.count(m, 1)
}

func (g *incrementalGroup) unindex(m *consumerMember) {
	delete(g.members, m.MemberID)
	delete(g.byInstance, m.InstanceID)
	g.count(m, -1)
}

// count adds m to the totals if delta is 1, and subtracts it if delta is -1.
func (g *incrementalGroup) count(m *consumerMember, delta int) {
	g.size += delta * m.size()
	if m.classic() {
		g.classics += delta
		g.support.add(m.protocols, delta)
	}
}

// checkTotals compares the totals with members, which must be all members of g.
func (g *incrementalGroup) checkTotals(members []*consumerMember) {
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
func (g *incrementalGroup) member(id event.Member) (*consumerMember, event.Code) {
	m := g.members[id.MemberID]
	if id.InstanceID != "" {
		m = g.byInstance[id.InstanceID]
	}
	switch {
	case m == nil:
		return nil, event.CodeUnknownMemberID
	case m.MemberID != id.MemberID:
		g.group.coordinator.runtime.ConfirmLeader() // G-10
		return nil, event.CodeFencedInstanceID
	}
	return m, event.CodeNone
}

// maxGroupRecords limits the metadata of a group's members to this multiple of the largest record.
const maxGroupRecords = 16

// checkRoom checks that next can replace the metadata of m, or be added if m is nil. Half of each record is reserved
// for the member's partitions.
func (g *incrementalGroup) checkRoom(m *consumerMember, next *memberMetadata) event.Failure {
	growth := next.size()
	if m != nil {
		growth -= m.size()
	}
	memberLimit := g.runtime.MaxRecord() / 2
	groupLimit := maxGroupRecords * g.runtime.MaxRecord()

	switch {
	case len(g.group.id)+next.size() > memberLimit:
		return memberTooLarge(event.CodeUnknownServer, len(g.group.id)+next.size(), memberLimit)
	case m == nil && len(g.members) >= g.kind.maxSize:
		return tooManyMembers(g.group.id, len(g.members), g.kind.sizeConfig, g.kind.maxSize)
	case g.size+growth > groupLimit:
		return groupTooLarge(g.group.id, g.size+growth, groupLimit)
	case !g.group.canGrow(growth):
		return outOfMemory(event.CodeGroupMaxSizeReached, g.group.id)
	}
	return event.Failure{}
}

// update stores next as the metadata of m, or of a new member if m is nil. If the member ID differs, a restarted
// static member takes over the partitions of m.
func (g *incrementalGroup) update(m *consumerMember, next *memberMetadata) *consumerMember {
	added := m == nil
	replaced := !added && m.MemberID != next.MemberID
	if !added && !replaced &&
		bytes.Equal(g.protocol.encodeMetadata(&m.memberMetadata), g.protocol.encodeMetadata(next)) {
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
	resubscribed := m.regex != next.regex || m.assignor != next.assignor || !slices.Equal(m.topics, next.topics) ||
		!m.process.equal(next.process)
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
func (g *incrementalGroup) remove(m *consumerMember) {
	if g.members[m.MemberID] != m {
		invariant.Violated("G-14: member %q is removed from group %q, which does not have it", m.MemberID, g.group.id)
	}
	g.runtime.Cancel(&m.session)
	g.runtime.Cancel(&m.rebalance)
	g.protocol.release(m, slices.Concat(m.assigned, m.revoking))
	g.unindex(m)
	g.writeMemberTombstones(m)
}

// membersRemoved starts the next epoch. It may convert the group, so the caller must not use g afterwards.
func (g *incrementalGroup) membersRemoved() {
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
	g.protocol.afterRemoval()
}

// fence removes a member that has left or timed out. Like membersRemoved, it may convert the group.
func (g *incrementalGroup) fence(m *consumerMember) {
	g.remove(m)
	g.membersRemoved()
	g.group.recharge()
}

func (g *incrementalGroup) sessionMs() int32 { return g.configured(g.kind.session) }

func (g *incrementalGroup) renewSession(m *consumerMember) {
	g.runtime.Schedule(&m.session, millis(cmp.Or(m.sessionMs, g.sessionMs())), func() { g.fence(m) })
}

// startRebalanceTimer removes m unless it takes its next step within its rebalance timeout.
func (g *incrementalGroup) startRebalanceTimer(m *consumerMember) {
	g.runtime.Schedule(&m.rebalance, millis(m.rebalanceMs), func() { g.fence(m) })
}

// checkCommit also accepts an older epoch, if the member has held each of the partitions since then (KIP-1251).
func (g *incrementalGroup) checkCommit(req *event.OffsetCommit, _ bool) event.Code {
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
			since, held := g.protocol.heldSince(m, topic, p.Partition)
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
func (g *incrementalGroup) checkFetch(req *event.OffsetFetch) event.Code {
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
