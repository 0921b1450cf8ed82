package heal

import (
	"encoding/binary"
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/rand"
)

// move is one of the controller's reassignments, in progress or recently finished.
type move struct {
	tp       event.TP
	to       []event.NodeID // the replicas that it adds
	sources  []event.UUID   // the stores of the replicas that it removes
	bytes    int64
	started  event.Time
	finished event.Time // 0 while it is in progress
}

// hold keeps a partition where it is, so that it does not move back and forth. Lost replicas are replaced anyway,
// unless an operator has canceled that.
type hold struct {
	until    event.Time
	canceled bool
	// stalledOn lists the brokers on which its copy did not advance. It does not move there again.
	stalledOn []event.NodeID
	// copied lists the new replicas that are in sync, as it has since copiedAt.
	copied   []event.NodeID
	copiedAt event.Time
}

const (
	// settleTime is how long the reports of free space may take to show a finished move.
	settleTime = 5 * event.LoadInterval
	// A broker may always copy minCopies replicas at a time. It copies up to maxCopies small ones, as long as they
	// take less than copySeconds at the throttled rate, so that it does not idle between two passes.
	minCopies, maxCopies, copySeconds = 8, 256, 4
)

// trackMoves compares the moves that the Healer knows with the image, and accounts for the space and the bandwidth of
// all reassignments.
func (v *Pass) trackMoves() {
	h, known := v.h, map[event.TP]*move{}
	moves := h.moves
	h.moves, h.holds = nil, map[event.TP]hold{}
	for _, m := range moves {
		if m.finished == 0 {
			known[m.tp] = m
		} else if v.Now < m.finished+settleTime {
			h.moves = append(h.moves, m)
		}
	}
	for i := range v.partitions {
		p := &v.partitions[i]
		switch m := known[p.tp()]; {
		case p.IsHealing():
			v.continueMove(p, m)
		case m != nil:
			v.endMove(p, m)
		}
		if p.IsReassigning() {
			p.hold.until = v.Now + v.timeout
			v.trackCopies(p)
			v.reserve(p, v.unreportedCopies(p), v.storesOf(p, p.Removing))
		}
		if v.Now >= p.hold.until {
			p.hold = hold{}
		} else {
			h.holds[p.tp()] = p.hold
		}
	}
	for _, m := range h.moves {
		if m.finished != 0 {
			v.reserveFinished(m)
		}
	}
}

func (v *Pass) trackCopies(p *partition) {
	copied := except(p.Adding, except(p.Adding, p.ISR))
	if !slices.Equal(copied, p.hold.copied) {
		p.hold.copied, p.hold.copiedAt = copied, v.Now
	}
}

// unreportedCopies returns the new replicas of p that the reports of free space may not show yet. A move can outlast
// its copy if another replica is lost, and would then reserve the space that the replacement of that one needs.
func (v *Pass) unreportedCopies(p *partition) []event.NodeID {
	if v.Now < p.hold.copiedAt+settleTime {
		return p.Adding
	}
	return except(p.Adding, p.hold.copied)
}

// continueMove keeps track of a move in progress. m is nil if an earlier controller has started it.
func (v *Pass) continueMove(p *partition, m *move) {
	next := &move{tp: p.tp(), to: p.Adding, sources: v.storesOf(p, p.Removing), bytes: p.load.Bytes, started: v.Now}
	if m != nil {
		next.started = m.started
	}
	v.h.moves = append(v.h.moves, next)
	v.status.Moves++
	v.status.MoveBytes += p.load.Bytes * int64(len(p.Adding))
	v.reserveThrottles(p, p.Adding)

	// A broker shares its rate among the copies, and some of it goes to new records.
	expectedSeconds := 2 * minCopies * p.load.Bytes / v.rate
	late := int64((v.Now-next.started-v.timeout)/event.Second) > expectedSeconds || p.load.WriteRate >= v.rate
	copying := slices.ContainsFunc(p.Adding, func(id event.NodeID) bool { return !slices.Contains(p.ISR, id) })
	for _, id := range controller.TargetReplicas(p.Partition) {
		switch {
		case slices.Contains(p.ISR, id):
		case p.Leader == metadata.NoLeader:
			if slices.Contains(p.Adding, id) {
				v.waitFor(WaitNoLeader, id, 1, "broker %d copies %s when that has a leader again", id, p)
			}
		case p.load.Damaged:
			v.waitForRepair(p)
			return
		case !copying:
			v.waitFor(WaitOutOfSync, id, 1, "the move of %s is copied, and ends when broker %d is in sync too", p, id)
		case p.stallOf(id) >= v.stallTimeout/2 && slices.Contains(p.Adding, id):
			v.waitFor(WaitStalled, id, 1, "the copy of %s on broker %d has not advanced for %s. After %s it goes to "+
				"another broker, if one can take it. Check this broker's log, disks and network", p, id,
				formatTime(p.stallOf(id)), formatTime(v.stallTimeout))
		case late && slices.Contains(p.Adding, id):
			v.waitFor(WaitStalled, id, 1, "broker %d has been copying %s for %s. Producers write %d bytes per second "+
				"to it; check that %s and the disks allow more, and that the broker reaches the leader", id, p,
				formatTime(v.Now-next.started), p.load.WriteRate, metadata.HealingRate)
		}
	}
}

// endMove handles a move that is no longer the controller's, because it has finished or an operator has changed it.
func (v *Pass) endMove(p *partition, m *move) {
	p.hold = hold{until: v.Now + v.timeout}
	missing := slices.ContainsFunc(m.to, func(id event.NodeID) bool { return !slices.Contains(p.Replicas, id) })
	if missing || p.IsReassigning() {
		p.hold.canceled = true
		return
	}
	m.finished = v.Now
	v.h.moves = append(v.h.moves, m)
	v.out.Hit("heal/move-finished")
	v.act(ActionFinish, m.to[0], 1, "%s has the replicas %v after %s", p, p.Replicas, formatTime(v.Now-m.started))
}

// setTarget makes the controller move p to the given replicas.
func (v *Pass) setTarget(p *partition, to []event.NodeID, cause event.MoveCause) {
	v.checkTarget(p, to)
	v.recordSpreadGoal(p, to)
	if r := v.h.controller.Move(v.Image, p.topic, p.Partition, to, cause); r != nil {
		for i, id := range r.Replicas {
			if shard, chosen := v.node(id).newShard(p); chosen {
				r.Directories[i] = metadata.ShardDirectory(shard)
			}
		}
		v.records = append(v.records, r)
	}
	p.changed = true
	v.h.holds[p.tp()] = hold{until: v.Now + v.timeout, stalledOn: p.hold.stalledOn}
	if p.IsHealing() {
		v.h.moves = slices.DeleteFunc(v.h.moves, func(m *move) bool { return m.tp == p.tp() && m.finished == 0 })
		v.status.Moves--
		v.status.MoveBytes -= p.load.Bytes * int64(len(p.Adding))
	}
	from := except(p.Replicas, p.Adding)
	adding := except(to, from)
	if len(adding) == 0 {
		return
	}
	sources := v.storesOf(p, except(from, to))
	v.h.moves = append(v.h.moves, &move{tp: p.tp(), to: adding, sources: sources, bytes: p.load.Bytes, started: v.Now})
	v.reserve(p, except(adding, p.Adding), except(sources, v.storesOf(p, p.Removing)))
	v.reserveThrottles(p, except(adding, p.Adding))
	v.status.Moves++
	v.status.MoveBytes += p.load.Bytes * int64(len(adding))
}

// checkTarget checks HL-1 to HL-3 and HL-7 for a move of p to the given replicas.
func (v *Pass) checkTarget(p *partition, to []event.NodeID) {
	if p.changed {
		invariant.Violated("HL-1: %s moves to %v after another change in the same pass", p, to)
	}
	for _, id := range except(to, slices.Concat(p.Replicas, p.Removing)) {
		if fit := v.canReceive(v.node(id)); !fit || v.isPaused() || p.Leader == metadata.NoLeader {
			invariant.Violated("HL-2: %s with leader %d gains a replica on broker %d; fit: %t, paused: %t",
				p, p.Leader, id, fit, v.isPaused())
		}
	}
	movable := p.hold.until == 0 && len(p.ISR) >= len(p.Replicas)-1
	for _, id := range except(p.Replicas, slices.Concat(to, p.Adding, p.Removing)) {
		if !movable && !v.isLost(id, p) {
			invariant.Violated("HL-3: %s leaves broker %d, which is not lost, with replicas %v, ISR %v and hold %+v",
				p, id, p.Replicas, p.ISR, p.hold)
		}
		if v.mayHaveDiverged(id, p) {
			invariant.Violated("HL-7: %s leaves broker %d, which has a diverged replica", p, id)
		}
	}
	if dropped := except(p.Adding, to); len(dropped) > 0 && (p.load.Damaged || p.Leader == metadata.NoLeader) {
		invariant.Violated("HL-7: %s drops its copies on brokers %v without an intact leader", p, dropped)
	}
}

// reserveThrottles accounts for the new records that the copies of p to the given brokers must keep up with. A copy
// counts for at most a quarter of the throttle, so that one which can never finish does not hold up the quiet ones.
func (v *Pass) reserveThrottles(p *partition, to []event.NodeID) {
	share := min(p.load.WriteRate, v.rate/4)
	for _, id := range to {
		if n := v.node(id); n.isActive() && p.Leader != metadata.NoLeader && !slices.Contains(p.ISR, id) {
			n.receiving += share
			v.node(p.Leader).sending += share
		}
	}
}

// overloadsThrottle reports whether new records would take more than half of the throttle of p's leader, or of broker
// id, if p were copied there beside other copies. Copies that each finish alone may never finish together.
func (v *Pass) overloadsThrottle(p *partition, id event.NodeID) bool {
	used := max(v.node(id).receiving, v.node(p.Leader).sending)
	return used > 0 && used+p.load.WriteRate > v.rate/2
}

// isBusy reports whether other copies should finish before broker id starts one of p, which has a leader.
func (v *Pass) isBusy(p *partition, id event.NodeID) bool {
	n := v.node(id)
	return len(v.records) >= maxRecords || n.copies >= maxCopies ||
		n.copies >= minCopies && n.copyBytes/copySeconds >= v.rate || v.overloadsThrottle(p, id)
}

// withdrawMoves takes a new replica out of a move if it is lost, or if its disk has filled up before it is in sync. A
// later pass looks for another broker. A partition without an intact leader keeps its incomplete copy, which may be
// all that is left of some records.
func (v *Pass) withdrawMoves() {
	for i := 0; v.status.Moves > 0 && i < len(v.partitions) && len(v.records) < maxRecords; i++ {
		p := &v.partitions[i]
		if !p.IsHealing() || p.changed || p.Leader == metadata.NoLeader || p.load.Damaged {
			continue
		}
		for k, id := range p.Adding {
			if reason := v.whyHopeless(p, id); reason != "" && k < len(p.Removing) {
				v.setTarget(p, replaced(controller.TargetReplicas(p.Partition), id, p.Removing[k]), p.Cause)
				v.out.Hit("heal/move-withdrawn")
				v.act(ActionWithdraw, id, 1, "%s no longer moves to broker %d, %s", p, id, reason)
				break
			}
		}
	}
}

// whyHopeless returns why the new replica of p on broker id should be given up, or "".
func (v *Pass) whyHopeless(p *partition, id event.NodeID) string {
	lost := v.isDown(v.node(id), p) && v.isOverdue(v.node(id)) && !v.isSuspended()
	if mutant.Enabled(mutant.HealKeepsLostTarget) {
		lost = false
	}
	switch d := v.diskOf(id, p); {
	case slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id) || v.Image.HasDiverged(p.Partition, id):
		return ""
	case slices.ContainsFunc(p.Removing, func(old event.NodeID) bool { return v.mayHaveDiverged(old, p) }):
		return "because the replica that it would replace may have the only copy of some records"
	case lost:
		return "where it is lost too"
	case d != nil && d.used() >= v.fullAt(d, 0):
		return "whose disk has filled up"
	}
	return ""
}

// isSuspended reports whether healing is paused by an operator, and not by its own caution.
func (v *Pass) isSuspended() bool { return v.isPaused() && v.status.Paused.Kind != PauseMassLoss }

// newPlanner returns a planner for v.partitions that fills no disk to within margin percentage points of being full.
func (v *Pass) newPlanner(margin int64) *planner.Planner {
	c := &planner.Cluster{Partitions: make([]planner.Partition, len(v.partitions))}
	c.DiskOf = func(i int, id event.NodeID) int { return v.targetDisk(v.node(id), &v.partitions[i]) }
	shards, topic := 1, 0
	for _, n := range v.nodes {
		if n.broker == nil || n.broker.ControllerOnly() || n.broker.Fenced && v.isOverdue(n) {
			continue
		}
		b := planner.Broker{Node: n.id, Rack: n.broker.Rack, Closed: !v.canReceive(n)}
		for i := range n.disks {
			d := &n.disks[i]
			b.Room = append(b.Room, v.fullAt(d, margin)-d.used()-d.arriving)
		}
		c.Brokers = append(c.Brokers, b)
		shards = max(shards, n.broker.ShardCount())
	}
	for i := range v.partitions {
		p := &v.partitions[i]
		if i > 0 && p.topic != v.partitions[i-1].topic {
			topic++
		}
		c.Partitions[i] = planner.Partition{
			Topic: topic, Shard: int(metadata.HashShard(p.tp(), shards)),
			Replicas: controller.TargetReplicas(p.Partition), Bytes: p.load.Bytes, Traffic: p.load.Traffic,
			Rank:  rand.Mix2(binary.LittleEndian.Uint64(p.topic.ID[:]), uint64(p.Number)),
			Fixed: p.hold.until != 0 || p.topic.IsDeleted() || p.load.WriteRate >= v.rate,
		}
	}
	return planner.New(c)
}

// canReceive reports whether n is fit for new replicas.
func (v *Pass) canReceive(n *node) bool {
	return n.isActive() && len(n.disks) > 0 && !n.broker.Slow && !slices.Contains(v.Isolated, n.id) &&
		len(n.hung) == 0 && !v.Image.IsCordoned(n.id)
}

// replaced returns a copy of nodes that has to in the place of from.
func replaced(nodes []event.NodeID, from, to event.NodeID) []event.NodeID {
	nodes = slices.Clone(nodes)
	nodes[slices.Index(nodes, from)] = to
	return nodes
}

// except returns the elements of list that are not in other.
func except[T comparable](list, other []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return slices.Contains(other, x) })
}
