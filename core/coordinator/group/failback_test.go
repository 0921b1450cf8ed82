package group

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestFence_KeepsGroupsFromAdvancing(t *testing.T) {
	h := newHarness(t)
	fence := event.Fence{Topic: h.CreateTopic("fenced", 1), Mirror: "m", Epoch: 1}
	h.is("commit", h.code(adminCommit("fenced", 5)), event.CodeNone)
	h.is("stage", h.stage(7, adminCommit("fenced", 9)), event.CodeNone)
	h.Call(&event.ShareOffsets{GroupID: "queue", Action: event.AlterOffsets, Topics: []event.ShareTopicOffsets{
		{MetadataTopic: event.MetadataTopic{Name: "fenced"}, Partitions: []event.ShareOffset{{}}},
	}})
	load := func() event.Code {
		op := &event.ShareOp{GroupID: "queue", Kind: event.ShareLoad, TP: event.TP{Topic: fence.Topic}}
		return h.Call(op).Reply.(*event.ShareResult).Code
	}

	h.Apply(new(metadata.FenceRecord(fence)))
	reply := h.Call(&event.EnforceFences{Groups: true, Fences: []event.Fence{fence}}).Reply
	h.is("producers", reply.(*event.EnforceFencesReply).Producers, []int64{7})
	h.is("advance", h.code(adminCommit("fenced", 6)), event.CodePolicyViolation)
	h.is("stage", h.stage(8, adminCommit("fenced", 4)), event.CodePolicyViolation)
	h.is("rewind", h.code(adminCommit("fenced", 3)), event.CodeNone)
	h.is("share state", load(), event.CodeFencedStateEpoch)

	h.Apply(&metadata.FenceRecord{Topic: fence.Topic})
	h.is("advance without the fence", h.code(adminCommit("fenced", 6)), event.CodeNone)
	h.is("share state without the fence", load(), event.CodeNone)
}

// The promoted cluster may get its first offset of a group only after the failback.
func TestFence_LetsTheMirrorLowerARewoundOffset(t *testing.T) {
	h := newHarness(t)
	id := h.CreateTopic("fenced", 1)
	isProtected := func() bool {
		g := h.c.groups[string(adminCommit("fenced", 0).GroupID)]
		return g.isAhead(h.c.runtime.Image().Topic(id), &event.PartitionOffset{Offset: 6})
	}
	h.is("commit", h.code(adminCommit("fenced", 13)), event.CodeNone)
	h.Apply(&metadata.FenceRecord{Topic: id, Mirror: "m", Epoch: 1})
	h.is("rewind", h.code(adminCommit("fenced", 8)), event.CodeNone)
	h.Apply(&metadata.FenceRecord{Topic: id})
	h.is("a rewound offset is protected", isProtected(), false)
	h.is("advance", h.code(adminCommit("fenced", 9)), event.CodeNone)
	h.is("later progress is protected", isProtected(), true)
}
