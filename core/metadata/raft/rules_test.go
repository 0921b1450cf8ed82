package raft

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/timer"
)

// inRole returns node 1 of three voters in epoch 5 with the given role. As follower or observer, it follows node 2.
func inRole(role Role) *Raft {
	b := &memLog{recs: []rec{{epoch: 4}}}
	b.disk = b.recs
	cfg := Config{
		Cluster: event.UUID{0xc}, Self: id(1), Voters: []event.VoterID{id(1), id(2), id(3)},
		ElectionTimeout: electionTimeout, FetchTimeout: fetchTimeout, Retry: retryTimeout, Rand: rand.New(1),
	}
	hard, leader := HardState{Epoch: 5}, event.NoNode
	switch role {
	case Voted:
		hard.Vote = id(2)
	case Candidate, Resigned:
		hard.Vote = id(1)
	case Leader:
		hard.Vote, leader = id(1), 1
		b.recs = append(b.recs, rec{epoch: 5})
		b.disk = b.recs
	case Follower:
		leader = 2
	case Observer:
		cfg.Voters, leader = cfg.Voters[1:], 2
	}
	r := New(0, cfg, hard, b, 0)
	r.transitionTo(role, leader)
	r.heardFromLeader = leader != event.NoNode
	switch role {
	case Prospective, Candidate:
		r.requestVotes()
	case Leader:
		r.sendBeginQuorumEpoch()
	case Follower, Observer:
		r.sendFetch()
	}
	r.finish()
	return r
}

// sampleMessage returns a message from node 2 in epoch 5, whose log is as long as r's.
func sampleMessage(r *Raft, in Input) event.QuorumMessage {
	last, end, piece := r.log.LastEpoch(), r.log.End(), event.SnapshotID{End: 9, Epoch: 4}
	return [...]event.QuorumMessage{
		OnVote:             event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: last, LastOffset: end},
		OnPreVote:          event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: last, LastOffset: end, PreVote: true},
		OnBeginQuorumEpoch: event.BeginQuorumEpoch{LeaderEpoch: 5},
		OnEndQuorumEpoch:   event.EndQuorumEpoch{LeaderEpoch: 5},
		OnFetch:            event.QuorumFetch{CurrentLeaderEpoch: 5, FetchOffset: end, LastFetchedEpoch: last},
		OnFetchSnapshot:    event.FetchSnapshot{CurrentLeaderEpoch: 5, Snapshot: piece},
		OnVoteResponse: event.VoteReply{
			ReplicaEpoch: 5, VoteGranted: true, Leader: event.Leader{Node: event.NoNode, Epoch: 5},
		},
		OnPreVoteResponse: event.VoteReply{
			ReplicaEpoch: 5, PreVote: true, VoteGranted: true, Leader: event.Leader{Node: event.NoNode, Epoch: 5},
		},
		OnQuorumEpochResponse: event.QuorumEpochReply{
			RequestEpoch: 5, Leader: event.Leader{Node: event.NoNode, Epoch: 5},
		},
		OnFetchResponse: event.QuorumFetchReply{
			RequestEpoch: 5, FetchOffset: end, LastFetchedEpoch: last,
			Leader: event.Leader{Node: event.NoNode, Epoch: 5},
		},
		OnSnapshotResponse: event.FetchSnapshotReply{
			RequestEpoch: 5, Snapshot: piece, Size: 2, Bytes: []byte{1},
			Leader: event.Leader{Node: event.NoNode, Epoch: 5},
		},
	}[in]
}

// The state machine matches the table: rejections change no state, unarmed timers are not armed, every other action
// has an effect, and each request gets exactly one response.
func TestRules_MatchBehavior(t *testing.T) {
	for in := range numInputs {
		for role := range numRoles {
			a := rules()[in][role]
			word, _ := a.describe()
			t.Run(fmt.Sprintf("%s at %s", in, role), func(t *testing.T) {
				r := inRole(role)
				r.heardFromLeader = false // otherwise a follower rejects pre-votes
				switch a {
				case observerVote:
					r.leader = event.NoNode // otherwise an observer rejects votes
				case storePiece:
					r.download.id = event.SnapshotID{End: 9, Epoch: 4}
				}
				before := r.state()
				var outputs []Output
				if in >= OnElectionTimeout {
					id := timer.ID(in - OnElectionTimeout)
					if armed := r.timers.At(id) != event.Never; armed != (a != unarmed) {
						t.Fatalf("timer armed = %t, want the opposite", armed)
					}
					r.handleTimeout(id)
					outputs = r.finish()
				} else {
					outputs = r.Receive(event.Millisecond, event.Packet{
						Cluster: event.UUID{0xc}, From: id(2), To: id(1), Message: sampleMessage(r, in),
					})
				}
				idle := a == stale || a == unarmed || a == noop || strings.HasPrefix(word, "no")
				if changed := r.state() != before; idle && changed || !idle && !changed && len(outputs) == 0 {
					t.Errorf("%q: from %s to %s with %v", word, before, r.state(), outputs)
				}
				if n := countResponses(append(slices.Clone(outputs), sync(r)...)); in <= OnFetchSnapshot && n != 1 {
					t.Errorf("%q: got %d responses, want 1", word, n)
				}
				for _, o := range outputs {
					if v, ok := o.Packet.Message.(event.VoteReply); ok && o.Kind == Send && v.VoteGranted == idle {
						t.Errorf("%q: %s", word, o)
					}
				}
			})
		}
	}
}

func countResponses(outputs []Output) (n int) {
	for _, m := range sent(outputs) {
		if _, ok := m.(interface{ Hint() event.Leader }); ok {
			n++
		}
	}
	return n
}

const (
	page      = "../../../docs/reference/raft-rules.md"
	tableHead = "<!-- from core/metadata/raft/rules.go: go test ./core/metadata/raft -run TestRules -update -->\n"
	tableEnd  = "<!-- end -->\n"
)

// The table in docs/reference/raft-rules.md is generated from rules.
func TestRules_MatchDocs(t *testing.T) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), tableHead)
	_, after, ended := strings.Cut(rest, tableEnd)
	if !found || !ended {
		t.Fatalf("%s lacks the markers for the generated table", page)
	}
	golden.File(t, page, before+tableHead+table()+tableEnd+after)
}

// Every test, mutant and script cited in the protocol document exists.
func TestDocs_ReferencesExist(t *testing.T) {
	text, err := os.ReadFile("../../../docs/internals/protocol/metadata.md")
	if err != nil {
		t.Fatal(err)
	}
	var sources strings.Builder
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		sources.Write(source)
	}
	for _, c := range mutant.DetectedBy(mutant.RaftTests) {
		fmt.Fprintf(&sources, "%v\n", c)
	}
	_, mistakes, _ := strings.Cut(string(text), "## Known bugs in other implementations")
	names := regexp.MustCompile("`(Test\\w+|raft-[a-z-]+|[a-z0-9]+_[a-z0-9_]+)`").FindAllStringSubmatch(mistakes, -1)
	for _, m := range names {
		_, err := os.Stat("testdata/" + m[1] + ".txt")
		if there := strings.Contains(sources.String(), "func "+m[1]+"(") ||
			strings.Contains(sources.String(), m[1]+"\n"); !there && err != nil {
			t.Errorf("the document cites %s, which does not exist", m[1])
		}
	}
	if len(names) < 20 {
		t.Errorf("found %d references, want at least 20", len(names))
	}
}

// table renders the rules and their legend as Markdown.
func table() string {
	var s strings.Builder
	s.WriteString("| |")
	for role := range numRoles {
		fmt.Fprintf(&s, " %s |", role)
	}
	s.WriteString("\n|" + strings.Repeat("---|", int(numRoles)+1) + "\n")
	var used []action
	for in := range numInputs {
		fmt.Fprintf(&s, "| **%s** |", in)
		for role := range numRoles {
			a := rules()[in][role]
			used = append(used, a)
			word, _ := a.describe()
			fmt.Fprintf(&s, " %s |", word)
		}
		s.WriteString("\n")
	}
	s.WriteString("\n| action | what the node does |\n|---|---|\n")
	slices.Sort(used)
	for _, a := range slices.Compact(used) {
		if word, sentence := a.describe(); word != "" {
			fmt.Fprintf(&s, "| %s | %s |\n", word, sentence)
		}
	}
	return s.String()
}

// describe returns the action's label and legend text for the generated documentation.
func (a action) describe() (word, sentence string) {
	w := [...][2]string{
		unarmed: {"", "the timer is not armed"},
		stale:   {"stale", "takes no action: the message no longer applies"},
		noop:    {"-", "only uses the epoch and leader in the response"},
		vote: {"vote",
			"grants the vote if it has not voted for another candidate and the candidate's log is up to date"},
		preVote: {"pre-vote", "grants the pre-vote if the sender's log is up to date; changes no state"},
		followerPreVote: {"pre-vote if no contact",
			"rejects the pre-vote if it has heard from its leader; otherwise handles it normally"},
		observerVote: {"vote as observer", "responds like a voter, which it may be without knowing; rejects if " +
			"it has a leader or lost its hard state"},
		rejectVoted:     {"no: voted", "rejects: it voted for itself"},
		rejectHasLeader: {"no: has leader", "rejects: the epoch has a leader"},
		rejectIsLeader:  {"no: is leader", "rejects: it is the leader"},
		rejectOwnEpoch:  {"no: own epoch", "rejects: it was elected in this epoch"},
		rejectFetch:     {"no: not leader", "rejects, and names the leader if known"},
		follow:          {"follow", "follows the sender"},
		confirmLeader: {"confirm leader", "rejects unless the sender is its leader; resets the fetch timeout if it " +
			"is waiting for its own disk"},
		endEpoch: {"end epoch", "drops the leader; the first preferred successor starts a pre-vote " +
			"immediately, the others after a timeout"},
		dropLeader:    {"drop leader", "asks random peers for a new leader, unless it waits for its own disk"},
		serveFetch:    {"serve", "records the fetch offset, advances the high watermark and responds"},
		serveSnapshot: {"serve snapshot", "responds with a piece of the snapshot"},
		countVote:     {"count", "counts the vote; with a majority, becomes Candidate or Leader"},
		recordContact: {"record contact",
			"records the contact if the follower is waiting for its disk; resets the fetch timeout once a majority " +
				"has been in contact"},
		applyFetch:      {"apply", "appends the records, truncates a diverged log, or starts a snapshot download"},
		storePiece:      {"store", "stores the piece and requests the next; installs the snapshot after the last"},
		startPreVote:    {"start pre-vote", "becomes Prospective and requests pre-votes"},
		schedulePreVote: {"schedule pre-vote", "becomes Prospective and requests pre-votes after a random delay"},
		requestVotes:    {"request votes", "requests votes from voters that have not responded"},
		beginEpoch:      {"announce", "sends BeginQuorumEpoch to voters that have not fetched recently"},
		fetch:           {"fetch", "fetches from its log end, once the log is flushed"},
		resign:          {"resign", "becomes Resigned and sends EndQuorumEpoch"},
	}[a]
	return w[0], w[1]
}
