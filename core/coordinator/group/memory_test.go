package group

import (
	"strconv"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coretest/coordinatortest"
	"github.com/highwater-log/highwater/core/event"
)

func TestMemoryLimit_RefusesGrowthAndRecovers(t *testing.T) {
	const size = 20_000
	h, text := newHarness(t, "offset.metadata.max.bytes", "20000"), strings.Repeat("x", size)
	commitTo := func(group int, partition int32) event.Code {
		return h.Call(&event.OffsetCommit{
			GroupID: event.GroupID(strconv.Itoa(group)), Generation: -1, RetentionMs: -1,
			Topics: []event.TopicOffsets{{
				MetadataTopic: event.MetadataTopic{Name: "t"},
				Partitions:    []event.PartitionOffset{{Partition: partition, Metadata: text}},
			}},
		}).Reply.(*event.GroupReply).Items[0]
	}
	fill := func(partition int32) (n int) {
		for n < 1000 && commitTo(n, partition) == event.CodeNone {
			n++
		}
		return n
	}
	groups := fill(0)
	grown := fill(1)
	if total := (groups + grown) * size; grown < groups/4 || total > coordinatortest.MaxBytes ||
		total < coordinatortest.MaxBytes*9/10 {
		t.Fatalf("%d groups were created, and %d of them could grow", groups, grown)
	}
	for range 2 {
		h.is("existing offset", commitTo(0, 0), event.CodeNone)
		h.is("new offset", commitTo(0, 2), event.CodePolicyViolation)
		m := h.classic("")
		m.GroupID, m.Protocols[0].Metadata = "0", make([]byte, size+1000)
		h.is("new member", h.code(&m.JoinGroup), event.CodeGroupMaxSizeReached)
		h.Reload()
		h.Advance(event.Second)
	}
	for i := range groups {
		h.Call(&event.DeleteGroup{GroupID: event.GroupID(strconv.Itoa(i))})
	}
	h.is("all memory is free", h.c.runtime.CanGrow(new(coordinator.Account), coordinatortest.MaxBytes), true)
}

func TestMemoryLimit_PrincipalLeavesRoomAcrossFailovers(t *testing.T) {
	t.Run("stored owner", func(t *testing.T) { fillAcrossFailovers(t, "hostile", 75) })
	// This name is too long for the log, so the objects lose their owner, like those that an older release has written.
	t.Run("lost owner", func(t *testing.T) { fillAcrossFailovers(t, strings.Repeat("h", 1000), 90) })
}

func fillAcrossFailovers(t *testing.T, hostile string, maxPercent int64) {
	h, groups := newHarness(t, "offset.metadata.max.bytes", "20000"), 0
	h.AddUsers()
	commitTo := func(principal string, group int, partition int32, size int) bool {
		h.Principal = principal
		return h.Call(&event.OffsetCommit{
			GroupID: event.GroupID(strconv.Itoa(group)), Generation: -1, RetentionMs: -1,
			Topics: []event.TopicOffsets{{
				MetadataTopic: event.MetadataTopic{Name: "t"},
				Partitions:    []event.PartitionOffset{{Partition: partition, Metadata: strings.Repeat("x", size)}},
			}},
		}).Reply.(*event.GroupReply).Items[0] == event.CodeNone
	}
	for round := range 4 {
		first := groups
		for commitTo(hostile, groups, 0, 20_000) {
			groups++
		}
		h.Principal = "monitor"
		for i := first; i < groups; i++ {
			h.Call(&event.OffsetFetch{GroupID: event.GroupID(strconv.Itoa(i)), All: true})
		}
		for i := first; i < groups; i++ {
			commitTo(hostile, i, 1, 20_000)
		}
		s, _ := h.Runtime.Shortages()
		percent := 100 * s.Used / s.Limit
		if !s.Lasts || s.Principal != hostile || percent < 74 || percent > maxPercent || round == 0 && percent > 75 {
			t.Fatalf("after %d failovers: %+v", round, s)
		}
		h.is("another principal's new group", commitTo("tenant", -1-round, 0, 20_000), true)
		h.Reload()
		h.Advance(event.Second)
	}
	for i := range groups {
		h.Call(&event.DeleteGroup{GroupID: event.GroupID(strconv.Itoa(i))})
	}
	s, _ := h.Runtime.Shortages()
	h.is("the shortage lasts after the deletion", s.Lasts, false)
}
