package replog

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// voterSet is a voters record of the metadata log.
type voterSet struct {
	offset int64
	voters []event.VoterID
}

// reportMetadata tells Raft that its log has changed, and first of the voters records that it has lost or gained.
func (n *Node) reportMetadata(now event.Time) error {
	if end := n.metadata.End(); end < n.scanned {
		n.scanned = end
		n.voterSets = slices.DeleteFunc(n.voterSets, func(s voterSet) bool { return s.offset >= end })
		if err := n.reportVoters(now); err != nil {
			return err
		}
	}
	for ; n.scanned < n.metadata.End(); n.scanned++ {
		c, err := n.readCommand(n.scanned)
		if err == nil && c.Voters != nil {
			n.voterSets = append(n.voterSets, voterSet{offset: n.scanned, voters: c.Voters})
			err = n.reportVoters(now)
		}
		if err != nil {
			return err
		}
	}
	return n.applyOutputs(now, n.raft.LogChanged(now), Message{})
}

func (n *Node) latestVoters() voterSet { return n.voterSets[len(n.voterSets)-1] }

func (n *Node) reportVoters(now event.Time) error {
	s := n.latestVoters()
	return n.applyOutputs(now, n.raft.VotersChanged(now, s.offset, s.voters), Message{})
}

// replaceVoters takes the next step toward a voter set of the registered disks. Raft refuses it unless this node leads,
// the previous step is committed, and a new voter has caught up. The next tick then tries again.
func (n *Node) replaceVoters(now event.Time) error {
	voters := n.latestVoters().voters
	for _, v := range voters {
		if v != n.image.disks[v.Node] {
			outputs, _, _ := n.raft.RemoveVoter(now, v)
			return n.applyOutputs(now, outputs, Message{})
		}
	}
	for _, v := range n.image.disks {
		if !slices.Contains(voters, v) {
			outputs, _, _ := n.raft.AddVoter(now, v)
			return n.applyOutputs(now, outputs, Message{})
		}
	}
	return nil
}
