package check

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/model"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// offsetsRetentionMs is the default of offsets.retention.minutes. Only a skewed clock reaches it.
const offsetsRetentionMs = 7 * 86_400_000

// groupChecker checks consumer groups.
type groupChecker struct {
	groups map[string]*observedGroup // never iterated
	walls  []wallReading             // each change of a node's wall clock, if offsets can expire
	wall   map[int]int64             // last reading, by node; never iterated
}

type wallReading struct {
	event uint64
	node  int
	ms    int64
}

// observedGroup is what the brokers' requests and responses reveal about a group.
type observedGroup struct {
	epoch   int32            // highest leader epoch of a responding coordinator
	deposed map[int][]uint64 // event numbers of the responses that a node sent after it was replaced
	lostAt  uint64           // event number of the first response after an unclean election
	// unresolvedAt is the event number of the last KIP-848 response from a coordinator that did not have the topic. The
	// simulated classic leader, unlike a real one, assigns partitions before they exist, and an upgrade drops those.
	unresolvedAt uint64
	// latest holds the member ID of each instance, unless a later request may have replaced it.
	latest map[string]string
	joins  map[string]event.Body // by instance: the last request that may give it a new member ID
}

func newGroupChecker() *groupChecker {
	c := &groupChecker{groups: map[string]*observedGroup{}, wall: map[int]int64{}}
	for _, id := range workload.Groups() {
		c.groups[id] = &observedGroup{
			deposed: map[int][]uint64{}, lostAt: math.MaxUint64, latest: map[string]string{},
			joins: map[string]event.Body{},
		}
	}
	return c
}

// groupOf returns the group that req addresses, or nil.
func (c *groupChecker) groupOf(req event.Body) (id string, g *observedGroup) {
	if batch, ok := req.(*event.GroupBatch); ok && len(batch.Items) == 1 {
		req = batch.Items[0]
	}
	if keyed, ok := req.(event.KeyedRequest); ok {
		id = keyed.CoordinatorKey()
	}
	return id, c.groups[id]
}

// senderOf returns the sender of a membership request, and whether it asks for a new membership.
func senderOf(req event.Body) (m event.Member, isNew bool) {
	switch req := req.(type) {
	case *event.JoinGroup:
		return req.Member, req.MemberID == ""
	case *event.ConsumerHeartbeat:
		return req.Member, req.Epoch == event.EpochJoin
	case *event.SyncGroup:
		m = req.Member
	case *event.Heartbeat:
		m = req.Member
	}
	return m, false
}

// membershipResult returns the error code of a membership response, and its member ID if it has one.
func membershipResult(reply event.Body) (code event.Code, memberID string) {
	switch r := reply.(type) {
	case *event.JoinGroupReply:
		return r.Code, r.MemberID
	case *event.ConsumerHeartbeatReply:
		return r.Code, r.MemberID
	case *event.SyncGroupReply:
		code = r.Code
	case *event.GroupReply:
		code = r.Code
	}
	return code, ""
}

func (c *groupChecker) onEvent(w *world.World, node int, ev *event.Event) {
	if w.Plan().Header.GroupExpiry && (ev.Wall != c.wall[node] || ev.Kind == event.KindRequest) {
		c.wall[node], c.walls = ev.Wall, append(c.walls, wallReading{w.Event(), node, ev.Wall})
	}
	req := ev.Body
	if call, ok := req.(*event.CoordinatorCall); ok {
		req = call.Request // requests from different workers can reach the coordinator in any order
	}
	if m, isNew := senderOf(req); isNew {
		if _, g := c.groupOf(req); g != nil {
			g.joins[m.InstanceID] = req
			delete(g.latest, m.InstanceID)
		}
	}
}

// onReply notes whether the coordinator is current, and checks that it does not fence a static member's latest
// process (static-fencing).
func (c *groupChecker) onReply(w *world.World, node int, req, reply event.Body) violation {
	id, g := c.groupOf(req)
	if g == nil {
		return violation{}
	}
	tp, p := world.GroupPartition(w.Image(node), id)
	if p == nil || int(p.Leader) != node || p.LeaderEpoch < g.epoch {
		g.deposed[node] = append(g.deposed[node], w.Event())
		return violation{}
	}
	g.epoch = p.LeaderEpoch
	if w.UncleanElected(tp) {
		g.lostAt = min(g.lostAt, w.Event())
		return violation{}
	}
	if _, ok := req.(*event.ConsumerHeartbeat); ok && w.Image(node).TopicNamed(w.Plan().Header.Topics[0].Name) == nil {
		g.unresolvedAt = w.Event()
		if id == workload.MigratingGroup {
			w.Hit("check/assigned-before-topic")
		}
	}
	m, isNew := senderOf(req)
	switch code, memberID := membershipResult(reply); {
	case code == event.CodeNone && g.joins[m.InstanceID] == req:
		g.latest[m.InstanceID] = memberID
	case code == event.CodeFencedInstanceID && !isNew && g.latest[m.InstanceID] == m.MemberID:
		return violated(property.StaticFencing, "group %s fenced %+v, but no other process has joined since", id, m)
	}
	return violation{}
}

// onEnd checks what the clients saw of each group and partition.
func (c *groupChecker) onEnd(w *world.World) violation {
	all := w.GroupHistory()
	for _, id := range workload.Groups() {
		for p := range int32(fault.GroupPartitions) {
			ops := c.groups[id].selectOps(all, id, p)
			// Generations start again when a group is deleted or changes type.
			v := c.groups[id].checkOwners(ops, id != workload.MigratingGroup && !w.Plan().Header.GroupExpiry)
			if v == (violation{}) {
				v = c.checkOffsets(ops)
			}
			if v != (violation{}) {
				return v
			}
		}
	}
	return violation{}
}

// selectOps returns the operations on one partition that may have succeeded. A replaced coordinator may serve an old
// state, so its assignments, and its reads without RequireStable, count as invoked at the start of the run.
func (g *observedGroup) selectOps(all []workload.GroupOp, id string, partition int32) (ops []workload.GroupOp) {
	for _, op := range all {
		if op.Group != id || op.Partition != partition || op.Rejected || op.Return >= g.lostAt {
			continue
		}
		during := func(at uint64) bool { return op.Invoke <= at && at <= op.Return }
		isRead := op.Do == workload.DoFetchOffsets && !op.Stable || op.Do == workload.DoHeartbeat
		if isRead && slices.ContainsFunc(g.deposed[op.Node], during) {
			op.Invoke = 0
		}
		ops = append(ops, op)
	}
	return ops
}

func (g *observedGroup) checkOwners(ops []workload.GroupOp, generationsIncrease bool) violation {
	for _, a := range ops {
		if a.Do != workload.DoHeartbeat {
			continue
		}
		for _, b := range ops {
			switch laterCommit := b.Do == workload.DoCommit && b.Return != 0 && b.Invoke > a.Return; {
			case b.Member == a.Member:
			case generationsIncrease && b.Do == workload.DoHeartbeat && b.Generation == a.Generation:
				return violated(property.SingleOwner, "a partition has two owners in one generation: %+v and %+v", a, b)
			case generationsIncrease && laterCommit && b.Generation < a.Generation:
				return violated(property.CommitFencing, "stale commit %+v was accepted after assignment %+v", b, a)
			case laterCommit && g.unresolvedAt <= b.Assigned && b.Assigned < a.Invoke:
				return violated(property.PartitionHandover, "commit %+v was accepted after the partition moved: %+v", b,
					a)
			}
		}
	}
	return violation{}
}

func (c *groupChecker) checkOffsets(ops []workload.GroupOp) violation {
	var register []model.RegisterOp
	for _, op := range ops {
		r := model.RegisterOp{
			Write: op.Do != workload.DoFetchOffsets, Value: op.Offset, Invoke: op.Invoke, Return: op.Return,
		}
		switch op.Do {
		case workload.DoHeartbeat:
			continue
		case workload.DoCommit:
			r.Expires = c.earliestExpiry(&op, offsetsRetentionMs)
		case workload.DoBriefCommit:
			r.Expires = c.earliestExpiry(&op, workload.BriefRetentionMs)
		}
		register = append(register, r)
	}
	if !model.RegisterLinearizable(register) {
		return violated(property.CommittedOffsets, "offsets of group %s, partition %d are not linearizable: %s",
			ops[0].Group, ops[0].Partition, model.ExplainRegister(register))
	}
	return violation{}
}

// earliestExpiry returns the first event at which some wall clock is retentionMs past a commit, or 0.
func (c *groupChecker) earliestExpiry(commit *workload.GroupOp, retentionMs int64) uint64 {
	expiresAt := int64(math.MaxInt64)
	for _, r := range c.walls {
		if r.node == commit.Node && r.event >= commit.Invoke && (commit.Return == 0 || r.event <= commit.Return) {
			expiresAt = min(expiresAt, r.ms+retentionMs)
		}
		if r.ms >= expiresAt {
			return r.event
		}
	}
	return 0
}
