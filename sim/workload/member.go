package workload

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Operations of group members.
const (
	DoHeartbeat    = "heartbeat" // joins first if necessary
	DoCommit       = "commit"
	DoStaleCommit  = "stale-commit" // commits under an earlier membership
	DoFetchOffsets = "fetch-offsets"
	DoLeave        = "leave"
	DoVanish       = "vanish" // forgets the membership without leaving
)

// GroupSessionMs is the session and rebalance timeout of all members.
const GroupSessionMs = 400

// Groups returns the IDs of the classic group and the KIP-848 group. Both subscribe to the first topic.
func Groups() []string { return []string{classicGroup, "consumer"} }

const classicGroup = "classic"

// GroupOp is an assignment (DoHeartbeat), commit (DoCommit) or offset read (DoFetchOffsets) of one partition.
type GroupOp struct {
	Do, Group, Member     string
	Generation, Partition int32
	Offset                int64  // unique among commits
	Invoke, Return        uint64 // event numbers; Return is 0 if the outcome is unknown
	Rejected              bool
}

// GroupHistory returns the group operations of the client.
func (c *Client) GroupHistory() []GroupOp {
	if g, ok := c.role.(*member); ok {
		return g.history
	}
	return nil
}

// AddMembers adds three members of each group to p.
func AddMembers(p *fault.Plan) {
	h := &p.Header
	h.Cleaner = &fault.Cleaner{BackoffMs: 200, MapBytes: 4 << 10}
	for i := range 6 {
		id := len(h.Clients)
		s := fault.NewRand(h.Seed, fault.StreamWorkload, uint64(id)).Seq()
		h.Clients = append(h.Clients, memberSpec(h, Groups()[i%2]))
		for range 50 {
			do := fault.Pick(s, DoHeartbeat, DoHeartbeat, DoCommit, DoCommit, DoStaleCommit, DoFetchOffsets)
			if s.OneIn(16) {
				do = fault.Pick(s, DoLeave, DoLeave, DoVanish)
			}
			pause := event.Time(s.LogBetween(1, 60*h.NodeCount())) * event.Millisecond
			p.Ops = append(p.Ops, fault.Op{Client: id, Do: do, Pause: pause})
		}
	}
}

func memberSpec(h *fault.Header, group string) fault.Client {
	spec := fault.Client{Role: fault.Member, Group: group, Timeout: event.Second, Backoff: 50 * event.Millisecond}
	for n := range h.NodeCount() {
		spec.Bootstrap = append(spec.Bootstrap, n)
	}
	return spec
}

// NewFinalMember returns a client that joins a group, waits until it owns every partition and reads the offsets.
func NewFinalMember(id int, h *fault.Header, group string) *Client {
	c := newClient(id, h, memberSpec(h, group))
	c.role = &member{coordinator: noLeader, final: true}
	return c
}

type membership struct {
	id         string
	generation int32 // or member epoch; 0 if the member must join
	owned      []int32
}

// member is the role of a group member. It has one request in flight.
type member struct {
	membership
	stale                membership
	coordinator          int
	topicID              [16]byte
	busy, final, fetched bool
	retryAt              event.Time
	history              []GroupOp
}

func (g *member) done(c *Client) bool {
	return !g.busy && c.next == len(c.ops) && (!g.final || g.fetched)
}

func (g *member) deadline(c *Client) event.Time {
	if g.busy {
		return event.Never
	}
	return max(g.retryAt, c.pauseUntil)
}

func (g *member) pump(c *Client, m Moment) {
	switch {
	case g.done(c) || m.Now < g.deadline(c):
	case g.coordinator == noLeader || !c.ensureConnected(g.coordinator):
		g.findCoordinator(c, m)
	case !g.final:
		do := c.ops[c.next].Do
		c.advance(m)
		g.perform(c, m, do)
	case len(g.owned) >= fault.GroupPartitions:
		g.fetchOffsets(c, m)
	default:
		g.retryAt = c.retryTime(m)
		g.perform(c, m, DoHeartbeat)
	}
}

func (g *member) perform(c *Client, m Moment, do string) {
	classic := c.spec.Group == classicGroup
	switch {
	case do == DoFetchOffsets:
		g.fetchOffsets(c, m)
	case do == DoCommit && len(g.owned) > 0:
		g.commit(c, m, g.membership)
	case do == DoStaleCommit && len(g.stale.owned) > 0:
		g.commit(c, m, g.stale)
	case do == DoVanish:
		g.reset("")
	case do == DoLeave && g.id != "":
		var req kmsg.Request = &kmsg.LeaveGroupRequest{Version: 2, Group: c.spec.Group, MemberID: g.id}
		if !classic {
			req = &kmsg.ConsumerGroupHeartbeatRequest{
				Version: 1, Group: c.spec.Group, MemberID: g.id, MemberEpoch: -1, RebalanceTimeoutMillis: -1,
			}
		}
		g.reset("")
		callGroup(g, c, m, req, func(Moment, kmsg.Response) {})
	case !classic:
		g.consumerHeartbeat(c, m)
	case g.generation == 0:
		g.join(c, m)
	default:
		req := &kmsg.HeartbeatRequest{Version: 4, Group: c.spec.Group, MemberID: g.id, Generation: g.generation}
		callGroup(g, c, m, req, func(_ Moment, r *kmsg.HeartbeatResponse) { g.succeeded(c, r.ErrorCode) })
	}
}

// reset gives up all partitions. The member joins again with the given ID.
func (g *member) reset(id string) {
	if len(g.owned) > 0 {
		g.stale = g.membership
	}
	g.membership = membership{id: id}
}

// callGroup sends req to the coordinator. It does not call then if the connection is lost.
func callGroup[R kmsg.Response](g *member, c *Client, m Moment, req kmsg.Request, then func(Moment, R)) {
	g.busy = true
	c.callAt(m, g.coordinator, req, func(m Moment, response kmsg.Response) {
		g.busy = false
		if r, ok := response.(R); ok {
			then(m, r)
		}
	})
}

// succeeded reports whether code is zero, and otherwise handles the error.
func (g *member) succeeded(c *Client, code int16) bool {
	switch event.Code(code) {
	case event.CodeNone:
	case event.CodeNotCoordinator, event.CodeCoordinatorNotAvailable, event.CodeCoordinatorLoadInProgress:
		g.coordinator = noLeader
	case event.CodeRebalanceInProgress, event.CodeIllegalGeneration:
		g.reset(g.id)
	case event.CodeUnknownMemberID, event.CodeFencedMemberEpoch:
		g.reset("")
	default:
		c.fail(fmt.Sprintf("group %s returned unexpected error %d", c.spec.Group, code))
	}
	return code == 0
}

func (g *member) findCoordinator(c *Client, m Moment) {
	g.busy = true
	req := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: c.spec.Group}
	c.call(m, req, func(m Moment, response kmsg.Response) {
		g.busy, g.retryAt = false, c.retryTime(m)
		if r, ok := response.(*kmsg.FindCoordinatorResponse); ok && r.ErrorCode == 0 {
			g.coordinator = int(r.NodeID)
			c.ensureConnected(g.coordinator)
		}
	})
}

func (g *member) join(c *Client, m Moment) {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{c.topics[0].Name}}
	callGroup(g, c, m, &kmsg.JoinGroupRequest{
		Version: 7, Group: c.spec.Group, MemberID: g.id, ProtocolType: "consumer",
		SessionTimeoutMillis: GroupSessionMs, RebalanceTimeoutMillis: GroupSessionMs,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin", Metadata: subscription.AppendTo(nil)}},
	}, func(m Moment, r *kmsg.JoinGroupResponse) {
		if event.Code(r.ErrorCode) == event.CodeMemberIDRequired {
			g.id = r.MemberID
		} else if g.succeeded(c, r.ErrorCode) {
			g.sync(c, m, r)
		}
	})
}

func (g *member) sync(c *Client, m Moment, joined *kmsg.JoinGroupResponse) {
	req := &kmsg.SyncGroupRequest{Version: 4, Group: c.spec.Group, MemberID: g.id, Generation: joined.Generation}
	for i := range joined.Members {
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: c.topics[0].Name}}}
		for p := i; p < fault.GroupPartitions; p += len(joined.Members) {
			a.Topics[0].Partitions = append(a.Topics[0].Partitions, int32(p))
		}
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{
			MemberID: joined.Members[i].MemberID, MemberAssignment: a.AppendTo(nil),
		})
	}
	callGroup(g, c, m, req, func(m Moment, r *kmsg.SyncGroupResponse) {
		if !g.succeeded(c, r.ErrorCode) {
			return
		}
		var a kmsg.ConsumerMemberAssignment
		if err := a.ReadFrom(r.MemberAssignment); err != nil || len(a.Topics) != 1 {
			c.fail(fmt.Sprintf("SyncGroup returned assignment %x, which no leader sent", r.MemberAssignment))
			return
		}
		g.generation, g.owned = req.Generation, a.Topics[0].Partitions
		g.recordAssignment(c, m)
	})
}

func (g *member) consumerHeartbeat(c *Client, m Moment) {
	if g.generation == 0 {
		g.id = fmt.Sprintf("%s-%d", c.name, m.Event)
	}
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: c.spec.Group, MemberID: g.id, MemberEpoch: g.generation,
		RebalanceTimeoutMillis: GroupSessionMs, SubscribedTopicNames: []string{c.topics[0].Name},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if len(g.owned) > 0 {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: g.topicID, Partitions: g.owned}}
	}
	callGroup(g, c, m, req, func(m Moment, r *kmsg.ConsumerGroupHeartbeatResponse) {
		if !g.succeeded(c, r.ErrorCode) {
			return
		}
		g.generation = r.MemberEpoch
		if r.Assignment != nil {
			g.owned = nil
			for _, t := range r.Assignment.Topics {
				g.topicID, g.owned = t.TopicID, t.Partitions
			}
		}
		g.recordAssignment(c, m)
	})
}

func (g *member) recordAssignment(c *Client, m Moment) {
	for _, p := range g.owned {
		g.history = append(g.history, GroupOp{
			Do: DoHeartbeat, Group: c.spec.Group, Member: g.id, Generation: g.generation, Partition: p, Return: m.Event,
		})
	}
}

func (g *member) commit(c *Client, m Moment, as membership) {
	n := len(g.history)
	p := kmsg.OffsetCommitRequestTopicPartition{Partition: as.owned[c.next%len(as.owned)], Offset: int64(m.Event)}
	g.history = append(g.history, GroupOp{
		Do: DoCommit, Group: c.spec.Group, Member: as.id, Generation: as.generation, Partition: p.Partition,
		Offset: p.Offset, Invoke: m.Event + 1,
	})
	t := kmsg.OffsetCommitRequestTopic{Topic: c.topics[0].Name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}
	callGroup(g, c, m, &kmsg.OffsetCommitRequest{
		Version: 9, Group: c.spec.Group, MemberID: as.id, Generation: as.generation,
		Topics: []kmsg.OffsetCommitRequestTopic{t},
	}, func(m Moment, r *kmsg.OffsetCommitResponse) {
		switch code := r.Topics[0].Partitions[0].ErrorCode; event.Code(code) {
		case event.CodeNone, event.CodeUnknownMemberID, event.CodeIllegalGeneration, event.CodeStaleMemberEpoch,
			event.CodeRebalanceInProgress, event.CodeUnknownTopicOrPartition:
			g.history[n].Return, g.history[n].Rejected = m.Event, code != 0
		default:
			g.succeeded(c, code)
		}
	})
}

func (g *member) fetchOffsets(c *Client, sent Moment) {
	t := kmsg.OffsetFetchRequestTopic{Topic: c.topics[0].Name}
	for p := range int32(fault.GroupPartitions) {
		t.Partitions = append(t.Partitions, p)
	}
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: c.spec.Group, Topics: []kmsg.OffsetFetchRequestTopic{t}}
	callGroup(g, c, sent, req, func(m Moment, r *kmsg.OffsetFetchResponse) {
		if g.fetched = g.succeeded(c, r.ErrorCode); !g.fetched {
			return
		}
		for _, p := range r.Topics[0].Partitions {
			g.history = append(g.history, GroupOp{
				Do: DoFetchOffsets, Group: c.spec.Group, Partition: p.Partition, Offset: p.Offset,
				Invoke: sent.Event + 1, Return: m.Event,
			})
		}
	})
}
