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

// TestRaft_Scripts runs the scripts in testdata, which record delivered messages and outputs. Commands:
//
//	world N [V]       create N empty nodes; all, or the first V, are voters
//	run               run for one second without faults or output
//	wait MS           advance the time and tick every node
//	timeout N         advance to N's next deadline and tick only N
//	deliver [A>B]     deliver all packets and those they cause, or only those from A to B
//	lose [A>B]        drop those packets instead
//	persist N...      make N's hard state durable
//	flush N...        make N's log durable
//	append N          append a client record on N
//	resign N          call Resign on N
//	add|remove N A    ask N to add or remove voter A
//	compact N         snapshot N's committed records and trim its log
//	elect N A...      elect N with the votes of A..., unknown to the other nodes
//	power off|on N    crash N, losing what is not durable, or restart it
//	forget N          destroy the hard state of N, which is down
//	replace N         replace the disk of N, which is down
//	settle            deliver packets and complete writes until idle
//	show              print every node
func TestRaft_Scripts(t *testing.T) { golden.Scripts(t, newPlayer) }

// newPlayer returns the script interpreter.
func newPlayer(t *testing.T) golden.Player {
	var w *world
	var output []string
	return func(words []string) ([]string, error) {
		if words[0] == "world" {
			w = newWorldOf(number(t, words[1]), number(t, words[len(words)-1]))
			w.log = func(format string, args ...any) { output = append(output, fmt.Sprintf(format, args...)) }
			return nil, nil
		}
		output = output[:0]
		w.command(t, words[0], words[1:])
		return output, w.checkInvariants()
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
	case "run":
		logf := w.log
		w.log = func(string, ...any) {}
		w.runConnected(allNodes, 10)
		w.log = logf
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
		w.deliverOrDrop(verb == "deliver", strings.Join(words, ""))
	case "persist":
		each(nodes, w.persist)
	case "flush":
		each(nodes, w.flush)
	case "append":
		if !w.append(nodes[0]) {
			w.log("%s does not lead", words[0])
		}
	case "resign":
		w.applyOutputs(nodes[0], nodes[0].raft.Resign(w.now), nil)
	case "add", "remove":
		change, id := nodes[0].raft.AddVoter, nodes[1].id
		if verb == "remove" {
			change, id = nodes[0].raft.RemoveVoter, nodes[0].raft.voterByNode(id.Node).id
		}
		outputs, code, reason := change(w.now, id)
		if reason != "" {
			w.log("%s responds with code %d: %s", words[0], code, reason)
		}
		w.applyOutputs(nodes[0], outputs, nil)
	case "compact":
		if !nodes[0].log.compact(nodes[0].raft.HighWatermark(), true) {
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
		nodes[0].hard = HardState{Lost: true}
	case "settle":
		for len(w.packets) > 0 || slices.ContainsFunc(w.nodes, func(n *node) bool { return n.up && len(n.saves) > 0 }) {
			w.round(allNodes)
		}
	case "show":
		w.show()
	default:
		t.Fatalf("unknown verb %q", verb)
	}
}

// elect makes n leader with the given votes, without logging the steps. election.txt shows them.
func (w *world) elect(n *node, voters []*node) {
	logf := w.log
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
		for range 3 { // pre-vote, hard state write, vote
			for _, v := range voters {
				w.deliverOrDrop(true, fmt.Sprintf("%d>%d", n.id.Node, v.id.Node))
				w.persist(v)
				w.deliverOrDrop(true, fmt.Sprintf("%d>%d", v.id.Node, n.id.Node))
			}
			w.persist(n)
		}
	}
	w.packets = nil
	w.log = logf
	w.log("%d leads epoch %d", n.id.Node, n.raft.Epoch())
}

func each(nodes []*node, do func(*node)) {
	for _, n := range nodes {
		do(n)
	}
}

// deliverOrDrop processes the packets matching between ("A>B") or, if it is empty, all packets and those they cause.
func (w *world) deliverOrDrop(deliver bool, between string) {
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
			w.log("%d: down, %s on the disk, log %s", n.id.Node, n.hard, n.log)
			continue
		}
		w.log("%d: %s in epoch %d, log %s, high watermark %d",
			n.id.Node, n.raft.Role(), n.raft.Epoch(), n.log, n.raft.HighWatermark())
	}
}
