package replog

import (
	"crypto/rand"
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
	newFile := func() File {
		f, err := os.CreateTemp("", "replog")
		check(err)
		check(os.Remove(f.Name())) // A real node keeps its files, and syncs their directory.
		return f
	}
	// An operator formats each node once, and then gives all of them the three results.
	var states [3]File
	var voters [3]event.VoterID
	for id := range event.NodeID(3) {
		var err error
		states[id] = newFile()
		voters[id], err = Format(states[id], id, rand.Reader)
		check(err)
	}
	nodes := map[event.NodeID]*Node{}
	for id := range event.NodeID(3) {
		n, err := Open(now, Config{
			Voters: voters, State: states[id], Metadata: newFile(), Data: newFile(), Send: send, Random: rand.Reader,
		})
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
