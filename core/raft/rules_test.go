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

// inRole is machine 1 of three voters, in epoch 5 and as role says, after 2 led epoch 4. Where it knows a leader, that is 2.
func inRole(role Role) *Raft {
	b := &book{recs: []rec{{epoch: 4}}}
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
	r.enter(role, leader)
	r.heard = leader != event.NoNode
	switch role {
	case Prospective, Candidate:
		r.canvass()
	case Leader:
		r.announce()
	case Follower, Observer:
		r.ask()
	}
	r.finish()
	return r
}

// sample is what 2 would say to 1 in epoch 5, with a log as long as that of 1.
func sample(r *Raft, in Input) event.QuorumMessage {
	last, end, piece := r.log.LastEpoch(), r.log.End(), event.SnapshotID{End: 9, Epoch: 4}
	return [...]event.QuorumMessage{
		OnVote:                event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: last, LastOffset: end},
		OnPreVote:             event.Vote{ReplicaEpoch: 5, LastOffsetEpoch: last, LastOffset: end, PreVote: true},
		OnBeginQuorumEpoch:    event.BeginQuorumEpoch{LeaderEpoch: 5},
		OnEndQuorumEpoch:      event.EndQuorumEpoch{LeaderEpoch: 5},
		OnFetch:               event.QuorumFetch{CurrentLeaderEpoch: 5, FetchOffset: end, LastFetchedEpoch: last},
		OnFetchSnapshot:       event.FetchSnapshot{CurrentLeaderEpoch: 5, Snapshot: piece},
		OnVoteResponse:        event.VoteReply{ReplicaEpoch: 5, VoteGranted: true, Leader: event.Leader{Node: event.NoNode, Epoch: 5}},
		OnPreVoteResponse:     event.VoteReply{ReplicaEpoch: 5, PreVote: true, VoteGranted: true, Leader: event.Leader{Node: event.NoNode, Epoch: 5}},
		OnQuorumEpochResponse: event.QuorumEpochReply{AskedEpoch: 5, Leader: event.Leader{Node: event.NoNode, Epoch: 5}},
		OnFetchResponse:       event.QuorumFetchReply{AskedEpoch: 5, FetchOffset: end, LastFetchedEpoch: last, Leader: event.Leader{Node: event.NoNode, Epoch: 5}},
		OnSnapshotResponse:    event.FetchSnapshotReply{AskedEpoch: 5, Snapshot: piece, Size: 2, Bytes: []byte{1}, Leader: event.Leader{Node: event.NoNode, Epoch: 5}},
	}[in]
}

// Each cell of the table is what a machine does: where it says no, nothing changes and the answer says no; where it says that a
// timer is not armed, it is not; and everything else does something. Each question is answered once: whoever asked waits for it.
func TestRules_AreWhatHappens(t *testing.T) {
	for in := range inputs {
		for role := range roles {
			a := rules()[in][role]
			word, _ := a.words()
			t.Run(fmt.Sprintf("%s at %s", in, role), func(t *testing.T) {
				r := inRole(role)
				r.heard = false // or nobody who follows would weigh
				switch a {
				case lend:
					r.leader = event.NoNode // or it would trust that one
				case store:
					r.load.id = event.SnapshotID{End: 9, Epoch: 4}
				}
				before := r.state()
				var orders []Output
				if in >= OnElectionTimeout {
					id := timer.ID(in - OnElectionTimeout)
					if armed := r.timers.At(id) != event.Never; armed != (a != unarmed) {
						t.Fatalf("armed is %t", armed)
					}
					r.timeout(id)
					orders = r.finish()
				} else {
					orders = r.Receive(event.Millisecond, event.Packet{Cluster: event.UUID{0xc}, From: id(2), To: id(1), Message: sample(r, in)})
				}
				idle := a == late || a == unarmed || a == done || strings.HasPrefix(word, "no")
				if changed := r.state() != before; idle && changed || !idle && !changed && len(orders) == 0 {
					t.Errorf("%q: from %s to %s with %v", word, before, r.state(), orders)
				}
				if n := answers(append(slices.Clone(orders), sync(r)...)); in <= OnFetchSnapshot && n != 1 {
					t.Errorf("%q: answered %d times", word, n)
				}
				for _, o := range orders {
					if v, ok := o.Packet.Message.(event.VoteReply); ok && o.Kind == Send && v.VoteGranted == idle {
						t.Errorf("%q: %s", word, o)
					}
				}
			})
		}
	}
}

// answers counts the answers among orders.
func answers(orders []Output) (n int) {
	for _, m := range sent(orders) {
		if _, ok := m.(interface{ Hint() event.Leader }); ok {
			n++
		}
	}
	return n
}

const (
	page      = "../../docs/internals/protocol/metadata.md"
	tableHead = "<!-- from core/raft/rules.go: go test ./core/raft -run TestRules -update -->\n"
	tableEnd  = "<!-- end -->\n"
)

// docs/internals/protocol/metadata.md shows the table that the machine acts on.
func TestRules_AreOnThePage(t *testing.T) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), tableHead)
	_, after, ended := strings.Cut(rest, tableEnd)
	if !found || !ended {
		t.Fatalf("%s has no place for the table", page)
	}
	golden.File(t, page, before+tableHead+table()+tableEnd+after)
}

// What the page says would find a mistake is there: tests, planted bugs and walks.
func TestPage_NamesWhatIsThere(t *testing.T) {
	text, err := os.ReadFile(page)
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
	for c := mutant.RaftVoteEarly; c.String() != "none"; c++ {
		fmt.Fprintf(&sources, "%v\n", c)
	}
	_, mistakes, _ := strings.Cut(string(text), "## Mistakes that others made")
	names := regexp.MustCompile("`(Test\\w+|raft-[a-z-]+|[a-z0-9]+_[a-z0-9_]+)`").FindAllStringSubmatch(mistakes, -1)
	for _, m := range names {
		_, err := os.Stat("testdata/" + m[1] + ".txt")
		if there := strings.Contains(sources.String(), "func "+m[1]+"(") || strings.Contains(sources.String(), m[1]+"\n"); !there && err != nil {
			t.Errorf("%s is nowhere", m[1])
		}
	}
	if len(names) < 20 {
		t.Errorf("the page names %d things", len(names))
	}
}

// table renders the rules and the words in them.
func table() string {
	var s strings.Builder
	s.WriteString("| |")
	for role := range roles {
		fmt.Fprintf(&s, " %s |", role)
	}
	s.WriteString("\n|" + strings.Repeat("---|", int(roles)+1) + "\n")
	var used []action
	for in := range inputs {
		fmt.Fprintf(&s, "| **%s** |", in)
		for role := range roles {
			a := rules()[in][role]
			used = append(used, a)
			word, _ := a.words()
			fmt.Fprintf(&s, " %s |", word)
		}
		s.WriteString("\n")
	}
	s.WriteString("\n| word | what the machine does |\n|---|---|\n")
	slices.Sort(used)
	for _, a := range slices.Compact(used) {
		if word, sentence := a.words(); word != "" {
			fmt.Fprintf(&s, "| %s | %s |\n", word, sentence)
		}
	}
	return s.String()
}
