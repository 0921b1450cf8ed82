package streams

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

type (
	subtopologies = []event.Subtopology
	topics        = []event.StreamsTopic
)

func TestNewTopology_RejectsWithRemedy(t *testing.T) {
	in := []string{"in"}
	for want, list := range map[string]subtopologies{
		"use another topic":     {{Sources: []string{metadata.OffsetsTopic}}},
		"rename the topic":      {{Sources: in, RepartitionSinks: []string{"a b"}}},
		"give each subtopology": {{Sources: in}, {Sources: in}},
		"add one":               {{}},
		"set 0, because":        {{Sources: in, Changelogs: topics{{Name: "c", Partitions: 1}}}},
		"set 0 or more":         {{Repartitions: topics{{Name: "r", Partitions: -1}}}},
		"refer only to its own": {{Sources: in, Copartitioned: []event.CopartitionGroup{{Sources: []int16{1}}}}},
		"make it the sink":      {{Repartitions: topics{{Name: "r"}}}},
		"no records reach it":   {{Repartitions: topics{{Name: "r"}}, RepartitionSinks: []string{"r"}}},
		"shorten it":            {{ID: strings.Repeat("0", MaxName+1), Sources: in}},
		"has 20001 references":  {{Sources: slices.Repeat(in, maxReferences+1)}},
		"has 20002 references":  make(subtopologies, maxReferences+2),
		"has 20003 references":  {{Sources: in, Copartitioned: make([]event.CopartitionGroup, maxReferences+2)}},
	} {
		_, got := NewTopology(&event.Topology{Subtopologies: list})
		if got.Code != event.CodeStreamsInvalidTopology || !strings.Contains(got.Reason, want) {
			t.Errorf("got %v, want a message with %q", got, want)
		}
	}
}

// The subtopologies of a foreign-key join write to each other.
func TestSizeInputs_FollowsCyclesAndCopartitioning(t *testing.T) {
	joined := []event.CopartitionGroup{{Sources: []int16{0}, Repartitions: []int16{0}}}
	topology, _ := NewTopology(&event.Topology{Subtopologies: subtopologies{
		{ID: "10", Repartitions: topics{{Name: "grouped"}}},
		{
			ID: "0", Sources: []string{"left"}, Repartitions: topics{{Name: "response"}}, Copartitioned: joined,
			RepartitionSinks: []string{"subscription", "grouped"},
		},
		{
			ID: "1", Sources: []string{"right"}, Repartitions: topics{{Name: "subscription"}}, Copartitioned: joined,
			RepartitionSinks: []string{"response"},
		},
	}})
	counts := map[string]int32{"left": 2, "right": 5}
	fixed := topology.sizeRepartitions(counts)
	for i := range 2 {
		copartition(&topology.Subtopologies[i], joined[0], counts, fixed)
	}
	if got, want := fmt.Sprint(counts), "map[grouped:2 left:2 response:2 right:5 subscription:5]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// layoutOf returns a layout with the given numbers of tasks. Subtopologies with even indexes have state.
func layoutOf(tasks ...int32) *Layout {
	spec := &event.Topology{}
	for i := range tasks {
		s := event.Subtopology{ID: strconv.Itoa(i), Sources: []string{"in"}}
		if i%2 == 0 {
			s.Changelogs = topics{{Name: "c"}}
		}
		spec.Subtopologies = append(spec.Subtopologies, s)
	}
	topology, _ := NewTopology(spec)
	return &Layout{topology: topology, tasks: tasks}
}

func TestPartitions_ListsEachTopicOnce(t *testing.T) {
	l := layoutOf(4, 4)
	l.counts = map[string]int32{"in": 3}
	got := l.Partitions([]event.TaskIDs{
		{Subtopology: "0", Partitions: []int32{1, 2}}, {Subtopology: "1", Partitions: []int32{0, 2, 3}},
	})
	if len(got) != 1 || !slices.Equal(got[0].Partitions, []int32{0, 1, 2}) {
		t.Errorf("got %v, want the partitions 0, 1 and 2 of one topic", got)
	}
}

// reassign replaces each member's previous target.
func reassign(l *Layout, members []Member, standbys int) {
	for i, target := range l.Assign(members, standbys) {
		members[i].Previous = target
	}
}

func activeOf(m Member) []event.TP {
	return slices.DeleteFunc(slices.Clone(m.Previous), func(task event.TP) bool { return RoleOf(task) != Active })
}

func checkGuarantees(t *rapid.T, l *Layout, members []Member, standbys int) {
	processes := map[string]bool{}
	totals := make([]int, len(members))
	for _, m := range members {
		processes[m.Process] = true
	}
	for s, count := range l.tasks {
		shares := make([]int, len(members))
		for partition := range count {
			task := event.TP{Topic: Key(strconv.Itoa(s), Active), Partition: partition}
			runs, copies, holders := 0, 0, map[string]bool{}
			for i, m := range members {
				for _, held := range m.Previous {
					if As(Active, held) == task {
						copies++
						holders[m.Process] = true
					}
					if held == task {
						runs++
						shares[i]++
						totals[i]++
					}
				}
			}
			want := 1 + (1-s%2)*min(standbys, len(processes)-1)
			if runs != 1 || copies != want || len(holders) != want {
				t.Fatalf("task %d_%d runs %d times, with %d copies in %v", s, partition, runs, copies, holders)
			}
		}
		if slices.Max(shares)-slices.Min(shares) > 1 {
			t.Fatalf("subtopology %d is divided as %v", s, shares)
		}
	}
	if slices.Max(totals)-slices.Min(totals) > 1 {
		t.Fatalf("the tasks are divided as %v", totals)
	}
}

func TestAssign_GuaranteesHoldAsMembersComeAndGo(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := layoutOf(rapid.SliceOfN(rapid.Int32Range(1, 9), 1, 7).Draw(t, "tasks")...)
		standbys := rapid.IntRange(0, 2).Draw(t, "standbys")
		var members []Member
		for range 8 {
			leaves := func(Member) bool { return rapid.IntRange(0, 3).Draw(t, "stays") == 0 }
			members = slices.DeleteFunc(members, leaves)
			for range rapid.SampledFrom([]int{1, 1, 1, 2, 3, 2 * window}).Draw(t, "joining") {
				members = append(members, Member{Process: strconv.Itoa(rapid.IntRange(0, 3).Draw(t, "process"))})
			}
			reassign(l, members, standbys)
			checkGuarantees(t, l, members, standbys)

			before := slices.Clone(members)
			reassign(l, members, standbys)
			for i := range members {
				if !slices.Equal(activeOf(members[i]), activeOf(before[i])) {
					t.Fatalf("member %d gets other active tasks, although nothing has changed", i)
				}
			}
		}
	})
}

func TestAssign_PrefersStateAndOtherTags(t *testing.T) {
	l := layoutOf(4)
	var members []Member
	for i, zone := range []string{"a", "a", "b", "b"} {
		stored := event.TP{Topic: Key("0", Active), Partition: int32(3 - i)}
		members = append(members, Member{Process: strconv.Itoa(i), Tags: []string{zone}, Stored: []event.TP{stored}})
	}
	reassign(l, members, 1)
	standbyOf := func(task event.TP) int {
		return slices.IndexFunc(members, func(m Member) bool { return slices.Contains(m.Previous, As(Standby, task)) })
	}
	for i, m := range members {
		if !slices.Equal(activeOf(m), m.Stored) || members[standbyOf(m.Stored[0])].Tags[0] == m.Tags[0] {
			t.Fatalf("member %d has %v, and its standby is on member %d", i, m.Previous, standbyOf(m.Stored[0]))
		}
	}

	orphan := members[0].Stored[0]
	members = members[1:]
	heir := standbyOf(orphan)
	reassign(l, members, 1)
	if !slices.Contains(members[heir].Previous, orphan) {
		t.Errorf("the standby does not take over: its member has %v", members[heir].Previous)
	}
}

func TestAssign_PrefersTheProcessWithTheState(t *testing.T) {
	members := []Member{{Process: "p"}, {Process: "p"}, {Process: "q"}, {Process: "q"}}
	for partition := range int32(3) {
		members[2].Stored = append(members[2].Stored, event.TP{Topic: Key("0", Active), Partition: partition})
	}
	reassign(layoutOf(4), members, 0)
	if got := slices.Concat(members[2].Previous, members[3].Previous); !slices.Equal(got, members[2].Stored[:2]) {
		t.Errorf("the process with the state has %v, want its first two tasks", got)
	}
}

// The members have long, equal tags, and every thread of one process reports the state of every task.
func BenchmarkAssign_CostlyMembers(b *testing.B) {
	l := layoutOf(10_000)
	stored := l.Assign(make([]Member, 1), 0)[0]
	members := make([]Member, 1000)
	for i := range members {
		members[i] = Member{Process: strconv.Itoa(i), Tags: []string{strings.Repeat("x", 30_000)}}
		if i < window {
			members[i].Process, members[i].Stored = "0", stored
		}
	}
	for b.Loop() {
		l.Assign(members, 2)
	}
}

func BenchmarkAssign(b *testing.B) {
	l := layoutOf(slices.Repeat([]int32{100}, 100)...)
	members := make([]Member, 1000)
	for i := range members {
		members[i].Process = strconv.Itoa(i / 4)
	}
	for b.Loop() {
		l.Assign(members, 2)
	}
}
