package replication

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
)

// A reset log inherits more producers than fit in a journal frame, with a restart after every page.
func TestResetLog_InheritsAllProducers(t *testing.T) {
	const producers = 2000
	leader := producer.New(producers)
	for id := range int64(producers) {
		b := batchOf(id, "x")
		b.Stamp(id, 0)
		leader.Apply(b)
	}
	for _, firstPage := range []int{0, 40 << 10} {
		c := newCluster(1)
		n := c.node(1)
		n.suspended = true
		c.elect(1, 1)
		n.step(func(out *event.Buf) { n.set.resetLog(n.p, producers, leader.Page(producers, 0, firstPage), out) })
		for range 10 {
			c.run(10 * event.Millisecond)
			n.boot()
			c.elect(1, 1)
			if n.p.Producers().Missing() == 0 {
				break
			}
			if got := n.set.Stats().IncompleteLeaders; got != 1 {
				t.Errorf("got %d elections of an incomplete replica, want 1", got)
			}
			n.step(func(out *event.Buf) { n.set.InheritProducers(n.p, leader, out) })
		}
		if table := n.p.Producers(); table.Len() != producers || table.Missing() != 0 {
			t.Errorf("inherited %d of %d producers, cursor %d", table.Len(), producers, table.Missing())
		}
	}
}
