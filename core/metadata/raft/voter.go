package raft

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// HardState is a voter's persistent election state. It must be saved whole and atomically (WAL7): an epoch saved
// without its vote would allow a second vote.
type HardState struct {
	Epoch int32         // highest epoch entered; 0 in a new directory
	Vote  event.VoterID // the candidate voted for in Epoch
	// Lost is set if an earlier hard state was unreadable or outdated. Past votes are unknown, so the node only
	// observes (E-6). To recover, an operator clears the flag with an epoch above all earlier ones, or reformats the
	// directory so that it joins as a new voter.
	Lost bool
}

// peer is the tracked state of a voter (including the local node) or an observer. It is reset on every role change.
type peer struct {
	id event.VoterID

	// Tracked during elections.
	responded   bool
	granted     bool
	unconfirmed bool // see event.VoteReply

	// Tracked by the leader. Times start as never.
	end              int64 // end of its flushed, matching log; initially quorum.Unknown
	leaderEndAtFetch int64 // the leader's log end at lastFetch
	lastContact      event.Time
	lastWaiting      event.Time // when it last reported that it was waiting for a fetch response
	lastFetch        event.Time
	lastCaughtUp     event.Time // latest time whose leader log end the peer has reached
	fetched          bool       // since the last sendBeginQuorumEpoch
	contacted        bool       // in the current check-quorum round
}

// never is the timestamp of an event that has not occurred.
const never event.Time = -1

func newPeer(id event.VoterID) peer {
	return peer{
		id: id, end: quorum.Unknown, lastContact: never, lastWaiting: never, lastFetch: never, lastCaughtUp: never,
	}
}

// isRecent reports whether at is within the last fetch timeout.
func (r *Raft) isRecent(at event.Time) bool { return at != never && at+r.cfg.FetchTimeout >= r.now }

// voterByNode returns the voter with node ID n in any directory, or nil.
func (r *Raft) voterByNode(n event.NodeID) *peer {
	for i := range r.voters {
		if r.voters[i].id.Node == n {
			return &r.voters[i]
		}
	}
	return nil
}

// voterByID returns the voter with the given node and directory, or nil.
func (r *Raft) voterByID(id event.VoterID) *peer { return findPeer(r.voters, id) }

func findPeer(peers []peer, id event.VoterID) *peer {
	if i := slices.IndexFunc(peers, func(p peer) bool { return sameVoter(p.id, id) }); i >= 0 {
		return &peers[i]
	}
	return nil
}

// sameVoter reports whether both the node and the directory match.
func sameVoter(a, b event.VoterID) bool {
	if mutant.Enabled(mutant.RaftWipedVotes) {
		return a.Node == b.Node
	}
	return a == b
}

// maxObservers bounds the observers that a leader tracks, since any node may fetch.
const maxObservers = 1024

// trackObserver returns an observer's state, creating it if necessary. If the table is full, it evicts the observer
// that fetched least recently.
func (r *Raft) trackObserver(id event.VoterID) *peer {
	if o := findPeer(r.observers, id); o != nil {
		return o
	}
	if len(r.observers) < maxObservers {
		r.observers = append(r.observers, newPeer(id))
		return &r.observers[len(r.observers)-1]
	}
	o := &r.observers[0]
	for i := range r.observers {
		if r.observers[i].lastFetch < o.lastFetch {
			o = &r.observers[i]
		}
	}
	*o = newPeer(id)
	return o
}

// Replicas lists the voters, then the observers. Only the leader knows the progress of other nodes.
func (r *Raft) Replicas() []quorum.Replica {
	all := make([]quorum.Replica, 0, len(r.voters)+len(r.observers))
	for _, p := range slices.Concat(r.voters, r.observers) {
		all = append(all, quorum.Replica{
			ID: p.id, IsVoter: len(all) < len(r.voters), End: p.end, LastFetch: p.lastFetch,
			LastCaughtUp: p.lastCaughtUp,
		})
		if p.id == r.cfg.Self {
			me := &all[len(all)-1]
			me.End, me.LastFetch, me.LastCaughtUp = r.log.Flushed(), r.now, r.now
		}
	}
	return all
}
