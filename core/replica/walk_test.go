package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

// TestCluster_AnyWalk has three replicas and the real controller live through whatever may happen to them: packets that are lost, repeated and
// overtaken, power cuts, lost disks, brokers that are taken for lost and are not, and changes of min.insync.replicas. After each step the laws of the
// world hold; when the faults end, all three have the same log, and all of it is committed.
func TestCluster_AnyWalk(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		if err := walkCluster(func(what string, n int) int { return rapid.IntRange(0, n-1).Draw(t, what) }); err != nil {
			t.Fatal(err)
		}
	})
}

// draw chooses one of n things, 0 to n-1. What they are about is for people.
type draw func(what string, n int) int

// always can happen in every walk, and each of sometimes in half of them: who is hit by everything at once gets nowhere. The likely things stand
// there more often.
const always = "order order order order append append flush flush fetch fetch round round round round propose propose power power learn all all calm"

var sometimes = []string{"deliver deliver deliver lose", "fence unfence", "wipe", "surrender surrender", "configure", "time time"}

// happenings are what a walk draws from.
func happenings(draw draw) []string {
	all := always
	for _, s := range sometimes {
		if draw(s, 2) > 0 {
			all += " " + s
		}
	}
	return strings.Fields(all)
}

// walkCluster is one walk. Its error ends with everything that happened.
func walkCluster(draw draw) error {
	var trace []func() string // nobody reads it where all is well
	c, happenings := newCluster(1+draw("minISR", 3)), happenings(draw)
	var err error
	for range 10 + draw("steps", 190) {
		id := event.NodeID(1 + draw("node", 3))
		what := happenings[draw("what", len(happenings))]
		said := c.happen(draw, what, id)
		trace = append(trace, func() string { return fmt.Sprintf("\n- %s %d: %s", what, id, said) })
		if err = c.laws(); err != nil {
			break
		}
	}
	if err == nil {
		err = c.heal()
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

// happen does one thing to a node, and says what came of it.
func (c *cluster) happen(draw draw, what string, id event.NodeID) string {
	n := c.node(id)
	switch what {
	case "deliver", "order", "lose":
		return c.pass(draw, what)
	case "power":
		if n.up {
			c.crash(id)
			return "off" + n.book.String()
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
	case "surrender":
		if !c.surrender(id) {
			return ""
		}
		return fmt.Sprintf("leader %d, committed are %v", c.a.Leader, c.committed)
	case "configure":
		m := 1 + draw("minISR", 3)
		c.configure(m)
		return fmt.Sprintf("m %d, isr %v, eligible %v", m, c.a.ISR, c.elr)
	case "calm":
		c.calm()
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
		c.learn(id)
	case "all":
		for c.learn(id) {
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
	return fmt.Sprintf("%s e%d hw %d flushed %d%s", n.r.Role(), n.r.Epoch(), n.r.HighWatermark(), n.book.Flushed(), n.book)
}

// pass delivers or loses a packet. One in four arrives again later.
func (c *cluster) pass(draw draw, what string) string {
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

// heal starts every node and lets everything arrive: then all logs must be equal and committed. Where all who had the partition have lost their
// disks, another one leads: somebody says so.
func (c *cluster) heal() error {
	for _, n := range c.nodes {
		if !n.up {
			c.start(n.id)
		}
		c.fence(n.id, false)
	}
	if len(c.a.ISR) == 0 && c.wiped {
		c.surrender(1)
	}
	err := errors.New("healed for no time")
	for n := 0; n < 60 && err != nil; n++ {
		c.calm()
		if err := c.laws(); err != nil {
			return fmt.Errorf("healing: %w", err)
		}
		err = c.converged()
	}
	return err
}

// calm is a moment in which everything arrives, and whoever is up does all that it has to do.
func (c *cluster) calm() {
	for _, n := range c.nodes {
		for c.learn(n.id) {
			continue
		}
	}
	for len(c.packets) > 0 {
		p := c.packets[0]
		c.packets = c.packets[1:]
		c.deliver(p)
		c.note()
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

// converged says what is not as it should be when nothing was wrong for a while.
func (c *cluster) converged() error {
	if c.a.Leader < 0 || len(c.a.ISR) != len(c.nodes) {
		return fmt.Errorf("healed, and led by %d, in sync are %v", c.a.Leader, c.a.ISR)
	}
	leader := c.node(c.a.Leader)
	if leader.r.Role() != Leader {
		return errors.New("healed, and its leader does not lead: " + leader.r.Reason())
	}
	for _, n := range c.nodes {
		if !slices.Equal(n.book.recs, leader.book.recs) || n.r.HighWatermark() != leader.book.End() {
			return fmt.Errorf("healed, and node %d has%s up to %d, leader %d has%s", n.id, n.book, n.r.HighWatermark(), leader.id, leader.book)
		}
	}
	return nil
}
