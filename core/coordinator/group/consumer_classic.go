package group

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/wire"
)

// This file serves classic members of a KIP-848 group. The member epoch acts as the generation, JoinGroup reports the
// owned partitions, and SyncGroup returns the coordinator's assignment. No member is the leader.

func (g *consumerGroup) join(call *coordinator.Call, req *event.JoinGroup) event.Code {
	if g.empty() {
		return g.downgradeEmpty().join(call, req)
	}

	_, hasCommonProtocol := g.support.firstCommon(req.Protocols, g.classics)
	mayMigrate := g.cfg.upgrade || g.cfg.downgrade
	if !hasCommonProtocol || req.ProtocolType != consumerProtocolType || !mayMigrate {
		return event.CodeInconsistentGroupProtocol
	}
	sub, err := parseSubscription(g.runtime.Image(), req.Protocols[0].Metadata)
	if err != nil {
		return event.CodeInconsistentGroupProtocol
	}

	next := &memberMetadata{
		Member: req.Member, client: req.Client, rack: sub.rack, topics: sub.topics, protocols: req.Protocols,
		rebalanceMs: req.RebalanceTimeoutMs, sessionMs: req.SessionTimeoutMs,
	}
	m, code := g.member(req.Member)
	if req.MemberID == "" {
		m = g.byInstance[req.InstanceID] // a restarted static member replaces its old process
		next.MemberID = g.group.coordinator.newMemberID(cmp.Or(req.InstanceID, req.ClientID))
	} else if m == nil && req.InstanceID != "" {
		return code
	}
	if rejection := g.checkRoom(m, next); rejection.Code != event.CodeNone {
		return rejection.Code
	}
	if needsMemberID(req) { // the ID is not recorded, because this group accepts any ID from a dynamic member
		g.runtime.Reply(call,
			&event.JoinGroupReply{Code: event.CodeMemberIDRequired, Generation: -1, MemberID: next.MemberID})
		return event.CodeNone
	}

	m = g.update(m, next)
	g.renewSession(m)
	rejection := g.assignIfDue(0)
	if rejection.Code != event.CodeNone {
		return rejection.Code
	}
	g.reconcile(m, sub.owned)
	g.startRebalanceTimer(m) // until its SyncGroup

	g.runtime.Reply(call, &event.JoinGroupReply{
		Generation: m.epoch, ProtocolType: consumerProtocolType, Protocol: m.protocols[0].Name, MemberID: m.MemberID,
	})
	g.downgradeIfAllClassic()
	return event.CodeNone
}

// classicMember looks up a member that uses the classic protocol, and checks its generation.
func (g *consumerGroup) classicMember(id event.Member, generation int32) (*consumerMember, event.Code) {
	m, code := g.member(id)
	switch {
	case m == nil:
		return nil, code
	case !m.classic():
		return nil, event.CodeUnknownMemberID
	case m.epoch != generation:
		return nil, event.CodeIllegalGeneration
	}
	return m, event.CodeNone
}

func (g *consumerGroup) sync(call *coordinator.Call, req *event.SyncGroup) event.Code {
	m, code := g.classicMember(req.Member, req.Generation)
	if m == nil {
		return code
	}
	// A member that is revoking partitions keeps its old epoch, and needs the assignment that omits them.
	if m.epoch < g.assignmentEpoch && m.state != memberRevoking {
		return event.CodeRebalanceInProgress
	}
	supportsProtocol := req.Protocol == "" || m.protocols.metadata(req.Protocol) != nil
	if !supportsProtocol || !syncMatches(req, consumerProtocolType, req.Protocol) {
		return event.CodeInconsistentGroupProtocol
	}

	g.runtime.Cancel(&m.rebalance)
	g.renewSession(m)
	g.runtime.Reply(call, &event.SyncGroupReply{
		ProtocolType: consumerProtocolType, Protocol: cmp.Or(req.Protocol, m.protocols[0].Name),
		Assignment: encodeClassicAssignment(g.runtime.Image(), m),
	})
	return event.CodeNone
}

// heartbeat tells the member to rejoin whenever that would advance its reconciliation.
func (g *consumerGroup) heartbeat(req *event.Heartbeat) event.Code {
	m, code := g.classicMember(req.Member, req.Generation)
	if m == nil {
		return code
	}
	g.renewSession(m)
	if g.runtime.Unwritable().Code != event.CodeNone {
		return event.CodeNone // a join would be refused
	}

	g.refreshTopics()
	ownedByOther := func(tp event.TP) bool { return !g.isFree(m, tp) && g.owners[tp] != m }
	canTakeTarget := m.state == memberUnreleased && !slices.ContainsFunc(m.target, ownedByOther)
	mustRejoin := m.epoch != g.epoch || m.state == memberRevoking || canTakeTarget
	if !mustRejoin {
		return event.CodeNone
	}

	if !g.runtime.Scheduled(&m.rebalance) {
		g.startRebalanceTimer(m)
	}
	return event.CodeRebalanceInProgress
}

// leave also removes KIP-848 members, for the admin client.
func (g *consumerGroup) leave(members []event.Member) []event.Code {
	codes := make([]event.Code, len(members))
	for i, id := range members {
		// An administrator may remove a static member by its instance ID alone.
		if static := g.byInstance[id.InstanceID]; static != nil && id.MemberID == "" {
			id = static.Member
		}
		m, code := g.member(id)
		codes[i] = code
		if m != nil {
			g.remove(m)
		}
	}

	if slices.Contains(codes, event.CodeNone) {
		g.membersRemoved()
	}
	return codes
}

// subscription holds the fields of a ConsumerProtocolSubscription that the coordinator uses.
type subscription struct {
	topics []string
	owned  partitions // not nil
	rack   string
}

// parseSubscription decodes the metadata of a classic consumer.
func parseSubscription(image *metadata.Image, data []byte) (subscription, error) {
	d := newDecoder(data)
	version, topics := subscribedTopics(d)
	slices.Sort(topics)
	sub := subscription{topics: slices.Compact(topics), owned: partitions{}}

	d.bytes() // user data
	if version >= 1 && d.Len() > 0 {
		sub.owned = readClassicPartitions(image, d)
	}
	if version >= 3 {
		d.Int32() // generation
		sub.rack = d.string()
	}
	return sub, d.Err()
}

// readClassicPartitions reads partitions by topic name, omitting unknown ones. The result is not nil.
func readClassicPartitions(image *metadata.Image, d decoder) partitions {
	tps := []event.TP{}
	for range d.count(6) {
		topic := image.TopicNamed(d.string())
		for range d.count(4) {
			partition := d.Int32()
			if topic != nil && topic.Partition(partition) != nil {
				tps = append(tps, event.TP{Topic: topic.ID, Partition: partition})
			}
		}
	}
	return newPartitions(tps)
}

// encodeClassicAssignment returns a classic member's ConsumerProtocolAssignment in the version of its subscription.
func encodeClassicAssignment(image *metadata.Image, m *consumerMember) []byte {
	const maxVersion = 3 // all versions have the same layout
	version := newDecoder(m.protocols[0].Metadata).Int16()
	topics := m.assigned.named(image)

	w := wire.NewWriter(nil)
	w.Int16(min(max(version, 0), maxVersion))
	w.Int32(int32(len(topics)))
	for _, topic := range topics {
		putString(w, topic.Name)
		w.Int32(int32(len(topic.Partitions)))
		for _, partition := range topic.Partitions {
			w.Int32(partition)
		}
	}
	w.Int32(-1) // no user data
	return w.Bytes()
}
