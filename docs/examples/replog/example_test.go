package replog

import (
	"errors"
	"fmt"
	"os"

	"github.com/highwater-log/highwater/core/event"
)

// Three nodes run on real files. A value survives the loss of the leader that has committed it.
func Example() {
	check := func(err error) {
		if err != nil && !errors.Is(err, ErrNotLeader) {
			panic(err)
		}
	}
	var now event.Time
	var queue []Message
	send := func(m Message) { queue = append(queue, m) }
	nodes := map[event.NodeID]*Node{}
	for id := range event.NodeID(3) {
		var files [3]File
		for i := range files {
			f, err := os.CreateTemp("", "replog")
			check(err)
			defer os.Remove(f.Name())
			defer f.Close()
			files[i] = f
		}
		n, err := Open(now, Config{ID: id, State: files[0], Metadata: files[1], Data: files[2], Send: send})
		check(err)
		nodes[id] = n
	}
	// run is the event loop. A server would take its messages from sockets, and its ticks from a time.Ticker.
	run := func(d event.Time) {
		for end := now + d; now < end; now += TickInterval {
			for id := range event.NodeID(3) {
				if n := nodes[id]; n != nil {
					check(n.Tick(now))
					check(n.Flush(now))
				}
			}
			for ; len(queue) > 0; queue = queue[1:] {
				if n := nodes[queue[0].To]; n != nil {
					check(n.Receive(now, queue[0]))
					check(n.Flush(now))
				}
			}
		}
	}

	run(3 * event.Second)
	for id, n := range nodes { // Only the leader accepts the request.
		check(n.Append(now, "hello", func(index int) {
			fmt.Println("the leader commits index", index, "and fails")
			delete(nodes, id)
		}))
	}
	run(3 * event.Second)
	for _, n := range nodes {
		check(n.Read(now, func(values []string) { fmt.Println("the next leader reads", values) }))
	}
	run(event.Second)

	// Output:
	// the leader commits index 0 and fails
	// the next leader reads [hello]
}
