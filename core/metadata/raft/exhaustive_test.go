package raft

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/core/timer"
)

// bounds limits how often each kind of event may occur in a history.
type bounds struct {
	epoch           int32 // highest epoch
	appends         int   // client appends
	crashes         int
	hardStateLosses int // crashes after which the hard state cannot be read

	nodes, bootstrapVoters int // default 3
	changes                int // voter set changes
	snapshots              int // snapshots that trim a log
}

// TestRaft_EveryHistory explores, breadth first, every state that a small cluster of real state machines can reach
// within the bounds. These simplifications shrink the search without excluding any combination of logs and leaders:
//
//   - There is no clock: any node may time out at any moment. Pre-votes are skipped, as they do not change the
//     receiver.
//   - A successful election is one step. A failed one leaves only an epoch and a vote, which permit nothing new, so
//     it is modeled by skipping epochs.
//   - A fetch and its response are one step. Anything either side does in between ends its epoch and voids the
//     exchange, or could equally happen afterwards.
//   - The leader and its followers learn the high watermark immediately. That affects no decision and strengthens the
//     checks.
//   - Saved or fetched data is immediately either durable or lost to a power loss. No other node can observe it
//     earlier (E-2).
//   - A crashed node restarts immediately, since being down is equivalent to being unreachable.
//   - States that differ only in node IDs are explored once.
//   - Voter changes skip the catch-up and reachability checks, which only matter for liveness. A snapshot download is
//     one step.
//
// Messages are therefore never delayed or duplicated, except for a vote from the previous epoch. The random walks
// cover that, as well as timers and larger quorums.
func TestRaft_EveryHistory(t *testing.T) {
	for _, b := range []bounds{
		{epoch: 4}, // figure 8 of the paper
		{epoch: 3, crashes: 1, hardStateLosses: 1},
		{epoch: 2, appends: 1, crashes: 1, hardStateLosses: 1},
		{epoch: 2, changes: 2},
		{epoch: 2, changes: 2, nodes: 3, bootstrapVoters: 2},
		{epoch: 3, changes: 2, nodes: 3, bootstrapVoters: 1},
		{epoch: 2, changes: 1, nodes: 4, bootstrapVoters: 4},
		{epoch: 2, changes: 1, snapshots: 1},
		{epoch: 2, crashes: 1, snapshots: 1},
	} {
		if !testsize.AtLeast(testsize.CI) {
			b.epoch--
		}
		t.Run(b.String(), func(t *testing.T) {
			t.Parallel()
			states, err := explore(b)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%d states", states)
		})
	}
}

// String describes the bounds for use as a subtest name.
func (b bounds) String() string {
	s := fmt.Sprintf("%d epochs", b.epoch)
	for _, what := range []struct {
		n    int
		name string
	}{{b.appends, "appends"}, {b.crashes, "crashes"}, {b.hardStateLosses, "hard state losses"}, {b.changes, "changes"},
		{b.snapshots, "snapshots"}} {
		if what.n > 0 {
			s += fmt.Sprintf(", %d %s", what.n, what.name)
		}
	}
	if b.nodes > 0 {
		s += fmt.Sprintf(", %d voters of %d", b.bootstrapVoters, b.nodes)
	}
	return s
}

// explore visits every state once. It returns the number of states, and the first invariant violation with the steps
// leading to it. It also checks that a leader can be elected from every state.
func explore(b bounds) (states int, err error) {
	type state struct {
		w    *world
		left bounds
		way  *step
	}
	if b.nodes == 0 {
		b.nodes, b.bootstrapVoters = 3, 3
	}
	first := state{w: newWorldOf(b.nodes, b.bootstrapVoters), left: b}
	first.w.quiesce() // the only voter leads at once
	perms := permutations(b.nodes)
	seen := map[string]struct{}{first.w.fingerprint(b, perms): {}}
	for queue := []state{first}; len(queue) > 0; {
		at := queue[0]
		queue[0] = state{}
		queue = queue[1:]
		if !at.w.electable() {
			return len(seen), fmt.Errorf("no node can be elected\nafter%s", at.way)
		}
		for _, s := range at.w.steps(at.left) {
			next := state{at.w.clone(), at.left, &s}
			s.prev = at.way
			if !next.w.do(s, &next.left) {
				continue
			}
			if err := next.w.checkInvariants(); err != nil {
				return len(seen), fmt.Errorf("%w\nafter%s", err, next.way)
			}
			key := next.w.fingerprint(next.left, perms)
			if _, ok := seen[key]; !ok {
				seen[key] = struct{}{}
				queue = append(queue, next)
			}
		}
	}
	return len(seen), nil
}

// step is one event of a history, linked to its predecessor.
type step struct {
	kind      string
	a, b      int   // nodes
	third     int   // an additional voter, or -1
	epoch     int32 // for "elect"
	powerLoss bool  // b loses power before its writes are durable
	prev      *step
}

func (s *step) String() string {
	if s == nil {
		return ""
	}
	text := fmt.Sprintf("%s\n%s %d", s.prev, s.kind, s.a+1)
	if s.b >= 0 {
		text += fmt.Sprintf(", %d", s.b+1)
	}
	if s.third >= 0 {
		text += fmt.Sprintf(", %d", s.third+1)
	}
	if s.epoch > 0 {
		text += fmt.Sprintf(", for epoch %d", s.epoch)
	}
	if s.powerLoss {
		text += fmt.Sprintf("; then %d loses power", s.b+1)
	}
	return text
}

// steps returns the possible next steps.
func (w *world) steps(left bounds) (all []step) {
	alone := func(a int, what string, may bool) {
		if may {
			all = append(all, step{kind: what, a: a, b: -1, third: -1})
		}
	}
	both := func(s step) {
		all = append(all, s)
		s.powerLoss = true
		if left.crashes > 0 {
			all = append(all, s)
		}
	}
	for a, n := range w.nodes {
		leads := n.raft.role == Leader
		alone(a, "flush", leads && n.log.Flushed() < n.log.End())
		alone(a, "append", leads && left.appends > 0)
		alone(a, "restart", left.crashes > 0)
		alone(a, "forget", left.crashes > 0 && left.hardStateLosses > 0)
		alone(a, "compact", left.snapshots > 0)
		needs := quorum.Majority(len(n.raft.voters)) - 1
		for e := n.raft.Epoch() + 1; needs == 0 && e <= left.epoch; e++ {
			all = append(all, step{kind: "elect", a: a, b: -1, third: -1, epoch: e})
		}
		for b, other := range w.nodes {
			if leads && left.changes > 0 {
				all = append(all, step{kind: "change", a: a, b: b, third: -1})
			}
			if a == b {
				continue
			}
			if leads && other.raft.Epoch() <= n.raft.Epoch() {
				both(step{kind: "replicate", a: a, b: b, third: -1})
			}
			for e := max(n.raft.Epoch()+1, other.raft.Epoch()); e <= left.epoch; e++ {
				if needs == 1 {
					both(step{kind: "elect", a: a, b: b, third: -1, epoch: e})
				}
				for c := b + 1; needs == 2 && c < len(w.nodes); c++ {
					if c != a && w.nodes[c].raft.Epoch() <= e {
						both(step{kind: "elect", a: a, b: b, third: c, epoch: e})
					}
				}
			}
		}
	}
	return all
}

// do executes a step and reports whether it had any effect.
func (w *world) do(s step, left *bounds) bool {
	n := w.nodes[s.a]
	switch s.kind {
	case "flush":
		w.flush(n)
	case "append":
		left.appends--
		w.append(n)
	case "forget":
		left.hardStateLosses--
		left.crashes--
		w.restart(n, true)
	case "restart":
		left.crashes--
		w.restart(n, false)
	case "replicate":
		w.replicateOnce(n, w.nodes[s.b])
	case "compact":
		left.snapshots--
		if !n.log.compact(n.raft.HighWatermark(), true) {
			return false
		}
	case "change":
		left.changes--
		if !w.toggleVoter(n, w.nodes[s.b].id) {
			return false
		}
	case "elect":
		var voters []*node
		for _, v := range []int{s.b, s.third} {
			if v >= 0 {
				voters = append(voters, w.nodes[v])
			}
		}
		w.runElection(n, voters, s.epoch)
		if n.raft.role != Leader {
			return false
		}
	}
	if s.powerLoss {
		v := w.nodes[s.b]
		if len(v.saves) == 0 && v.log.Flushed() == v.log.End() {
			return false // a restart is a step of its own
		}
		left.crashes--
		w.restart(v, false)
	}
	w.quiesce()
	return true
}

// restart simulates a power loss and a restart, optionally losing the hard state.
func (w *world) restart(n *node, loseHardState bool) {
	w.crash(n)
	if loseHardState {
		n.hard = HardState{Lost: true}
	}
	w.start(n)
}

// toggleVoter adds or removes a voter and reports whether leader n accepted the change.
func (w *world) toggleVoter(n *node, id event.VoterID) bool {
	r := n.raft
	for i := range r.voters {
		r.voters[i].lastContact = r.now
	}
	voters := slices.DeleteFunc(slices.Clone(r.voterIDs), func(v event.VoterID) bool { return v == id })
	if len(voters) == len(r.voterIDs) {
		voters = append(voters, id)
	}
	if len(voters) == 0 {
		return false
	}
	_, reason := r.checkNewVoters(voters)
	if reason == "" {
		r.appendVoters(voters)
	}
	outputs := r.finish()
	w.applyOutputs(n, outputs, nil)
	return reason == ""
}

// runElection makes n a candidate for epoch, as if it had won the pre-vote, and requests votes from voters.
func (w *world) runElection(n *node, voters []*node, epoch int32) {
	if n.raft.role == Leader {
		n.raft.resign()
		w.applyOutputs(n, n.raft.finish(), nil)
	}
	if epoch-1 > n.raft.hard.Epoch {
		n.raft.advanceEpoch(epoch-1, event.NoNode)
		w.applyOutputs(n, n.raft.finish(), nil)
	}
	if !n.raft.isElectable() {
		return
	}
	w.packets = nil
	n.raft.transitionTo(Prospective, event.NoNode)
	for i := range n.raft.voters {
		n.raft.voters[i].granted = true
	}
	n.raft.tallyVotes()
	w.applyOutputs(n, n.raft.finish(), nil)
	w.persist(n)
	requests := w.packets
	for _, v := range voters {
		// a stale vote
		w.injectMessage(v, n, event.VoteReply{
			ReplicaEpoch: epoch - 1, VoteGranted: true, Leader: event.Leader{Node: event.NoNode, Epoch: epoch - 1},
		})
		if v.raft.role == Follower || v.raft.role == Observer ||
			v.raft.role == Leader && v.raft.voterByID(n.id) == nil {
			v.raft.transitionTo(Unattached, event.NoNode) // as if its fetch timer had expired
		}
		w.packets = requests
		w.deliverOnly(n, v)
		if len(w.packets) == 0 {
			w.persist(v)
		}
		w.deliverOnly(v, n)
	}
}

// electable reports whether any node could win an election.
func (w *world) electable() bool {
	epoch := int32(0)
	for _, n := range w.nodes {
		epoch = max(epoch, n.raft.Epoch()+1)
	}
	for a := range w.nodes {
		c := w.clone()
		n := c.nodes[a]
		c.runElection(n, slices.DeleteFunc(slices.Clone(c.nodes), func(v *node) bool { return v == n }), epoch)
		if n.raft.Role() == Leader {
			return true
		}
	}
	return false
}

// replicateOnce makes v follow leader n and fetch from it once.
func (w *world) replicateOnce(n, v *node) {
	if w.leader(v) != n {
		w.injectMessage(n, v, event.BeginQuorumEpoch{LeaderEpoch: n.raft.hard.Epoch})
		w.persist(v)
	}
	w.sendFetch(v)
	w.deliverOnly(v, n)
	w.deliverOnly(n, v)
	w.deliverOnly(v, n) // anything v sends before flushing
	for v.raft.download.id.End > 0 {
		w.deliverOnly(n, v)
		w.storePiece(v)
		w.deliverOnly(v, n)
	}
}

// sendFetch makes a follower fetch as if its previous fetch had been lost.
func (w *world) sendFetch(v *node) {
	w.packets = nil
	v.raft.sendFetch()
	w.applyOutputs(v, v.raft.finish(), nil)
}

// injectMessage builds a packet and delivers it directly.
func (w *world) injectMessage(from, to *node, m event.QuorumMessage) {
	w.deliver(packet{Packet: event.Packet{Cluster: to.raft.cfg.Cluster, From: from.id, To: to.id, Message: m}})
}

// deliverOnly delivers the packets from one node to another and drops all others.
func (w *world) deliverOnly(from, to *node) {
	inFlight := w.packets
	w.packets = nil
	for _, p := range inFlight {
		if p.From.Node == from.id.Node && p.To.Node == to.id.Node {
			w.deliver(p)
		}
	}
}

// quiesce completes all disk writes except those to a leader's log, and propagates the high watermark.
func (w *world) quiesce() {
	for _, n := range w.nodes {
		w.persist(n)
		if n.raft.role != Leader {
			w.flush(n)
		}
	}
	for _, n := range w.nodes {
		if n.raft.role != Leader && w.leader(n) == nil {
			n.raft.transitionTo(Unattached, event.NoNode) // it would eventually time out
		}
	}
	for range 2 { // the second round propagates what the first commits
		for _, v := range w.nodes {
			n := w.leader(v)
			if n == nil {
				continue
			}
			w.sendFetch(v)
			w.deliverOnly(v, n)
			for _, p := range w.packets {
				if a, ok := p.Message.(event.QuorumFetchReply); ok && !a.Diverging && a.Snapshot.End == 0 {
					p.recs = nil
					w.deliver(p)
				}
			}
		}
	}
	w.packets = nil
	for _, n := range w.nodes {
		n.hwDisk = n.raft.HighWatermark()
	}
}

// leader returns the node that n follows, or nil if that node is no longer leader.
func (w *world) leader(n *node) *node {
	for _, l := range w.nodes {
		if l != n && l.id.Node == n.raft.leader && l.raft.role == Leader && l.raft.Epoch() == n.raft.Epoch() {
			return l
		}
	}
	return nil
}

// clone copies the mutable parts of a quiesced world. Outboxes are empty then, so their buffers can be shared.
func (w *world) clone() *world {
	c := *w
	c.nodes = make([]*node, len(w.nodes))
	for i, n := range w.nodes {
		m, b, r := *n, *n.log, *n.raft
		r.log, r.timers, r.voters = &b, timer.Table{}, slices.Clone(r.voters)
		r.observers = slices.Clone(r.observers)
		m.log, m.raft = &b, &r
		c.nodes[i] = &m
	}
	return &c
}

// permutations returns all orderings of n nodes.
func permutations(n int) (all [][]int) {
	if n == 0 {
		return [][]int{nil}
	}
	for _, p := range permutations(n - 1) {
		for at := range n {
			all = append(all, slices.Insert(slices.Clone(p), at, n-1))
		}
	}
	return all
}

// fingerprint identifies a state by everything that can affect its future, independently of node IDs.
func (w *world) fingerprint(left bounds, perms [][]int) string {
	var least []byte
	for _, order := range perms {
		if b := w.render(left, order); least == nil || bytes.Compare(b, least) < 0 {
			least = b
		}
	}
	return string(least)
}

// render serializes the state, numbering the nodes by their position in order.
func (w *world) render(left bounds, order []int) []byte {
	var names [7]byte
	for i, n := range order {
		names[n+2] = byte(i + 1)
	}
	name := names[1:] // NoNode is 0, like node 0
	b := append(make([]byte, 0, 256), byte(left.appends), byte(left.crashes), byte(left.hardStateLosses),
		byte(left.changes), byte(left.snapshots))
	called := func(s set) (as byte) {
		for i := range order {
			if s>>i&1 == 1 {
				as |= 1 << name[i+1]
			}
		}
		return as
	}
	b = append(b, called(w.bootstrapVoters))
	list := func(recs []rec) {
		b = append(b, byte(len(recs)))
		for _, r := range recs {
			b = append(b, byte(r.epoch), name[r.writer.node], byte(r.writer.incarnation), called(r.set))
		}
	}
	list(w.committed)
	for _, r := range w.leaders {
		b = append(b, name[r.node], byte(r.incarnation))
	}
	for _, i := range order {
		n, r := w.nodes[i], w.nodes[i].raft
		list(n.log.disk)
		list(n.log.recs)
		b = append(b, byte(n.incarnation), byte(n.hard.Epoch), name[n.hard.Vote.Node], byte(r.role), names[r.leader+1],
			byte(r.hw), byte(r.leaderHW))
		if n.hard.Lost {
			b = append(b, 'x')
		}
		b = append(b, byte(n.log.base.End), byte(n.log.newest.End))
		for _, j := range order {
			if v := findPeer(r.voters, w.nodes[j].id); v != nil {
				b = append(b, byte(v.end))
			} else if v := findPeer(r.observers, w.nodes[j].id); v != nil {
				b = append(b, 'o', byte(v.end))
			}
		}
	}
	return b
}
