package raft

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/core/timer"
)

// bounds are what a run may use up.
type bounds struct {
	epoch   int32 // the largest one that begins
	appends int   // of clients
	crashes int
	forgets int // crashes after which the hard state cannot be read

	nodes, founders int // 3 where it is 0
	changes         int // of the voters
	snapshots       int // with which a log begins anew
}

// TestRaft_EveryHistory looks at every state that three voters can reach within some bounds: breadth first, each state once. The machines
// are the real ones; what happens between them is merged into few steps. That leaves out no way in which logs and leaders can differ:
//
//   - No clock runs: anybody may lose patience at any moment. Nobody asks for pre-votes: they change nothing at who is asked.
//   - An election is one step: one stands, another votes, and that is a majority. A vote that is refused, or lost, makes no leader. It
//     leaves an epoch and a promise behind, with which a voter can do no more than without. Elections may skip the epochs of such votes.
//   - A fetch and its answer are one step. What either side does between the two ends the epoch for it, and the rest of the exchange is
//     void; or it could as well do it afterwards.
//   - The leader and who follows it know at once what is committed. That steers nothing, and judges everything.
//   - What a node saves or fetches is durable at once, or its power fails at once. Until then nobody hears of it (E-2).
//   - Who is down is like one whom nobody hears: it starts again at once.
//   - Nodes are alike: of the states that differ in their names only, one is looked at.
//   - Anybody may be added or removed at any moment that is safe: whether it has the log, or is heard of, is for those who wait. A snapshot is
//     fetched in one step.
//
// So no message is late or doubled here, but for a vote of the epoch before. The walks have those, and clocks, and more voters.
func TestRaft_EveryHistory(t *testing.T) {
	for _, b := range []bounds{
		{epoch: 4}, // figure 8 of the paper
		{epoch: 3, crashes: 1, forgets: 1},
		{epoch: 2, appends: 1, crashes: 1, forgets: 1},
		{epoch: 2, changes: 2},
		{epoch: 2, changes: 2, nodes: 3, founders: 2},
		{epoch: 3, changes: 2, nodes: 3, founders: 1},
		{epoch: 2, changes: 1, nodes: 4, founders: 4},
		{epoch: 2, changes: 1, snapshots: 1},
		{epoch: 2, crashes: 1, snapshots: 1},
	} {
		if testing.Short() {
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

// String names what there is in a run.
func (b bounds) String() string {
	s := fmt.Sprintf("%d epochs", b.epoch)
	for _, what := range []struct {
		n    int
		name string
	}{{b.appends, "appends"}, {b.crashes, "crashes"}, {b.forgets, "forgets"}, {b.changes, "changes"}, {b.snapshots, "snapshots"}} {
		if what.n > 0 {
			s += fmt.Sprintf(", %d %s", what.n, what.name)
		}
	}
	if b.nodes > 0 {
		s += fmt.Sprintf(", %d voters of %d", b.founders, b.nodes)
	}
	return s
}

// explore visits every state once and returns how many there are, or the first broken law with the way to it. One law is for here: in
// each state two nodes can make a leader.
func explore(b bounds) (states int, err error) {
	type place struct {
		w    *world
		left bounds
		way  *step
	}
	if b.nodes == 0 {
		b.nodes, b.founders = 3, 3
	}
	first := place{w: newWorldOf(b.nodes, b.founders), left: b}
	first.w.rest() // the only voter leads at once
	orders := permutations(b.nodes)
	seen := map[string]struct{}{first.w.fingerprint(b, orders): {}}
	for queue := []place{first}; len(queue) > 0; {
		at := queue[0]
		queue[0] = place{}
		queue = queue[1:]
		if !at.w.electable() {
			return len(seen), fmt.Errorf("nobody can be elected\nafter%s", at.way)
		}
		for _, s := range at.w.steps(at.left) {
			next := place{at.w.clone(), at.left, &s}
			s.before = at.way
			if !next.w.do(s, &next.left) {
				continue
			}
			if err := next.w.laws(); err != nil {
				return len(seen), fmt.Errorf("%w\nafter%s", err, next.way)
			}
			key := next.w.fingerprint(next.left, orders)
			if _, ok := seen[key]; !ok {
				seen[key] = struct{}{}
				queue = append(queue, next)
			}
		}
	}
	return len(seen), nil
}

// step is one thing that can happen, and those before it.
type step struct {
	what   string
	a, b   int   // nodes
	third  int   // one more who votes, -1 for none
	epoch  int32 // of an election
	cut    bool  // the power of b fails before its disk is done
	before *step
}

func (s *step) String() string {
	if s == nil {
		return ""
	}
	text := fmt.Sprintf("%s\n%s %d", s.before, s.what, s.a+1)
	if s.b >= 0 {
		text += fmt.Sprintf(", %d", s.b+1)
	}
	if s.third >= 0 {
		text += fmt.Sprintf(", %d", s.third+1)
	}
	if s.epoch > 0 {
		text += fmt.Sprintf(", for epoch %d", s.epoch)
	}
	if s.cut {
		text += fmt.Sprintf("; and the power of %d fails", s.b+1)
	}
	return text
}

// steps are those that may come next.
func (w *world) steps(left bounds) (all []step) {
	alone := func(a int, what string, may bool) {
		if may {
			all = append(all, step{what: what, a: a, b: -1, third: -1})
		}
	}
	both := func(s step) {
		all = append(all, s)
		if s.cut = true; left.crashes > 0 {
			all = append(all, s)
		}
	}
	for a, n := range w.nodes {
		leads := n.raft.role == Leader
		alone(a, "flush", leads && n.book.Flushed() < n.book.End())
		alone(a, "append", leads && left.appends > 0)
		alone(a, "restart", left.crashes > 0)
		alone(a, "forget", left.crashes > 0 && left.forgets > 0)
		alone(a, "compact", left.snapshots > 0)
		needs := quorum.Majority(len(n.raft.voters)) - 1
		for e := n.raft.Epoch() + 1; needs == 0 && e <= left.epoch; e++ {
			all = append(all, step{what: "elect", a: a, b: -1, third: -1, epoch: e})
		}
		for b, other := range w.nodes {
			if leads && left.changes > 0 {
				all = append(all, step{what: "change", a: a, b: b, third: -1})
			}
			if a == b {
				continue
			}
			if leads && other.raft.Epoch() <= n.raft.Epoch() {
				both(step{what: "feed", a: a, b: b, third: -1})
			}
			for e := max(n.raft.Epoch()+1, other.raft.Epoch()); e <= left.epoch; e++ {
				if needs == 1 {
					both(step{what: "elect", a: a, b: b, third: -1, epoch: e})
				}
				for c := b + 1; needs == 2 && c < len(w.nodes); c++ {
					if c != a && w.nodes[c].raft.Epoch() <= e {
						both(step{what: "elect", a: a, b: b, third: c, epoch: e})
					}
				}
			}
		}
	}
	return all
}

// do takes a step, and reports whether anything came of it.
func (w *world) do(s step, left *bounds) bool {
	n := w.nodes[s.a]
	switch s.what {
	case "flush":
		w.flush(n)
	case "append":
		left.appends--
		w.append(n)
	case "forget":
		left.forgets--
		left.crashes--
		w.restart(n, true)
	case "restart":
		left.crashes--
		w.restart(n, false)
	case "feed":
		w.feed(n, w.nodes[s.b])
	case "compact":
		left.snapshots--
		if !n.book.compact(n.raft.HighWatermark(), true) {
			return false
		}
	case "change":
		left.changes--
		if !w.toggle(n, w.nodes[s.b].id) {
			return false
		}
	case "elect":
		var voters []*node
		for _, v := range []int{s.b, s.third} {
			if v >= 0 {
				voters = append(voters, w.nodes[v])
			}
		}
		if w.choose(n, voters, s.epoch); n.raft.role != Leader {
			return false
		}
	}
	if s.cut {
		v := w.nodes[s.b]
		if len(v.saves) == 0 && v.book.Flushed() == v.book.End() {
			return false // a restart is a step of its own
		}
		left.crashes--
		w.restart(v, false)
	}
	w.rest()
	return true
}

// restart is a power cut and the next life, with or without the hard state.
func (w *world) restart(n *node, forgets bool) {
	w.crash(n)
	if forgets {
		n.hard = HardState{Amnesiac: true}
	}
	w.start(n)
}

// toggle adds a voter, or removes it, and reports whether the leader n may do so.
func (w *world) toggle(n *node, id event.VoterID) bool {
	r := n.raft
	for i := range r.voters {
		r.voters[i].seen = r.now
	}
	voters := slices.DeleteFunc(slices.Clone(r.newest), func(v event.VoterID) bool { return v == id })
	if len(voters) == len(r.newest) {
		voters = append(voters, id)
	}
	if len(voters) == 0 {
		return false
	}
	orders, _, reason := r.change(voters)
	w.obey(n, orders, nil)
	return reason == ""
}

// choose has n stand for an epoch, as if a majority had said in pre-votes that it would elect it, and some vote.
func (w *world) choose(n *node, voters []*node, epoch int32) {
	if n.raft.role == Leader {
		n.raft.resign()
		w.obey(n, n.raft.finish(), nil)
	}
	if epoch-1 > n.raft.hard.Epoch {
		n.raft.adopt(epoch-1, event.NoNode)
		w.obey(n, n.raft.finish(), nil)
	}
	if !n.raft.stands() {
		return
	}
	w.packets = nil
	n.raft.enter(Prospective, event.NoNode)
	for i := range n.raft.voters {
		n.raft.voters[i].granted = true
	}
	n.raft.tally()
	w.obey(n, n.raft.finish(), nil)
	w.persist(n)
	asked := w.packets
	for _, v := range voters {
		w.tell(v, n, event.VoteReply{ReplicaEpoch: epoch - 1, VoteGranted: true, Leader: event.Leader{Node: event.NoNode, Epoch: epoch - 1}}) // of the epoch before, and late
		if v.raft.role == Follower || v.raft.role == Observer || v.raft.role == Leader && v.raft.member(n.id) == nil {
			v.raft.enter(Unattached, event.NoNode) // it loses patience, or its majority
		}
		w.packets = asked
		w.carry(n, v)
		if len(w.packets) == 0 {
			w.persist(v)
		}
		w.carry(v, n)
	}
}

// electable reports whether one of the nodes could be elected by another.
func (w *world) electable() bool {
	epoch := int32(0)
	for _, n := range w.nodes {
		epoch = max(epoch, n.raft.Epoch()+1)
	}
	for a := range w.nodes {
		c := w.clone()
		n := c.nodes[a]
		c.choose(n, slices.DeleteFunc(slices.Clone(c.nodes), func(v *node) bool { return v == n }), epoch)
		if n.raft.Role() == Leader {
			return true
		}
	}
	return false
}

// feed has v follow the leader n, and fetch from it once.
func (w *world) feed(n, v *node) {
	if w.leader(v) != n {
		w.tell(n, v, event.BeginQuorumEpoch{LeaderEpoch: n.raft.hard.Epoch})
		w.persist(v)
	}
	w.ask(v)
	w.carry(v, n)
	w.carry(n, v)
	w.carry(v, n) // what it says before it has flushed
	for v.raft.load.id.End > 0 {
		w.carry(n, v)
		w.keep(v)
		w.carry(v, n)
	}
}

// ask has a follower fetch, as if its last fetch were lost.
func (w *world) ask(v *node) {
	w.packets = nil
	v.raft.ask()
	w.obey(v, v.raft.finish(), nil)
}

// tell delivers a message that is not under way.
func (w *world) tell(from, to *node, m event.QuorumMessage) {
	w.deliver(packet{Packet: event.Packet{Cluster: to.raft.cfg.Cluster, From: from.id, To: to.id, Message: m}})
}

// carry delivers what is under way from one node to another, and loses the rest.
func (w *world) carry(from, to *node) {
	under := w.packets
	w.packets = nil
	for _, p := range under {
		if p.From.Node == from.id.Node && p.To.Node == to.id.Node {
			w.deliver(p)
		}
	}
}

// rest lets every disk finish but that of a leader's log, and everybody know what is committed.
func (w *world) rest() {
	for _, n := range w.nodes {
		w.persist(n)
		if n.raft.role != Leader {
			w.flush(n)
		}
	}
	for _, n := range w.nodes {
		if n.raft.role != Leader && w.leader(n) == nil {
			n.raft.enter(Unattached, event.NoNode) // it loses patience, sooner or later
		}
	}
	for range 2 { // what the first round commits, all hear in the second
		for _, v := range w.nodes {
			n := w.leader(v)
			if n == nil {
				continue
			}
			w.ask(v)
			w.carry(v, n)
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

// leader is who n follows, if that one still leads.
func (w *world) leader(n *node) *node {
	for _, l := range w.nodes {
		if l != n && l.id.Node == n.raft.leader && l.raft.role == Leader && l.raft.Epoch() == n.raft.Epoch() {
			return l
		}
	}
	return nil
}

// clone copies a world at rest so far as anything in it changes in place. Nobody holds an order back then, so what they are listed in is
// shared.
func (w *world) clone() *world {
	c := *w
	c.nodes = make([]*node, len(w.nodes))
	for i, n := range w.nodes {
		m, b, r := *n, *n.book, *n.raft
		r.log, r.timers, r.voters = &b, timer.Table{}, slices.Clone(r.voters)
		r.observers = slices.Clone(r.observers)
		m.book, m.raft = &b, &r
		c.nodes[i] = &m
	}
	return &c
}

// permutations are the ways to order n nodes.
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

// fingerprint names a state by everything that can make a difference later, and is the same whatever the nodes are called.
func (w *world) fingerprint(left bounds, orders [][]int) string {
	var least []byte
	for _, order := range orders {
		if b := w.render(left, order); least == nil || bytes.Compare(b, least) < 0 {
			least = b
		}
	}
	return string(least)
}

// render writes a state down, with the nodes called by their places in order.
func (w *world) render(left bounds, order []int) []byte {
	var names [7]byte
	for i, n := range order {
		names[n+2] = byte(i + 1)
	}
	name := names[1:] // NoNode is 0, like node 0
	b := append(make([]byte, 0, 256), byte(left.appends), byte(left.crashes), byte(left.forgets), byte(left.changes), byte(left.snapshots))
	called := func(s set) (as byte) {
		for i := range order {
			if s>>i&1 == 1 {
				as |= 1 << name[i+1]
			}
		}
		return as
	}
	b = append(b, called(w.founders))
	list := func(recs []rec) {
		b = append(b, byte(len(recs)))
		for _, r := range recs {
			b = append(b, byte(r.epoch), name[r.writer.node], byte(r.writer.life), called(r.set))
		}
	}
	list(w.committed)
	for _, r := range w.reigns {
		b = append(b, name[r.node], byte(r.life))
	}
	for _, i := range order {
		n, r := w.nodes[i], w.nodes[i].raft
		list(n.book.disk)
		list(n.book.recs)
		b = append(b, byte(n.lives), byte(n.hard.Epoch), name[n.hard.Vote.Node], byte(r.role), names[r.leader+1], byte(r.hw), byte(r.leaderHW))
		if n.hard.Amnesiac {
			b = append(b, 'x')
		}
		b = append(b, byte(n.book.base.End), byte(n.book.newest.End))
		for _, j := range order {
			if v := find(r.voters, w.nodes[j].id); v != nil {
				b = append(b, byte(v.end))
			} else if v := find(r.observers, w.nodes[j].id); v != nil {
				b = append(b, 'o', byte(v.end))
			}
		}
	}
	return b
}
