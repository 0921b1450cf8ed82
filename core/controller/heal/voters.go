package heal

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// Quorum is the metadata quorum, as its leader sees it.
type Quorum interface {
	// Members lists the voters and the observers.
	Members() []Member
	// Rejoining lists the former voters that become voters again when they return with a new directory.
	Rejoining() []event.NodeID
	// Change appends the record that adds or removes a voter. It returns why it cannot, or "".
	Change(id event.VoterID, add bool) (refusal string)
}

// Member is a voter or an observer.
type Member struct {
	ID        event.VoterID
	IsVoter   bool
	CaughtUp  bool       // it has just had the whole log
	LastFetch event.Time // negative for never
}

// replaceVoter takes one step in replacing a lost voter, and reports whether it did.
//
//	1 2 (3)       an odd number of voters gains a spare
//	1 2 (3) 4     an even number loses the lost one
//	1 2 4
//
// Neither step lowers the number of further failures that the quorum survives. The number of voters says which step is
// next, so a new controller needs no record of the first.
func (v *pass) replaceVoter() bool {
	members := v.Quorum.Members()
	voters := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.IsVoter })
	lost, add := event.VoterID{Node: event.NoNode}, len(voters)%2 == 1
	if i := slices.IndexFunc(voters, v.isLostVoter); i >= 0 {
		lost = voters[i].ID
	}
	for _, id := range v.Quorum.Rejoining() {
		switch {
		case !v.isLostVoter(Member{ID: event.VoterID{Node: id}}):
			return false // its own change comes first
		case lost.Node == event.NoNode && !add:
			lost.Node, add = id, true // it was removed, and lost before it could return
		}
	}
	if mutant.Enabled(mutant.HealKeepsLostVoter) {
		add = true
	}
	switch {
	case lost.Node == event.NoNode:
		return false
	case v.isPaused():
		if n := v.byID[lost.Node]; n == nil || n.down == 0 { // otherwise its replicas have a note
			v.waitFor(WaitPaused, lost.Node, 0, "voter %d is lost, but self-healing is paused", lost.Node)
		}
		return false
	case !add:
		return v.changeVoter(lost, false, lost.Node)
	}
	spare, found := v.chooseVoter(members, lost.Node)
	if !found {
		v.waitFor(WaitNoVoter, lost.Node, 0, "voter %d is lost, and no observer with the same roles is caught up. "+
			"Add a node", lost.Node)
	}
	return found && v.changeVoter(spare, true, lost.Node)
}

// isLostVoter reports whether m has been down for the timeout. A voter need not have registered yet, so one without a
// registration must have been silent that long.
func (v *pass) isLostVoter(m Member) bool {
	if b := v.Image.Broker(m.ID.Node); b != nil {
		return b.Fenced && v.isOverdue(v.node(b.Node)) && !m.CaughtUp
	}
	return v.Now-max(m.LastFetch, v.h.started) >= v.timeout
}

// chooseVoter returns the observer in the rack with the fewest remaining voters. A cluster with dedicated controllers
// keeps its votes away from the brokers.
func (v *pass) chooseVoter(members []Member, lost event.NodeID) (best event.VoterID, found bool) {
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
		return votes[m.ID.Node] || !m.CaughtUp || n == nil || !n.isActive() || n.broker.Slow ||
			len(n.broker.Directories) == 0 || n.broker.Directories[0] != m.ID.Directory ||
			dedicated && !n.broker.ControllerOnly() || slices.Contains(v.Links.Demoted, n.id)
	})
	if len(candidates) == 0 {
		return best, false
	}
	return slices.MinFunc(candidates, func(a, b Member) int {
		x, y := v.Image.Broker(a.ID.Node), v.Image.Broker(b.ID.Node)
		return cmp.Or(inRack[x.Rack]-inRack[y.Rack], cmp.Compare(x.Node, y.Node))
	}).ID, true
}

func (v *pass) changeVoter(id event.VoterID, add bool, lost event.NodeID) bool {
	v.checkVoterChange(id, add)
	switch refusal := v.Quorum.Change(id, add); {
	case refusal != "":
		v.waitFor(WaitVoterRefused, lost, 0, "voter %d is lost, and cannot be replaced yet: %s", lost, refusal)
		return false
	case add:
		v.out.Hit("heal/voter-added")
		v.act(ActionAddVoter, id.Node, 0, "node %d becomes a voter, because voter %d is lost. Update "+
			"controller.quorum.voters in the configuration files", id.Node, lost)
	default:
		v.out.Hit("heal/voter-removed")
		v.act(ActionRemoveVoter, id.Node, 0, "node %d stops being a voter, because it is lost", id.Node)
	}
	return true
}

// checkVoterChange checks HL-4.
func (v *pass) checkVoterChange(id event.VoterID, add bool) {
	members := v.Quorum.Members()
	voters := slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.IsVoter })
	isSpare := func(m Member) bool { return m.ID == id && !m.IsVoter && m.CaughtUp }
	isLost := func(m Member) bool { return m.ID == id && v.isLostVoter(m) }
	switch {
	case v.isPaused():
		invariant.Violated("HL-4: voter %d changes while healing is paused", id.Node)
	case add && !slices.ContainsFunc(members, isSpare):
		invariant.Violated("HL-4: node %d becomes a voter, but is no caught-up observer in %+v", id.Node, members)
	case !add && (len(voters)%2 == 1 || !slices.ContainsFunc(voters, isLost)):
		invariant.Violated("HL-4: node %d is removed from the voters %+v", id.Node, voters)
	}
}
