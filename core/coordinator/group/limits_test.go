package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// A join that a limit refuses names the config and its value.
func TestLimits_NameTheirConfig(t *testing.T) {
	consumer := func(group event.GroupID, member string) event.Rejectable {
		return &event.ConsumerHeartbeat{
			GroupID: group, Member: event.Member{MemberID: member}, Topics: []string{"t"}, Owned: []event.TP{},
		}
	}
	share := func(group event.GroupID, member string) event.Rejectable {
		return &event.ShareHeartbeat{GroupID: group, MemberID: member, Topics: []string{"t"}}
	}
	for _, test := range []struct {
		config        string
		first, second event.Rejectable
	}{
		{metadata.ConsumerMaxSize, consumer("g", "a"), consumer("g", "b")},
		{metadata.ShareMaxSize, share("g", "a"), share("g", "b")},
		{metadata.MaxGroupsConfig, consumer("g", "a"), consumer("h", "a")},
		{metadata.MaxGroupsConfig, share("g", "a"), share("h", "a")},
	} {
		h := newHarness(t, test.config, "1")
		h.is("first join", h.code(test.first), event.CodeNone)
		if got := fmt.Sprint(h.Call(test.second).Reply); !strings.Contains(got, test.config+"=1") {
			t.Errorf("%T: the response %s does not name %s=1", test.second, got, test.config)
		}
	}
}

func TestOffsetDelete_DoesNotFindShareGroup(t *testing.T) {
	h := newHarness(t)
	join := &event.ShareHeartbeat{GroupID: "g", MemberID: "a", Topics: []string{"t"}}
	remove := &event.OffsetDelete{GroupID: "g", Topics: firstPartition("t")}
	h.is("join", h.code(join), event.CodeNone)
	h.is("with a member", h.code(remove), event.CodeGroupIDNotFound)
	h.is("leave", h.code(&event.ShareHeartbeat{GroupID: "g", MemberID: "a", Epoch: event.EpochLeave}), event.CodeNone)
	h.is("without members", h.code(remove), event.CodeGroupIDNotFound)
}

func TestShareHeartbeat_RenewsDuringFailedWritesUnlessFenced(t *testing.T) {
	for epoch, want := range map[int32]event.Code{1: event.CodeNone, 99: event.CodeUnknownMemberID} {
		h := newHarness(t)
		beat := func(member string, epoch int32) event.Code {
			return h.code(&event.ShareHeartbeat{GroupID: "g", MemberID: member, Epoch: epoch, Topics: []string{"t"}})
		}
		h.is("join", beat("a", event.EpochJoin), event.CodeNone)
		h.Failure = event.CodeNotEnoughReplicas
		h.is("another join", beat("b", event.EpochJoin), event.CodeCoordinatorNotAvailable)
		for range 6 {
			h.wait(10)
			beat("a", epoch)
		}
		h.Failure = 0
		h.wait(1)
		h.is("after the session timeout", beat("a", 1), want)
	}
}
