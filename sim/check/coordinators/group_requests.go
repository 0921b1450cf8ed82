package coordinators

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/coordinator/streams"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// checkRequest applies the rules to the request of the step, and arranges for its response to be checked.
func (s *groupStep) checkRequest(ev *event.Event, req event.KeyedRequest) {
	s.request = req
	// checkReply is called for a response without an error, or with errors only for some items.
	var checkReply func(reply event.Body)
	var sender *group.MemberView // if the request may renew its session
	renews := true               // it must, if it succeeds

	switch req := req.(type) {
	case *event.Heartbeat:
		sender, s.rejection = s.classicSender(req.Member, req.Generation)
		checkReply = func(event.Body) { s.checkNeedsNoJoin(sender) }
	case *event.SyncGroup:
		sender, s.rejection = s.classicSender(req.Member, req.Generation)
		s.checkSyncProtocol(req)
		checkReply = s.onSync(req)
	case *event.JoinGroup:
		sender, s.rejection = s.joiner(req)
		renews = false
		checkReply = s.onJoin(req, sender)
	case *event.ConsumerHeartbeat:
		sender, s.rejection = s.consumerSender(req)
		renews = req.Epoch >= 0
		checkReply = func(reply event.Body) { s.checkHeartbeat(req, sender, reply.(*event.ConsumerHeartbeatReply)) }
	case *event.StreamsHeartbeat:
		common := streams.Membership(req)
		s.request = common
		sender, s.rejection = s.streamsSender(common)
		renews = req.Epoch >= 0
		checkReply = func(reply event.Body) { s.checkTasksSent(common, reply.(*event.StreamsHeartbeatReply)) }
	case *event.ShareHeartbeat:
		sender, s.rejection = s.shareSender(req)
		checkReply = func(reply event.Body) {
			common := &event.ConsumerHeartbeat{Epoch: req.Epoch, Topics: req.Topics, RebalanceTimeoutMs: -1}
			common.MemberID = req.MemberID
			s.checkHeartbeat(common, sender, reply.(*event.ConsumerHeartbeatReply))
		}
	case *event.OffsetCommit:
		if _, mirrored := metadata.MirrorOfMember(req.MemberID); mirrored {
			return
		}
		sender, s.rejection = s.committer(req, false)
		renews = s.before.Type == classicType
		checkReply = func(reply event.Body) { s.checkCommitted(req, reply.(*event.GroupReply)) }
	case *event.TxnOffsetCommit:
		s.awaitTxnCommit(ev, req)
		return
	default:
		s.rejection, checkReply = s.expectAdmin(req)
	}
	s.awaitReply(ev, sender, renews, checkReply)
}

func (s *groupStep) awaitReply(ev *event.Event, sender *group.MemberView, renews bool, checkReply func(event.Body)) {
	var timers *memberTimers
	waits := false // the member may be removed or replaced before the response
	if sender != nil {
		timers = s.tracked.timers[sender.MemberID]
		timers.touched = s.now
		waits = isWaiting(memberByID(s.after, sender.MemberID))
	}
	_, isJoin := s.request.(*event.JoinGroup)
	waits = waits || isJoin && s.rejection == event.CodeNone
	arrived, keepsAlive := s.now, !s.partition.writable && isHeartbeat(s.request)

	s.await(ev, func(reply event.Body) {
		code := firstError(reply)
		rebalancing := code == event.CodeRebalanceInProgress && isHeartbeat(s.request)
		if timers != nil && renews && (code == event.CodeNone || rebalancing || keepsAlive) {
			timers.renewed = max(timers.renewed, arrived)
		}
		if undecided(code) {
			return
		}
		s.cl.Count(property.GroupFencing)
		switch r, perItem := reply.(*event.GroupReply); {
		case perItem && len(r.Items) > 0:
			checkReply(reply)
		case !waits && !agrees(code, s.rejection):
			s.failf(property.GroupFencing, "%v got %s, expected %s", s.request, code, s.rejection)
		case checkReply != nil && topLevelError(reply) == event.CodeNone:
			s.cl.Count(property.GroupDescription)
			checkReply(reply)
		}
	})
}

// isHeartbeat reports whether req keeps its sender in the group even while the coordinator cannot write.
func isHeartbeat(req event.Body) bool {
	switch req := req.(type) {
	case *event.Heartbeat, *event.ShareHeartbeat:
		return true
	case *event.ConsumerHeartbeat:
		return req.Epoch > 0
	}
	return false
}

func isWaiting(m *group.MemberView) bool { return m != nil && (m.Joining || m.Syncing) }

func topLevelError(reply event.Body) event.Code {
	switch r := reply.(type) {
	case *event.OffsetFetchReply:
		return r.Code
	case *event.ShareOffsetsReply:
		return r.Code
	}
	return firstError(reply)
}

// identify returns the member that id names, or the error (KIP-345).
func (s *groupStep) identify(id event.Member) (*group.MemberView, event.Code) {
	m, static := memberByID(s.before, id.MemberID), memberByInstance(s.before, id.InstanceID)
	switch {
	case s.before.Type == shareType:
		return nil, event.CodeUnknownMemberID
	case static != nil && static != m:
		s.cl.Hit("fencing/instance-replaced")
		return nil, event.CodeFencedInstanceID
	case m == nil:
		s.cl.Hit("fencing/member-id")
		return nil, event.CodeUnknownMemberID
	case id.InstanceID != "" && static == nil:
		s.cl.Hit("fencing/instance-id")
		return nil, event.CodeUnknownMemberID
	}
	return m, event.CodeNone
}

// classicSender is the rule for Heartbeat and SyncGroup.
func (s *groupStep) classicSender(id event.Member, generation int32) (*group.MemberView, event.Code) {
	m, code := s.identify(id)
	switch {
	case s.before.Type == streamsType:
		return nil, event.CodeUnknownMemberID
	case m == nil:
		return nil, code
	case !m.Classic:
		s.cl.Hit("fencing/member-protocol")
		return nil, event.CodeUnknownMemberID
	case generation < m.Epoch:
		s.cl.Hit("fencing/generation-older")
		return nil, event.CodeIllegalGeneration
	case generation > m.Epoch:
		s.cl.Hit("fencing/generation-newer")
		return nil, event.CodeIllegalGeneration
	case s.before.State == statePreparing:
		s.cl.Hit("fencing/join-phase")
		return m, event.CodeRebalanceInProgress
	}
	return m, event.CodeNone
}

// checkNeedsNoJoin checks a successful Heartbeat of m. In a KIP-848 group, only an error makes m reconcile.
func (s *groupStep) checkNeedsNoJoin(m *group.MemberView) {
	if s.before.Type == consumerType && s.partition.writable && mustRejoin(s.before, m) {
		s.reportf(property.GroupAssignment, "member %s is not told to join again for its target", m.MemberID)
	}
}

// checkSyncProtocol rejects a SyncGroup of a current member of a classic group that names another protocol (KIP-559).
func (s *groupStep) checkSyncProtocol(req *event.SyncGroup) {
	v := s.before
	current := s.rejection == event.CodeNone || s.rejection == event.CodeRebalanceInProgress
	if current && v.Type == classicType &&
		(cmp.Or(req.Protocol, v.Protocol) != v.Protocol || cmp.Or(req.ProtocolType, v.ProtocolType) != v.ProtocolType) {
		s.cl.Hit("fencing/sync-protocol")
		s.rejection = event.CodeInconsistentGroupProtocol
	}
}

// onSync notes that a member has synchronized, and returns the check of its assignment.
func (s *groupStep) onSync(req *event.SyncGroup) func(event.Body) {
	if s.rejection != event.CodeNone || !s.partition.writable {
		return nil
	}
	if s.before.Type == consumerType {
		return func(reply event.Body) {
			m, got := memberByID(s.before, req.MemberID), parseAssignment(reply.(*event.SyncGroupReply).Assignment)
			if !s.lists(s.withIDs(got), m.Assigned) {
				s.failf(property.GroupAssignment, "member %s receives the assignment %v", req.MemberID, got)
			}
		}
	}
	s.tracked.timers[req.MemberID].synced = req.Generation
	m := memberByID(s.after, req.MemberID)
	if m == nil || isWaiting(m) {
		return nil
	}
	return func(reply event.Body) {
		if got := reply.(*event.SyncGroupReply).Assignment; !slices.Equal(got, m.Assignment) {
			s.failf(property.GroupAssignment, "member %s receives the assignment %v", req.MemberID, got)
		}
	}
}

// joiner is the rule for JoinGroup.
func (s *groupStep) joiner(req *event.JoinGroup) (*group.MemberView, event.Code) {
	if code := s.checkJoinFields(req); code != event.CodeNone {
		return nil, code
	}
	switch v := s.before; {
	case v.Type == shareType, v.Type == streamsType && !isEmpty(v):
		return nil, event.CodeInconsistentGroupProtocol
	case req.MemberID == "":
		return memberByInstance(v, req.InstanceID), event.CodeNone
	case v.Type == consumerType && (isEmpty(v) || req.InstanceID == ""):
		return memberByID(v, req.MemberID), event.CodeNone // such a group does not record the IDs that it issues
	case req.InstanceID == "" && slices.Contains(v.Pending, req.MemberID):
		return nil, event.CodeNone
	}
	return s.identify(req.Member)
}

// consumerSender is the rule for ConsumerGroupHeartbeat (KIP-848).
func (s *groupStep) consumerSender(req *event.ConsumerHeartbeat) (*group.MemberView, event.Code) {
	kind := s.before.Type
	if kind == shareType || kind == streamsType || kind != consumerType && req.Epoch != event.EpochJoin {
		return nil, s.missingGroup(req.Epoch, event.CodeGroupIDNotFound)
	}
	return s.incrementalSender(req)
}

// missingGroup returns the error for a sender whose group does not exist, which is usually code. In a cluster with a
// restored or mirrored topic, a member may come from the source, and must be told to join again.
func (s *groupStep) missingGroup(epoch int32, code event.Code) event.Code {
	for t := range s.image.StoredTopics() {
		if _, role := s.image.Origin(t.Name); role != event.NotMirrored && epoch > 0 {
			return event.CodeUnknownMemberID
		}
	}
	return code
}

// incrementalSender is the part of that rule that also holds in a streams group.
func (s *groupStep) incrementalSender(req *event.ConsumerHeartbeat) (*group.MemberView, event.Code) {
	if req.Epoch == event.EpochJoin {
		return s.consumerJoiner(req)
	}
	m, code := s.identify(req.Member)
	switch {
	case m == nil || req.Epoch < 0 || req.Epoch == m.Epoch:
		return m, code
	case req.Epoch > m.Epoch:
		s.cl.Hit("fencing/member-epoch-newer")
	case req.Epoch != m.PreviousEpoch:
		s.cl.Hit("fencing/member-epoch-older")
	case req.Owned == nil:
		s.cl.Hit("fencing/previous-epoch-unreported")
	case slices.ContainsFunc(req.Owned, func(tp event.TP) bool { return !slices.Contains(m.Assigned, tp) }):
		s.cl.Hit("fencing/previous-epoch-revoked")
	default: // the member has only missed a response
		s.cl.Hit("fencing/previous-epoch-accepted")
		return m, event.CodeNone
	}
	return nil, event.CodeFencedMemberEpoch
}

func (s *groupStep) consumerJoiner(req *event.ConsumerHeartbeat) (*group.MemberView, event.Code) {
	m, static := memberByID(s.before, req.MemberID), memberByInstance(s.before, req.InstanceID)
	switch {
	case static == nil || static == m:
		return m, event.CodeNone
	case m != nil:
		s.cl.Hit("fencing/instance-of-other-member")
	case static.Epoch != event.EpochStaticLeave && !static.Classic:
		s.cl.Hit("fencing/instance-unreleased")
	default:
		return static, event.CodeNone
	}
	return nil, event.CodeUnreleasedInstanceID
}

// shareSender is the rule for ShareGroupHeartbeat.
func (s *groupStep) shareSender(req *event.ShareHeartbeat) (*group.MemberView, event.Code) {
	m := memberByID(s.before, req.MemberID)
	switch {
	case s.before.Type == "" && req.Epoch == event.EpochJoin:
		return nil, event.CodeNone
	case s.before.Type != shareType:
		return nil, event.CodeGroupIDNotFound
	case m == nil && req.Epoch != event.EpochJoin:
		s.cl.Hit("fencing/share-member-id")
		return nil, event.CodeUnknownMemberID
	case req.Epoch > s.before.Epoch:
		s.cl.Hit("fencing/share-member-epoch")
		return nil, event.CodeFencedMemberEpoch
	}
	return m, event.CodeNone
}

// committer is the rule for OffsetCommit and TxnOffsetCommit. It returns the member only if the group is classic.
func (s *groupStep) committer(req *event.OffsetCommit, transactional bool) (*group.MemberView, event.Code) {
	switch v := s.before; {
	case v.Type == "" && req.Generation >= 0 && req.KnowsEpochs:
		return nil, s.missingGroup(req.Generation, event.CodeGroupIDNotFound)
	case v.Type == "" && req.Generation >= 0:
		return nil, s.missingGroup(req.Generation, event.CodeIllegalGeneration)
	case transactional && req.Generation < 0 && req.Member == event.Member{}: // a producer from before KIP-447
		return nil, event.CodeNone
	case v.Type == shareType:
		return nil, event.CodeGroupIDNotFound
	case req.Generation < 0 && isEmpty(v):
		return nil, event.CodeNone
	case isIncremental(v):
		return nil, s.checkConsumerCommit(req)
	}
	m, code := s.identify(req.Member)
	switch {
	case m == nil:
		return nil, code
	case req.Generation != m.Epoch:
		s.cl.Hit("fencing/commit-generation")
		return nil, event.CodeIllegalGeneration
	case s.before.State == stateCompleting && !transactional:
		s.cl.Hit("fencing/commit-in-sync-phase")
		return nil, event.CodeRebalanceInProgress
	}
	return m, event.CodeNone
}

// checkConsumerCommit allows an older epoch only for partitions that the member has held since then (KIP-1251).
func (s *groupStep) checkConsumerCommit(req *event.OffsetCommit) event.Code {
	m := memberByID(s.before, req.MemberID)
	switch {
	case m == nil:
		s.cl.Hit("fencing/commit-member-id")
		return event.CodeUnknownMemberID
	case !m.Classic && !req.KnowsEpochs:
		return event.CodeUnsupportedVersion
	case req.Generation == m.Epoch:
		return event.CodeNone
	}
	for t, p := range s.partitionsOf(req) {
		if t == nil {
			continue
		}
		switch tp := s.consumerOf(t.Name, t.TP(p.Partition)); {
		case !holds(m, tp):
			s.cl.Hit("fencing/commit-partition-revoked")
		case req.Generation < m.Since[tp]:
			s.cl.Hit("fencing/commit-before-assignment")
		case req.Generation > m.Epoch:
			s.cl.Hit("fencing/commit-epoch-newer")
		default:
			continue
		}
		return staleEpochCode(m)
	}
	return event.CodeNone
}

func staleEpochCode(m *group.MemberView) event.Code {
	if m.Classic {
		return event.CodeIllegalGeneration
	}
	return event.CodeStaleMemberEpoch
}
