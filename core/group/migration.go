package group

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// upgrade creates the KIP-848 group that req joins. It replaces a classic group, whose members keep their partitions.
func (c *Coordinator) upgrade(req *event.ConsumerHeartbeat) (*consumerGroup, event.Failure) {
	base, code := c.findOrCreate(req.GroupID)
	if base == nil {
		return nil, failure(code, "The group ID is too long, or the coordinator has too many groups.")
	}
	if _, ok := base.membership.(*shareGroup); ok {
		return nil, failure(event.CodeGroupIDNotFound, "Group %s is not a consumer group.", base.id)
	}
	defer base.dropIfUnused()
	old, g := base.membership.(*classicGroup), newConsumerGroup(base)
	if !old.empty() {
		if err := g.adoptMembers(old); err != nil {
			return nil, failure(event.CodeGroupIDNotFound, "Cannot upgrade classic group %s: %v.", g.id, err)
		}
	}
	var replaced *consumerMember
	if m := old.byInstance[req.InstanceID]; m != nil {
		replaced = g.members[m.MemberID]
	}
	if f := g.checkRoom(replaced, metadataAfter(nil, req)); f.Code != event.CodeNone {
		return nil, f
	}
	old.erase()
	base.membership = g
	g.writeEpoch()
	g.writeAssignmentEpoch()
	for _, m := range g.sortedMembers() {
		g.writeMember(m)
	}
	g.resume()
	return g, event.Failure{}
}

// adoptMembers copies the members of old to a new group, without side effects.
func (g *consumerGroup) adoptMembers(old *classicGroup) error {
	switch {
	case !g.cfg.upgrade:
		return errors.New("group.consumer.migration.policy forbids it")
	case old.protocolType != consumerProtocolType:
		return fmt.Errorf("its protocol type is %s", old.protocolType)
	}
	g.epoch = max(old.generation, 1)
	g.assignmentEpoch = g.epoch
	for _, x := range old.members {
		sub, err := g.parseSubscription(x.protocols[0].Metadata)
		m := &consumerMember{epoch: g.epoch, previousEpoch: g.epoch, revoking: sub.owned,
			memberMetadata: memberMetadata{
				Member: x.Member, client: x.client, rack: sub.rack, topics: sub.topics, protocols: x.protocols,
				rebalanceMs: x.rebalanceMs, sessionMs: x.sessionMs,
			}}
		d := newDecoder(x.assignment)
		if d.Len() > 0 {
			d.Int16() // version
			m.assigned = g.acquire(m, g.readClassicPartitions(d))
			if len(d.bytes()) > 0 {
				return errors.New("it uses a custom assignor with user data")
			}
		}
		if err = cmp.Or(err, d.Err()); err != nil {
			return fmt.Errorf("member %s has malformed metadata: %w", m.MemberID, err)
		}
		if max(len(g.id)+m.size(), m.assigned.size()+m.revoking.size()) > g.rt.MaxRecord()/2 {
			return fmt.Errorf("member %s has too many topics", m.MemberID)
		}
		m.target, g.members[m.MemberID] = m.assigned, m
	}
	// Between the two rounds of a cooperative rebalance, a member may still own partitions that are assigned to none.
	for _, m := range g.sortedMembers() {
		m.revoking = g.acquire(m, m.revoking.without(m.assigned.has))
		if len(m.revoking) > 0 {
			m.state = memberRevoking
		}
	}
	return nil
}

// downgradeIfAllClassic converts the group to a classic one, and starts a rebalance, once no KIP-848 member is left.
func (g *consumerGroup) downgradeIfAllClassic() {
	if !g.cfg.downgrade || g.empty() || g.classics < len(g.members) || g.classics > g.cfg.maxClassicSize {
		return
	}
	cg, newest := newClassicGroup(g.group), int32(0)
	for _, m := range g.sortedMembers() {
		newest = max(newest, m.epoch)
		cg.add(&classicMember{
			Member: m.Member, client: m.client, sessionMs: m.sessionMs, rebalanceMs: m.rebalanceMs,
			protocols: m.protocols, assignment: g.encodeClassicAssignment(m),
		})
	}
	cg.protocolType, cg.protocol, cg.generation = consumerProtocolType, cg.selectProtocol(), newest
	if len(g.id)+max(cg.size, len(cg.encode()))+fixedFields > g.rt.MaxRecord() {
		return
	}
	g.erase()
	g.membership = cg
	cg.setState(stateCompleting) // the assignment is incomplete
	cg.store()
	cg.resume()
}
