package heal

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// This file finds what makes no progress although its broker sends heartbeats
// (docs/internals/design/cluster.md#self-healing).

// lag follows the followers of a partition that are out of sync, through the reports of one leader.
type lag struct {
	leader    event.NodeID
	at        event.Time // of the last report
	followers []stall
}

// stall is for how long a follower has stayed at its offset, although it could have advanced.
type stall struct {
	event.FollowerOffset
	lasted event.Time
}

// presence describes an active broker. It starts over when the broker is fenced or restarts.
type presence struct {
	epoch   int64
	end     int64      // of its metadata log; -1 if unknown
	stalled event.Time // for how long it has lacked committed metadata at that offset
	steady  event.Time // for how long it has been active with disks that respond
}

const (
	// maxTurnBytes estimates the most that a throttle passes for other replicas before it is one replica's turn.
	maxTurnBytes = 16 << 20
	// maxSteadyTime limits how long a broker that has returned waits before votes and replicas move back to it.
	maxSteadyTime = 60 * event.Second
)

// observeLag compares a leader's report of a partition with its previous one.
func (h *Healer) observeLag(now event.Time, leader event.NodeID, load *event.PartitionLoad) {
	if len(load.Lagging) == 0 {
		delete(h.lags, load.TP)
		return
	}
	old, next := h.lags[load.TP], lag{leader: leader, at: now}
	for _, f := range load.Lagging {
		s := stall{FollowerOffset: f}
		for _, before := range old.followers {
			// A new leader epoch makes the offset unknown, which is no progress.
			if old.leader == leader && before.Node == f.Node && (f.Flushed == before.Flushed || f.Flushed < 0) {
				s = stall{before.FollowerOffset, before.lasted + now - old.at}
			}
		}
		next.followers = append(next.followers, s)
	}
	h.lags[load.TP] = next
}

// noteHungStores makes the hung stores in the recent report of n an outage. The latest failure of a disk decides how
// long that has lasted.
func (n *node) noteHungStores() {
	if mutant.Enabled(mutant.HealIgnoresHungDisk) {
		return
	}
	if n.broker.Fenced || len(n.report.hung) == 0 {
		return
	}
	if len(n.broker.Offline) == 0 {
		n.outage = event.Never
	}
	for _, s := range n.report.hung {
		n.hung = append(n.hung, s.Store)
		n.outage = min(n.outage, s.For)
	}
}

// trackPresence measures the progress of each active broker in the metadata log.
func (v *Pass) trackPresence() {
	h, members, all := v.h, v.members, map[event.NodeID]presence{}
	elapsed := min(v.Now-h.lastPass, event.Time(1+h.skip)*maxObservationGap)
	for _, n := range v.nodes {
		if !n.isActive() {
			continue
		}
		next := presence{epoch: n.broker.Epoch, end: -1}
		if i := slices.IndexFunc(members, n.isMember); i >= 0 {
			next.end = members[i].End
		}
		if old, found := h.presence[n.id]; found && old.epoch == next.epoch {
			if next.end == old.end && next.end <= h.lastOffset {
				next.stalled = old.stalled + elapsed
			}
			// A broker may have been fenced and have returned since the last pass.
			pauses, _ := v.Outages.countPauses(n.broker, h.lastPass)
			if next.stalled < v.timeout && len(n.hung) == 0 && pauses == 0 {
				next.steady = old.steady + elapsed
			}
		}
		all[n.id] = next
	}
	h.presence, h.lastPass, h.lastOffset = all, v.Now, v.Image.Offset()
}

// isMember reports whether m is the registered broker n with its present metadata directory.
func (n *node) isMember(m Member) bool {
	return m.ID.Node == n.id && len(n.broker.Directories) > 0 && n.broker.Directories[0] == m.ID.Directory
}

// isSteady reports whether a broker has worked for long enough to take over from another that works.
func (v *Pass) isSteady(id event.NodeID) bool {
	if mutant.Enabled(mutant.HealSpreadsAtOnce) {
		return v.h.presence[id].epoch != 0
	}
	return v.h.presence[id].steady >= min(v.timeout, maxSteadyTime)
}

// trackStalls keeps the stalls for which the follower is to blame, and sets how long one may last.
func (v *Pass) trackStalls() {
	lags, bytes, shards := map[event.TP]lag{}, int64(0), 1
	for i := 0; len(v.h.lags) > 0 && i < len(v.partitions); i++ {
		p := &v.partitions[i]
		l, found := v.h.lags[p.tp()]
		if !found || l.leader != p.Leader {
			continue
		}
		l.followers = slices.DeleteFunc(l.followers, func(s stall) bool { return !v.shouldAdvance(p, s.Node) })
		for _, s := range l.followers {
			bytes += p.load.Bytes
			shards = max(shards, v.node(s.Node).broker.ShardCount())
		}
		lags[p.tp()], p.stalls = l, l.followers
	}
	v.h.lags = lags

	rate := v.rate
	for _, key := range []string{metadata.LeaderThrottledRate, metadata.FollowerThrottledRate} {
		if lower := v.Settings.Int64(key); lower > 0 {
			rate = min(rate, lower)
		}
	}
	v.stallTimeout = v.timeout + event.Time(int64(shards)*min(bytes, maxTurnBytes)*1000/rate)*event.Millisecond
}

// shouldAdvance reports whether broker id has a replica of p that is out of sync, and has no known reason to stay so.
// It notes the reasons that need an operator.
func (v *Pass) shouldAdvance(p *partition, id event.NodeID) bool {
	if !slices.Contains(p.Replicas, id) || slices.Contains(p.ISR, id) {
		return false
	}
	n, leader := v.node(id), v.node(p.Leader)
	switch {
	case !n.isActive() || !v.hasReported(n) || v.isDown(n, p):
	case p.load.Damaged:
		if !p.IsHealing() { // A move has its own note.
			v.waitForRepair(p)
		}
	case n.report.diverged:
		v.waitForDiverged(p, id)
	default:
		return !v.isDown(leader, p) && !slices.Contains(v.Isolated, p.Leader)
	}
	return false
}

func (v *Pass) waitForRepair(p *partition) {
	v.waitFor(WaitLeaderDamaged, p.Leader, 1, "%s cannot be copied, because the log of its leader, broker %d, is "+
		"corrupt. Start any other replica of it. If none has the records, give up the damaged range, which that "+
		"broker logs, with: highwater topic delete-records", p, p.Leader)
}

func (v *Pass) waitForDiverged(p *partition, id event.NodeID) {
	v.waitFor(WaitDiverged, id, 1, "%s stays on broker %d, whose replicas that are out of sync may have the only "+
		"copy of some records: at least one has diverged from its leader. Unregister the broker if it is lost. "+
		"Otherwise start it, and run: highwater cluster reconcile", p, id)
}

// stallOf returns for how long broker id's replica of p has not advanced, or 0.
func (p *partition) stallOf(id event.NodeID) event.Time {
	if i := slices.IndexFunc(p.stalls, func(s stall) bool { return s.Node == id }); i >= 0 {
		return p.stalls[i].lasted
	}
	return 0
}

// isStalled reports whether broker id's replica of p has not advanced for too long, since that broker started.
func (v *Pass) isStalled(id event.NodeID, p *partition) bool {
	lasted := p.stallOf(id)
	return lasted > 0 && min(lasted, v.Now-v.node(id).report.since) >= v.stallTimeout
}

// redirectStalledMoves gives a move another target if its copy does not advance. Without one, the copy stays.
func (v *Pass) redirectStalledMoves() {
	if v.isPaused() || v.status.Moves == 0 {
		return
	}
	v.redirectMoves(replaceMargin)
	v.redirectMoves(moveMargin)
}

// marginOf returns the margin that a new target of the move of p must keep. Any move replaces a lost replica once its
// source is lost.
func (v *Pass) marginOf(p *partition) int64 {
	isLost := func(id event.NodeID) bool { return v.isLost(id, p) }
	if p.Cause == event.MoveLostReplica || slices.ContainsFunc(p.Removing, isLost) {
		return replaceMargin
	}
	return moveMargin
}

// redirectMoves redirects the stalled moves whose targets must keep the given margin of free space.
func (v *Pass) redirectMoves(margin int64) {
	var pl *planner.Planner
	for i := range v.partitions {
		p := &v.partitions[i]
		stalled := func(id event.NodeID) bool { return v.isStalled(id, p) && !slices.Contains(p.ELR, id) }
		k := slices.IndexFunc(p.Adding, stalled)
		if k < 0 || !p.IsHealing() || p.changed || v.marginOf(p) != margin {
			continue
		}
		if pl == nil {
			pl = v.newPlanner(margin)
		}
		from, choose := p.Adding[k], pl.Relieve
		if margin == replaceMargin {
			choose = pl.Replace
		}
		// Stalled copies may fill the leader's throttle, so this does not wait for other copies to finish.
		target, refusal := choose(i, from)
		if refusal != 0 || len(v.records) >= maxRecords {
			continue
		}
		p.hold.stalledOn = append(p.hold.stalledOn, from)
		v.setTarget(p, replaced(controller.TargetReplicas(p.Partition), from, target), p.Cause)
		v.out.Hit("heal/move-redirected")
		v.act(ActionRedirect, from, 1, "%s moves to broker %d instead of broker %d, whose copy has not advanced for %s",
			p, target, from, formatTime(p.stallOf(from)))
	}
}

// describeStalls adds a note for the voters and replicas that do not advance, and are not being replaced yet.
func (v *Pass) describeStalls() {
	for _, id := range nodesOf(votersOf(v.members)) {
		if stalled := v.h.presence[id].stalled; stalled >= reportLifetime {
			v.waitFor(WaitVoterStalled, id, 0, "the metadata log of voter %d has not advanced for %s, and its vote is "+
				"due for replacement after %s. Check its disk", id, formatTime(stalled), formatTime(v.timeout))
		}
	}
	for i := 0; len(v.h.lags) > 0 && i < len(v.partitions); i++ {
		p := &v.partitions[i]
		for _, s := range p.stalls {
			moving := slices.Contains(p.Adding, s.Node) || slices.Contains(p.Removing, s.Node)
			if s.lasted >= reportLifetime && !moving && !p.changed {
				v.waitFor(WaitReplicaStalled, s.Node, 1, "the replica of %s on broker %d has not advanced for %s, and "+
					"is due for replacement after %s. %s", p, s.Node, formatTime(s.lasted), formatTime(v.stallTimeout),
					v.remedyOn(s.Node, p, "Check that broker's log, disks and network"))
			}
		}
	}
}
