package workload

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// heartbeatInterval is the pause of a member that has no planned operations left.
const heartbeatInterval = 100 * event.Millisecond

// maxLookups is the number of FindCoordinator requests after which a member skips an operation. A group whose log was
// destroyed never has a coordinator again.
const maxLookups = 6

// member is the role of a group's client. It has one request in flight.
type member struct {
	MemberState
	stale    MemberState // before it last gave up all partitions
	instance *string     // nil unless the member is static
	classic  bool        // uses JoinGroup and SyncGroup
	joined   bool
	topicID  [16]byte

	coordinator, lookups int
	busy                 bool
	retryAt              event.Time
	history              []GroupOp

	// What to do after the planned operations.
	heartbeating, mustRead, awaitsExpiry bool
}

func newMember(c *Client) *member {
	g := &member{
		coordinator: noLeader, classic: c.spec.Group != ConsumerGroup, heartbeating: c.spec.Group != StandaloneGroup,
	}
	if c.spec.Static {
		g.instance = &c.name
	}
	return g
}

func (g *member) done(c *Client) bool {
	return !g.busy && c.next == len(c.ops) && !g.heartbeating && !g.mustRead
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
	case c.next < len(c.ops):
		do := c.ops[c.next].Do
		c.advance(m)
		g.perform(c, m, do)
	case g.mustRead && (len(g.Owned) == fault.GroupPartitions || c.spec.Group == StandaloneGroup):
		g.retryAt = m.Now + heartbeatInterval
		g.fetchOffsets(c, m)
	default:
		g.retryAt = m.Now + heartbeatInterval
		g.perform(c, m, DoHeartbeat)
	}
}

func (g *member) perform(c *Client, m Moment, do string) {
	switch {
	case do == DoFetchOffsets:
		g.fetchOffsets(c, m)
	case do == DoDeleteGroup:
		g.deleteGroup(c, m)
	case c.spec.Group == StandaloneGroup:
		g.commit(c, m, do, MemberState{Generation: -1, Owned: allPartitions()})
	case do == DoCommit && len(g.Owned) > 0:
		g.commit(c, m, DoCommit, g.MemberState)
	case do == DoStaleCommit && len(g.stale.Owned) > 0:
		g.commit(c, m, DoCommit, g.stale)
	case do == DoVanish:
		g.reset("")
	case do == DoLeave:
		g.leave(c, m)
	case do == DoMigrate:
		g.leave(c, m)
		g.classic = !g.classic
	case !g.classic:
		g.consumerHeartbeat(c, m)
	case g.joined:
		g.classicHeartbeat(c, m)
	default:
		g.join(c, m)
	}
}

// reset gives up all partitions. The member joins again with the given ID.
func (g *member) reset(id string) {
	if len(g.Owned) > 0 {
		g.stale = g.MemberState
	}
	g.MemberState, g.joined = MemberState{ID: id}, false
}

// leave does what a consumer does when it is closed: a static member keeps its place.
func (g *member) leave(c *Client, m Moment) {
	id, ignore := g.ID, func(Moment, kmsg.Response) {}
	g.reset("")
	switch {
	case id == "":
	case !g.classic:
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: c.spec.Group, MemberID: id, MemberEpoch: event.EpochLeave, RebalanceTimeoutMillis: -1,
		}
		if g.instance != nil {
			req.InstanceID, req.MemberEpoch = g.instance, event.EpochStaticLeave
		}
		callGroup(g, c, m, req, ignore)
	case g.instance == nil:
		callGroup(g, c, m, &kmsg.LeaveGroupRequest{Version: 2, Group: c.spec.Group, MemberID: id}, ignore)
	}
}

// callGroup sends req to the coordinator. It does not call then if the connection is lost.
func callGroup[R kmsg.Response](g *member, c *Client, m Moment, req kmsg.Request, then func(Moment, R)) {
	g.busy, g.lookups = true, 0
	c.callAt(m, g.coordinator, req, func(now Moment, response kmsg.Response) {
		g.busy = false
		if r, ok := response.(R); ok {
			then(now, r)
		}
	})
}

// succeeded reports whether code is zero, and otherwise handles the error.
func (g *member) succeeded(c *Client, code int16) bool {
	switch event.Code(code) {
	case event.CodeNone:
		return true
	case event.CodeNotCoordinator, event.CodeCoordinatorNotAvailable, event.CodeCoordinatorLoadInProgress:
		g.coordinator = noLeader
	case event.CodeRebalanceInProgress:
		g.joined = false
		if !c.spec.Cooperative {
			g.reset(g.ID)
		}
	case event.CodeIllegalGeneration, event.CodeUnreleasedInstanceID, event.CodeFencedMemberEpoch:
		g.reset(g.ID)
	case event.CodeUnknownMemberID, event.CodeGroupIDNotFound, event.CodeFencedInstanceID:
		// The checker of static-fencing decides whether the member was fenced rightly.
		g.reset("")
	default:
		c.fail(fmt.Sprintf("group %s returned unexpected error %s", c.spec.Group, event.Code(code)))
	}
	g.Confirmed = 0
	return false
}

func (g *member) findCoordinator(c *Client, m Moment) {
	g.lookups++
	if g.lookups%maxLookups == 0 && c.next < len(c.ops) {
		c.advance(m)
	}
	g.busy = true
	req := &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: c.spec.Group}
	c.call(m, req, func(m Moment, response kmsg.Response) {
		g.busy, g.retryAt = false, m.Now+event.Time(min(g.lookups, 3))*c.spec.Backoff
		if r, ok := response.(*kmsg.FindCoordinatorResponse); ok && r.ErrorCode == 0 {
			g.coordinator = int(r.NodeID)
			c.ensureConnected(g.coordinator)
		}
	})
}

func (g *member) consumerHeartbeat(c *Client, sent Moment) {
	if g.ID == "" {
		g.ID = fmt.Sprintf("%s-%d", c.name, sent.Event)
	}
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: c.spec.Group, MemberID: g.ID, InstanceID: g.instance, MemberEpoch: g.Generation,
		RebalanceTimeoutMillis: c.groupSessionMs, SubscribedTopicNames: []string{c.topics[0].Name},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if c.id%3 == 0 {
		req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, &c.topics[0].Name
	}
	if c.id%5 == 0 {
		req.ServerAssignor = new("range")
	}
	if len(g.Owned) > 0 {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: g.topicID, Partitions: g.Owned}}
	}
	callGroup(g, c, sent, req, func(m Moment, r *kmsg.ConsumerGroupHeartbeatResponse) {
		if !g.succeeded(c, r.ErrorCode) {
			return
		}
		if r.Assignment != nil {
			g.Owned = nil
			for _, t := range r.Assignment.Topics {
				g.topicID, g.Owned = t.TopicID, t.Partitions
			}
		}
		g.Generation, g.Confirmed, g.joined = r.MemberEpoch, sent.Now, true
		g.recordAssignment(c, sent, m)
	})
}

// record adds an operation to the history. The result is valid until the next call.
func (g *member) record(c *Client, sent Moment, do string, as MemberState, partition int32) *GroupOp {
	if g.instance != nil {
		as.ID = *g.instance
	}
	g.history = append(g.history, GroupOp{
		Do: do, Group: c.spec.Group, Member: as.ID, Node: g.coordinator, Generation: as.Generation,
		Partition: partition, Offset: -1, Invoke: sent.Event + 1, Assigned: as.assigned,
	})
	return &g.history[len(g.history)-1]
}

func (g *member) recordAssignment(c *Client, sent, m Moment) {
	g.assigned = m.Event
	for _, p := range g.Owned {
		g.record(c, sent, DoHeartbeat, g.MemberState, p).Return = m.Event
	}
}
