package raft

import (
	"errors"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// validate returns an error if c would make the node unsafe, or keep it from electing a leader.
func (c *Config) validate() error {
	const tooShort = "%s is %d ns: set it to at least event.Millisecond"
	switch {
	case c.ElectionTimeout < event.Millisecond:
		return fmt.Errorf(tooShort, "Config.ElectionTimeout", c.ElectionTimeout)
	case c.FetchTimeout < event.Millisecond:
		return fmt.Errorf(tooShort, "Config.FetchTimeout", c.FetchTimeout)
	case c.Retry < event.Millisecond:
		return fmt.Errorf(tooShort, "Config.Retry", c.Retry)
	case c.Retry >= c.FetchTimeout:
		return fmt.Errorf("Config.Retry is %v: set it below FetchTimeout, %v, or one lost fetch causes an election",
			c.Retry, c.FetchTimeout)
	case c.SnapshotPiece < 0:
		return fmt.Errorf("Config.SnapshotPiece is %d: set a number of bytes, or 0 for 1 MiB", c.SnapshotPiece)
	case c.Rand == nil:
		return errors.New("Config.Rand is nil: set it to rand.New of a seed that differs between the nodes")
	}
	if err := validateVoters("Config.Self", []event.VoterID{c.Self}); err != nil {
		return err
	}
	return validateVoters("Config.Voters", c.Voters)
}

// validateVoters returns an error, which begins with name, unless voters can be the voter set.
func validateVoters(name string, voters []event.VoterID) error {
	if len(voters) == 0 {
		return fmt.Errorf("%s is empty: list the voters, also on a node that is not one of them", name)
	}
	for i, v := range voters {
		switch {
		case v.Node < 0:
			return fmt.Errorf("%s has the Node %d: number the nodes from 0", name, v.Node)
		case v.IsZero(): // A vote for it would count as no vote, so a node could cast two in one epoch.
			return fmt.Errorf("%s has no Directory for node %d: draw one at random when the node's storage is "+
				"created, and keep it there", name, v.Node)
		case slices.ContainsFunc(voters[:i], func(w event.VoterID) bool { return w.Node == v.Node }):
			return fmt.Errorf("%s has the Node %d twice: give each voter its own", name, v.Node)
		}
	}
	return nil
}

// validate returns an error if no Persist output can have held h.
func (h HardState) validate() error {
	const remedy = "store and restore every field of Output.Hard"
	switch {
	case h.Epoch < 0 || h.Epoch == 0 && !h.Vote.IsZero():
		return fmt.Errorf("HardState.Epoch is %d, in which no node can vote: %s", h.Epoch, remedy)
	case h.Vote.Node > 0 && h.Vote.IsZero():
		return fmt.Errorf("HardState.Vote has no Directory for node %d: %s", h.Vote.Node, remedy)
	}
	return nil
}

// validateLog returns an error if l does not continue its snapshots. Raft takes the records below the end of the latest
// snapshot for committed, so they must be the ones that the snapshot covers.
func validateLog(l Log) error {
	if l == nil {
		return errors.New("the Log is nil: pass an empty one at the first start")
	}
	base, latest := l.Base(), l.Snapshot()
	switch {
	case latest.End < base.End:
		return fmt.Errorf("Log.Snapshot ends at offset %d, before Log.Base at %d: return the latest snapshot",
			latest.End, base.End)
	case base.End > 0 && base.Epoch < 1:
		return fmt.Errorf("Log.Base has the Epoch %d: store the epoch of the last record with a snapshot", base.Epoch)
	case l.End() < base.End || latest.End > base.End && !hasLastRecord(l, latest):
		return fmt.Errorf("Log.Snapshot ends at offset %d in epoch %d, but the log lacks its last record: replace the "+
			"log with an empty one that starts at that offset", latest.End, latest.Epoch)
	}
	if epoch, end := l.EndOffsetFor(base.Epoch - 1); end > base.End {
		return fmt.Errorf("Log.Base has the Epoch %d, but the log continues it in the earlier epoch %d: when a "+
			"snapshot replaces the log, delete its later records too", base.Epoch, epoch)
	}
	return nil
}

// hasLastRecord reports whether l has the last record of a snapshot, and therefore all that it covers.
func hasLastRecord(l Log, id event.SnapshotID) bool {
	epoch, end := l.EndOffsetFor(id.Epoch)
	_, start := l.EndOffsetFor(id.Epoch - 1)
	return epoch == id.Epoch && start < id.End && id.End <= end
}
