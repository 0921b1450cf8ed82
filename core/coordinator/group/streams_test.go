package group

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coretest/coordinatortest"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// newStreamsHarness returns a harness that assigns at once, with one standby per task.
func newStreamsHarness(t *testing.T, configs ...string) *harness {
	h := newHarness(t, append(configs, "group.streams.initial.rebalance.delay.ms", "0",
		"group.streams.assignment.interval.ms", "0", "group.streams.num.standby.replicas", "1")...)
	return h
}

// streamsClient consumes "u", which has two partitions, into a store with the changelog "c".
type streamsClient struct {
	event.StreamsHeartbeat
	h     *harness
	reply *event.StreamsHeartbeatReply
}

func (h *harness) thread(id, process string) *streamsClient {
	return &streamsClient{h: h, StreamsHeartbeat: event.StreamsHeartbeat{
		GroupID: "g", Member: event.Member{MemberID: id}, ProcessID: process, RebalanceTimeoutMs: 30_000,
		Owned: &event.Tasks{}, Endpoint: &event.UserEndpoint{Host: process, Port: 1},
		Tags: []event.ConfigEntry{{Key: "zone", Value: process}},
		Topology: &event.Topology{Subtopologies: []event.Subtopology{
			{ID: "0", Sources: []string{"u"}, Changelogs: []event.StreamsTopic{{Name: "c"}}},
		}},
	}}
}

// beat sends a heartbeat, and returns the error code or else the tasks that the member has then.
func (c *streamsClient) beat() string {
	req := c.StreamsHeartbeat
	if req.Epoch != event.EpochJoin {
		req.Topology = nil
	}
	c.reply = c.h.Call(&req).Reply.(*event.StreamsHeartbeatReply)
	if c.reply.Code != event.CodeNone {
		return c.reply.Code.String()
	}
	c.Epoch, c.EndpointEpoch = c.reply.Epoch, c.reply.EndpointEpoch
	if c.reply.Assigned != nil {
		c.Owned = c.reply.Assigned
	}
	return fmt.Sprint(c.Owned.Active, c.Owned.Standby)
}

func TestStreams_CreatesInternalTopicsAsTheClient(t *testing.T) {
	h := newStreamsHarness(t)
	a := h.thread("a", "p")
	a.Identity = &event.Identity{Principal: "User:a"}
	h.is("join", a.beat(), "[] []")
	a.beat()
	h.is("requests", len(h.Sent), 1)
	sent := h.Respond(&event.CreateTopicsReply{Topics: []event.CreateTopicReply{{Name: "c", Code: 29, Reason: "no"}}})
	h.is("client", sent.(*event.Forward).Client, a.Identity)
	topic := sent.(*event.Forward).Request.(*event.CreateTopics).Topics[0]
	h.is("topic", fmt.Sprint(topic.Name, topic.Partitions, topic.Replicas), "c2 -1")
	a.beat()
	h.is("status", a.reply.Statuses, "[{3 Internal topics are missing: c; Creation failed: c (no).}]")
	h.is("state", h.state(), stateNotReady)
	h.is("requests during the backoff", len(h.Sent), 0)
	h.Advance(5 * event.Second)
	a.beat()
	h.is("requests after the backoff", len(h.Sent), 1)
	h.CreateTopic("c", 2)
	h.is("tasks", a.beat(), "[{0 [0 1]}] []")
	h.is("status", a.reply.Statuses, "[]")
}

func TestStreams_CreatesManyTopicsInSeveralRequests(t *testing.T) {
	h := newStreamsHarness(t)
	a := h.thread("a", "p")
	s := &a.Topology.Subtopologies[0]
	for i := range 1000 {
		s.Changelogs = append(s.Changelogs, event.StreamsTopic{Name: strconv.Itoa(i)})
	}
	var sizes []int
	for a.beat() == "[] []" {
		topics := h.Respond(&event.CreateTopicsReply{}).(*event.Forward).Request.(*event.CreateTopics).Topics
		sizes = append(sizes, len(topics))
		for _, topic := range topics {
			h.CreateTopic(topic.Name, topic.Partitions)
		}
	}
	h.is("topics per request", sizes, "[500 500 1]")
	h.is("tasks", a.beat(), "[{0 [0 1]}] []")
}

func TestStreams_ChangesRolesInOneStepAndSurvivesReloads(t *testing.T) {
	h := newStreamsHarness(t)
	h.CreateTopic("c", 2)
	a, b := h.thread("a", "p"), h.thread("b", "q")
	step := func(what string, c *streamsClient, want string) {
		t.Helper()
		h.is(what, c.beat(), want)
		before := h.c.View("g")
		h.Compact(false)
		h.Reload()
		after := h.c.View("g")
		h.is(what+": topics", after.Topology.Topics(), before.Topology.Topics())
		after.Topology = before.Topology
		if fmt.Sprint(before) != fmt.Sprint(after) {
			t.Fatalf("%s: stored %+v, loaded %+v", what, before, after)
		}
	}
	step("first", a, "[{0 [0 1]}] []")
	step("second", b, "[] [{0 [0]}]")
	step("demotion", a, "[{0 [0]}] [{0 [1]}]")
	step("still unreleased", b, "[] [{0 [0]}]")
	h.is("commit while revoking", h.code(commitOf(a.Member, a.Epoch, "u", 1, 1)), event.CodeNone)
	older := a.Epoch
	step("released", a, "[{0 [0]}] [{0 [1]}]")
	h.is("older epoch, kept task", h.code(commitOf(a.Member, older, "u", 1, 0)), event.CodeNone)
	h.is("older epoch, standby", h.code(commitOf(a.Member, older, "u", 1, 1)), event.CodeStaleMemberEpoch)
	step("acquired", b, "[{0 [1]}] [{0 [0]}]")
	a.beat()
	h.is("endpoints after a reload", len(a.reply.Endpoints), 2)
	h.is("state", h.state(), stateStable)
	h.is("placement", h.c.groups["g"].membership.(*streamsGroup).placement, placement{standbys: 1})

	h.Advance(40 * event.Second)
	b.beat()
	h.Advance(10 * event.Second)
	step("promotion", b, "[{0 [0 1]}] []")
}

func TestStreams_KeepsItsTopologyUntilDeleted(t *testing.T) {
	h := newStreamsHarness(t)
	h.CreateTopic("c", 2)
	a, other := h.thread("a", "p"), h.thread("b", "p")
	other.Topology.Subtopologies[0].Changelogs[0].Replicas = 3
	a.beat()
	before := h.c.View("g")
	h.is("other topology", other.beat(), event.CodeInvalidRequest)
	h.is("unchanged", reflect.DeepEqual(before, h.c.View("g")), true)
	a.Epoch = event.EpochLeave
	a.beat()
	h.is("delete", h.code(&event.DeleteGroup{GroupID: "g"}), event.CodeNone)
	h.Compact(false)
	h.is("records", len(h.Records()), 0)
	h.is("new topology", other.beat(), "[{0 [0 1]}] []")
}

func TestStreams_Limits(t *testing.T) {
	h := newStreamsHarness(t, metadata.StreamsMaxSize, "1")
	h.CreateTopic("c", 2)
	large := func(group int, bytes int) *streamsClient {
		c := h.thread("a", "p")
		c.GroupID = event.GroupID(strconv.Itoa(group))
		c.Topology.Subtopologies[0].Changelogs[0].Configs = []event.ConfigEntry{{Value: strings.Repeat("x", bytes)}}
		return c
	}
	h.is("topology above a record", large(0, coordinatortest.MaxBatch).beat(), event.CodeStreamsInvalidTopology)
	long := h.thread("a", strings.Repeat("p", 256))
	long.Endpoint.Host = "p"
	h.is("long process ID", long.beat(), event.CodeInvalidRequest)
	long.ProcessID, long.Endpoint.Host = "p", long.ProcessID
	h.is("long host", long.beat(), event.CodeInvalidRequest)
	h.is("groups", len(h.c.groups), 0)
	h.thread("a", "p").beat()
	h.is("second member", h.thread("b", "p").beat(), event.CodeGroupMaxSizeReached)

	admitted := 0
	for admitted < 1000 && large(admitted, 20_000).beat() == "[{0 [0 1]}] []" {
		admitted++
	}
	h.is("topologies count as memory", admitted > 10 && admitted < coordinatortest.MaxBytes/20_000/10, true)
	h.Advance(20 * 60 * event.Second)
	h.is("groups after their members have expired", len(h.c.groups), 0)
	h.is("all memory is free", h.c.runtime.CanGrow(new(coordinator.Account), coordinatortest.MaxBytes), true)
}

// No stored state, however it arose, may violate an invariant later.
func TestStreams_SurvivesForgedRecords(t *testing.T) {
	for seed := range testsize.Pick[uint64](20, 100, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &randomWalk{rng: rand.New(seed), harness: newStreamsHarness(t)}
			w.CreateTopic("c", 2)
			scratch := newStreamsHarness(t)
			members := []*streamsClient{w.thread("a", "p"), w.thread("b", "p"), w.thread("c", "q")}
			for range 200 {
				c := members[w.rng.IntN(len(members))]
				if w.rng.Chance(1, 8) {
					c.Epoch = event.EpochLeave
				}
				c.beat()
				if c.reply.Epoch <= 0 {
					c.Epoch, c.Owned = event.EpochJoin, &event.Tasks{}
				}
				w.Call(&event.DescribeStreamsGroup{GroupID: "g"})
				if w.rng.Chance(1, 10) {
					w.reloadWithForgedRecords(scratch.c)
				}
			}
			w.Advance(300 * event.Second)
		})
	}
}

func TestStreams_ComputesAnOversizedAssignmentOnce(t *testing.T) {
	const tasks = 2000
	h := newStreamsHarness(t)
	h.CreateTopic("wide", tasks)
	join := func(id string) string {
		c := h.thread(id, id)
		c.Topology.Subtopologies = []event.Subtopology{{ID: "0", Sources: []string{"wide"}}}
		c.beat()
		return c.reply.Reason
	}
	h.is("refused", strings.Contains(join("a"), "too large to store"), true)

	g := h.c.groups["g"].membership.(*streamsGroup)
	var refusal event.Failure
	allocations := testing.AllocsPerRun(1, func() { _, refusal = g.assignIfDue() })
	h.is("refused again", refusal.Code, event.CodeUnknownServer)
	h.is("allocations", allocations, 0)
	join("b")
	join("c")
	h.is("with more members", join("d"), "")
}
