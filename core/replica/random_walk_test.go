package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/seeds"
	"github.com/highwater-log/highwater/core/event"
)

// TestCluster_RandomWalk runs three replicas and the real controller with lost, duplicated and reordered packets,
// power loss, disk loss, spurious fencing and changes of min.insync.replicas. The invariants must hold after every
// step. Once the faults stop, all logs must become equal and fully committed.
func TestCluster_RandomWalk(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		if err := walkCluster(func(what string, n int) int {
			return rapid.IntRange(0, n-1).Draw(t, what)
		}); err != nil {
			t.Fatal(err)
		}
	})
}

// Node 3 wins a second unclean election. Before it learns that, it discards a record that the first one has lost.
func TestCluster_UncleanWinnerStillFollowsThePreviousOne(t *testing.T) {
	const steps = "append 1, round 2, round 3, power 2, flush 1, fetch 3, order 1, order 1, flush 3, fence 3, " +
		"wipe 2, unfence 3, power 1, wipe 1, elect-unclean 2, all 2, all 3, fence 2, elect-unclean 3, round 3"
	c := runSteps(t, steps)
	if end := c.node(3).log.End(); c.a.Leader != 3 || end != 0 {
		t.Fatalf("node %d leads and the log of node 3 ends at %d, want 3 and 0", c.a.Leader, end)
	}
	if err := c.checkLiveness(); err != nil {
		t.Fatal(err)
	}
}

// Node 2 wins an unclean election. Before it learns that, it copies a record from the old leader and restarts.
func TestCluster_UncleanWinnerKeepsWhatItCopiesLate(t *testing.T) {
	c := runSteps(t, "power 2, wipe 2, fence 3, append 1, all 1, fence 1, elect-unclean 2, flush 1, round 2, "+
		"power 2, power 2")
	if err := c.checkLiveness(); err != nil {
		t.Fatal(err)
	}
	if end := c.node(2).log.End(); end != 1 {
		t.Fatalf("the log of node 2 ends at %d, want 1", end)
	}
}

// Node 3 discards a record after one unclean election, and wins the next one before it has flushed that reset.
const winsDuringReset = "append 1, flush 1, round 3, round 2, round 3, round 3, fence 3, fence 2, power 1, wipe 1, " +
	"unfence 3, unfence 1, elect-unclean 1, all 1, all 3, fetch 3, order 1, order 1, fence 1, elect-unclean 3, all 3"

func TestCluster_UncleanWinnerHasNotFlushedItsReset(t *testing.T) {
	c := runSteps(t, winsDuringReset)
	if l := c.node(3).log; c.a.Leader != 3 || l.End() != 0 || len(l.disk) != 1 {
		t.Fatalf("node %d leads, and node 3 has%s with %d records on disk, want node 3, an empty log and 1 record",
			c.a.Leader, l, len(l.disk))
	}
	if err := c.checkLiveness(); err != nil {
		t.Fatal(err)
	}
}

// A power loss restores the discarded record, so node 1 must not have joined the ISR without it.
func TestCluster_UncleanWinnerLosesItsReset(t *testing.T) {
	c := runSteps(t, winsDuringReset+", unfence 1, all 1, all 3, round 1, propose 3, order 1, power 3, power 3")
	if err := c.checkLiveness(); err != nil {
		t.Fatal(err)
	}
}

// runSteps runs steps such as "append 1, flush 1" on a new cluster with a minimum ISR of 1, and checks each.
func runSteps(t *testing.T, steps string) *cluster {
	t.Helper()
	c := newCluster(1)
	for step := range strings.SplitSeq(steps, ", ") {
		words := strings.Fields(step)
		c.runStep(func(string, int) int { return 0 }, words[0], event.NodeID(number(words, 1)))
		if err := c.checkInvariants(); err != nil {
			t.Fatalf("after %s: %v", step, err)
		}
	}
	return c
}

// draw returns a value in [0, n). what labels the choice in failure reports.
type draw func(what string, n int) int

// baseSteps occur in every walk, weighted by repetition. Each group of optionalSteps is enabled in half of the walks,
// because a cluster makes little progress under all faults at once.
const baseSteps = "order order order order append append flush flush fetch fetch round round round round propose " +
	"propose power power learn all all run"

var optionalSteps = []string{"deliver deliver deliver lose", "fence unfence", "wipe", "elect-unclean elect-unclean",
	"configure", "time time"}

// drawStepKinds chooses the steps that a walk uses.
func drawStepKinds(draw draw) []string {
	all := baseSteps
	for _, s := range optionalSteps {
		if draw(s, 2) > 0 {
			all += " " + s
		}
	}
	return strings.Fields(all)
}

// walkCluster runs one walk. Its error includes the full trace.
func walkCluster(draw draw) error {
	var trace []func() string // formatted only on failure
	c, kinds := newCluster(1+draw("minISR", 3)), drawStepKinds(draw)
	var err error
	for range 10 + draw("steps", 190) {
		id := event.NodeID(1 + draw("node", 3))
		what := kinds[draw("what", len(kinds))]
		output := c.runStep(draw, what, id)
		trace = append(trace, func() string { return fmt.Sprintf("\n- %s %d: %s", what, id, output) })
		if err = c.checkInvariants(); err != nil {
			break
		}
	}
	if err == nil {
		err = c.checkLiveness()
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

// runStep executes one step on a node and describes the result.
func (c *cluster) runStep(draw draw, what string, id event.NodeID) string {
	n := c.node(id)
	switch what {
	case "deliver", "order", "lose":
		return c.transmit(draw, what)
	case "power":
		if n.up {
			c.crash(id)
			return "off" + n.log.String()
		}
		c.start(id)
		return "on"
	case "wipe":
		if n.up || len(c.a.ISR) == 0 {
			return ""
		}
		c.fence(id, true)
		c.wipe(id)
		c.start(id)
		return fmt.Sprintf("isr %v, eligible %v", c.a.ISR, c.elr)
	case "fence":
		c.fence(id, true)
		return fmt.Sprintf("leader %d, isr %v, eligible %v", c.a.Leader, c.a.ISR, c.elr)
	case "elect-unclean":
		if !c.electUnclean(id) {
			return ""
		}
		return fmt.Sprintf("leader %d, committed %v", c.a.Leader, c.committed)
	case "configure":
		m := 1 + draw("minISR", 3)
		c.configure(m)
		return fmt.Sprintf("m %d, isr %v, eligible %v", m, c.a.ISR, c.elr)
	case "run":
		c.runFaultFreeRound()
		return strings.Join(c.show(), "; ")
	case "time":
		c.now += event.Time(1+draw("ms", 1500)) * event.Millisecond
	}
	if !n.up {
		return "down"
	}
	switch what {
	case "unfence":
		c.fence(id, false)
		return fmt.Sprintf("leader %d, isr %v, eligible %v", c.a.Leader, c.a.ISR, c.elr)
	case "learn":
		c.applyNextAssignment(id)
	case "all":
		for c.applyNextAssignment(id) {
			continue
		}
	case "append":
		if n.r.Role() == Leader {
			c.append(id, 1+draw("records", 3))
		}
	case "flush":
		c.flush(id)
	case "fetch":
		c.fetch(id)
	case "round":
		c.round(id)
	case "propose":
		if p, ok := c.propose(id); ok {
			return fmt.Sprint(p.ISR)
		}
		return ""
	}
	return fmt.Sprintf("%s e%d hw %d flushed %d%s",
		n.r.Role(), n.r.Epoch(), n.r.HighWatermark(), n.log.Flushed(), n.log)
}

// transmit delivers or drops a packet. One in four "deliver" steps leaves a duplicate in flight.
func (c *cluster) transmit(draw draw, what string) string {
	if len(c.packets) == 0 {
		return ""
	}
	i := 0
	if what != "order" {
		i = draw("packet", len(c.packets))
	}
	p := c.packets[i]
	if what != "deliver" || draw("twice", 4) > 0 {
		c.packets = slices.Delete(c.packets, i, i+1)
	}
	if what == "lose" {
		return p.kind()
	}
	return fmt.Sprintf("%s %d>%d: %s", p.kind(), p.from, p.to, c.deliver(p))
}

// checkLiveness starts every node and runs without faults until all logs are equal and committed. If all electable
// replicas lost their disks, it first runs an unclean election.
func (c *cluster) checkLiveness() error {
	for _, n := range c.nodes {
		if !n.up {
			c.start(n.id)
		}
		c.fence(n.id, false)
	}
	if len(c.a.ISR) == 0 && c.wiped {
		c.electUnclean(1)
	}
	err := errors.New("not converged yet")
	for n := 0; n < 60 && err != nil; n++ {
		c.runFaultFreeRound()
		if err := c.checkInvariants(); err != nil {
			return fmt.Errorf("after the faults stopped: %w", err)
		}
		err = c.converged()
	}
	return err
}

// runFaultFreeRound delivers all metadata and packets, then lets every running node flush, fetch and propose.
func (c *cluster) runFaultFreeRound() {
	for _, n := range c.nodes {
		for c.applyNextAssignment(n.id) {
			continue
		}
	}
	for len(c.packets) > 0 {
		p := c.packets[0]
		c.packets = c.packets[1:]
		c.deliver(p)
		c.recordCommitted()
	}
	c.now += 100 * event.Millisecond
	for _, n := range c.nodes {
		if n.up {
			c.flush(n.id)
			c.fetch(n.id)
			c.propose(n.id)
		}
	}
}

// converged returns an error unless there is a leader, the ISR is full, and all logs are equal and committed.
func (c *cluster) converged() error {
	if c.a.Leader < 0 || len(c.a.ISR) != len(c.nodes) {
		return fmt.Errorf("not converged: leader %d, ISR %v", c.a.Leader, c.a.ISR)
	}
	leader := c.node(c.a.Leader)
	if leader.r.Role() != Leader {
		return errors.New("not converged: the assigned leader is not leading: " + leader.r.Reason())
	}
	for _, n := range c.nodes {
		if !slices.Equal(n.log.recs, leader.log.recs) || n.r.HighWatermark() != leader.log.End() {
			return fmt.Errorf("not converged: node %d has%s with high watermark %d, leader %d has%s",
				n.id, n.log, n.r.HighWatermark(), leader.id, leader.log)
		}
	}
	return nil
}
