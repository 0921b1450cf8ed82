package raft

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// TestRaft_AnyWalk runs three to five machines over a network that loses, delays, doubles and reorders, and over disks that lose
// what is not durable. After each step the laws of the paper hold; when the faults end for a majority, it has a leader before long, and
// all of its log is committed.
func TestRaft_AnyWalk(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		if err := walk(func(what string, n int) int { return rapid.IntRange(0, n-1).Draw(t, what) }); err != nil {
			t.Fatal(err)
		}
	})
}

// draw chooses one of n things, 0 to n-1. What they are about is for people.
type draw func(what string, n int) int

// walk is one run. Its error ends with everything that happened.
func walk(draw draw) error {
	var trace []func() string // nobody reads it where all is well
	n, changes := []int{3, 3, 3, 4, 5}[draw("nodes", 5)], draw("changes", 2)
	w := newWorldOf(n, n-changes*[]int{0, 0, 1, 2}[draw("observers", 4)])
	w.log = func(format string, args ...any) {
		trace = append(trace, func() string { return fmt.Sprintf("\n"+format, args...) })
	}
	err := error(nil)
	for range 10 + draw("steps", 90) {
		w.step(draw, happenings(changes > 0))
		if err = w.laws(); err != nil {
			break
		}
	}
	if err == nil {
		err = w.heal(w.quorum(draw))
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

// happenings are drawn from: the likely ones stand there more often. In half of the worlds voters and disks stay as they are, and logs keep
// everything.
func happenings(changes bool) []string {
	all := "deliver deliver deliver deliver deliver deliver together together together time alone persist persist flush flush append append append power power resign"
	if changes {
		all += " change change change change compact compact replace"
	}
	return strings.Fields(all)
}

// step does one thing that can happen.
func (w *world) step(draw draw, happenings []string) {
	n := w.nodes[draw("node", len(w.nodes))]
	what := happenings[draw("what", len(happenings))]
	if !n.up && what != "power" && what != "replace" && what != "change" {
		what = "deliver"
	}
	w.log("- %s %d", what, n.id.Node)
	switch what {
	case "deliver":
		if len(w.packets) > 0 {
			w.pass(draw("packet", len(w.packets)), draw("fate", 10))
		}
	case "together":
		w.together(1+draw("who", 1<<len(w.nodes)-1), draw("rounds", 40))
	case "time":
		w.now += event.Time(1+draw("time", 30)) * 100 * event.Millisecond
		w.tick(n)
	case "alone": // what n waits for does not come
		w.now = max(w.now, min(n.raft.NextDeadline(), w.now+event.Second))
		w.tick(n)
	case "persist":
		w.persist(n)
	case "flush":
		w.flush(n)
	case "append":
		w.append(n)
	case "resign":
		w.obey(n, n.raft.Resign(w.now), nil)
	case "change":
		for range w.nodes {
			if !n.up || n.raft.Role() != Leader {
				n = w.nodes[int(n.id.Node)%len(w.nodes)]
			}
		}
		if whom := w.nodes[draw("whom", len(w.nodes))]; n.up {
			w.change(n, whom)
		}
	case "compact":
		n.book.compact(n.raft.HighWatermark(), draw("cut", 3) > 0)
	case "power":
		if n.up {
			w.crash(n)
			return
		}
		// A voter may lose its memory. With too many of them, nobody could be elected.
		if draw("rot", 2) == 0 && w.bears(n) {
			n.hard = HardState{Amnesiac: true}
			w.log("the hard state of %d cannot be read", n.id.Node)
		}
		w.start(n)
	case "replace":
		if n.id.Directory[1] == 0 && w.bears(n) {
			w.crash(n)
			w.wipe(n)
			w.start(n)
		}
	}
}

// change has n remove a voter, or add one, as an operator would who looks first at who is lost.
func (w *world) change(n, whom *node) {
	id, change, voters := whom.id, n.raft.AddVoter, setOf(n.raft.newest)
	if v := n.raft.voter(id.Node); v != nil {
		id, change = v.id, n.raft.RemoveVoter // perhaps its old disk
	}
	if !w.elects(voters^setOf([]event.VoterID{id}), nil) {
		return
	}
	orders, code, reason := change(w.now, id)
	if reason != "" {
		w.log("%d answers %d: %s", n.id.Node, code, reason)
	}
	w.obey(n, orders, nil)
}

// elects reports whether a majority of voters has the disks and the memory that they had as voters, without one that is lost.
func (w *world) elects(voters set, lost *node) bool {
	votes, all := 0, voters.voters()
	for _, v := range all {
		if n := w.node(v.Node); n != lost && n.id == v && !n.hard.Amnesiac {
			votes++
		}
	}
	return votes > len(all)/2
}

// bears reports whether somebody could still be elected without n: by the voters that are committed, or by any that may be in effect.
func (w *world) bears(n *node) bool {
	if !w.elects(w.voters(), n) {
		return false
	}
	var recs []rec
	for _, v := range w.nodes {
		recs = append(recs, v.book.recs[min(len(w.committed), len(v.book.recs)):]...)
		recs = append(recs, v.book.disk[min(len(w.committed), len(v.book.disk)):]...)
	}
	for _, p := range w.packets {
		recs = append(recs, p.recs...)
	}
	return !slices.ContainsFunc(recs, func(r rec) bool { return r.set != 0 && !w.elects(r.set, n) })
}

// pass lets one message arrive; or lets it arrive and stay under way; or loses it.
func (w *world) pass(i, fate int) {
	p := w.packets[i]
	if fate != 1 {
		w.packets = slices.Delete(w.packets, i, i+1)
	}
	if fate != 0 {
		w.deliver(p)
	}
}

// together lets some nodes, the bits of who, be a network of their own for a while, and all goes well there. The others stand still:
// one of them may believe for long that it leads.
func (w *world) together(who, rounds int) {
	for range rounds {
		w.now += 100 * event.Millisecond
		for i, n := range w.nodes {
			if n.up && who>>i&1 == 1 {
				w.tick(n)
			}
		}
		w.round(who)
	}
}

// round delivers what is under way among some nodes, in order, and lets their disks finish. What goes to others, or comes from them, is
// lost.
func (w *world) round(who int) {
	under := w.packets
	w.packets = nil
	for _, p := range under {
		if who>>(p.From.Node-1)&1 == 1 && who>>(p.To.Node-1)&1 == 1 {
			w.deliver(p)
		}
	}
	for i, n := range w.nodes {
		if n.up && who>>i&1 == 1 {
			w.persist(n)
			w.flush(n)
		}
	}
}

// everybody is who of a round of all.
const everybody = -1

// quorum draws who is well from now on: as few as can still elect a leader, or more. Who forgot what it promised does not count. Where voters
// have changed, everybody is: which of them are enough depends on what nobody knows.
func (w *world) quorum(draw draw) (who int) {
	for _, n := range w.nodes {
		if _, changed := n.book.voters(); changed != 0 || n.id.Directory[1] != 0 || len(w.founders.voters()) < len(w.nodes) {
			return 1<<len(w.nodes) - 1
		}
	}
	first, votes := draw("first", len(w.nodes)), 0
	for i := range w.nodes {
		at := (first + i) % len(w.nodes)
		if votes > len(w.nodes)/2 && draw("more", 2) == 0 {
			continue
		}
		who |= 1 << at
		if !w.nodes[at].hard.Amnesiac {
			votes++
		}
	}
	return who
}

// patience is how long it may take until those who are well agree. The slowest of 120,000 walks took 4.2 s. The rest is for bad luck: each
// election that ends in a draw costs up to two election timeouts.
const patience = 2*fetchTimeout + 6*electionTimeout

// heal lets some be well for ever: who of them is down starts, and what they send and save arrives. Of the others nothing is heard. There
// must be a leader soon, who commits a new record, and all who are well learn of it.
func (w *world) heal(who int) error {
	w.log("- %b are well", who)
	var well []*node
	for i, n := range w.nodes {
		if who>>i&1 == 1 {
			well = append(well, n)
			if !n.up {
				w.start(n)
			}
		}
	}
	wrote := map[int32]bool{} // by epoch: one record of a client
	for until := w.now + patience; w.now < until; w.now += 10 * event.Millisecond {
		w.round(who)
		for _, n := range well {
			w.tick(n)
			if epoch, leads := n.raft.Leads(); leads && !wrote[epoch] {
				wrote[epoch] = w.append(n)
			}
		}
		if err := w.laws(); err != nil {
			return err
		}
		if len(wrote) > 0 && agree(well) {
			return nil
		}
	}
	var s strings.Builder
	for _, n := range w.nodes {
		fmt.Fprintf(&s, "; %d is %v in epoch %d, %s, high watermark %d", n.id.Node, n.raft.Role(), n.raft.Epoch(), n.book, n.floor)
	}
	return fmt.Errorf("no agreement%s", s.String())
}

// agree reports whether some nodes have one leader, and all of them know that all of its log is committed. An observer may have been in a larger
// epoch before it was removed: it waits until the others are there too.
func agree(nodes []*node) bool {
	leads := func(n *node) bool { return n.raft.Role() == Leader }
	at := slices.IndexFunc(nodes, leads)
	if at < 0 || slices.ContainsFunc(nodes[at+1:], leads) {
		return false
	}
	leader := nodes[at]
	for _, n := range nodes {
		if n.raft.Epoch() > leader.raft.Epoch() && leader.raft.member(n.id) == nil {
			continue
		}
		if n.floor != n.book.End() || !slices.Equal(n.book.recs, leader.book.recs) {
			return false
		}
	}
	return true
}

// Followers lose a leader at the same moment. They must not stand at the same moment as well: then each would vote for itself, and an
// election timeout would be lost before the next try.
func TestRaft_ALostLeaderIsReplacedAtTheFirstTry(t *testing.T) {
	const worlds = 200
	slow := 0
	for seed := range int32(worlds) {
		w := newWorld(3)
		for _, n := range w.nodes {
			n.lives = 10 * seed // other dice
			w.start(n)
		}
		w.together(everybody, 50)
		leader := slices.IndexFunc(w.nodes, func(n *node) bool { return n.raft.Role() == Leader })
		w.crash(w.nodes[leader])
		others, again := everybody&^(1<<leader), func(n *node) bool { return n.up && n.raft.Role() == Leader }
		for until := w.now + fetchTimeout + electionTimeout; !slices.ContainsFunc(w.nodes, again); w.now += event.Millisecond {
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

// Disks that need longer than any timeout for a flush hold up no more than the commit: the first leader leads on.
func TestRaft_SlowDisksCommitInTheEnd(t *testing.T) {
	w := newWorld(3)
	for w.nodes[0].floor+w.nodes[1].floor+w.nodes[2].floor == 0 && w.now < 60*event.Second {
		for range 5 * int(fetchTimeout/(10*event.Millisecond)) {
			w.now += 10 * event.Millisecond
			under := w.packets
			w.packets = nil
			for _, p := range under {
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
	if len(w.committed) == 0 || len(w.reigns) != 2 {
		t.Errorf("%d records are committed, leaders were %v", len(w.committed), w.reigns)
	}
}

// A follower that the leader cannot reach, but others can, asks for votes again and again. It disturbs nobody (KIP-996), and follows when
// the link works again.
func TestRaft_ABrokenLinkEndsNoLeadership(t *testing.T) {
	w := newWorld(3)
	w.together(everybody, 50)
	reigns := w.reigns
	leader := w.node(reigns[len(reigns)-1].node)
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
			w.round(everybody)
		}
	}
	live(true)
	if far.raft.Role() != Prospective || !w.append(leader) {
		t.Errorf("%d is %v, %d is %v", far.id.Node, far.raft.Role(), leader.id.Node, leader.raft.Role())
	}
	live(false)
	if !slices.Equal(w.reigns, reigns) || !agree(w.nodes) {
		t.Errorf("leaders were %v, and then %v; %d has %v", reigns, w.reigns, far.id.Node, far.book)
	}
}

// A leader that resigns while clients write hands over to one that has all of its log: in the next epoch, long before any timeout. Messages take
// 1 to 8 ms each, and overtake each other; a disk takes as long.
func TestRaft_ASuccessorWinsAtOnce(t *testing.T) {
	const worlds = 300
	late := 0
	for seed := range int32(worlds) {
		w, dice := newWorld(3+2*int(seed%2)), rand.New(uint64(seed))
		for _, n := range w.nodes {
			n.lives = 10 * seed // other dice
			w.start(n)
		}
		w.together(everybody, 50)
		reigns := len(w.reigns)
		leader := w.node(w.reigns[reigns-1].node)
		leads := func(n *node) bool { return n != leader && n.raft.Role() == Leader }
		resigned := w.now + 100*event.Millisecond
		for ; !slices.ContainsFunc(w.nodes, leads) && w.now < resigned+electionTimeout; w.now += event.Millisecond {
			if w.now%(20*event.Millisecond) == 0 { // a fetch takes one record here
				w.append(leader)
			}
			if w.now == resigned {
				w.obey(leader, leader.raft.Resign(w.now), nil)
			}
			under := w.packets
			w.packets = nil
			for _, p := range under {
				if dice.IntN(4) == 0 {
					w.deliver(p)
				} else {
					w.packets = append(w.packets, p)
				}
			}
			for _, n := range w.nodes {
				if w.tick(n); dice.IntN(4) == 0 {
					w.persist(n)
					w.flush(n)
				}
			}
		}
		if len(w.reigns) != reigns+1 || w.now > resigned+electionTimeout/5 {
			late++
		}
	}
	if late > worlds/20 {
		t.Errorf("%d of %d worlds had no successor within a fifth of an election timeout", late, worlds)
	}
}

// A leader whose process has ended is followed by another one within about half an election timeout: nobody waits for a dead one. One that has only
// lost its connections goes on.
func TestRaft_ADeadLeaderIsNotWaitedFor(t *testing.T) {
	for seed := range int32(100) {
		w := newWorld(3 + 2*int(seed%2))
		for _, n := range w.nodes {
			n.lives = 10 * seed // other dice
			w.start(n)
		}
		w.together(everybody, 50)
		reigns := len(w.reigns)
		leader := w.node(w.reigns[reigns-1].node)
		dead := seed%4 != 3
		if dead {
			w.crash(leader)
		}
		w.now += retryTimeout
		for _, n := range w.nodes {
			if n != leader {
				w.tick(n) // it fetches, and hears what became of that
				w.obey(n, n.raft.Unanswered(w.now, dead), nil)
			}
		}
		w.packets = nil
		for end := w.now + electionTimeout*3/4; w.now < end; w.now += event.Millisecond {
			under := w.packets
			w.packets = nil
			for _, p := range under {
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
		if next := len(w.reigns) > reigns; next != dead {
			t.Errorf("seed %d: dead %v, another leader %v", seed, dead, next)
		}
	}
}
