package workload

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
)

// Operations of group members.
const (
	DoHeartbeat    = "heartbeat" // joins first if necessary
	DoCommit       = "commit"
	DoStaleCommit  = "stale-commit" // commits under an earlier membership
	DoFetchOffsets = "fetch-offsets"
	DoLeave        = "leave"
	DoVanish       = "vanish"  // restarts without leaving
	DoMigrate      = "migrate" // leaves, and changes between the classic protocol and KIP-848

	DoBriefCommit = "brief-commit" // commits with a retention of BriefRetentionMs
	DoDeleteGroup = "delete-group"
)

const (
	// BriefRetentionMs is the retention time of a DoBriefCommit.
	BriefRetentionMs = 100
)

// Group IDs. All groups use the first topic.
const (
	ClassicGroup    = "classic"
	ConsumerGroup   = "consumer"   // KIP-848
	MigratingGroup  = "migrating"  // its members change protocols
	StandaloneGroup = "standalone" // has offsets, but no members
)

// Groups returns all group IDs.
func Groups() []string { return []string{ClassicGroup, ConsumerGroup, MigratingGroup, StandaloneGroup} }

// GroupOp is an assignment (DoHeartbeat), commit, deletion or offset read of one partition.
type GroupOp struct {
	Do, Group             string
	Member                string // the instance ID of a static member, and otherwise the member ID
	Node                  int    // the broker that received the request
	Generation, Partition int32
	Offset                int64  // unique among commits; -1 for a deletion
	Invoke, Return        uint64 // event numbers; Return is 0 if the outcome is unknown
	Assigned              uint64 // for a member's commit: the Return of the assignment that it relies on
	Rejected              bool
	Stable                bool // a fetch with RequireStable
}

// String describes the operation for a verdict.
func (op GroupOp) String() string {
	action := fmt.Sprintf("%s of offset %d", op.Do, op.Offset)
	if op.Do == DoHeartbeat {
		action = "assignment"
	}
	return fmt.Sprintf("%s (group %s, partition %d, member %q, generation %d, broker %d, events %d to %d)",
		action, op.Group, op.Partition, op.Member, op.Generation, op.Node, op.Invoke, op.Return)
}

// GroupHistory returns the group operations of the client.
func (c *Client) GroupHistory() []GroupOp {
	if g, ok := c.role.(*member); ok {
		return g.history
	}
	return nil
}

// MemberState is a member's own view of its membership.
type MemberState struct {
	ID         string
	Generation int32 // or member epoch
	Owned      []int32
	Confirmed  event.Time // when the last heartbeat was sent, if it succeeded; otherwise 0

	assigned uint64 // event number of the last assignment
}

// MemberOf returns the state of the client, if it is trying to be a member of group.
func (c *Client) MemberOf(group string) (_ MemberState, ok bool) {
	if g, ok := c.role.(*member); ok && g.heartbeating && c.spec.Group == group {
		return g.MemberState, true
	}
	return MemberState{}, false
}

// StopHeartbeats ends a group member that has finished its operations. It has no effect on other clients.
func (c *Client) StopHeartbeats() {
	if g, ok := c.role.(*member); ok {
		g.heartbeating = false
	}
}

// AddMembers adds the clients of all groups to p, and returns their IDs.
func AddMembers(p *fault.Plan) (ids []int) {
	h := &p.Header
	s := fault.NewRand(h.Seed, fault.StreamWorkload, uint64(len(h.Clients))).Seq()
	h.Cleaner = cmp.Or(h.Cleaner, &fault.Cleaner{BackoffMs: 200, MapBytes: 4 << 10})
	h.GroupExpiry = s.OneIn(3)
	// A clock that is wrong by more than the default retention expires current offsets. Transactional clients would
	// then be right to process their input again.
	if h.Transactions != nil && h.HasLargeSkew() {
		h.GroupExpiry = false
	}
	for _, group := range Groups() {
		spec, size := memberSpec(h, group), s.Between(2, 3)
		if group == StandaloneGroup {
			size = 1
		}
		spec.Cooperative = s.OneIn(2)
		for range size {
			id := len(h.Clients)
			spec.Static = group != StandaloneGroup && s.OneIn(2)
			h.Clients, ids = append(h.Clients, spec), append(ids, id)
			for range 60 {
				pause := event.Time(s.LogBetween(1, 60*h.BrokerCount())) * event.Millisecond
				p.Ops = append(p.Ops, fault.Op{Client: id, Do: drawMemberOp(s, group), Pause: pause})
			}
		}
	}
	return ids
}

func drawMemberOp(s *fault.Seq, group string) string {
	switch rare := s.OneIn(12); {
	case group == StandaloneGroup && rare:
		return DoDeleteGroup
	case group == StandaloneGroup:
		return fault.Pick(s, DoCommit, DoBriefCommit, DoFetchOffsets, DoFetchOffsets)
	case group == MigratingGroup && rare:
		return fault.Pick(s, DoMigrate, DoMigrate, DoMigrate, DoLeave, DoVanish)
	case rare:
		return fault.Pick(s, DoLeave, DoLeave, DoVanish)
	}
	return fault.Pick(s, DoHeartbeat, DoHeartbeat, DoCommit, DoCommit, DoStaleCommit, DoFetchOffsets)
}

func memberSpec(h *fault.Header, group string) fault.Client {
	spec := fault.Client{Role: fault.Member, Group: group, Timeout: event.Second, Backoff: 50 * event.Millisecond}
	spec.Bootstrap = fault.UpTo(h.BrokerCount())
	return spec
}

// NewFinalMember returns a client that reads the offsets of a group. It first waits until it owns every partition, or
// with awaitsExpiry until all brief commits of StandaloneGroup have expired. If the group may be damaged, it only tries
// a few reads.
func NewFinalMember(id int, h *fault.Header, group string, awaitsExpiry, damaged bool) *Client {
	c := newClient(id, h, memberSpec(h, group))
	g := newMember(c)
	g.heartbeating, g.mustRead = false, !damaged
	g.awaitsExpiry = awaitsExpiry
	c.role = g
	if damaged {
		c.ops = slices.Repeat([]fault.Op{{Do: DoFetchOffsets}}, 5)
	}
	return c
}
