package group

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// upgrade creates the KIP-848 group that req joins. It replaces a classic group, whose members keep their partitions.
func (c *Coordinator) upgrade(req *event.ConsumerHeartbeat) (*consumerGroup, event.Failure) {
	base, code := c.findOrCreate(req.GroupID)
	if base == nil {
		return nil, c.creationFailure(req.GroupID, code)
	}
	old, ok := base.membership.(*classicGroup)
	if !ok {
		return nil, failure(event.CodeGroupIDNotFound, "Group %s is not a consumer group.", base.id)
	}
	defer base.dropIfUnused()

	// The new membership is built and checked first, so that a failure leaves the classic group as it was.
	g := newConsumerGroup(base)
	g.epoch = max(old.generation, 1) // G-17
	g.assignmentEpoch = g.epoch
	if !old.empty() {
		err := g.adoptMembers(old)
		if err != nil {
			return nil, failure(event.CodeGroupIDNotFound, "Cannot upgrade classic group %s: %v.", base.id, err)
		}
	}
	var replaced *consumerMember
	if static := old.byInstance[req.InstanceID]; static != nil {
		replaced = g.members[static.MemberID]
	}
	if rejection := g.checkRoom(replaced, metadataAfter(nil, req)); rejection.Code != event.CodeNone {
		return nil, rejection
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

// adoptMembers copies the members of old to the new group g. It changes nothing outside g.
func (g *consumerGroup) adoptMembers(old *classicGroup) error {
	switch {
	case !g.cfg.upgrade:
		return errors.New(metadata.ConsumerMigrationPolicy + " forbids it; stop its members first")
	case old.protocolType != consumerProtocolType:
		return fmt.Errorf("its protocol type is %s", old.protocolType)
	}

	for _, classic := range old.members {
		err := g.adoptMember(classic)
		if err != nil {
			return err
		}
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

// adoptMember adds a copy of a classic member, with its assignment as its target. For adoptMembers, it leaves all the
// partitions that the member reported to own in revoking.
func (g *consumerGroup) adoptMember(classic *classicMember) error {
	if g.members[classic.MemberID] != nil { // only a record from another writer can repeat an ID
		return fmt.Errorf("it lists member %s twice", classic.MemberID)
	}
	image := g.runtime.Image()
	sub, subscriptionErr := parseSubscription(image, classic.protocols[0].Metadata)
	m := &consumerMember{
		memberMetadata: memberMetadata{
			Member: classic.Member, client: classic.client, rack: sub.rack, topics: sub.topics,
			protocols: classic.protocols, rebalanceMs: classic.rebalanceMs, sessionMs: classic.sessionMs,
		},
		epoch: g.epoch, previousEpoch: g.epoch, revoking: sub.owned,
	}

	d := newDecoder(classic.assignment)
	if d.Len() > 0 {
		d.Int16() // version
		m.assigned = g.acquire(m, readClassicPartitions(image, d))
		userData := d.bytes()
		if len(userData) > 0 {
			return errors.New("it uses a custom assignor with user data")
		}
	}
	if err := cmp.Or(subscriptionErr, d.Err()); err != nil {
		return fmt.Errorf("member %s has malformed metadata: %w", m.MemberID, err)
	}

	limit := g.runtime.MaxRecord() / 2
	if len(g.group.id)+m.size() > limit || m.assigned.size()+m.revoking.size() > limit {
		return fmt.Errorf("member %s has too many topics", m.MemberID)
	}
	m.target = m.assigned
	g.members[m.MemberID] = m
	return nil
}

// downgradeEmpty converts a group without members to a classic one, and returns that.
func (g *consumerGroup) downgradeEmpty() *classicGroup {
	g.erase()
	classic := newClassicGroup(g.group)
	classic.generation = g.epoch // G-17
	g.group.membership = classic
	classic.store() // The record fits, because it has no members.
	return classic
}

// downgradeIfAllClassic converts the group to a classic one, and starts a rebalance, once no KIP-848 member is left.
func (g *consumerGroup) downgradeIfAllClassic() {
	allClassic := !g.empty() && g.classics >= len(g.members)
	if !g.cfg.downgrade || !allClassic || g.classics > g.cfg.maxClassicSize {
		return
	}

	classic := newClassicGroup(g.group)
	classic.generation = g.assignmentEpoch // No member has had a later epoch, including those that have left (G-17).
	for _, m := range g.sortedMembers() {
		// A join checks this, but members that were loaded from the log have passed no check (G-4).
		if _, ok := g.support.firstCommon(m.protocols, g.classics); !ok {
			return
		}

		classic.add(&classicMember{
			Member: m.Member, client: m.client, sessionMs: m.sessionMs, rebalanceMs: m.rebalanceMs,
			protocols: m.protocols, assignment: encodeClassicAssignment(g.runtime.Image(), m),
		})
	}
	classic.protocolType = consumerProtocolType
	classic.protocol = classic.selectProtocol()
	recordSize := len(g.group.id) + max(classic.size, len(classic.encode())) + fixedFields
	if recordSize > g.runtime.MaxRecord() {
		return // a classic group is a single record, so this one remains a KIP-848 group
	}

	g.erase()
	g.group.membership = classic
	// The assignment may be incomplete. The group has no leader, so resume starts a rebalance.
	classic.setState(stateCompleting)
	classic.store()
	classic.resume()
}
