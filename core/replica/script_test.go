package replica

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
)

// TestReplica_Scripts walks a few replicas by hand. A script is a text in testdata: each line is a command, and what it
// printed follows it, indented by "| ". Verbs:
//
//	world N min M        N replicas, all in sync, min.insync.replicas M
//	elect N              the controller makes N the leader of a new epoch
//	fence N              the controller takes N out of the ISR
//	power off|on N       a power cut: what N did not flush is gone
//	append N K           N appends K records
//	flush N
//	fetch N              N asks its leader
//	deliver [K]          everything under way arrives in order, or the packet K of the list alone
//	lose [K]             everything under way is lost, or the packet K alone
//	wait MS
//	propose N            N proposes the ISR change that is due
//	show                 every replica
//
// With the real controller, which elects whom it wants, some are others:
//
//	cluster min M        three replicas, all in sync, min.insync.replicas M
//	fence|unfence N      the controller takes N for lost, or for alive
//	off|on N             a power cut, or N starts again and registers
//	wipe N               N, which is down, loses its disk
//	surrender N          an operator has N lead, whatever it lacks
//	learn [N]            N hears of everything that is committed, or everybody does
func TestReplica_Scripts(t *testing.T) { golden.Scripts(t, player) }

// player is who obeys a script.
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
		said := command(t, words)
		return said, w.laws()
	}
}

// number is the i-th word of a command as a number, 0 where there is none.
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
			return []string{"nobody to ask"}
		}
	case "deliver", "lose":
		return w.post(words[0] == "deliver", words[1:])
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

// post delivers or loses one packet, or all of them and those that they cause.
func (w *world) post(deliver bool, words []string) (lines []string) {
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
	case p.answer != nil:
		return "answer"
	case p.proposal != nil:
		return "proposal"
	}
	return "verdict"
}

func (w *world) show() (lines []string) {
	for _, n := range w.nodes {
		state := n.r.Role().String()
		if !n.up {
			state = "down"
		}
		lines = append(lines, fmt.Sprintf("%d %-8s e%d hw %d flushed %d isr %v%s",
			n.id, state, n.r.Epoch(), n.r.HighWatermark(), n.book.Flushed(), n.r.Assignment().ISR, n.book))
	}
	return lines
}
