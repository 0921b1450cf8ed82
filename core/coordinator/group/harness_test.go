package group

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coretest/coordinatortest"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

type result = coordinatortest.Result

// harness runs a coordinator with the topics "t" (6 partitions) and "u" (2). Its helpers address the group "g".
type harness struct {
	*coordinatortest.Harness
	t *testing.T
	c *Coordinator
}

// newHarness takes broker configs as alternating keys and values. The initial rebalance delay defaults to 0.
func newHarness(t *testing.T, configs ...string) *harness {
	if key := "group.initial.rebalance.delay.ms"; !slices.Contains(configs, key) {
		configs = append(configs, key, "0")
	}
	var entries []event.ConfigEntry
	for pair := range slices.Chunk(configs, 2) {
		entries = append(entries, event.ConfigEntry{Key: pair[0], Value: pair[1]})
	}
	settings, err := metadata.NewSettings(entries, 0)
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := NewConfig(settings)
	if err != nil {
		t.Fatal(err)
	}
	h, rng := &harness{t: t}, rand.New(1)
	h.Harness = coordinatortest.New(func(p *coordinator.Partition) coordinator.State {
		h.c = New(cfg, p, rng)
		return h.c
	})
	h.CreateTopic("t", 6)
	h.CreateTopic("u", 2)
	return h
}

// is compares the printed forms of got and want.
func (h *harness) is(what string, got, want any) {
	h.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		h.t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

type firstError event.Code

func (f *firstError) Count(c event.Code) { *f = cmp.Or(*f, firstError(c)) }

// waiting is the code of a call without a response.
const waiting event.Code = -2

// code returns the first error code of a response.
func code(r *result) event.Code {
	if r.Reply == nil {
		return waiting
	}
	var f firstError
	r.Reply.(event.Response).CountCodes(&f)
	return event.Code(f)
}

func (h *harness) code(req event.Rejectable) event.Code { return code(h.Call(req)) }

func (h *harness) state() string {
	if g := h.c.groups["g"]; g != nil {
		return g.membership.listing().State
	}
	return stateDead
}

func commitOf(m event.Member, generation int32, topic string, offset int64, partitions ...int32) *event.OffsetCommit {
	t := event.TopicOffsets{MetadataTopic: event.MetadataTopic{Name: topic}}
	for _, p := range partitions {
		t.Partitions = append(t.Partitions, event.PartitionOffset{Partition: p, Offset: offset, LeaderEpoch: -1})
	}
	return &event.OffsetCommit{
		GroupID: "g", Member: m, Generation: generation, KnowsEpochs: true, RetentionMs: -1,
		Topics: []event.TopicOffsets{t},
	}
}

func adminCommit(topic string, offset int64) *event.OffsetCommit {
	return commitOf(event.Member{}, -1, topic, offset, 0)
}

func firstPartition(topic string) []event.TopicPartitions {
	return []event.TopicPartitions{{MetadataTopic: event.MetadataTopic{Name: topic}, Partitions: []int32{0}}}
}

// offset returns the committed offset of partition 0.
func (h *harness) offset(topic string) int64 {
	r := h.Call(&event.OffsetFetch{GroupID: "g", MemberEpoch: -1, Topics: firstPartition(topic)})
	return r.Reply.(*event.OffsetFetchReply).Topics[0].Partitions[0].Offset
}

// classicClient subscribes to "t", with a session timeout of 10s and a rebalance timeout of 30s.
type classicClient struct {
	event.JoinGroup
	h          *harness
	joining    *result
	generation int32
}

func (h *harness) classic(instance string) *classicClient {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}
	return &classicClient{h: h, JoinGroup: event.JoinGroup{
		GroupID: "g", Member: event.Member{InstanceID: instance}, Client: event.Client{ClientID: "c", ClientHost: "/h"},
		SessionTimeoutMs: 10_000, RebalanceTimeoutMs: 30_000, ProtocolType: "consumer", CanSkipAssignment: true,
		Protocols: protocols{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}}
}

func (c *classicClient) join() event.Code {
	c.joining = c.h.Call(new(c.JoinGroup))
	c.joined()
	return code(c.joining)
}

// joined adopts and returns the response to the last join, if there is one.
func (c *classicClient) joined() *event.JoinGroupReply {
	if c.joining == nil || c.joining.Reply == nil {
		return nil
	}
	r := c.joining.Reply.(*event.JoinGroupReply)
	c.MemberID, c.generation = r.MemberID, r.Generation
	return r
}

// sync sends SyncGroup. A leader deals out the partitions of "t" in turn.
func (c *classicClient) sync() *result {
	r := c.joined()
	req := &event.SyncGroup{GroupID: "g", Member: c.Member, Generation: c.generation}
	for i := 0; r != nil && i < len(r.Members); i++ {
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t"}}}
		for p := i; p < 6; p += len(r.Members) {
			a.Topics[0].Partitions = append(a.Topics[0].Partitions, int32(p))
		}
		req.Assignments = append(req.Assignments,
			event.MemberAssignment{MemberID: r.Members[i].MemberID, Assignment: a.AppendTo(nil)})
	}
	return c.h.Call(req)
}

// assigned returns the partitions in a SyncGroup response.
func (h *harness) assigned(r *result) (partitions []int32) {
	h.t.Helper()
	h.is("sync", code(r), event.CodeNone)
	var a kmsg.ConsumerMemberAssignment
	h.is("decoding the assignment", a.ReadFrom(r.Reply.(*event.SyncGroupReply).Assignment), nil)
	for _, t := range a.Topics {
		partitions = append(partitions, t.Partitions...)
	}
	return partitions
}

func (c *classicClient) heartbeat() event.Code {
	c.joined()
	return c.h.code(&event.Heartbeat{GroupID: "g", Member: c.Member, Generation: c.generation})
}

func (c *classicClient) commit(topic string, offset int64) event.Code {
	c.joined()
	return c.h.code(commitOf(c.Member, c.generation, topic, offset, 0))
}

func (c *classicClient) leave() event.Code {
	return c.h.code(&event.LeaveGroup{GroupID: "g", Members: []event.Member{c.Member}})
}

// stable forms a classic group that the first member leads.
func (h *harness) stable(instances ...string) (members []*classicClient) {
	for i, instance := range instances {
		members = append(members, h.classic(instance))
		members[i].join()
	}
	members[0].join()
	for _, m := range members {
		h.is("sync", code(m.sync()), event.CodeNone)
	}
	return members
}

// wait advances the clock while the given members heartbeat.
func (h *harness) wait(seconds int, members ...*classicClient) {
	for range seconds {
		h.Advance(event.Second)
		for _, m := range members {
			m.heartbeat()
		}
	}
}
