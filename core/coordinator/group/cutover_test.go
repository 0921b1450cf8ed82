package group

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestMemberOfAnotherCluster_IsToldToRejoin(t *testing.T) {
	h := newHarness(t)
	topic, member := h.CreateTopic("copy", 1), event.Member{MemberID: "moved"}
	commit := commitOf(member, 3, "copy", 120, 0)
	commit.KnowsEpochs = true
	heartbeat := &event.ConsumerHeartbeat{GroupID: commit.GroupID, Member: member, Epoch: 3}
	expect := func(when string, want event.Code) {
		h.is("heartbeat "+when, h.code(heartbeat), want)
		h.is("commit "+when, h.code(commit), want)
	}
	expect("without copies", event.CodeGroupIDNotFound)
	h.Apply(&metadata.OriginRecord{Topic: topic, Origin: event.Origin{Mirror: "m"}})
	expect("without offsets", event.CodeUnknownMemberID)
	h.code(adminCommit("copy", 100))
	expect("with offsets", event.CodeUnknownMemberID)
	h.is("offset", h.offset("copy"), 100)
}
