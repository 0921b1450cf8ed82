package raft

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
)

// TestRaft_Scripts walks a few machines by hand. What they say is messages as they arrive, and what machines
// order. Verbs:
//
//	world N [V]       N nodes with empty disks, all of them voters, or the first V
//	calm              a second in which everything arrives and every disk is done; nothing is told of it
//	wait MS           time passes, and everybody sees it
//	timeout N         nothing happens until N loses patience
//	deliver [A>B]     everything under way arrives, and what it causes; or only what goes from A to B
//	lose [A>B]        the same is lost
//	persist N...      the hard state of N is on its disk
//	flush N...        the log of N is
//	append N          a client's record at N
//	resign N          N is asked to lead no more
//	add|remove N A    N is asked to make a voter of A, or an observer
//	compact N         N makes a snapshot of what is committed, and its log begins there
//	elect N A...      A and the others have lost their leader, and elect N; nobody else hears of it
//	power off|on N    a power cut: what N had not made durable is gone
//	forget N          the hard state of N, which is down, cannot be read any more
//	replace N         the disk of N, which is down, is replaced
//	settle            everything arrives, and every disk is done, until nothing is left to do
//	show              every machine
func TestRaft_Scripts(t *testing.T) { golden.Scripts(t, walker) }

// walker obeys the commands of a script.
func walker(t *testing.T) golden.Player {
	var w *world
	var said []string
	return func(words []string) ([]string, error) {
		if words[0] == "world" {
			w = newWorldOf(number(t, words[1]), number(t, words[len(words)-1]))
			w.log = func(format string, args ...any) { said = append(said, fmt.Sprintf(format, args...)) }
			return nil, nil
		}
		said = said[:0]
		w.command(t, words[0], words[1:])
		return said, w.laws()
	}
}

func number(t *testing.T, word string) int {
	n, err := strconv.Atoi(word)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func (w *world) command(t *testing.T, verb string, words []string) {
	var nodes []*node
	for _, word := range words {
		if n, err := strconv.Atoi(word); err == nil && verb != "wait" {
			nodes = append(nodes, w.nodes[n-1])
		}
	}
	switch verb {
	case "calm":
		say := w.log
		w.log = func(string, ...any) {}
		w.together(everybody, 10)
		w.log = say
	case "wait":
		w.now += event.Time(number(t, words[0])) * event.Millisecond
		for _, n := range w.nodes {
			if n.up {
				w.tick(n)
			}
		}
	case "timeout":
		w.now = max(w.now, nodes[0].raft.NextDeadline())
		w.tick(nodes[0])
	case "deliver", "lose":
		w.pick(verb == "deliver", strings.Join(words, ""))
	case "persist":
		each(nodes, w.persist)
	case "flush":
		each(nodes, w.flush)
	case "append":
		if !w.append(nodes[0]) {
			w.log("%s does not lead", words[0])
		}
	case "resign":
		w.obey(nodes[0], nodes[0].raft.Resign(w.now), nil)
	case "add", "remove":
		change, id := nodes[0].raft.AddVoter, nodes[1].id
		if verb == "remove" {
			change, id = nodes[0].raft.RemoveVoter, nodes[0].raft.voter(id.Node).id
		}
		orders, code, reason := change(w.now, id)
		if reason != "" {
			w.log("%s answers %d: %s", words[0], code, reason)
		}
		w.obey(nodes[0], orders, nil)
	case "compact":
		if !nodes[0].book.compact(nodes[0].raft.HighWatermark(), true) {
			w.log("%s has nothing new for a snapshot", words[0])
		}
	case "replace":
		w.wipe(nodes[0])
	case "elect":
		w.elect(nodes[0], nodes[1:])
	case "power":
		if words[0] == "off" {
			w.crash(nodes[0])
		} else {
			w.start(nodes[0])
		}
	case "forget":
		nodes[0].hard = HardState{Amnesiac: true}
	case "settle":
		for len(w.packets) > 0 || slices.ContainsFunc(w.nodes, func(n *node) bool { return n.up && len(n.saves) > 0 }) {
			w.round(everybody)
		}
	case "show":
		w.show()
	default:
		t.Fatalf("unknown verb %q", verb)
	}
}

// elect makes n the leader by the votes of some, without a word about how: the script election.txt shows that.
func (w *world) elect(n *node, voters []*node) {
	say := w.log
	w.log = func(string, ...any) {}
	w.packets = nil
	for _, v := range append([]*node{n}, voters...) {
		for v.raft.Role() != Prospective {
			w.now = max(w.now, v.raft.NextDeadline())
			w.tick(v)
		}
	}
	for n.raft.Role() != Leader {
		w.now = max(w.now, n.raft.NextDeadline())
		w.tick(n)
		for range 3 { // pre-votes, votes, and what a disk does in between
			for _, v := range voters {
				w.pick(true, fmt.Sprintf("%d>%d", n.id.Node, v.id.Node))
				w.persist(v)
				w.pick(true, fmt.Sprintf("%d>%d", v.id.Node, n.id.Node))
			}
			w.persist(n)
		}
	}
	w.packets = nil
	w.log = say
	w.log("%d leads epoch %d", n.id.Node, n.raft.Epoch())
}

func each(nodes []*node, do func(*node)) {
	for _, n := range nodes {
		do(n)
	}
}

// pick takes the messages between two nodes, written as A>B, or all of them and those that they cause.
func (w *world) pick(deliver bool, between string) {
	for i := 0; i < len(w.packets); {
		p := w.packets[i]
		if between != "" && between != fmt.Sprintf("%d>%d", p.From.Node, p.To.Node) {
			i++
			continue
		}
		w.packets = slices.Delete(w.packets, i, i+1)
		if deliver {
			w.deliver(p)
		} else {
			w.log("lost: %s", p.Packet)
		}
	}
}

func (w *world) show() {
	for _, n := range w.nodes {
		if !n.up {
			w.log("%d: down, %s on the disk, log %s", n.id.Node, n.hard, n.book)
			continue
		}
		w.log("%d: %s in epoch %d, log %s, high watermark %d", n.id.Node, n.raft.Role(), n.raft.Epoch(), n.book, n.raft.HighWatermark())
	}
}
