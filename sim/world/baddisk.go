package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
)

// One node of a cluster may have a bad disk (fault.Header.BadDisk). Anything may be damaged there, and that excuses nothing that clients see:
//
//	the broker goes on     it has everything again in the end, from the others
//	it ends, and says why  an operator gives it an empty disk

// ruined reports whether the node has the bad disk, and something was damaged on it.
func (n *node) ruined() bool { return n.lacks && n.w.plan.Header.HasBadDisk(n.id) }

// replaceDisk starts a broker again, on an empty disk, that has ended over its bad one.
func (n *node) replaceDisk() {
	n.w.result.excuse(ExcuseReplaced)
	n.w.hit("world/bad-disk-replaced")
	n.again(disk.Crash{}, 200*event.Millisecond)
	n.wipe()
	n.lacks = false
}

// unsearched reports whether there may be damage on a bad disk that nobody has come upon: the search for rot has two whole rounds for that, in which
// nothing is written.
func (n *node) unsearched() bool {
	w := n.w
	return n.ruined() && w.phase == phaseHeal && (w.quiet == 0 || w.now < w.quiet+3*w.plan.Header.Store.ScrubPeriod)
}
