package group

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// consumerClient is a KIP-848 member. It adopts each assignment at once and reports it in its next heartbeat.
type consumerClient struct {
	event.ConsumerHeartbeat
	h *harness
}

func (h *harness) consumer(id, instance string) *consumerClient {
	return &consumerClient{h: h, ConsumerHeartbeat: event.ConsumerHeartbeat{
		GroupID: "g", Member: event.Member{MemberID: id, InstanceID: instance}, RebalanceTimeoutMs: 30_000,
		Topics: []string{"t"}, Owned: []event.TP{},
	}}
}

func (c *consumerClient) heartbeat() event.Code {
	r := c.h.Call(new(c.ConsumerHeartbeat)).Reply.(*event.ConsumerHeartbeatReply)
	if r.Code == event.CodeNone {
		c.Epoch, c.Owned = r.Epoch, []event.TP{}
		for _, t := range r.Assignment {
			for _, p := range t.Partitions {
				c.Owned = append(c.Owned, event.TP{Topic: t.ID, Partition: p})
			}
		}
	}
	return r.Code
}

// expect sends a heartbeat and checks the resulting epoch, partitions and group state.
func (c *consumerClient) expect(want string) {
	c.h.t.Helper()
	c.h.is("heartbeat of "+c.MemberID, c.heartbeat(), event.CodeNone)
	c.h.is("member "+c.MemberID, fmt.Sprint(c.Epoch, numbers(c.Owned), " ", c.h.state()), want)
}

func numbers(ps partitions) (list []int32) {
	for _, tp := range ps {
		list = append(list, tp.Partition)
	}
	return list
}

// pair forms a group of two members at epoch 3. As in Kafka 4.4.0, the first epoch is 2, and a join within the
// assignment interval gets the old epoch.
func (h *harness) pair(instance string) (a, b *consumerClient) {
	a, b = h.consumer("a", instance), h.consumer("b", "")
	a.expect("2 [0 1 2 3 4 5] Stable")
	b.expect("2 [] Assigning")
	h.wait(1)
	b.expect("3 [] Reconciling")
	a.expect("2 [0 1 2] Reconciling")
	b.expect("3 [] Reconciling") // G-5
	a.expect("3 [0 1 2] Reconciling")
	b.expect("3 [3 4 5] Stable")
	return a, b
}

func TestKafka44_AssignmentBatching(t *testing.T) {
	h := newHarness(t)
	a, b := h.pair("")
	a.Epoch, b.Epoch = event.EpochLeave, event.EpochLeave
	a.expect("-1 [] Assigning")
	b.expect("-1 [] Empty")
	h.consumer("c", "").expect("6 [0 1 2 3 4 5] Stable")
	h.Apply(&metadata.ConfigRecord{
		Type: event.ResourceGroup, Name: "g", Key: metadata.GroupAssignmentInterval, Value: "0",
	})
	h.consumer("d", "").expect("7 [] Reconciling")
}

func TestKafka44_DefaultAssignmentIntervalIsDynamic(t *testing.T) {
	h := newHarness(t)
	h.consumer("a", "").expect("2 [0 1 2 3 4 5] Stable")
	h.Apply(&metadata.ConfigRecord{
		Type: event.ResourceBroker, Key: "group.consumer.assignment.interval.ms", Value: "0",
	})
	h.consumer("b", "").expect("3 [] Reconciling")
}

func TestKafka44_CommitToConsumerGroup(t *testing.T) {
	h := newHarness(t)
	a, b := h.pair("")
	h.Reload()
	h.is("current epoch, another member's partition", h.code(commitOf(a.Member, 3, "t", 1, 5)), event.CodeNone)
	h.is("higher epoch", h.code(commitOf(a.Member, 4, "t", 1, 0)), event.CodeStaleMemberEpoch)
	h.is("previous epoch, partition kept", h.code(commitOf(a.Member, 2, "t", 1, 0)), event.CodeNone)
	h.is("previous epoch, one given up", h.Call(commitOf(a.Member, 2, "t", 1, 0, 5)).Reply,
		"&{NONE  [STALE_MEMBER_EPOCH STALE_MEMBER_EPOCH]}")
	h.is("previous epoch, partition gained since", h.code(commitOf(b.Member, 2, "t", 1, 5)), event.CodeStaleMemberEpoch)
	h.is("OffsetFetch", h.code(&event.OffsetFetch{GroupID: "g", MemberID: "a", MemberEpoch: 2}),
		event.CodeStaleMemberEpoch)
	h.is("no member ID", h.code(adminCommit("t", 1)), event.CodeUnknownMemberID)
	v8 := commitOf(a.Member, 3, "t", 1, 0)
	v8.KnowsEpochs = false
	h.is("OffsetCommit v8", h.code(v8), event.CodeUnsupportedVersion)
}

func TestConsumer_RejectedHeartbeatsChangeNothing(t *testing.T) {
	h := newHarness(t, "group.consumer.max.size", "2")
	a, b := h.pair("i")
	written := len(h.Log)
	for i, test := range []struct {
		change func(*consumerClient)
		want   event.Code
	}{
		{func(c *consumerClient) { c.Epoch = 2 }, event.CodeNone}, // missed the last response
		{func(c *consumerClient) { c.Epoch, c.Owned = 2, b.Owned }, event.CodeFencedMemberEpoch},
		{func(c *consumerClient) { c.Epoch = 1 }, event.CodeFencedMemberEpoch},
		{func(c *consumerClient) { c.Epoch = 4 }, event.CodeFencedMemberEpoch},
		{func(c *consumerClient) { c.Epoch = 0 }, event.CodeInvalidRequest},
		{func(c *consumerClient) { c.GroupID = "x" }, event.CodeGroupIDNotFound},
		{func(c *consumerClient) { c.MemberID = "x" }, event.CodeFencedInstanceID},
		{func(c *consumerClient) { c.InstanceID = "x" }, event.CodeUnknownMemberID},
		{func(c *consumerClient) { c.Assignor = "x" }, event.CodeUnsupportedAssignor},
		{func(c *consumerClient) { c.Regex = "(" }, event.CodeInvalidRegularExpression},
		{func(c *consumerClient) { c.Regex = "(a?b?c?){1000}" }, event.CodeInvalidRegularExpression},
		{func(c *consumerClient) { c.Topics = make([]string, 5000) }, event.CodeUnknownServer},
		{func(c *consumerClient) { *c = *h.consumer("x", "i") }, event.CodeUnreleasedInstanceID},
		{func(c *consumerClient) { *c = *h.consumer("x", "") }, event.CodeGroupMaxSizeReached},
	} {
		c := *a
		test.change(&c)
		h.is(fmt.Sprint("case ", i), c.heartbeat(), test.want)
		if test.want == event.CodeFencedInstanceID || test.want == event.CodeUnreleasedInstanceID {
			written++ // G-10
			last := h.Records()[len(h.Records())-1]
			h.is("record", [][]byte{last.Key, last.Value}, [][]byte{groupKey(20_002, ""), nil})
		}
		h.is("batches", len(h.Log), written)
	}
}

func TestConsumer_StaticMemberKeepsPartitions(t *testing.T) {
	h := newHarness(t)
	a, b := h.pair("i")
	a.Epoch = event.EpochStaticLeave
	a.heartbeat()
	h.Reload()
	h.wait(40)
	b.expect("3 [3 4 5] Reconciling")
	h.consumer("z", "i").expect("3 [0 1 2] Stable")
}

// franz-go 1.22.2 sends this request.
func TestConsumer_StaticLeaveWithoutInstanceID(t *testing.T) {
	h := newHarness(t)
	a, b := h.pair("i")
	a.Epoch, a.InstanceID, b.Epoch = event.EpochStaticLeave, "", event.EpochStaticLeave
	h.is("dynamic member", b.heartbeat(), event.CodeInvalidRequest)
	h.is("static member", a.heartbeat(), event.CodeNone)
	h.consumer("z", "i").expect("3 [0 1 2] Stable")
}

func TestConsumer_MemberThatNeverRevokesIsRemoved(t *testing.T) {
	h := newHarness(t)
	a, b := h.consumer("a", ""), h.consumer("b", "")
	a.heartbeat()
	for range 30 {
		h.wait(1)
		b.expect("3 [] Reconciling")
		a.Owned = nil
		a.heartbeat()
	}
	h.wait(1)
	b.expect("4 [0 1 2 3 4 5] Stable")
}

func TestConsumer_RegexFollowsTopics(t *testing.T) {
	h := newHarness(t, "group.consumer.assignment.interval.ms", "0")
	a := h.consumer("a", "")
	a.Topics, a.HasRegex, a.Regex = nil, true, `u|u\d`
	a.expect("2 [0 1] Stable")
	h.CreateTopic("u1-is-only-a-prefix", 1)
	h.Reload()
	a.expect("2 [0 1] Stable")
	id := h.CreateTopic("u1", 1)
	h.is("OffsetDelete", h.code(&event.OffsetDelete{GroupID: "g", Topics: firstPartition("u1")}),
		event.CodeGroupSubscribedToTopic)
	a.expect("3 [0 1 0] Stable")
	h.Apply(&metadata.RemoveTopicRecord{Topic: id})
	a.expect("3 [0 1] Reconciling")
	a.expect("4 [0 1] Stable")
}

func TestMigration_UpgradeAndDowngrade(t *testing.T) {
	for _, failover := range []bool{false, true} {
		h := newHarness(t)
		old, b := h.stable("")[0], h.consumer("b", "")
		h.is("ConsumerGroupDescribe of a classic group", h.code(&event.DescribeConsumerGroup{GroupID: "g"}),
			event.CodeGroupIDNotFound)
		b.expect("2 [] Reconciling")
		h.is("commit before rejoining", old.commit("t", 9), event.CodeNone)
		h.is("heartbeat", old.heartbeat(), event.CodeRebalanceInProgress)
		old.join()
		h.is("assignment", h.assigned(old.sync()), "[0 1 2]")
		b.expect("2 [3 4 5] Stable")
		h.is("heartbeat", old.heartbeat(), event.CodeNone)
		b.Epoch = event.EpochLeave
		b.expect("-1 [] PreparingRebalance")
		if failover {
			h.Reload()
		}
		h.is("heartbeat", old.heartbeat(), event.CodeRebalanceInProgress)
		old.join()
		h.is("assignment", h.assigned(old.sync()), "[0 1 2 3 4 5]")
		h.is("offset", h.offset("t"), 9)
	}
}

func TestMigration_Refused(t *testing.T) {
	for policy, protocolType := range map[string]string{"downgrade": "consumer", "bidirectional": "connect"} {
		h := newHarness(t, "group.consumer.migration.policy", policy)
		old := h.classic("")
		old.ProtocolType = protocolType
		old.join()
		old.sync()
		h.is("join", h.consumer("b", "").heartbeat(), event.CodeGroupIDNotFound)
		h.is("heartbeat", old.heartbeat(), event.CodeNone)
	}
}

// A KIP-848 group accepts any member ID, so only the epoch tells two memberships with the same ID apart.
func TestMigration_EmptyGroupKeepsItsGeneration(t *testing.T) {
	h := newHarness(t)
	h.stable("")[0].leave()
	old := h.stable("")[0]
	delayed := *old
	old.leave()
	h.consumer("b", "").expect("5 [0 1 2 3 4 5] Stable")
	h.is("join with the old member ID", old.join(), event.CodeNone)
	h.is("commit of the earlier membership", delayed.commit("t", 9), event.CodeIllegalGeneration)
}

func TestMigration_EmptyGroupKeepsItsEpoch(t *testing.T) {
	h := newHarness(t)
	a := h.consumer("a", "")
	a.expect("2 [0 1 2 3 4 5] Stable")
	a.Epoch = event.EpochLeave
	a.expect("-1 [] Empty")
	visitor := h.classic("")
	visitor.RequireMemberID = true
	h.is("first join", visitor.join(), event.CodeMemberIDRequired)
	h.Reload()
	h.consumer("a", "").expect("4 [0 1 2 3 4 5] Stable")
}

func TestMigration_DowngradeKeepsTheEpochOfALeaver(t *testing.T) {
	h := newHarness(t)
	h.stable("")
	b := h.consumer("b", "")
	b.expect("2 [] Reconciling")
	b.Epoch = event.EpochLeave
	b.expect("-1 [] PreparingRebalance")
	h.consumer("b", "").expect("3 [] Reconciling")
}
