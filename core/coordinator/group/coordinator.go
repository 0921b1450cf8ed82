package group

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/streams"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/rand"
)

// Coordinator holds the groups of one partition. It implements coordinator.TxnState.
type Coordinator struct {
	cfg       *Config
	runtime   *coordinator.Partition
	rand      *rand.Source
	groups    map[string]*group
	producers producerTable
	expiry    coordinator.Timer
	buf       []byte // scratch space for one offset record

	expiryPasses int // see ExpiryPasses
}

// group is a group ID with its offsets. Its membership can change type while the offsets stay.
type group struct {
	coordinator *Coordinator
	runtime     *coordinator.Partition

	id         string
	offsets    offsetTable
	staged     stagedOffsets
	membership membership
	charged    coordinator.Account // see recharge
	// namesChecked is the offset of the last image that followRenames has applied.
	namesChecked int64
}

// membership is the part of a group that depends on its rebalance protocol. The methods that take a call either
// respond to it, now or later, or return an error code.
type membership interface {
	join(call *coordinator.Call, req *event.JoinGroup) event.Code
	sync(call *coordinator.Call, req *event.SyncGroup) event.Code
	heartbeat(req *event.Heartbeat) event.Code
	leave(members []event.Member) []event.Code
	// checkCommit returns an error code unless the sender may commit offsets (G-3).
	checkCommit(req *event.OffsetCommit, transactional bool) event.Code
	// subscriptions returns the topics that members consume. known is false if any topic might be in use.
	subscriptions() (topics map[string]bool, known bool)
	listing() event.ListedGroup
	empty() bool
	// footprint returns the approximate memory of the members, in bytes.
	footprint() int
	// resume starts the timers after loading.
	resume()
	// erase stops the timers and writes tombstones for the membership's records.
	erase()
}

// New returns an empty coordinator. rng generates member IDs and must differ between incarnations.
func New(cfg *Config, runtime *coordinator.Partition, rng *rand.Source) *Coordinator {
	return &Coordinator{
		cfg: cfg, runtime: runtime, rand: rng, groups: map[string]*group{},
		producers: producerTable{byID: map[int64]*txnProducer{}},
	}
}

// Loaded implements coordinator.State. Every member gets a full session to find the new coordinator.
func (c *Coordinator) Loaded() {
	for _, id := range slices.Sorted(maps.Keys(c.groups)) {
		c.groups[id].membership.resume()
		c.groups[id].recharge()
	}
	c.scheduleExpiry()
}

// Handle implements coordinator.State.
func (c *Coordinator) Handle(call *coordinator.Call) {
	// A classic heartbeat needs no write, so it keeps the session alive even while writes fail. Only the response
	// that fences a member must wait for one (G-10).
	if req, ok := call.Request.(*event.Heartbeat); ok {
		code := c.heartbeat(req)
		if code != event.CodeFencedInstanceID {
			c.runtime.ReplyNow(call, &event.GroupReply{Code: code})
			return
		}
	}

	if unwritable := c.runtime.Unwritable(); unwritable.Code != event.CodeNone {
		switch req := call.Request.(type) {
		case *event.ConsumerHeartbeat:
			if g, _ := findAs[*consumerGroup](c, req.GroupID, "consumer"); g != nil {
				g.renewWithoutWriting(req)
			}
		case *event.StreamsHeartbeat:
			if g, _ := findAs[*streamsGroup](c, req.GroupID, streamsProtocolType); g != nil {
				g.renewWithoutWriting(streams.Membership(req))
			}
		case *event.ShareHeartbeat:
			c.renewShareMember(req)
		}
		c.runtime.ReplyNow(call, call.Request.ErrorReply(unwritable))
		return
	}

	switch call.Request.(type) {
	case *event.OffsetFetch, *event.DescribeGroup, *event.DescribeConsumerGroup, *event.DescribeShareGroup,
		*event.DescribeStreamsGroup:
		// A monitoring tool does not take over the groups that it reads.
	default:
		c.runtime.ActFor(call)
	}
	c.dispatch(call)
	if req, ok := call.Request.(event.KeyedRequest); ok {
		if g := c.groups[req.CoordinatorKey()]; g != nil {
			g.recharge()
		}
	}
	c.scheduleExpiry()
}

// dispatch serves a call while the partition is writable.
func (c *Coordinator) dispatch(call *coordinator.Call) {
	switch req := call.Request.(type) {
	case *event.Heartbeat: // Handle has responded to all others
		c.fail(call, event.CodeFencedInstanceID)
	case *event.JoinGroup:
		code := c.joinGroup(call, req)
		c.fail(call, code)
	case *event.SyncGroup:
		code := c.syncGroup(call, req)
		c.fail(call, code)
	case *event.LeaveGroup:
		c.runtime.Reply(call, c.leaveGroup(req))
	case *event.ConsumerHeartbeat:
		c.runtime.Reply(call, c.consumerHeartbeat(req))
	case *event.DescribeConsumerGroup:
		c.runtime.Reply(call, c.describeConsumerGroup(req))
	case *event.ShareHeartbeat:
		c.runtime.Reply(call, c.shareHeartbeat(req))
	case *event.DescribeShareGroup:
		c.runtime.Reply(call, c.describeShareGroup(req))
	case *event.StreamsHeartbeat:
		c.runtime.Reply(call, c.streamsHeartbeat(req))
	case *event.DescribeStreamsGroup:
		c.runtime.Reply(call, c.describeStreamsGroup(req))
	case *event.ShareOffsets:
		c.serveShareOffsets(call, req)
	case *event.CopyShareOffsets:
		outcome := c.copyShareOffsets(req)
		c.runtime.Reply(call, &event.AdminReply{Code: outcome.Code, Reason: outcome.Reason})
	case *event.EnforceFences:
		c.runtime.Reply(call, c.enforceFences(req))
	case *event.ShareOp:
		c.runtime.Reply(call, c.serveShareOp(req))
	case *event.OffsetCommit:
		c.runtime.Reply(call, c.commitOffsets(req, nil))
	case *event.TxnOffsetCommit:
		c.commitTxnOffsets(call, req)
	case *event.WriteMarker:
		c.runtime.Reply(call, &event.TxnResult{Code: c.writeMarker(req)})
	case *event.OffsetFetch:
		c.runtime.Reply(call, c.fetchStableOffsets(req))
	case *event.OffsetDelete:
		c.runtime.Reply(call, c.deleteOffsets(req))
	case *event.ListGroups:
		c.runtime.Reply(call, c.listGroups(req))
	case *event.DescribeGroup:
		c.runtime.Reply(call, c.describeGroup(req))
	case *event.DeleteGroup:
		c.runtime.Reply(call, &event.GroupReply{Code: c.deleteGroup(req)})
	default:
		invariant.Violated("G-1: group coordinator received unexpected request %T", req)
	}
}

// fail responds with code, unless call is nil or code is CodeNone.
func (c *Coordinator) fail(call *coordinator.Call, code event.Code) {
	if call != nil && code != event.CodeNone {
		c.runtime.Reply(call, call.Request.ErrorReply(event.Failure{Code: code}))
	}
}

// find returns a group for an API that forbids the empty group ID. If there is no such group, the code is missing.
func (c *Coordinator) find(id event.GroupID, missing event.Code) (*group, event.Code) {
	if id == "" {
		return nil, event.CodeInvalidGroupID
	}
	if g := c.groups[string(id)]; g != nil {
		return g, event.CodeNone
	}
	return nil, missing
}

// findOrCreate returns a group, creating an empty classic one if the limits allow it.
func (c *Coordinator) findOrCreate(id event.GroupID) (*group, event.Code) {
	if g := c.groups[string(id)]; g != nil {
		return g, event.CodeNone
	}
	if len(id) > c.maxGroupID() {
		return nil, event.CodeInvalidGroupID
	}
	if !c.runtime.CanAddKey(c.cfg.maxGroups) {
		return nil, event.CodePolicyViolation
	}
	return c.addGroup(string(id)), event.CodeNone
}

// maxGroupID returns the most bytes that a group ID may have. Every key of the group contains it.
func (c *Coordinator) maxGroupID() int { return min(math.MaxInt16, c.runtime.MaxRecord()/2) }

func (c *Coordinator) addGroup(id string) *group {
	g := &group{coordinator: c, runtime: c.runtime, id: id}
	g.membership = newClassicGroup(g)
	c.groups[id] = g
	return g
}

// dropIfUnused forgets a group that has neither records nor members.
func (g *group) dropIfUnused() {
	classic, ok := g.membership.(*classicGroup)
	if ok && classic.unused() && !g.hasOffsets() {
		delete(g.coordinator.groups, g.id)
		g.recharge()
	}
}

// hasOffsets reports whether the group has an offset, committed or in an open transaction.
func (g *group) hasOffsets() bool { return len(g.offsets) > 0 || len(g.staged) > 0 }

// exists reports whether the group has not been deleted or forgotten. Its ID may since belong to another group.
func (g *group) exists() bool { return g.coordinator.groups[g.id] == g }

// checkCurrent precedes a write by m. A timer or caller that outlived a conversion or a deletion would otherwise
// overwrite the records of its successor (G-13).
func (g *group) checkCurrent(m membership) {
	if g.membership != m || !g.exists() {
		invariant.Violated("G-13: a replaced or deleted %T writes a record of group %q", m, g.id)
	}
}

// newMemberID returns prefix followed by a random UUID.
func (c *Coordinator) newMemberID(prefix string) string {
	high := c.rand.Uint64()
	low := c.rand.Uint64()
	return fmt.Sprintf("%.255s-%08x-%04x-%04x-%04x-%012x",
		prefix, high>>32, uint16(high>>16), uint16(high), low>>48, low&(1<<48-1))
}

func (c *Coordinator) joinGroup(call *coordinator.Call, req *event.JoinGroup) event.Code {
	switch {
	case req.GroupID == "":
		return event.CodeInvalidGroupID
	case req.SessionTimeoutMs < c.cfg.minSessionMs || req.SessionTimeoutMs > c.cfg.maxSessionMs:
		return event.CodeInvalidSessionTimeout
	case req.MemberID != "" && c.groups[string(req.GroupID)] == nil:
		return event.CodeUnknownMemberID
	}

	g, code := c.findOrCreate(req.GroupID)
	if g == nil {
		return code
	}

	defer g.dropIfUnused()
	return g.membership.join(call, req)
}

func (c *Coordinator) syncGroup(call *coordinator.Call, req *event.SyncGroup) event.Code {
	g, code := c.find(req.GroupID, event.CodeUnknownMemberID)
	if g == nil {
		return code
	}
	return g.membership.sync(call, req)
}

func (c *Coordinator) heartbeat(req *event.Heartbeat) event.Code {
	g, code := c.find(req.GroupID, event.CodeUnknownMemberID)
	if g == nil {
		return code
	}
	return g.membership.heartbeat(req)
}

func (c *Coordinator) leaveGroup(req *event.LeaveGroup) *event.GroupReply {
	g, code := c.find(req.GroupID, event.CodeUnknownMemberID)
	switch code {
	case event.CodeNone:
		return &event.GroupReply{Items: g.membership.leave(req.Members)}
	case event.CodeUnknownMemberID:
		return &event.GroupReply{Items: slices.Repeat([]event.Code{code}, len(req.Members))}
	default:
		return &event.GroupReply{Code: code}
	}
}
