package replication

import (
	"os"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// Three stores replicate a record. The leader is then cut off with a second one, which it truncates when it returns.
// The test plays the controller, and each node's Owner prints what a shard would tell its clients.
func Example() {
	c := newCluster(3)
	c.output = os.Stdout
	appendOn := func(n *node, value string) {
		b := record.NewBuilder()
		b.Add(0, nil, []byte(value))
		batch := b.Build()
		n.step(func(out *event.Buf) {
			admission := n.store.PrepareAppend(c.now, n.p.Stored(), len(batch), batch.MaxTimestamp(), out)
			if admission == store.Admitted {
				n.set.Append(n.p, batch, out)
			}
		})
		c.run(50 * event.Millisecond)
	}

	c.elect(1, 1, 2, 3) // Broker 1 leads, and the ISR is 1, 2 and 3.
	appendOn(c.node(1), "a")

	c.node(1).isolated = true
	appendOn(c.node(1), "lost")
	c.elect(2, 2, 3)
	appendOn(c.node(2), "b")
	c.show()

	c.node(1).isolated = false
	c.publish()
	c.run(event.Second)
	c.show()

	// Output:
	// 1 has committed up to offset 1
	// 2 has committed up to offset 2
	// 1 is leader in epoch 0: [a lost] from offset 0, high watermark 1
	// 2 is leader in epoch 1: [a b] from offset 0, high watermark 2
	// 3 is follower in epoch 1: [a b] from offset 0, high watermark 2
	// 1 is deposed
	// 2 proposes the ISR [1 2 3]
	// 1 is follower in epoch 1: [a b] from offset 0, high watermark 2
	// 2 is leader in epoch 1: [a b] from offset 0, high watermark 2
	// 3 is follower in epoch 1: [a b] from offset 0, high watermark 2
}
