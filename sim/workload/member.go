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
	*script
	MemberState
	former   MemberState // before it last gave up all partitions
	instance *string     // nil unless the member is static
	classic  bool        // uses JoinGroup and SyncGroup
	joined   bool
	ownedID  [16]byte // the ID of the topic of Owned

	group   destination
	lookups int // since the last request to the coordinator
	history []GroupOp

	// What to do after the planned operations.
	heartbeating, mustRead, awaitsExpiry bool
}

func newMember(c *Client) *member {
	g := &member{
		group: destination{key: c.spec.Group}, classic: c.spec.Group != ConsumerGroup,
		heartbeating: c.spec.Group != StandaloneGroup,
	}
	g.script = newScript(c, g.run)
	g.hasMore = func() bool { return g.heartbeating || g.mustRead }
	if c.spec.Static {
		g.instance = &c.name
	}
	return g
}

func (g *member) run() {
	switch {
	case !g.c.ensureConnected(g.brokerOf(g.group)):
		g.connect()
	case g.c.next < len(g.c.ops):
		g.perform(g.takeOp().Do)
	case g.mustRead && (len(g.Owned) == fault.GroupPartitions || g.c.spec.Group == StandaloneGroup):
		g.notBefore = g.now.Now + heartbeatInterval
		g.fetchOffsets()
	default:
		g.notBefore = g.now.Now + heartbeatInterval
		g.perform(DoHeartbeat)
	}
}

func (g *member) perform(do string) {
	switch {
	case do == DoFetchOffsets:
		g.fetchOffsets()
	case do == DoDeleteGroup:
		g.deleteGroup()
	case g.c.spec.Group == StandaloneGroup:
		g.commit(do, MemberState{Generation: -1, Owned: allPartitions()})
	case do == DoCommit && len(g.Owned) > 0:
		g.commit(DoCommit, g.MemberState)
	case do == DoStaleCommit && len(g.former.Owned) > 0:
		g.commit(DoCommit, g.former)
	case do == DoVanish:
		g.reset("")
	case do == DoLeave:
		g.leave()
	case do == DoMigrate:
		g.leave()
		g.classic = !g.classic
	case !g.classic:
		g.consumerHeartbeat()
	case g.joined:
		g.classicHeartbeat()
	default:
		g.join()
	}
}

// reset gives up all partitions. The member joins again with the given ID.
func (g *member) reset(id string) {
	if len(g.Owned) > 0 {
		g.former = g.MemberState
	}
	g.MemberState, g.joined = MemberState{ID: id}, false
}

// leave does what a consumer does when it is closed: a static member keeps its place.
func (g *member) leave() {
	id := g.ID
	g.reset("")
	switch {
	case id == "":
	case !g.classic:
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: g.c.spec.Group, MemberID: id, MemberEpoch: event.EpochLeave, RebalanceTimeoutMillis: -1,
		}
		if g.instance != nil {
			req.InstanceID, req.MemberEpoch = g.instance, event.EpochStaticLeave
		}
		g.call(req)
	case g.instance == nil:
		g.call(&kmsg.LeaveGroupRequest{Version: 2, Group: g.c.spec.Group, MemberID: id})
	}
}

// call sends req to the coordinator once. It returns nil if the connection is lost.
func (g *member) call(req kmsg.Request) kmsg.Response {
	g.lookups = 0
	return g.exchange(g.brokerOf(g.group), req).resp
}

// succeeded reports whether code is zero, and otherwise handles the error.
func (g *member) succeeded(code int16) bool {
	switch event.Code(code) {
	case event.CodeNone:
		return true
	case event.CodeNotCoordinator, event.CodeCoordinatorNotAvailable, event.CodeCoordinatorLoadInProgress:
		delete(g.brokers, g.group)
	case event.CodeRebalanceInProgress:
		g.joined = false
		if !g.c.spec.Cooperative {
			g.reset(g.ID)
		}
	case event.CodeIllegalGeneration, event.CodeUnreleasedInstanceID, event.CodeFencedMemberEpoch:
		g.reset(g.ID)
	case event.CodeUnknownMemberID, event.CodeGroupIDNotFound, event.CodeFencedInstanceID:
		// The checker of static-fencing decides whether the member was fenced rightly.
		g.reset("")
	default:
		g.c.fail(fmt.Sprintf("group %s returned unexpected error %s", g.c.spec.Group, event.Code(code)))
	}
	g.Confirmed = 0
	return false
}

// connect looks the coordinator up, and dials it.
func (g *member) connect() {
	g.lookups++
	if g.lookups%maxLookups == 0 && g.c.next < len(g.c.ops) {
		g.c.advance(g.now)
	}
	if o := g.lookUp(g.group); o.code == event.CodeNone {
		g.c.ensureConnected(g.brokerOf(g.group))
	}
	g.notBefore = g.now.Now + event.Time(min(g.lookups, 3))*g.c.spec.Backoff
}

func (g *member) consumerHeartbeat() {
	sent := g.now
	if g.ID == "" {
		g.ID = fmt.Sprintf("%s-%d", g.c.name, sent.Event)
	}
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: g.c.spec.Group, MemberID: g.ID, InstanceID: g.instance, MemberEpoch: g.Generation,
		RebalanceTimeoutMillis: g.c.groupSessionMs, SubscribedTopicNames: []string{g.c.topics[0].Name},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if g.c.id%3 == 0 {
		req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, &g.c.topics[0].Name
	}
	if g.c.id%5 == 0 {
		req.ServerAssignor = new("range")
	}
	if len(g.Owned) > 0 {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: g.ownedID, Partitions: g.Owned}}
	}
	r, ok := g.call(req).(*kmsg.ConsumerGroupHeartbeatResponse)
	if !ok || !g.succeeded(r.ErrorCode) {
		return
	}
	if r.Assignment != nil {
		g.Owned = nil
		for _, t := range r.Assignment.Topics {
			g.ownedID, g.Owned = t.TopicID, t.Partitions
		}
	}
	g.Generation, g.Confirmed, g.joined = r.MemberEpoch, sent.Now, true
	g.recordAssignment(sent)
}

// record adds an operation to the history. The result is valid until the next call.
func (g *member) record(sent Moment, do string, as MemberState, partition int32) *GroupOp {
	if g.instance != nil {
		as.ID = *g.instance
	}
	g.history = append(g.history, GroupOp{
		Do: do, Group: g.c.spec.Group, Member: as.ID, Node: g.brokerOf(g.group), Generation: as.Generation,
		Partition: partition, Offset: -1, Invoke: sent.Event + 1, Assigned: as.assigned,
	})
	return &g.history[len(g.history)-1]
}

func (g *member) recordAssignment(sent Moment) {
	g.assigned = g.now.Event
	for _, p := range g.Owned {
		g.record(sent, DoHeartbeat, g.MemberState, p).Return = g.now.Event
	}
}
