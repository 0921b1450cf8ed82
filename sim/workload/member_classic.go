package workload

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (g *member) classicHeartbeat() {
	sent := g.now
	r, ok := g.call(&kmsg.HeartbeatRequest{
		Version: 4, Group: g.c.spec.Group, MemberID: g.ID, InstanceID: g.instance, Generation: g.Generation,
	}).(*kmsg.HeartbeatResponse)
	if ok && g.succeeded(r.ErrorCode) {
		g.Confirmed = sent.Now
	}
}

func (g *member) join() {
	topic := g.c.topics[0].Name
	subscription := kmsg.ConsumerMemberMetadata{
		Version: 1, Topics: []string{topic},
		OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topic, Partitions: g.Owned}},
	}
	r, ok := g.call(&kmsg.JoinGroupRequest{
		Version: int16(8 + g.c.id%2), Group: g.c.spec.Group, MemberID: g.ID, InstanceID: g.instance,
		ProtocolType: "consumer", SessionTimeoutMillis: g.c.groupSessionMs, RebalanceTimeoutMillis: g.c.groupSessionMs,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin", Metadata: subscription.AppendTo(nil)}},
	}).(*kmsg.JoinGroupResponse)
	if !ok {
		return
	}
	if event.Code(r.ErrorCode) == event.CodeMemberIDRequired {
		g.ID = r.MemberID
	} else if g.succeeded(r.ErrorCode) {
		g.ID = r.MemberID
		g.sync(r)
	}
}

// assignRoundRobin deals out the partitions. One that another member still owns is left for the next round (KIP-429).
func assignRoundRobin(c *Client, members []kmsg.JoinGroupResponseMember) (list []kmsg.SyncGroupRequestGroupAssignment) {
	var owners [fault.GroupPartitions][]int
	for i, m := range members {
		var s kmsg.ConsumerMemberMetadata
		if err := s.ReadFrom(m.ProtocolMetadata); err != nil || len(s.OwnedPartitions) != 1 {
			c.fail(fmt.Sprintf("JoinGroup returned subscription %x, which no member sent", m.ProtocolMetadata))
			return nil
		}
		for _, p := range s.OwnedPartitions[0].Partitions {
			owners[p] = append(owners[p], i)
		}
	}
	for i, m := range members {
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: c.topics[0].Name}}}
		for p := i; p < fault.GroupPartitions; p += len(members) {
			if len(owners[p]) == 0 || slices.Equal(owners[p], []int{i}) {
				a.Topics[0].Partitions = append(a.Topics[0].Partitions, int32(p))
			}
		}
		list = append(list,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: a.AppendTo(nil)})
	}
	return list
}

func (g *member) sync(joined *kmsg.JoinGroupResponse) {
	sent := g.now
	req := &kmsg.SyncGroupRequest{
		Version: 4, Group: g.c.spec.Group, MemberID: g.ID, InstanceID: g.instance, Generation: joined.Generation,
	}
	if !joined.SkipAssignment {
		req.GroupAssignment = assignRoundRobin(g.c, joined.Members)
	}
	r, ok := g.call(req).(*kmsg.SyncGroupResponse)
	if !ok || !g.succeeded(r.ErrorCode) {
		return
	}
	var a kmsg.ConsumerMemberAssignment
	if err := a.ReadFrom(r.MemberAssignment); err != nil || len(a.Topics) > 1 {
		g.c.fail(fmt.Sprintf("SyncGroup returned assignment %x, which no leader sent", r.MemberAssignment))
		return
	}
	var assigned []int32
	for _, t := range a.Topics {
		assigned = t.Partitions
	}
	revoked := slices.ContainsFunc(g.Owned, func(p int32) bool { return !slices.Contains(assigned, p) })
	g.Generation, g.Owned, g.joined = req.Generation, assigned, !revoked
	g.recordAssignment(sent)
}
