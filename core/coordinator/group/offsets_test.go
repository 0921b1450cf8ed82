package group

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Tests named TestKafka44 expect what Apache Kafka 4.4.0 returned for the same raw requests.

func TestKafka44_UnknownGroup(t *testing.T) {
	h := newHarness(t)
	d := h.Call(&event.DescribeGroup{GroupID: "g"}).Reply.(*event.DescribeGroupReply)
	h.is("DescribeGroups v6", fmt.Sprint(d.Code, " ", d.State), "GROUP_ID_NOT_FOUND Dead")
	h.is("DeleteGroups", h.code(&event.DeleteGroup{GroupID: "g"}), event.CodeGroupIDNotFound)
	h.is("OffsetDelete", h.code(&event.OffsetDelete{GroupID: "g"}), event.CodeGroupIDNotFound)
	h.is("OffsetFetch", h.offset("t"), -1)
	req := commitOf(event.Member{}, 1, "t", 1, 0)
	h.is("OffsetCommit v9", h.code(req), event.CodeGroupIDNotFound)
	req.KnowsEpochs = false
	h.is("OffsetCommit v8", h.code(req), event.CodeIllegalGeneration)
	h.is("OffsetCommit with generation -1", h.code(adminCommit("t", 1)), event.CodeNone)
	h.is("ListGroups", h.Call(&event.ListGroups{States: []string{"empty"}}).Reply, "&{NONE [{g  Empty classic}]}")
	h.is("ListGroups", h.Call(&event.ListGroups{Types: []string{"consumer"}}).Reply, "&{NONE []}")
}

func TestKafka44_LiveClassicGroup(t *testing.T) {
	h := newHarness(t)
	a := h.classic("")
	a.Protocols[0].Metadata[1] = 1 // kafka-go 0.4.51 labels the version 0 layout as version 1
	a.join()
	a.sync()
	a.commit("t", 1)
	a.commit("u", 2)
	h.is("DeleteGroups", h.code(&event.DeleteGroup{GroupID: "g"}), event.CodeNonEmptyGroup)
	h.is("OffsetDelete, subscribed", h.code(&event.OffsetDelete{GroupID: "g", Topics: firstPartition("t")}),
		event.CodeGroupSubscribedToTopic)
	h.is("OffsetDelete, unsubscribed", h.code(&event.OffsetDelete{GroupID: "g", Topics: firstPartition("u")}),
		event.CodeNone)
	h.is("offsets", []int64{h.offset("t"), h.offset("u")}, "[1 -1]")
}

func TestKafka44_DeletedTopic(t *testing.T) {
	h := newHarness(t)
	req, byID := adminCommit("t", 1), event.MetadataTopic{ID: h.Image.TopicNamed("t").ID}
	h.is("commit", h.code(req), event.CodeNone)
	h.Apply(&metadata.RemoveTopicRecord{Topic: byID.ID})
	h.is("commit by name", h.code(req), event.CodeUnknownTopicOrPartition)
	req.Topics[0].MetadataTopic = byID
	h.is("commit by ID", h.code(req), event.CodeUnknownTopicID)
	h.is("OffsetFetch v10", h.code(&event.OffsetFetch{
		Topics: []event.TopicPartitions{{MetadataTopic: byID, Partitions: []int32{0}}},
	}), event.CodeUnknownTopicID)
	h.CreateTopic("t", 1)
	h.is("offset after re-creation", h.offset("t"), -1)
	h.Reload()
	h.is("all offsets", h.Call(&event.OffsetFetch{GroupID: "g", All: true}).Reply, "&{NONE []}")
}

// kmsg is an independent implementation of the record formats.
func TestKafka44_StoredRecords(t *testing.T) {
	h := newHarness(t)
	a := h.stable("i")[0]
	a.commit("t", 7)
	const now = 1_700_000_000_000
	want := []interface{ AppendTo([]byte) []byte }{
		&kmsg.GroupMetadataKey{Version: 2, Group: "g"},
		&kmsg.GroupMetadataValue{
			Version: 3, ProtocolType: "consumer", Generation: 1, Protocol: new("range"), Leader: &a.MemberID,
			CurrentStateTimestamp: now, Members: []kmsg.GroupMetadataValueMember{{
				MemberID: a.MemberID, InstanceID: new("i"), ClientID: "c", ClientHost: "/h",
				RebalanceTimeoutMillis: 30_000, SessionTimeoutMillis: 10_000, Subscription: a.Protocols[0].Metadata,
				Assignment: a.sync().Reply.(*event.SyncGroupReply).Assignment,
			}},
		},
		&kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "t"},
		&kmsg.OffsetCommitValue{
			Version: 4, Offset: 7, LeaderEpoch: -1, CommitTimestamp: now, TopicID: h.Image.TopicNamed("t").ID,
		},
	}
	h.is("records", len(h.Records()), 2)
	for i, r := range h.Records() {
		h.is("key", r.Key, want[2*i].AppendTo(nil))
		h.is("value", r.Value, want[2*i+1].AppendTo(nil))
	}
}

// The expected values follow from Java's String.hashCode, which is the smallest int for "polygenelubricants".
func TestPartitionFor_MatchesKafka(t *testing.T) {
	h := newHarness(t)
	topic := h.CreateTopic("fifty", 50)
	for key, want := range map[string]int{
		"": 0, "hello": 99162322 % 50, "Hello World": 862545276 % 50, "polygenelubricants": 0, "😀": 1772899 % 50,
	} {
		h.is(key, h.Image.Topic(topic).PartitionFor(key).Number, want)
	}
}

func TestOffsets_InvalidPartitionsFailAlone(t *testing.T) {
	h := newHarness(t)
	req := commitOf(event.Member{}, -1, "t", 3, 0, 1, 6, -1)
	req.Topics[0].Partitions[0].Metadata = strings.Repeat("x", 4096)
	req.Topics[0].Partitions[1].Metadata = strings.Repeat("x", 4097)
	h.is("commit", h.Call(req).Reply,
		"&{NONE  [NONE OFFSET_METADATA_TOO_LARGE UNKNOWN_TOPIC_OR_PARTITION UNKNOWN_TOPIC_OR_PARTITION]}")
	h.is("huge commit", h.code(commitOf(event.Member{}, -1, "t", 4, make([]int32, 5000)...)),
		event.CodeInvalidCommitOffsetSize)
	h.is("records", len(h.Records()), 1)
}

func TestOffsets_Expiry(t *testing.T) {
	h := newHarness(t, "offsets.retention.minutes", "1", "offsets.retention.check.interval.ms", "1000")
	a := h.stable("")[0]
	a.commit("t", 1)
	a.commit("u", 2)
	h.wait(59, a)
	h.is("offsets before the retention time", []int64{h.offset("t"), h.offset("u")}, "[1 2]")
	h.wait(60, a)
	h.is("offsets of a live group", []int64{h.offset("t"), h.offset("u")}, "[1 -1]")
	a.leave()
	h.Reload()
	h.wait(59)
	h.is("offset of a recently emptied group", h.offset("t"), 1)
	h.wait(2)
	h.is("state", h.state(), stateDead)
	h.is("next deadline", h.Runtime.NextDeadline(), event.Never)
}

func TestOffsets_IdleGroupsAreCheap(t *testing.T) {
	const groups, partitions = 1000, 100
	h := newHarness(t)
	h.CreateTopic("wide", partitions)
	req := commitOf(event.Member{}, -1, "wide", 1, make([]int32, partitions)...)
	for i := range req.Topics[0].Partitions {
		req.Topics[0].Partitions[i] = event.PartitionOffset{Partition: int32(i), Metadata: "franz-go's member ID"}
	}
	for i := range groups {
		req.GroupID = event.GroupID(fmt.Sprint("group-", i))
		h.Call(req)
	}
	h.Reload()
	h.Advance(event.Second)
	h.is("groups", len(h.c.groups), groups)
	h.is("minutes until the next tick", int(h.Runtime.NextDeadline()/event.Second/60), 10)
	var with, without runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&with)
	h.c.groups = nil
	runtime.GC()
	runtime.ReadMemStats(&without)
	perOffset := (with.HeapAlloc - without.HeapAlloc) / (groups * partitions)
	t.Logf("%d bytes per offset", perOffset)
	h.is("at most 64 bytes per offset", perOffset <= 64, true)
}
