package raft

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/seeds"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// TestRaft_RandomWalk runs three to five nodes with message loss, delay, duplication and reordering, and with power
// loss. Raft's safety properties must hold after every step. Once a majority is healthy, it must elect a leader and
// commit its whole log.
func TestRaft_RandomWalk(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		if err := randomWalk(func(what string, n int) int { return rapid.IntRange(0, n-1).Draw(t, what) }); err != nil {
			t.Fatal(err)
		}
	})
}

// draw returns a value in [0, n). what labels the choice in failure reports.
type draw func(what string, n int) int

// randomWalk runs one walk. Its error includes the full trace.
func randomWalk(draw draw) error {
	var trace []func() string // formatted only on failure
	n, changes := []int{3, 3, 3, 4, 5}[draw("nodes", 5)], draw("changes", 2)
	w := newWorldOf(n, n-changes*[]int{0, 0, 1, 2}[draw("observers", 4)])
	// A node that finds an unknown node in Config.Others fetches during its elections, which hides a missing fetch.
	w.unlisted = []int{0, allNodes, draw("unlisted", 1<<n)}[draw("others", 3)]
	for _, n := range w.nodes {
		w.start(n)
	}
	w.log = func(format string, args ...any) {
		trace = append(trace, func() string { return fmt.Sprintf("\n"+format, args...) })
	}
	err := error(nil)
	for range 10 + draw("steps", 90) {
		w.step(draw, stepKinds(changes > 0))
		if err = w.checkInvariants(); err != nil {
			break
		}
	}
	if err == nil {
		err = w.checkLiveness(w.drawHealthyNodes(draw))
	}
	if err == nil {
		return nil
	}
	var s strings.Builder
	for _, line := range trace {
		s.WriteString(line())
	}
	return fmt.Errorf("%w\nafter%s", err, s.String())
}

// stepKinds returns the steps to draw from, weighted by repetition. changes adds voter changes, snapshots, disk
// replacement and interrupted elections.
func stepKinds(changes bool) []string {
	all := "deliver deliver deliver deliver deliver deliver connect connect connect time timeout persist persist " +
		"flush flush append append append power power resign"
	if changes {
		all += " change change change change compact compact replace campaign"
	}
	return strings.Fields(all)
}

// step executes one random step.
func (w *world) step(draw draw, kinds []string) {
	n := w.nodes[draw("node", len(w.nodes))]
	what := kinds[draw("what", len(kinds))]
	if !n.up && what != "power" && what != "replace" && what != "change" {
		what = "deliver"
	}
	w.log("- %s %d", what, n.id.Node)
	switch what {
	case "deliver":
		if len(w.packets) > 0 {
			w.transmit(draw("packet", len(w.packets)), draw("fate", 10))
		}
	case "connect":
		w.runConnected(1+draw("mask", 1<<len(w.nodes)-1), draw("rounds", 40))
	case "time":
		w.now += event.Time(1+draw("time", 30)) * 100 * event.Millisecond
		w.tick(n)
	case "timeout": // n times out
		w.now = max(w.now, min(n.raft.NextDeadline(), w.now+event.Second))
		w.tick(n)
	case "persist":
		w.persist(n)
	case "flush":
		w.flush(n)
	case "append":
		w.append(n)
	case "resign":
		w.applyOutputs(n, n.raft.Resign(w.now), nil)
	case "change":
		for range w.nodes {
			if !n.up || n.raft.Role() != Leader {
				n = w.nodes[int(n.id.Node)%len(w.nodes)]
			}
		}
		if target := w.nodes[draw("target", len(w.nodes))]; n.up {
			w.change(n, target)
		}
	case "compact":
		n.log.compact(n.raft.HighWatermark(), draw("trim", 3) > 0)
	case "power":
		if n.up {
			w.crash(n)
			return
		}
		// Lose the hard state only if the others can still elect a leader.
		if draw("lose hard state", 2) == 0 && w.toleratesLossOf(n) {
			n.hard = HardState{Lost: true}
			w.log("the hard state of %d cannot be read", n.id.Node)
		}
		w.start(n)
	case "campaign":
		// The node restarts as if it had won a pre-vote and lost power before it could request votes. The other steps
		// almost never leave a node alone in a higher epoch while the leader stays.
		if n.raft.Role() != Observer && !n.hard.Lost {
			w.crash(n)
			n.hard = HardState{Epoch: n.hard.Epoch + 1, Vote: n.id}
			w.start(n)
		}
	case "replace":
		if n.id.Directory[1] == 0 && w.toleratesLossOf(n) {
			w.crash(n)
			w.wipe(n)
			w.start(n)
		}
	}
}

// change asks n to add or remove target, unless the resulting voter set could not elect a leader.
func (w *world) change(n, target *node) {
	id, change, voters := target.id, n.raft.AddVoter, setOf(n.raft.voterIDs)
	if v := n.raft.voterByNode(id.Node); v != nil {
		id, change = v.id, n.raft.RemoveVoter // possibly with its old directory
	}
	if !w.hasQuorum(voters^setOf([]event.VoterID{id}), nil) {
		return
	}
	outputs, code, reason := change(w.now, id)
	if reason != "" {
		w.log("%d responds with code %d: %s", n.id.Node, code, reason)
	}
	w.applyOutputs(n, outputs, nil)
}

// hasQuorum reports whether a majority of voters, not counting lost, still has its disk and hard state.
func (w *world) hasQuorum(voters set, lost *node) bool {
	votes, all := 0, voters.voters()
	for _, v := range all {
		if n := w.node(v.Node); n != lost && n.id == v && !n.hard.Lost {
			votes++
		}
	}
	return votes > len(all)/2
}

// toleratesLossOf reports whether the committed voter set, and every set that may take effect, has a quorum without
// n.
func (w *world) toleratesLossOf(n *node) bool {
	if !w.hasQuorum(w.voters(), n) {
		return false
	}
	var recs []rec
	for _, v := range w.nodes {
		recs = append(recs, v.log.recs[min(len(w.committed), len(v.log.recs)):]...)
		recs = append(recs, v.log.disk[min(len(w.committed), len(v.log.disk)):]...)
	}
	for _, p := range w.packets {
		recs = append(recs, p.recs...)
	}
	return !slices.ContainsFunc(recs, func(r rec) bool { return r.set != 0 && !w.hasQuorum(r.set, n) })
}

// transmit drops packet i (fate 0), duplicates it (fate 1) or delivers it.
func (w *world) transmit(i, fate int) {
	p := w.packets[i]
	if fate != 1 {
		w.packets = slices.Delete(w.packets, i, i+1)
	}
	if fate != 0 {
		w.deliver(p)
	}
}

// runConnected runs the nodes in mask without faults. The others are paused, so one of them may remain a stale
// leader.
func (w *world) runConnected(mask, rounds int) {
	for range rounds {
		w.now += 100 * event.Millisecond
		for i, n := range w.nodes {
			if n.up && mask>>i&1 == 1 {
				w.tick(n)
			}
		}
		w.round(mask)
	}
}

// round delivers packets among the nodes in mask in order, drops all others, and completes those nodes' disk writes.
func (w *world) round(mask int) {
	inFlight := w.packets
	w.packets = nil
	for _, p := range inFlight {
		if mask>>(p.From.Node-1)&1 == 1 && mask>>(p.To.Node-1)&1 == 1 {
			w.deliver(p)
		}
	}
	for i, n := range w.nodes {
		if n.up && mask>>i&1 == 1 {
			w.persist(n)
			w.flush(n)
		}
	}
}

// allNodes is the mask that selects every node.
const allNodes = -1

// drawHealthyNodes picks the nodes for the liveness check: at least a majority with intact hard state. If the voter
// set may have changed, it picks all nodes, because the required majority is then unknown.
func (w *world) drawHealthyNodes(draw draw) (mask int) {
	for _, n := range w.nodes {
		if _, changed := n.log.voters(); changed != 0 || n.id.Directory[1] != 0 ||
			len(w.bootstrapVoters.voters()) < len(w.nodes) {
			return 1<<len(w.nodes) - 1
		}
	}
	first, votes := draw("first", len(w.nodes)), 0
	for i := range w.nodes {
		at := (first + i) % len(w.nodes)
		if votes > len(w.nodes)/2 && draw("more", 2) == 0 {
			continue
		}
		mask |= 1 << at
		if !w.nodes[at].hard.Lost {
			votes++
		}
	}
	return mask
}

// convergenceTimeout bounds the liveness check. The slowest of 120,000 walks took 4.2 s. The margin is for split
// votes, each of which costs up to two election timeouts.
const convergenceTimeout = 2*fetchTimeout + 6*electionTimeout

// checkLiveness runs the nodes in mask without faults, restarting them if necessary. They must elect a leader, commit
// a new record and all learn that it is committed.
func (w *world) checkLiveness(mask int) error {
	w.log("- healthy nodes: %b", mask)
	var healthy []*node
	for i, n := range w.nodes {
		if mask>>i&1 == 1 {
			healthy = append(healthy, n)
			if !n.up {
				w.start(n)
			}
		}
	}
	wrote := map[int32]bool{} // epochs in which a client record was appended
	for until := w.now + convergenceTimeout; w.now < until; w.now += 10 * event.Millisecond {
		w.round(mask)
		for _, n := range healthy {
			w.tick(n)
			if epoch, leads := n.raft.Leads(); leads && !wrote[epoch] {
				wrote[epoch] = w.append(n)
			}
		}
		if err := w.checkInvariants(); err != nil {
			return err
		}
		if len(wrote) > 0 && converged(healthy) {
			return nil
		}
	}
	var s strings.Builder
	for _, n := range w.nodes {
		fmt.Fprintf(&s, "; %d is %v in epoch %d, %s, high watermark %d",
			n.id.Node, n.raft.Role(), n.raft.Epoch(), n.log, n.lastHW)
	}
	return fmt.Errorf("nodes did not converge%s", s.String())
}

// converged reports whether the nodes have one leader and identical, fully committed logs.
func converged(nodes []*node) bool {
	leads := func(n *node) bool { return n.raft.Role() == Leader }
	at := slices.IndexFunc(nodes, leads)
	if at < 0 || slices.ContainsFunc(nodes[at+1:], leads) {
		return false
	}
	leader := nodes[at]
	for _, n := range nodes {
		if n.lastHW != n.log.End() || !slices.Equal(n.log.recs, leader.log.recs) {
			return false
		}
	}
	return true
}

// Followers lose the leader simultaneously. They must stagger their candidacies, because a split vote costs another
// election timeout.
func TestRaft_ALostLeaderIsReplacedAtTheFirstTry(t *testing.T) {
	const worlds = 200
	slow := 0
	for seed := range int32(worlds) {
		w := newWorld(3)
		for _, n := range w.nodes {
			n.incarnation = 10 * seed // varies the random seed
			w.start(n)
		}
		w.runConnected(allNodes, 50)
		leader := slices.IndexFunc(w.nodes, func(n *node) bool { return n.raft.Role() == Leader })
		w.crash(w.nodes[leader])
		others, again := allNodes&^(1<<leader), func(n *node) bool { return n.up && n.raft.Role() == Leader }
		for until := w.now + fetchTimeout + electionTimeout; !slices.ContainsFunc(w.nodes,
			again); w.now += event.Millisecond {
			if w.now > until {
				slow++
				break
			}
			w.round(others)
			for _, n := range w.nodes {
				if n.up {
					w.tick(n)
				}
			}
		}
	}
	if slow > worlds/20 {
		t.Errorf("%d of %d worlds had no new leader within a fetch timeout and an election timeout", slow, worlds)
	}
}

// Flushes that take longer than every timeout delay commits but do not cause a leader change.
func TestRaft_SlowDisksCommitInTheEnd(t *testing.T) {
	w := newWorld(3)
	for w.nodes[0].lastHW+w.nodes[1].lastHW+w.nodes[2].lastHW == 0 && w.now < 60*event.Second {
		for range 5 * int(fetchTimeout/(10*event.Millisecond)) {
			w.now += 10 * event.Millisecond
			inFlight := w.packets
			w.packets = nil
			for _, p := range inFlight {
				w.deliver(p)
			}
			for _, n := range w.nodes {
				w.tick(n)
				w.persist(n)
			}
		}
		for _, n := range w.nodes {
			w.flush(n)
		}
	}
	if len(w.committed) == 0 || len(w.leaders) != 2 {
		t.Errorf("got %d committed records and leaders %v, want a commit by the first leader",
			len(w.committed), w.leaders)
	}
}

// A follower that is partitioned only from the leader keeps requesting pre-votes without disrupting the cluster
// (KIP-996), and catches up when the link is restored.
func TestRaft_LeaderSurvivesBrokenLink(t *testing.T) {
	w := newWorld(3)
	w.runConnected(allNodes, 50)
	leaders := w.leaders
	leader := w.node(leaders[len(leaders)-1].node)
	far := w.node(leader.id.Node%3 + 1)
	link := []event.VoterID{leader.id, far.id}
	live := func(broken bool) {
		for until := w.now + 30*electionTimeout; w.now < until; w.now += 10 * event.Millisecond {
			for _, n := range w.nodes {
				w.tick(n)
			}
			w.packets = slices.DeleteFunc(w.packets, func(p packet) bool {
				return broken && slices.Contains(link, p.From) && slices.Contains(link, p.To)
			})
			w.round(allNodes)
		}
	}
	live(true)
	if far.raft.Role() != Prospective || !w.append(leader) {
		t.Errorf("node %d is %v and node %d is %v, want Prospective and Leader",
			far.id.Node, far.raft.Role(), leader.id.Node, leader.raft.Role())
	}
	live(false)
	if !slices.Equal(w.leaders, leaders) || !converged(w.nodes) {
		t.Errorf("leaders were %v, and then %v; %d has %v", leaders, w.leaders, far.id.Node, far.log)
	}
}

// A leader that resigns under load is replaced in the next epoch, well before any timeout. Messages and disk writes
// take about 1 to 8 ms, and messages may be reordered.
func TestRaft_ASuccessorWinsAtOnce(t *testing.T) {
	const worlds = 300
	late := 0
	for seed := range int32(worlds) {
		w, rng := newWorld(3+2*int(seed%2)), rand.New(uint64(seed))
		for _, n := range w.nodes {
			n.incarnation = 10 * seed // varies the random seed
			w.start(n)
		}
		w.runConnected(allNodes, 50)
		leaders := len(w.leaders)
		leader := w.node(w.leaders[leaders-1].node)
		leads := func(n *node) bool { return n != leader && n.raft.Role() == Leader }
		resigned := w.now + 100*event.Millisecond
		for ; !slices.ContainsFunc(w.nodes, leads) && w.now < resigned+electionTimeout; w.now += event.Millisecond {
			if w.now%(20*event.Millisecond) == 0 { // slowly, since a fetch returns only one record
				w.append(leader)
			}
			if w.now == resigned {
				w.applyOutputs(leader, leader.raft.Resign(w.now), nil)
			}
			inFlight := w.packets
			w.packets = nil
			for _, p := range inFlight {
				if rng.IntN(4) == 0 {
					w.deliver(p)
				} else {
					w.packets = append(w.packets, p)
				}
			}
			for _, n := range w.nodes {
				w.tick(n)
				if rng.IntN(4) == 0 {
					w.persist(n)
					w.flush(n)
				}
			}
		}
		if len(w.leaders) != leaders+1 || w.now > resigned+electionTimeout/5 {
			late++
		}
	}
	if late > worlds/20 {
		t.Errorf("%d of %d worlds had no successor within a fifth of an election timeout", late, worlds)
	}
}

// If the leader's process exits, it is replaced within about half an election timeout. If it only loses its
// connections, it stays leader.
func TestRaft_ADeadLeaderIsNotWaitedFor(t *testing.T) {
	for seed := range int32(100) {
		w := newWorld(3 + 2*int(seed%2))
		for _, n := range w.nodes {
			n.incarnation = 10 * seed // varies the random seed
			w.start(n)
		}
		w.runConnected(allNodes, 50)
		leaders := len(w.leaders)
		leader := w.node(w.leaders[leaders-1].node)
		dead := seed%4 != 3
		if dead {
			w.crash(leader)
		}
		w.now += retryTimeout
		for _, n := range w.nodes {
			if n != leader {
				w.tick(n) // sends the fetch that fails below
				w.applyOutputs(n, n.raft.FetchFailed(w.now, dead), nil)
			}
		}
		w.packets = nil
		for end := w.now + electionTimeout*3/4; w.now < end; w.now += event.Millisecond {
			inFlight := w.packets
			w.packets = nil
			for _, p := range inFlight {
				w.deliver(p)
			}
			for _, n := range w.nodes {
				if n != leader || !dead {
					w.flush(n)
					w.persist(n)
					w.tick(n)
				}
			}
		}
		if next := len(w.leaders) > leaders; next != dead {
			t.Errorf("seed %d: leader crashed = %v, but leader replaced = %v", seed, dead, next)
		}
	}
}
