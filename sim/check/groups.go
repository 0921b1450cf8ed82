package check

import (
	"cmp"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/model"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/workload"
)

// offsetsRetentionMs is the default of offsets.retention.minutes. Only a skewed clock reaches it.
const offsetsRetentionMs = 7 * 86_400_000

// groupChecker checks consumer groups.
type groupChecker struct {
	header *fault.Header
	cluster.NopObserver
	cl     *cluster.Cluster
	node   int                       // the one being stepped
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
	partition *ledger.Partition       // of __consumer_offsets; nil until a coordinator has responded
	deposed   map[int][]staleResponse // by node
	// unresolvedAt is the event number of the last step of a coordinator that did not know the topic. Like Kafka, it
	// drops the assignments of unknown topics when it converts the group between the two protocols.
	unresolvedAt uint64
	// latest holds the member ID of each instance, unless a later request may have replaced it.
	latest map[string]admittedMember
	joins  map[string]event.Body // by instance: the last request that may give it a new member ID
	// Event numbers: the last step of a coordinator that did not have the group, and the last join of each member ID.
	absentAt uint64
	joinedAt map[string]uint64
	returns  []admittedMember // the first joins of known member IDs after a deletion, under the name in GroupOp.Member
}

// staleResponse is a response of a coordinator that had been replaced. Both fields are event numbers.
type staleResponse struct{ sent, replacedAt uint64 }

// admittedMember is a member ID, and the event number at which the current coordinator gave it to a process.
type admittedMember struct {
	memberID string
	at       uint64
}

func newGroupChecker(h *fault.Header) *groupChecker {
	c := &groupChecker{header: h, groups: map[string]*observedGroup{}, wall: map[int]int64{}}
	for _, id := range workload.Groups() {
		c.groups[id] = &observedGroup{
			deposed: map[int][]staleResponse{}, latest: map[string]admittedMember{}, joins: map[string]event.Body{},
			joinedAt: map[string]uint64{},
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

func (c *groupChecker) onEvent(cl *cluster.Cluster, node int, ev *event.Event) {
	c.cl, c.node = cl, node
	if c.header.GroupExpiry && (ev.Wall != c.wall[node] || ev.Kind == event.KindRequest) {
		c.wall[node], c.walls = ev.Wall, append(c.walls, wallReading{cl.Event(), node, ev.Wall})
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
	if _, g := c.groupOf(req); g != nil {
		g.noteJoin(req, cl.Event())
	}
}

// noteJoin notes whether req brings a member ID of a deleted group to its successor.
func (g *observedGroup) noteJoin(req event.Body, now uint64) {
	m, isNew := senderOf(req)
	if _, classic := req.(*event.JoinGroup); m.MemberID == "" || !isNew && !classic {
		return
	}
	if last := g.joinedAt[m.MemberID]; last != 0 && last < g.absentAt {
		g.returns = append(g.returns, admittedMember{cmp.Or(m.InstanceID, m.MemberID), now})
	}
	g.joinedAt[m.MemberID] = now
}

// mayBeCurrent reports whether the sender of a commit has since joined a new group with the same member ID. That group
// counts its epochs from the start, so the commit may be the same request as one of the new membership.
func (g *observedGroup) mayBeCurrent(commit *workload.GroupOp) bool {
	return slices.ContainsFunc(g.returns, func(r admittedMember) bool {
		return r.memberID == commit.Member && commit.Assigned < r.at && r.at < commit.Return
	})
}

// Stepped implements event.Observer. It notes whether a coordinator has its groups, and knows their topic.
func (c *groupChecker) Stepped(ev *event.Event, _ []event.Effect) {
	if ev.To.Role != event.RoleGroups {
		return
	}
	runtime, _, _ := c.cl.Broker(c.node).Coordinators(int(ev.To.Index))
	for p := range runtime.Loaded() {
		for _, id := range []string{workload.ConsumerGroup, workload.MigratingGroup} {
			g := c.groups[id]
			if g.partition != nil && g.partition.TP == p.TP() && !p.State().(*group.Coordinator).Has(id) {
				g.absentAt = c.cl.Event()
			}
		}
		if p.Image().TopicNamed(c.header.Topics[0].Name) != nil {
			continue
		}
		if tp, _ := cluster.GroupPartition(p.Image(), workload.MigratingGroup); tp == p.TP() {
			c.groups[workload.MigratingGroup].unresolvedAt = c.cl.Event()
		}
	}
}

// onReply notes whether the coordinator is current, and checks that it does not fence a static member's latest
// process (static-fencing).
func (c *groupChecker) onReply(cl *cluster.Cluster, node int, req, reply event.Body) {
	id, g := c.groupOf(req)
	if g == nil {
		return
	}
	tp, p := cluster.GroupPartition(cl.Image(node), id)
	if p == nil {
		return
	}
	g.partition = cl.Ledger().Partition(tp)
	replacedAt, replaced := g.partition.ReplacedAt(event.NodeID(node))
	if replaced {
		g.deposed[node] = append(g.deposed[node], staleResponse{cl.Event(), replacedAt})
	}
	m, isNew := senderOf(req)
	latest := g.latest[m.InstanceID]
	if m.InstanceID != "" && !isNew && latest.memberID == m.MemberID {
		cl.Count(property.StaticFencing)
	}
	switch code, memberID := membershipResult(reply); {
	case code == event.CodeNone && g.joins[m.InstanceID] == req && !replaced:
		g.latest[m.InstanceID] = admittedMember{memberID, cl.Event()}
	case code == event.CodeFencedInstanceID && !isNew && latest.memberID == m.MemberID &&
		(!replaced || latest.at < replacedAt): // A coordinator knows every admission before its replacement.
		report(cl, violated(property.StaticFencing,
			"group %s fenced %+v, but no other process has joined since", id, m),
			append(g.truncation(cl, cl.Event()), g.partition.Replacement().Since(latest.at))...)
	}
}

// truncation returns the scope of damage to the partition of g up to the event last, if its leader has continued
// without committed records. Recovery does that if the last writes of a journal are destroyed. Other damage stops a
// coordinator, and explains no wrong response.
func (g *observedGroup) truncation(cl *cluster.Cluster, last uint64) []waiver.Scope {
	p := g.partition
	for _, r := range p.Replicas() {
		isLeader := r.Role == replica.Leader && r.Epoch == p.LeaderEpoch
		if isLeader && r.Known && !r.Path.HasPrefix(p.BranchAt(r.Epoch).Committed) {
			cl.Hit("check/group-log-truncated")
			return []waiver.Scope{p.Damage().During(0, last)}
		}
	}
	return nil
}

// onEnd checks what the clients saw of each group and partition.
func (c *groupChecker) onEnd(cl *cluster.Cluster, all []workload.GroupOp) {
	for _, id := range workload.Groups() {
		g := c.groups[id]
		for p := int32(0); p < fault.GroupPartitions && g.partition != nil; p++ {
			ops := g.selectOps(all, id, p)
			// Generations start again when a group is deleted. A conversion gives all members the same one.
			g.checkOwners(cl, ops, id != workload.MigratingGroup && !c.header.GroupExpiry)
			for i := range g.partition.Branches {
				f, at := c.checkOffsets(offsetsOnBranch(ops, g.partition.Branches[i:]))
				report(cl, f, g.truncation(cl, at)...)
			}
		}
	}
}

// selectOps returns the operations on one partition that may have succeeded. A replaced coordinator may serve its last
// state, so its assignments, and its reads without RequireStable, count as invoked when its successor took over.
func (g *observedGroup) selectOps(all []workload.GroupOp, id string, partition int32) (ops []workload.GroupOp) {
	for _, op := range all {
		if op.Group != id || op.Partition != partition || op.Rejected {
			continue
		}
		invoked := op.Invoke
		isRead := op.Do == workload.DoFetchOffsets && !op.Stable || op.Do == workload.DoHeartbeat
		for _, stale := range g.deposed[op.Node] {
			if isRead && invoked <= stale.sent && stale.sent <= op.Return {
				op.Invoke = min(op.Invoke, stale.replacedAt)
			}
		}
		ops = append(ops, op)
	}
	return ops
}

// offsetsOnBranch returns what ops say about the first of the given branches. Reads at other times are omitted, and
// writes at other times have an unknown outcome.
func offsetsOnBranch(ops []workload.GroupOp, branches []*ledger.Branch) (kept []workload.GroupOp) {
	for _, op := range ops {
		early := branches[0].Settled > 0 && op.Invoke <= branches[0].Settled
		if early || len(branches) > 1 && op.Return >= branches[1].Opened {
			if op.Do == workload.DoFetchOffsets {
				continue
			}
			op.Return = 0
		}
		kept = append(kept, op)
	}
	return kept
}

func (g *observedGroup) checkOwners(cl *cluster.Cluster, ops []workload.GroupOp, generationsIncrease bool) {
	for _, a := range ops {
		if a.Do != workload.DoHeartbeat {
			continue
		}
		for _, b := range ops {
			if b.Member == a.Member {
				continue
			}
			cl.Count(property.PartitionHandover)
			if generationsIncrease {
				cl.Count(property.SingleOwner, property.CommitFencing)
			}
			var f violation
			switch laterCommit := b.Do == workload.DoCommit && b.Return != 0 && b.Invoke > a.Return; {
			case generationsIncrease && b.Do == workload.DoHeartbeat && b.Generation == a.Generation:
				f = violated(property.SingleOwner, "a partition has two owners in one generation: %s and %s", a, b)
			case generationsIncrease && laterCommit && b.Generation < a.Generation:
				f = violated(property.CommitFencing, "the stale %s was accepted after the %s", b, a)
			case laterCommit && b.Assigned < a.Invoke && g.mayHaveDropped(ops, b.Assigned):
				cl.Hit("check/assigned-before-topic")
				cl.Exempt(property.PartitionHandover, "assigned-before-topic")
			case laterCommit && b.Assigned < a.Invoke && !g.mayBeCurrent(&b):
				f = violated(property.PartitionHandover, "the %s was accepted after the later %s", b, a)
			}
			last := max(a.Return, b.Return)
			replaced := g.partition.Replacement().During(min(a.Invoke, b.Invoke), last)
			if f.Text != "" && !report(cl, f, append(g.truncation(cl, last), replaced)...) {
				return
			}
		}
	}
}

// mayHaveDropped reports whether the assignment that arrived at the given event number was requested before the
// coordinator knew its topic.
func (g *observedGroup) mayHaveDropped(ops []workload.GroupOp, assigned uint64) bool {
	return assigned < g.unresolvedAt || slices.ContainsFunc(ops, func(op workload.GroupOp) bool {
		return op.Do == workload.DoHeartbeat && op.Return == assigned && op.Invoke < g.unresolvedAt
	})
}

// checkOffsets also returns the number of the event at which the violation first showed.
func (c *groupChecker) checkOffsets(ops []workload.GroupOp) (violation, uint64) {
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
	if len(register) == 0 {
		return violation{}, 0
	}
	c.cl.Count(property.CommittedOffsets)
	if !model.RegisterLinearizable(register) {
		return violated(property.CommittedOffsets, "offsets of group %s, partition %d are not linearizable: %s",
			ops[0].Group, ops[0].Partition, model.ExplainRegister(register)), findFirstViolation(register)
	}
	return violation{}, 0
}

// findFirstViolation returns the earliest event by which ops are not linearizable, or the largest number.
func findFirstViolation(ops []model.RegisterOp) uint64 {
	first := uint64(math.MaxUint64)
	for _, last := range ops {
		var prefix []model.RegisterOp
		for _, op := range ops {
			if op.Return > last.Return {
				op.Return = 0
			}
			if op.Invoke <= last.Return && (op.Write || op.Return != 0) {
				prefix = append(prefix, op)
			}
		}
		if last.Return < first && !model.RegisterLinearizable(prefix) {
			first = last.Return
		}
	}
	return first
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
