package group

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// G-3
func TestClassic_RebalanceFencesOldGeneration(t *testing.T) {
	h := newHarness(t)
	a, b := h.stable("")[0], h.classic("")
	stale := *a
	h.is("second member", b.join(), waiting)
	h.is("heartbeat while preparing", a.heartbeat(), event.CodeRebalanceInProgress)
	h.is("commit while preparing", a.commit("t", 5), event.CodeNone)
	h.is("rejoin", a.join(), event.CodeNone)
	h.is("members seen by leader and follower", []int{len(a.joined().Members), len(b.joined().Members)}, "[2 0]")
	h.is("commit while completing", a.commit("t", 6), event.CodeRebalanceInProgress)
	early := b.sync()
	h.is("sync before the leader", code(early), waiting)
	h.is("leader's assignment", h.assigned(a.sync()), "[0 2 4]")
	h.is("follower's assignment", h.assigned(early), "[1 3 5]")
	for range 2 {
		h.is("stale commit", stale.commit("t", 7), event.CodeIllegalGeneration)
		h.is("stale heartbeat", stale.heartbeat(), event.CodeIllegalGeneration)
		h.is("commit by a non-member", h.code(adminCommit("t", 8)), event.CodeUnknownMemberID)
		h.is("repeated join by a follower", b.join(), event.CodeNone)
		h.is("heartbeat", a.heartbeat(), event.CodeNone)
		h.is("offset", h.offset("t"), 5)
		h.Reload()
	}
	h.wait(11)
	h.is("state after the reloaded sessions expire", h.state(), stateEmpty)
}

func TestClassic_InitialDelayExtendsWhileMembersArrive(t *testing.T) {
	h := newHarness(t, "group.initial.rebalance.delay.ms", "3000")
	a := h.classic("")
	a.join()
	h.wait(2)
	h.classic("").join()
	h.wait(3)
	h.is("join after 5s", code(a.joining), waiting)
	h.wait(1)
	h.is("members after 6s", len(a.joined().Members), 2)
}

func TestClassic_Timeouts(t *testing.T) {
	t.Run("member never rejoins", func(t *testing.T) {
		h := newHarness(t)
		m := h.stable("", "")
		m[0].join()
		h.wait(29, m[1])
		h.is("join beyond the session timeout", code(m[0].joining), waiting)
		h.wait(1, m[1])
		h.is("members", len(m[0].joined().Members), 1)
	})
	for silent, role := range []string{"leader", "follower"} {
		t.Run(role+" never syncs", func(t *testing.T) {
			h := newHarness(t)
			m := h.stable("", "")
			m[0].join()
			m[1].join()
			r := m[1-silent].sync()
			h.wait(30, m...)
			h.is("sync completed", code(r) != waiting, true)
			h.is("silent member", m[silent].heartbeat(), event.CodeUnknownMemberID)
			h.is("other member", m[1-silent].heartbeat(), event.CodeRebalanceInProgress)
		})
	}
	t.Run("member ID is never used", func(t *testing.T) { // Redpanda issues 3300 and 3898
		h := newHarness(t)
		a, b := h.classic(""), h.classic("")
		a.RequireMemberID, b.RequireMemberID = true, true
		h.is("first joins", []event.Code{a.join(), b.join()}, "[MEMBER_ID_REQUIRED MEMBER_ID_REQUIRED]")
		h.is("second join", a.join(), waiting)
		h.wait(10)
		h.is("second join", code(a.joining), event.CodeNone)
		h.is("expired ID", b.join(), event.CodeUnknownMemberID)
	})
}

func TestClassic_RollingRestartOfStaticMembersMovesNothing(t *testing.T) {
	h := newHarness(t)
	var instances []string
	for i := range 50 {
		instances = append(instances, fmt.Sprint("i", i))
	}
	for i, old := range h.stable(instances...) {
		before, next := h.assigned(old.sync()), h.classic(old.InstanceID)
		h.is("join", next.join(), event.CodeNone)
		h.is("skip assignment", next.joined().SkipAssignment, i == 0)
		h.Compact(false)
		h.Reload()
		h.is("generation", next.generation, old.generation)
		h.is("assignment", h.assigned(next.sync()), before)
		h.is("old process", []event.Code{old.heartbeat(), old.commit("t", 1), old.leave(), old.join()},
			"[FENCED_INSTANCE_ID FENCED_INSTANCE_ID FENCED_INSTANCE_ID FENCED_INSTANCE_ID]")
	}
	v8 := h.classic("i0")
	v8.CanSkipAssignment = false
	v8.join()
	h.is("an old client sees itself as leader", v8.joined().Leader == v8.MemberID, false)
	h.is("removal by instance ID", h.classic("i1").leave(), event.CodeNone)
	h.is("state", h.state(), statePreparing)
}

func TestClassic_RejectedJoinsLeaveGroupStable(t *testing.T) {
	h := newHarness(t, "group.max.size", "2", metadata.MaxGroupsConfig, "1")
	a := h.stable("")[0]
	for i, test := range []struct {
		change func(*classicClient)
		want   event.Code
	}{
		{func(c *classicClient) { c.GroupID = "" }, event.CodeInvalidGroupID},
		{func(c *classicClient) { c.GroupID = "second" }, event.CodePolicyViolation},
		{func(c *classicClient) { c.SessionTimeoutMs = 5999 }, event.CodeInvalidSessionTimeout},
		{func(c *classicClient) { c.MemberID = "x" }, event.CodeUnknownMemberID},
		{func(c *classicClient) { c.ProtocolType = "connect" }, event.CodeInconsistentGroupProtocol},
		{func(c *classicClient) { c.Protocols = nil }, event.CodeInconsistentGroupProtocol},
		{func(c *classicClient) { c.Protocols[0].Name = "roundrobin" }, event.CodeInconsistentGroupProtocol},
		{func(c *classicClient) { c.Protocols[0].Metadata = make([]byte, 32<<10) }, event.CodeUnknownServer},
	} {
		c := h.classic("")
		test.change(c)
		h.is(fmt.Sprint("case ", i), c.join(), test.want)
		h.is("heartbeat", a.heartbeat(), event.CodeNone)
	}
	h.classic("").join()
	h.is("third member", h.classic("").join(), event.CodeGroupMaxSizeReached)
	a.join()
	h.is("oversized assignment", h.code(&event.SyncGroup{
		GroupID: "g", Member: a.Member, Generation: a.generation,
		Assignments: []event.MemberAssignment{{MemberID: a.MemberID, Assignment: make([]byte, 32<<10)}},
	}), event.CodeUnknownServer)
	h.is("state", h.state(), statePreparing)
}

func TestClassic_SessionsSurviveFailedWrites(t *testing.T) {
	h := newHarness(t)
	a := h.stable("")[0]
	h.Failure = event.CodeNotEnoughReplicas
	h.is("commit", a.commit("t", 1), event.CodeCoordinatorNotAvailable)
	h.wait(20, a)
	h.Failure = 0
	h.wait(1)
	h.is("commit", a.commit("t", 2), event.CodeNone)
}

func TestClassic_StaticRestartBetweenCooperativeRounds(t *testing.T) {
	// The leader gives partition 0 of "t" to itself, and the others to no member. The broker does not know "new" yet.
	for owned, want := range map[string]string{"t": stateStable, "u": statePreparing, "new": statePreparing} {
		h := newHarness(t)
		m := h.stable("", "i")
		m[1].Protocols = protocols{{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{
			Version: 1, Topics: []string{"t", "u"},
			OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: owned, Partitions: []int32{0}}},
		}).AppendTo(nil)}}
		m[1].join()
		m[0].join()
		m[0].sync()
		h.classic("i").join()
		h.is("state after a restart of the owner of "+owned, h.state(), want)
	}
}

// The join phase waits for every member ID that was issued. If a write that times out replaced the response with an
// error, the group would wait a whole session for an ID that no client has.
func TestClassic_MemberIDDoesNotWaitForWrites(t *testing.T) {
	h := newHarness(t)
	a, b := h.stable("")[0], h.classic("")
	b.RequireMemberID = true
	h.Paused = true
	a.commit("t", 1)
	h.is("first join", b.join(), event.CodeMemberIDRequired)
	h.Paused = false
	h.wait(1)
	b.join()
	h.is("join of the last member", a.join(), event.CodeNone)
}
