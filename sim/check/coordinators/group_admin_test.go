package coordinators

import (
	"testing"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
)

// The subscribed topic has been deleted, so the load starts a new epoch, and is then rejected.
func TestRejectedShareLoad_MayOnlyReassign(t *testing.T) {
	view := func(epoch int32, topic string, assigned ...event.TP) *group.View {
		v := &group.View{
			Epoch: epoch, Members: []group.MemberView{{Epoch: epoch, Topics: []string{topic}, Assigned: assigned}},
		}
		v.Type = shareType
		return v
	}
	load := &event.ShareOp{Kind: event.ShareLoad}
	s := &groupStep{request: load, before: view(2, "a", event.TP{Partition: 1}), after: view(3, "a")}
	if code := s.checkShareOp(load); code != event.CodeFencedStateEpoch {
		t.Fatalf("got %s, want FENCED_STATE_EPOCH", code)
	}
	if sameGroup(s.before, s.after) {
		t.Error("the checker has lost the change, which a successor may load")
	}
	if !s.onlyReassigns() {
		t.Error("a new assignment is not accepted")
	}
	s.after = view(3, "b")
	if s.onlyReassigns() {
		t.Error("a new subscription is accepted")
	}
}
