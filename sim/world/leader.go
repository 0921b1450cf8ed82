package world

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// leaderless is how long a quorum may be without a leader once all of its voters are up and reach each other. A silent leader is missed after a
// second; then a few elections may be split, each a second or two.
const leaderless = 15 * event.Second

// awaitLeader fails the run when nobody comes to lead a quorum that is well.
func (w *World) awaitLeader() {
	if len(w.nodes) == 1 || w.led {
		return
	}
	if w.well == 0 {
		if !w.every((*node).well) {
			return
		}
		w.well = w.now
	}
	for _, n := range w.nodes {
		if _, leads := w.Leads(n.id); leads {
			w.led = true
			return
		}
	}
	if w.now > w.well+leaderless {
		w.Fail("O40", fmt.Sprintf("nobody leads the quorum, whose voters reach each other for %d s", leaderless/event.Second))
	}
}

// well reports whether a node's process runs, and takes part in the quorum as soon as it can.
func (n *node) well() bool {
	if !n.up || n.halted != 0 || n.frozen || n.swapped != nil || n.w.now < n.asleep {
		return false
	}
	return len(n.workers) > 0 && n.w.now >= n.workers[0].paused && n.clock.until == 0
}
