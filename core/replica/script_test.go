package replica

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
)

// TestReplica_Scripts runs the scripts in testdata. Each command is followed by its output, prefixed with "| ".
//
//	world N min M        create N in-sync replicas with min.insync.replicas M
//	elect N              make N the leader of a new epoch
//	fence N              remove N from the ISR
//	power off|on N       crash N, losing unflushed data, or restart it
//	append N K           append K records on N
//	flush N              flush N's log
//	fetch N              send a fetch from N to its leader
//	deliver [K]          deliver all packets in order, or only packet K
//	lose [K]             drop all packets, or only packet K
//	wait MS              advance the time
//	propose N            send the ISR change that is due on N
//	show                 print every replica
//
// With the real controller, which chooses leaders itself, these commands apply:
//
//	cluster min M        create three in-sync replicas with min.insync.replicas M
//	fence|unfence N      fence or unfence N
//	off|on N             crash N, or restart and register it
//	wipe N               erase the disk of N, which is down
//	elect-unclean N      make N leader by unclean election
//	learn [N]            apply all committed metadata on N, or on every node
func TestReplica_Scripts(t *testing.T) { golden.Scripts(t, player) }

// player returns the script interpreter.
func player(t *testing.T) golden.Player {
	var w *world
	command := func(t *testing.T, words []string) []string { return w.command(t, words) }
	return func(words []string) ([]string, error) {
		switch words[0] {
		case "world":
			w = newWorld(number(words, 1), number(words, 3))
			return nil, nil
		case "cluster":
			c := newCluster(number(words, 2))
			w, command = c.world, c.command
			return nil, nil
		}
		output := command(t, words)
		return output, w.checkInvariants()
	}
}

// number parses word i of a command. It returns 0 if the word is missing.
func number(words []string, i int) int {
	if i >= len(words) {
		return 0
	}
	n, err := strconv.Atoi(words[i])
	if err != nil {
		panic(fmt.Sprintf("%v: %v", words, err))
	}
	return n
}

func (w *world) command(t *testing.T, words []string) []string {
	id := func() event.NodeID { return event.NodeID(number(words, 1)) }
	switch words[0] {
	case "elect":
		w.elect(id())
	case "fence":
		w.fence(id())
	case "power":
		if n := event.NodeID(number(words, 2)); words[1] == "off" {
			w.crash(n)
		} else {
			w.start(n)
		}
	case "append":
		w.append(id(), number(words, 2))
	case "flush":
		w.flush(id())
	case "fetch":
		if !w.fetch(id()) {
			return []string{"no leader to fetch from"}
		}
	case "deliver", "lose":
		return w.deliverOrDrop(words[0] == "deliver", words[1:])
	case "wait":
		w.now += event.Time(number(words, 1)) * event.Millisecond
	case "propose":
		p, ok := w.propose(id())
		if !ok {
			return []string{"nothing to propose"}
		}
		return []string{fmt.Sprintf("isr %v", p.ISR)}
	case "show":
		return w.show()
	default:
		t.Fatalf("unknown verb %q", words[0])
	}
	return nil
}

// deliverOrDrop processes one packet, or all packets and those they cause.
func (w *world) deliverOrDrop(deliver bool, words []string) (lines []string) {
	take := func(i int) {
		p := w.packets[i]
		w.packets = append(w.packets[:i:i], w.packets[i+1:]...)
		what := "lost"
		if deliver {
			what = w.deliver(p)
		}
		lines = append(lines, fmt.Sprintf("%s %d>%d: %s", p.kind(), p.from, p.to, what))
	}
	if len(words) > 0 {
		take(number(words, 0))
		return lines
	}
	for len(w.packets) > 0 {
		take(0)
	}
	return lines
}

func (p *packet) kind() string {
	switch {
	case p.assign != nil:
		return fmt.Sprintf("assign e%d p%d", p.assign.LeaderEpoch, p.assign.PartitionEpoch)
	case p.fetch != nil:
		return fmt.Sprintf("fetch (e%d, %d) flushed %d", p.fetch.LastEpoch, p.fetch.Offset, p.fetch.Flushed)
	case p.response != nil:
		return "response"
	case p.proposal != nil:
		return "proposal"
	}
	return "proposal response"
}

func (w *world) show() (lines []string) {
	for _, n := range w.nodes {
		state := n.r.Role().String()
		if !n.up {
			state = "down"
		}
		lines = append(lines, fmt.Sprintf("%d %-8s e%d hw %d flushed %d isr %v%s",
			n.id, state, n.r.Epoch(), n.r.HighWatermark(), n.log.Flushed(), n.r.Assignment().ISR, n.log))
	}
	return lines
}
