package group

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/rand"
)

// Coordinator holds the groups of one partition. It implements coordinator.TxnState.
type Coordinator struct {
	cfg       *Config
	rt        *coordinator.Partition
	rand      *rand.Source
	groups    map[string]*group
	producers producerTable
	expiry    coordinator.Timer
	buf       []byte // scratch space for one offset record
}

// group is a group ID with its offsets. Its membership can change type while the offsets stay.
type group struct {
	*Coordinator
	id         string
	offsets    offsetTable
	staged     stagedOffsets
	membership membership
	charged    int // bytes; see recharge
}

// membership is the part of a group that depends on its rebalance protocol. The methods that take a call either
// respond to it, now or later, or return an error code.
type membership interface {
	join(call *coordinator.Call, req *event.JoinGroup) event.Code
	sync(call *coordinator.Call, req *event.SyncGroup) event.Code
	heartbeat(req *event.Heartbeat) event.Code
	leave(members []event.Member) []event.Code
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
func New(cfg *Config, rt *coordinator.Partition, rng *rand.Source) *Coordinator {
	return &Coordinator{
		cfg: cfg, rt: rt, rand: rng, groups: map[string]*group{},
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
	if req, ok := call.Request.(*event.Heartbeat); ok { // keeps sessions alive even while writes fail
		g, code := c.find(req.GroupID, event.CodeUnknownMemberID)
		if g != nil {
			code = g.membership.heartbeat(req)
		}
		if code != event.CodeFencedInstanceID { // which waits for a write below (G-10)
			c.rt.ReplyNow(call, &event.GroupReply{Code: code})
			return
		}
	}
	if f := c.rt.Unwritable(); f.Code != event.CodeNone {
		switch req := call.Request.(type) {
		case *event.ConsumerHeartbeat:
			c.renewWithoutWriting(req)
		case *event.ShareHeartbeat:
			c.renewShareMember(req)
		}
		c.rt.ReplyNow(call, call.Request.ErrorReply(f))
		return
	}
	switch req := call.Request.(type) {
	case *event.Heartbeat:
		c.fail(call, event.CodeFencedInstanceID)
	case *event.JoinGroup:
		c.fail(call, c.joinGroup(call, req))
	case *event.SyncGroup:
		g, code := c.find(req.GroupID, event.CodeUnknownMemberID)
		if g != nil {
			code = g.membership.sync(call, req)
		}
		c.fail(call, code)
	case *event.LeaveGroup:
		c.rt.Reply(call, c.leaveGroup(req))
	case *event.ConsumerHeartbeat:
		c.rt.Reply(call, c.consumerHeartbeat(req))
	case *event.DescribeConsumerGroup:
		c.rt.Reply(call, c.describeConsumerGroup(req))
	case *event.ShareHeartbeat:
		c.rt.Reply(call, c.shareHeartbeat(req))
	case *event.DescribeShareGroup:
		c.rt.Reply(call, c.describeShareGroup(req))
	case *event.ShareOffsets:
		c.serveShareOffsets(call, req)
	case *event.ShareOp:
		c.rt.Reply(call, c.serveShareOp(req))
	case *event.OffsetCommit:
		c.rt.Reply(call, c.commitOffsets(req, nil))
	case *event.TxnOffsetCommit:
		c.commitTxnOffsets(call, req)
	case *event.WriteMarker:
		c.rt.Reply(call, &event.TxnResult{Code: c.writeMarker(req)})
	case *event.OffsetFetch:
		c.rt.Reply(call, c.fetchStableOffsets(req))
	case *event.OffsetDelete:
		c.rt.Reply(call, c.deleteOffsets(req))
	case *event.ListGroups:
		c.rt.Reply(call, c.listGroups(req))
	case *event.DescribeGroup:
		c.rt.Reply(call, c.describeGroup(req))
	case *event.DeleteGroup:
		c.rt.Reply(call, &event.GroupReply{Code: c.deleteGroup(req)})
	default:
		invariant.Violated("G-1: group coordinator received unexpected request %T", req)
	}
	if req, ok := call.Request.(event.KeyedRequest); ok && c.groups[req.CoordinatorKey()] != nil {
		c.groups[req.CoordinatorKey()].recharge()
	}
	c.scheduleExpiry()
}

// confirmLeader must precede a response that would do harm if this coordinator has been replaced (ADR 0064).
func (c *Coordinator) confirmLeader() {
	c.rt.ConfirmLeader(appendOffsetKey(nil, "", "", -1)) // no topic has an empty name
}

// fail responds with code, unless call is nil or code is CodeNone.
func (c *Coordinator) fail(call *coordinator.Call, code event.Code) {
	if call != nil && code != event.CodeNone {
		c.rt.Reply(call, call.Request.ErrorReply(event.Failure{Code: code}))
	}
}

// find returns a group for an API that forbids the empty group ID. If there is none, it returns an error code.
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
	switch g := c.groups[string(id)]; {
	case g != nil:
		return g, event.CodeNone
	case len(id) > min(math.MaxInt16, c.rt.MaxRecord()/2):
		return nil, event.CodeInvalidGroupID
	case len(c.groups) >= c.cfg.maxGroups || !c.rt.CanAddKey():
		return nil, event.CodePolicyViolation
	}
	return c.addGroup(string(id)), event.CodeNone
}

func (c *Coordinator) addGroup(id string) *group {
	g := &group{Coordinator: c, id: id}
	g.membership = newClassicGroup(g)
	c.groups[id] = g
	return g
}

// dropIfUnused forgets a group that has neither records nor members.
func (g *group) dropIfUnused() {
	if cg, ok := g.membership.(*classicGroup); ok && cg.unused() && len(g.offsets) == 0 && len(g.staged) == 0 {
		delete(g.groups, g.id)
		g.recharge()
	}
}

// newMemberID returns prefix followed by a random UUID.
func (c *Coordinator) newMemberID(prefix string) string {
	a, b := c.rand.Uint64(), c.rand.Uint64()
	return fmt.Sprintf("%.255s-%08x-%04x-%04x-%04x-%012x", prefix, a>>32, uint16(a>>16), uint16(a), b>>48, b<<16>>16)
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

func (c *Coordinator) leaveGroup(req *event.LeaveGroup) *event.GroupReply {
	switch g, code := c.find(req.GroupID, event.CodeUnknownMemberID); code {
	case event.CodeNone:
		return &event.GroupReply{Items: g.membership.leave(req.Members)}
	case event.CodeUnknownMemberID:
		return &event.GroupReply{Items: slices.Repeat([]event.Code{code}, len(req.Members))}
	default:
		return &event.GroupReply{Code: code}
	}
}
