package group

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// This file serves classic members of a KIP-848 group. The member epoch acts as the generation, JoinGroup reports the
// owned partitions, and SyncGroup returns the coordinator's assignment. No member is the leader.

func (g *consumerGroup) join(call *coordinator.Call, req *event.JoinGroup) event.Code {
	if g.empty() {
		g.erase()
		g.membership = newClassicGroup(g.group)
		return g.membership.join(call, req)
	}
	if _, common := g.support.firstCommon(req.Protocols, g.classics); !common ||
		req.ProtocolType != consumerProtocolType || !g.cfg.upgrade && !g.cfg.downgrade {
		return event.CodeInconsistentGroupProtocol
	}
	sub, err := g.parseSubscription(req.Protocols[0].Metadata)
	if err != nil {
		return event.CodeInconsistentGroupProtocol
	}
	next := &memberMetadata{
		Member: req.Member, client: req.Client, rack: sub.rack, topics: sub.topics, protocols: req.Protocols,
		rebalanceMs: req.RebalanceTimeoutMs, sessionMs: req.SessionTimeoutMs,
	}
	m, code := g.member(req.Member)
	if req.MemberID == "" {
		m, next.MemberID = g.byInstance[req.InstanceID], g.newMemberID(cmp.Or(req.InstanceID, req.ClientID))
	} else if m == nil && req.InstanceID != "" {
		return code
	}
	if f := g.checkRoom(m, next); f.Code != event.CodeNone {
		return f.Code
	}
	if req.Member == (event.Member{}) && req.RequireMemberID {
		g.rt.Reply(call,
			&event.JoinGroupReply{Code: event.CodeMemberIDRequired, Generation: -1, MemberID: next.MemberID})
		return event.CodeNone
	}
	m = g.update(m, next)
	g.renewSession(m)
	if f := g.assignIfDue(0); f.Code != event.CodeNone {
		return f.Code
	}
	g.reconcile(m, sub.owned)
	g.startRebalanceTimer(m)
	g.rt.Reply(call, &event.JoinGroupReply{
		Generation: m.epoch, ProtocolType: consumerProtocolType, Protocol: m.protocols[0].Name, MemberID: m.MemberID,
	})
	g.downgradeIfAllClassic()
	return event.CodeNone
}

func (g *consumerGroup) classicMember(id event.Member, generation int32) (*consumerMember, event.Code) {
	switch m, code := g.member(id); {
	case m == nil:
		return nil, code
	case !m.classic():
		return nil, event.CodeUnknownMemberID
	case m.epoch != generation:
		return nil, event.CodeIllegalGeneration
	default:
		return m, event.CodeNone
	}
}

func (g *consumerGroup) sync(call *coordinator.Call, req *event.SyncGroup) event.Code {
	m, code := g.classicMember(req.Member, req.Generation)
	switch {
	case m == nil:
		return code
	case m.epoch < g.assignmentEpoch && m.state != memberRevoking:
		return event.CodeRebalanceInProgress
	case req.Protocol != "" && m.protocols.metadata(req.Protocol) == nil ||
		!syncMatches(req, consumerProtocolType, req.Protocol):
		return event.CodeInconsistentGroupProtocol
	}
	g.rt.Cancel(&m.rebalance)
	g.renewSession(m)
	g.rt.Reply(call, &event.SyncGroupReply{
		ProtocolType: consumerProtocolType, Protocol: cmp.Or(req.Protocol, m.protocols[0].Name),
		Assignment: g.encodeClassicAssignment(m),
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
	if g.rt.Unwritable().Code != event.CodeNone {
		return event.CodeNone // a join would be refused
	}
	g.refreshTopics()
	released := m.state == memberUnreleased &&
		!slices.ContainsFunc(m.target, func(tp event.TP) bool { return !g.isFree(tp) && g.owners[tp] != m })
	if m.epoch == g.epoch && m.state != memberRevoking && !released {
		return event.CodeNone
	}
	if !g.rt.Scheduled(&m.rebalance) {
		g.startRebalanceTimer(m)
	}
	return event.CodeRebalanceInProgress
}

// leave also removes KIP-848 members, for the admin client.
func (g *consumerGroup) leave(members []event.Member) []event.Code {
	codes := make([]event.Code, len(members))
	for i, id := range members {
		if m := g.byInstance[id.InstanceID]; m != nil && id.MemberID == "" {
			id = m.Member
		}
		var m *consumerMember
		m, codes[i] = g.member(id)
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

func (c *Coordinator) parseSubscription(p []byte) (subscription, error) {
	d := newDecoder(p)
	version, topics := subscribedTopics(d)
	slices.Sort(topics)
	sub := subscription{topics: slices.Compact(topics), owned: partitions{}}
	d.bytes() // user data
	if version >= 1 && d.Len() > 0 {
		sub.owned = c.readClassicPartitions(d)
	}
	if version >= 3 {
		d.Int32() // generation
		sub.rack = d.string()
	}
	return sub, d.Err()
}

// readClassicPartitions reads partitions by topic name, omitting unknown ones. The result is not nil.
func (c *Coordinator) readClassicPartitions(d decoder) partitions {
	tps := []event.TP{}
	for range d.count(6) {
		t := c.rt.Image().TopicNamed(d.string())
		for range d.count(4) {
			if p := d.Int32(); t != nil && t.Partition(p) != nil {
				tps = append(tps, event.TP{Topic: t.ID, Partition: p})
			}
		}
	}
	return newPartitions(tps)
}

// encodeClassicAssignment returns a classic member's ConsumerProtocolAssignment in the version of its subscription.
func (c *Coordinator) encodeClassicAssignment(m *consumerMember) []byte {
	const maxVersion = 3 // all versions have the same layout
	w, topics := wire.NewWriter(nil), m.assigned.named(c.rt.Image())
	w.Int16(min(max(newDecoder(m.protocols[0].Metadata).Int16(), 0), maxVersion))
	w.Int32(int32(len(topics)))
	for _, t := range topics {
		putString(w, t.Name)
		w.Int32(int32(len(t.Partitions)))
		for _, p := range t.Partitions {
			w.Int32(p)
		}
	}
	w.Int32(-1) // no user data
	return w.Bytes()
}
