package raft

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// HardState is what a voter must know before it believes or says anything else. It is saved as one record (WAL7): an epoch
// without its vote would be free to vote again.
type HardState struct {
	Epoch int32         // the largest epoch that it took part in; 0 in a new directory
	Vote  event.VoterID // whom it voted for in Epoch
	// Amnesiac says that an earlier hard state was lost: neither slot could be read. What this voter promised in it is
	// unknown, so it observes: E-6. Only an operator takes the mark away, who knows an epoch that is above all of them; or
	// the directory is formatted anew, and joins as another voter.
	Amnesiac bool
}

// peer is what a machine knows of a voter, itself included, or of an observer that it leads. Each role begins with a clean table.
type peer struct {
	id event.VoterID

	// Of who stands for election.
	answered bool
	granted  bool

	// Of a leader.
	end     int64      // offset up to which the log is flushed there and equals this one; quorum.Unknown before the first fetch
	goal    int64      // this log's end when it fetched last
	seen    event.Time // when it was heard of last; never, like the two below
	asked   event.Time // when it fetched last
	caught  event.Time // when it last had all that was here at its fetch before
	fetched bool       // since the leader announced itself last
	counted bool       // heard of since the leader last had a majority
}

// never is the time of what did not happen yet.
const never event.Time = -1

func stranger(id event.VoterID) peer {
	return peer{id: id, end: quorum.Unknown, seen: never, asked: never, caught: never}
}

// recent reports whether something happened within the last fetch timeout.
func (r *Raft) recent(at event.Time) bool { return at != never && at+r.cfg.FetchTimeout >= r.now }

// voter finds a member of the quorum by its node.
func (r *Raft) voter(n event.NodeID) *peer {
	for i := range r.voters {
		if r.voters[i].id.Node == n {
			return &r.voters[i]
		}
	}
	return nil
}

// member finds the voter that id names, directory included; nil for an observer.
func (r *Raft) member(id event.VoterID) *peer { return find(r.voters, id) }

func find(peers []peer, id event.VoterID) *peer {
	if i := slices.IndexFunc(peers, func(p peer) bool { return same(p.id, id) }); i >= 0 {
		return &peers[i]
	}
	return nil
}

// same reports whether two names are of one voter: of a node with one directory.
func same(a, b event.VoterID) bool {
	if mutant.Enabled(mutant.RaftWipedVotes) {
		return a.Node == b.Node
	}
	return a == b
}

// mostObservers is of how many observers a leader keeps account: anybody may fetch. The one that was silent for longest makes room.
const mostObservers = 1024

// observer finds one that fetches and is no voter, or begins to keep account of it.
func (r *Raft) observer(id event.VoterID) *peer {
	if o := find(r.observers, id); o != nil {
		return o
	}
	if len(r.observers) < mostObservers {
		r.observers = append(r.observers, stranger(id))
		return &r.observers[len(r.observers)-1]
	}
	o := &r.observers[0]
	for i := range r.observers {
		if r.observers[i].asked < o.asked {
			o = &r.observers[i]
		}
	}
	*o = stranger(id)
	return o
}

// Replica is what a leader knows of a voter or an observer, for people.
type Replica struct {
	ID      event.VoterID // without a directory where an observer lost its memory
	Votes   bool
	End     int64      // log end there, all of it flushed; -1 where it is not known
	Fetched event.Time // when it fetched last; -1 for never
	Caught  event.Time // when it last had all that the leader had at its fetch before; -1 for never
}

// Replicas lists the voters, then the observers. It is for the leader: others know no ends.
func (r *Raft) Replicas() []Replica {
	all := make([]Replica, 0, len(r.voters)+len(r.observers))
	for _, p := range slices.Concat(r.voters, r.observers) {
		all = append(all, Replica{ID: p.id, Votes: len(all) < len(r.voters), End: p.end, Fetched: p.asked, Caught: p.caught})
		if p.id == r.cfg.Self {
			me := &all[len(all)-1]
			me.End, me.Fetched, me.Caught = r.log.Flushed(), r.now, r.now
		}
	}
	return all
}
