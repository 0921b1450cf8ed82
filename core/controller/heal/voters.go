package heal

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Quorum is the metadata quorum, as its leader sees it.
type Quorum interface {
	// Members lists the voters and the observers.
	Members() []Member
	// Rejoining lists the former voters that become voters again when they return with a new directory.
	Rejoining() []event.NodeID
	// Change appends the record that adds or removes a voter. It returns why it cannot, or "".
	Change(id event.VoterID, add bool, out *event.Buf) (refusal string)
}

// Member is a voter or an observer.
type Member struct {
	ID        event.VoterID
	IsVoter   bool
	CaughtUp  bool       // it has just had the whole log
	LastFetch event.Time // negative for never
	End       int64      // the offset below which it has flushed the log; -1 if unknown
}

func votersOf(members []Member) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.IsVoter })
}

func nodesOf(members []Member) (nodes []event.NodeID) {
	for _, m := range members {
		nodes = append(nodes, m.ID.Node)
	}
	return nodes
}

// replaceVoter takes one step in replacing a lost voter, or else in spreadVoters, and reports whether it did.
//
//	1 2 (3)       an odd number of voters gains a spare
//	1 2 (3) 4     an even number loses the lost one
//	1 2 4
//
// Neither step lowers the number of further failures that the quorum survives. The number of voters says which step is
// next, so a new controller needs no record of the first.
func (v *Pass) replaceVoter() bool {
	probe := v.h.voterProbe
	v.h.voterProbe = 0
	members := v.Quorum.Members()
	voters := votersOf(members)
	lost, add := event.VoterID{Node: event.NoNode}, len(voters)%2 == 1
	if i := slices.IndexFunc(voters, v.isLostVoter); i >= 0 {
		lost = voters[i].ID
	}
	for _, id := range v.Quorum.Rejoining() {
		switch {
		case !v.isLostVoter(Member{ID: event.VoterID{Node: id}}):
			return false // its own change comes first
		case lost.Node == event.NoNode && !add && !v.hasSurplusVoter(voters):
			lost.Node, add = id, true // it was removed, and lost before it could return
		}
	}
	if mutant.Enabled(mutant.HealKeepsLostVoter) {
		add = true
	}
	switch {
	case lost.Node == event.NoNode:
		return v.spreadVoters(members, voters, probe)
	case v.isPaused():
		if n := v.byID[lost.Node]; n == nil || n.down == 0 { // otherwise its replicas have a note
			v.waitFor(WaitPaused, lost.Node, 0, "voter %d is lost, but self-healing is paused", lost.Node)
		}
		return false
	case !add:
		return v.changeVoter(lost, false, lost.Node, "is lost")
	}
	spare, found := v.chooseVoter(members, lost.Node)
	if !found {
		v.waitFor(WaitNoVoter, lost.Node, 0, "voter %d is lost, and no observer with the same roles is caught up. "+
			"Add a node. One whose vote an operator has removed needs: highwater cluster add-voter", lost.Node)
		return false
	}
	return v.probeSpare(spare, voters, probe) || v.changeVoter(spare.ID, true, lost.Node, "is lost")
}

// probeSpare makes a future voter flush a new record, and reports whether it has yet to. probe is the record's offset,
// or 0 if there is none. Until another voter is removed, the quorum may need the spare for every commit. An observer
// that has just failed, or whose disk hangs, stays caught up while nothing is written.
func (v *Pass) probeSpare(spare Member, voters []Member, probe int64) (waits bool) {
	v.h.spare = spare.ID
	switch {
	case probe == 0 || v.Image.Offset() < probe:
		goal := v.Image.QuorumGoal()
		improved := v.Image.Spread(nodesOf(voters)) > v.Image.Spread(goal.Voters) // by an earlier replacement
		if len(voters)%2 == 1 && (len(goal.Voters) != len(voters) || improved) {
			goal.Voters = nodesOf(voters)
		}
		v.out.Hit("heal/spare-awaited")
		v.records = append(v.records, new(metadata.QuorumGoalRecord(goal)))
		v.h.voterProbe = v.Image.Offset() + 1
		return true
	case spare.End <= probe:
		v.h.voterProbe = probe
		return true
	}
	return false
}

// IsSpareReady reports whether a future voter has flushed its record, which im includes. The caller should then begin a
// pass at once, because the flush says less about the spare the older it is.
func (h *Healer) IsSpareReady(im *metadata.Image, q Quorum) bool {
	hasFlushed := func(m Member) bool { return m.ID == h.spare && m.End > h.voterProbe }
	return h.voterProbe > 0 && im.Offset() >= h.voterProbe && slices.ContainsFunc(q.Members(), hasFlushed)
}

// isLostVoter reports whether m has been down, or its log has not advanced, for the timeout. A voter need not have
// registered yet, so one without a registration must have been silent that long.
func (v *Pass) isLostVoter(m Member) bool {
	if b := v.Image.Broker(m.ID.Node); b != nil {
		stalled := v.h.presence[b.Node].stalled >= v.timeout
		if mutant.Enabled(mutant.HealKeepsStalledVoter) {
			stalled = false
		}
		return stalled || b.Fenced && v.isOverdue(v.node(b.Node)) && !m.CaughtUp
	}
	return v.Now-max(m.LastFetch, v.h.started) >= v.timeout
}

// chooseVoter returns the observer in the rack with the fewest remaining voters. A cluster with dedicated controllers
// keeps its votes away from the brokers.
func (v *Pass) chooseVoter(members []Member, lost event.NodeID) (best Member, found bool) {
	inRack, votes, dedicated := map[string]int{}, map[event.NodeID]bool{}, true
	for _, m := range members {
		if b := v.Image.Broker(m.ID.Node); m.IsVoter && b != nil && b.Node != lost {
			inRack[b.Rack]++
			dedicated = dedicated && b.ControllerOnly()
		}
		votes[m.ID.Node] = votes[m.ID.Node] || m.IsVoter
	}
	candidates := slices.DeleteFunc(slices.Clone(members), func(m Member) bool {
		n := v.byID[m.ID.Node]
		return votes[m.ID.Node] || !m.CaughtUp || n == nil || !n.isActive() || n.broker.Slow || len(n.hung) > 0 ||
			!n.isMember(m) || v.isLostVoter(m) || slices.Contains(v.Image.QuorumGoal().Removed, n.id) ||
			dedicated && !n.broker.ControllerOnly() || slices.Contains(v.Links.Demoted, n.id)
	})
	if len(candidates) == 0 {
		return best, false
	}
	return slices.MinFunc(candidates, func(a, b Member) int {
		x, y := v.Image.Broker(a.ID.Node), v.Image.Broker(b.ID.Node)
		return cmp.Or(inRack[x.Rack]-inRack[y.Rack], v.compareVoters(x.Node, y.Node))
	}), true
}

// compareVoters orders nodes by their claim to a vote. The configuration files list the original voters, and a
// cordoned broker may be about to leave.
func (v *Pass) compareVoters(a, b event.NodeID) int {
	rank := func(id event.NodeID) int {
		switch {
		case slices.Contains(v.Image.QuorumGoal().Voters, id):
			return 0
		case !v.Image.IsCordoned(id):
			return 1
		}
		return 2
	}
	return cmp.Or(rank(a)-rank(b), cmp.Compare(a, b))
}

// changeVoter adds or removes id in order to replace the voter old, and reports whether the quorum has accepted that.
func (v *Pass) changeVoter(id event.VoterID, add bool, old event.NodeID, why string) bool {
	v.checkVoterChange(id, add)
	switch refusal := v.Quorum.Change(id, add, v.out); {
	case refusal != "":
		v.waitFor(WaitVoterRefused, old, 0, "voter %d %s, but the quorum cannot change yet: %s", old, why, refusal)
		return false
	case add:
		v.out.Hit("heal/voter-added")
		v.act(ActionAddVoter, id.Node, 0, "node %d becomes a voter, because voter %d %s. Update "+
			"controller.quorum.voters in the configuration files", id.Node, old, why)
	default:
		v.out.Hit("heal/voter-removed")
		v.act(ActionRemoveVoter, id.Node, 0, "node %d stops being a voter, because it %s", id.Node, why)
	}
	return true
}

// checkVoterChange checks HL-4.
func (v *Pass) checkVoterChange(id event.VoterID, add bool) {
	members := v.Quorum.Members()
	voters := votersOf(members)
	isSpare := func(m Member) bool { return m.ID == id && !m.IsVoter && m.CaughtUp }
	isLost := func(m Member) bool { return m.ID == id && v.isLostVoter(m) }
	isSurplus := v.hasSurplusVoter(voters) && v.allSteady(voters)
	switch {
	case v.isPaused():
		invariant.Violated("HL-4: voter %d changes while healing is paused", id.Node)
	case add && !slices.ContainsFunc(members, isSpare):
		invariant.Violated("HL-4: node %d becomes a voter, but is no caught-up observer in %+v", id.Node, members)
	case !add && (len(voters)%2 == 1 || !isSurplus && !slices.ContainsFunc(voters, isLost)):
		invariant.Violated("HL-4: node %d is removed from the voters %+v", id.Node, voters)
	}
}
