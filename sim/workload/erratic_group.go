package workload

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// erraticMember is an erratic client's part in erraticGroup.
type erraticMember struct {
	current, former membership // former is the last one with another ID or epoch
	classic         bool       // it uses JoinGroup and SyncGroup
	joined          *kmsg.JoinGroupResponse
	step            string // of the classic protocol; "" to join
	topic           int    // index of the subscribed topic
	options         memberOptions
}

// The steps of a classic member after JoinGroup.
const (
	stepSync      = "sync"
	stepHeartbeat = "heartbeat"
)

// membership is what a member's requests say about their sender.
type membership struct {
	id       string
	instance *string
	epoch    int32 // or generation
	topicID  [16]byte
	owned    []int32
	tasks    kmsg.StreamsAssignment // in a streams group
}

func (g *erraticMember) adopt(next membership) {
	if g.current.epoch > 0 && (next.id != g.current.id || next.epoch != g.current.epoch) {
		g.former = g.current
	}
	g.current = next
}

// instance returns one of two instance IDs, which the three clients share.
func (e *erratic) instance(client int) *string { return new(fmt.Sprintf("instance-%d", client%2)) }

// sender returns the membership for a request, and whether it is the current one. Otherwise it is outdated or wrong.
func (e *erratic) sender() (as membership, current bool) {
	g := &e.group
	as = g.current
	if e.c.spec.Static {
		as.instance = e.instance(e.c.id)
	}
	if as.epoch <= 0 || !e.OneIn(3) {
		return as, true
	}
	switch e.Below(9) {
	case 0:
		as.epoch = max(as.epoch-1, 1)
	case 1:
		as.epoch++
	case 2, 3:
		as.epoch = max(g.former.epoch, 1)
	case 4:
		as.epoch, as.owned, as.tasks = max(g.former.epoch, 1), g.former.owned, g.former.tasks
	case 5:
		as.epoch, as.owned, as.topicID = max(g.former.epoch, 1), allPartitions(), e.c.topics[0].id
	case 6:
		as.id = g.former.id + fault.Pick(e.Seq, "", "x")
	case 7:
		as.instance = e.instance(e.c.id + e.Below(2))
	default:
		as.instance = nil
	}
	return as, false
}

func (e *erratic) useGroup() {
	g, to := &e.group, destination{key: erraticGroup}
	if e.varies(12) {
		e.changeOptions()
	}
	switch n := e.Below(40); {
	case n >= 22 && e.varies(12):
		e.changeTopic()
	case n == 39 && g.current.epoch > 0 && e.varies(2):
		e.confuseGroupType(erraticGroup)
	case n < 22 && g.classic, n == 0 && g.current.epoch > 0:
		e.advanceClassic()
	case n < 22:
		e.consumerHeartbeat(false)
	case n < 30:
		e.commit()
	case n < 32:
		e.fetchOffsets()
	case n < 34:
		e.leave()
	case n < 35: // the process restarts, perhaps with another subscription
		g.adopt(membership{})
		g.step, g.topic = "", fault.Pick(e.Seq, 0, 0, len(e.c.topics)-1)
	default:
		to.key = fault.Pick(e.Seq, erraticGroup, erraticGroup, erraticOtherGroup)
		e.tell(to, e.groupAdminRequest(to.key))
	}
}

func (e *erratic) groupAdminRequest(id string) kmsg.Request {
	switch e.Below(7) {
	case 0:
		return e.anyVersion(&kmsg.DescribeGroupsRequest{Groups: []string{id, erraticShareGroup}}, 0)
	case 1:
		return e.anyVersion(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{id}}, 0)
	case 2:
		return e.anyVersion(&kmsg.ListGroupsRequest{
			StatesFilter: fault.Pick(e.Seq, nil, nil, []string{"Stable"}, []string{"EMPTY", "Reconciling"}),
			TypesFilter:  fault.Pick(e.Seq, nil, nil, []string{"Classic"}, []string{"share", "consumer"}),
		}, 3)
	case 3:
		return e.anyVersion(&kmsg.DeleteGroupsRequest{Groups: []string{id}}, 0)
	}
	req := &kmsg.OffsetDeleteRequest{Group: id}
	for _, name := range e.someTopics() {
		req.Topics = append(req.Topics, kmsg.OffsetDeleteRequestTopic{
			Topic: name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: e.anyPartition()}},
		})
	}
	return req
}

// someTopics returns one or two different topic names.
func (e *erratic) someTopics() []string {
	first, second := e.anyTopic(), e.anyTopic()
	if first == second {
		return []string{first}
	}
	return []string{first, second}
}

// onGroupError makes the member join again if code tells its current membership to.
func (e *erratic) onGroupError(code int16, current bool) {
	if g := &e.group; current {
		switch event.Code(code) {
		case event.CodeRebalanceInProgress, event.CodeIllegalGeneration:
			g.step = ""
		case event.CodeFencedMemberEpoch:
			g.adopt(membership{id: g.current.id})
		case event.CodeUnknownMemberID, event.CodeFencedInstanceID, event.CodeGroupIDNotFound:
			g.adopt(membership{})
			g.step = ""
		}
	}
}

// timeouts returns the client's session and rebalance timeouts, which differ so that each can be the one that ends.
func (e *erratic) timeouts() (sessionMs, rebalanceMs int32) {
	ms := e.h.GroupSession() >> e.group.options.halvings
	return ms / int32(1+e.c.id%2), ms / int32(1+e.c.id%3)
}

func (e *erratic) advanceClassic() {
	g, to := &e.group, destination{key: erraticGroup}
	as, current := e.sender()
	step := g.step
	if !g.classic {
		step, current = stepHeartbeat, false
	} else if g.joined != nil && e.OneIn(8) {
		step = fault.Pick(e.Seq, "", stepSync, stepHeartbeat)
	}
	switch step {
	case stepSync:
		e.sync(as, current)
	case stepHeartbeat:
		r, ok := e.call(to, &kmsg.HeartbeatRequest{
			Version: 4, Group: erraticGroup, MemberID: as.id, InstanceID: as.instance, Generation: as.epoch,
		}).(*kmsg.HeartbeatResponse)
		if ok {
			e.onGroupError(r.ErrorCode, current)
		}
	default:
		e.join(as, current)
	}
}

func (e *erratic) join(as membership, current bool) {
	g := &e.group
	topic := e.c.topics[g.topic].Name
	subscription := kmsg.ConsumerMemberMetadata{
		Version: 1, Topics: e.subscription(),
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topic, Partitions: as.owned}},
	}
	req := &kmsg.JoinGroupRequest{
		Group: erraticGroup, MemberID: as.id, InstanceID: as.instance, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin", Metadata: subscription.AppendTo(nil)}},
	}
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = e.timeouts()
	e.anyVersion(req, 5)
	e.varyJoin(req)
	r, ok := e.call(destination{key: erraticGroup}, req).(*kmsg.JoinGroupResponse)
	if !ok {
		return
	}
	switch event.Code(r.ErrorCode) {
	case event.CodeNone:
		g.adopt(membership{id: r.MemberID, epoch: r.Generation, owned: as.owned})
		g.joined, g.step = r, stepSync
	case event.CodeMemberIDRequired:
		g.adopt(membership{id: r.MemberID})
	}
	e.onGroupError(r.ErrorCode, current)
}

// sync sends SyncGroup. Every member offers an assignment, although only the leader's counts.
func (e *erratic) sync(as membership, current bool) {
	g := &e.group
	req := &kmsg.SyncGroupRequest{
		Version: 4, Group: erraticGroup, MemberID: as.id, InstanceID: as.instance, Generation: as.epoch,
	}
	if e.varies(4) {
		req.Version, req.ProtocolType = 5, new("consumer")
		req.Protocol = fault.Pick(e.Seq, g.joined.Protocol, g.joined.Protocol, new("sticky"))
	}
	members := g.joined.Members
	if len(members) > 1 && e.varies(6) {
		members = members[1:] // The first member gets no assignment.
	}
	if len(members) == 0 {
		members = []kmsg.JoinGroupResponseMember{{MemberID: as.id}}
	}
	first := e.Below(fault.GroupPartitions)
	for i, m := range members[:min(len(members), fault.GroupPartitions)] {
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{
			{Topic: e.c.topics[0].Name, Partitions: []int32{int32((first + i) % fault.GroupPartitions)}},
		}}
		req.GroupAssignment = append(req.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: a.AppendTo(nil)})
	}
	r, ok := e.call(destination{key: erraticGroup}, req).(*kmsg.SyncGroupResponse)
	if !ok {
		return
	}
	var a kmsg.ConsumerMemberAssignment
	if r.ErrorCode == 0 {
		g.step, g.current.owned = stepHeartbeat, nil
		if a.ReadFrom(r.MemberAssignment) == nil && len(a.Topics) > 0 {
			g.current.owned = a.Topics[0].Partitions
		}
	}
	e.onGroupError(r.ErrorCode, current)
}

func (e *erratic) consumerHeartbeat(leaving bool) {
	g := &e.group
	if g.current.id == "" {
		g.current.id = fmt.Sprintf("%s-%d", e.c.name, e.now.Event)
	}
	as, current := e.sender()
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: erraticGroup, MemberID: as.id, InstanceID: as.instance, MemberEpoch: as.epoch,
		SubscribedTopicNames: e.subscription(), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	_, req.RebalanceTimeoutMillis = e.timeouts()
	switch {
	case leaving && as.instance != nil && e.OneIn(2):
		req.MemberEpoch = event.EpochStaticLeave
	case leaving:
		req.MemberEpoch = event.EpochLeave
	case as.epoch == event.EpochJoin:
	case !current && e.OneIn(6):
		req.MemberEpoch, req.InstanceID = event.EpochJoin, e.instance(e.Below(2))
	case e.OneIn(5):
		req.Topics = nil // unchanged
	case len(as.owned) > 0:
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: as.topicID, Partitions: as.owned}}
	}
	e.varyHeartbeat(req)
	missesResponse := e.OneIn(8)
	r, ok := e.call(destination{key: erraticGroup}, req).(*kmsg.ConsumerGroupHeartbeatResponse)
	if !ok {
		return
	}
	if r.ErrorCode == 0 && !missesResponse {
		as.epoch = max(r.MemberEpoch, 0)
		if r.Assignment != nil || leaving {
			as.owned = nil
		}
		for i := 0; r.Assignment != nil && i < len(r.Assignment.Topics); i++ {
			as.topicID, as.owned = r.Assignment.Topics[i].TopicID, r.Assignment.Topics[i].Partitions
		}
		g.adopt(as)
	}
	e.onGroupError(r.ErrorCode, current)
}

func (e *erratic) leave() {
	if !e.group.classic && !e.OneIn(4) {
		e.consumerHeartbeat(true)
		return
	}
	as, _ := e.sender()
	member := kmsg.LeaveGroupRequestMember{MemberID: as.id, InstanceID: as.instance}
	if e.OneIn(4) { // as an administrator
		member = kmsg.LeaveGroupRequestMember{InstanceID: e.instance(e.Below(2))}
	}
	req := &kmsg.LeaveGroupRequest{Group: erraticGroup, Members: []kmsg.LeaveGroupRequestMember{member}}
	e.tell(destination{key: erraticGroup}, e.anyVersion(req, 3))
}

// committer returns the group and the sender of a commit, which is sometimes not a member.
func (e *erratic) committer() (group string, as membership) {
	group = erraticGroup
	if e.c.spec.Group == StreamsGroup {
		group = StreamsGroup
	}
	as, _ = e.sender()
	if as.epoch == 0 || e.OneIn(5) {
		return fault.Pick(e.Seq, group, erraticOtherGroup), membership{epoch: -1}
	}
	return group, as
}

// partitionOf returns a partition that as owns, or sometimes any.
func (e *erratic) partitionOf(as membership) int32 {
	if len(as.owned) == 0 || e.OneIn(3) {
		return e.anyPartition()
	}
	return fault.Pick(e.Seq, as.owned...)
}

func (e *erratic) commit() {
	group, as := e.committer()
	req := &kmsg.OffsetCommitRequest{
		Version: 9, Group: group, MemberID: as.id, InstanceID: as.instance, Generation: as.epoch,
	}
	if e.OneIn(6) {
		req.Version, req.RetentionTimeMillis = 4, int64(e.LogBetween(10, 1000))
	}
	for _, name := range e.someTopics() {
		req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{
			Topic: name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{
				Partition: e.partitionOf(as), Offset: int64(e.now.Event), LeaderEpoch: int32(e.Between(-1, 3)),
				Metadata: new(fault.Pick(e.Seq, "", "note")),
			}},
		})
	}
	e.varyCommit(req)
	e.call(destination{key: group}, req)
}

func (e *erratic) fetchOffsets() {
	group, as := e.committer()
	g := kmsg.OffsetFetchRequestGroup{Group: group, MemberEpoch: as.epoch}
	if as.id != "" {
		g.MemberID = &as.id
	}
	if !e.OneIn(3) {
		for _, name := range e.someTopics() {
			g.Topics = append(g.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name, Partitions: allPartitions()})
		}
	}
	req := &kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{g}, RequireStable: e.OneIn(2)}
	e.call(destination{key: group}, req)
}
