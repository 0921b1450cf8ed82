package model

import "fmt"

// sendFetch sends a fetch to i's leader, replacing any fetch in flight.
func (w *world) sendFetch(i uint8) {
	n, a := &w.nodes[i], w.view(i)
	n.inFlight = fetch{
		stage: requested, to: a.leader, epoch: a.epoch, end: n.memory.end(), lastEpoch: n.memory.lastEpoch(),
		flushed: n.flushed, incarnation: n.incarnation,
	}
	if w.omitted == followerFlushes {
		n.inFlight.flushed = n.inFlight.end
	}
}

// applyResponse applies a fetch response if it matches the follower's current epoch and log end.
func (w *world) applyResponse(i uint8, f fetch) error {
	n := &w.nodes[i]
	end := n.memory.end()
	if w.leads(i) || w.view(i).epoch != f.epoch ||
		(end != f.end || n.memory.lastEpoch() != f.lastEpoch) && (w.omitted != staleResponse || end < f.end) {
		return nil
	}
	if f.diverging {
		return w.truncateDiverged(i, f)
	}
	copy(n.memory[f.end:], f.records[:])
	n.flushed = min(n.flushed, n.memory.end())
	n.hw = max(n.hw, min(f.hw, n.memory.end()))
	return nil
}

// truncateDiverged truncates to the smaller end offset of the largest epoch that both logs may share.
func (w *world) truncateDiverged(i uint8, f fetch) error {
	n := &w.nodes[i]
	epoch, to := n.memory.endOffsetFor(f.divergingEpoch)
	switch {
	case epoch == 0 || f.divergingEpoch == 0:
		to = min(n.hw, f.divergingEnd)
	case epoch == f.divergingEpoch:
		to = min(to, f.divergingEnd)
	}
	if to < n.hw {
		return fmt.Errorf("%s must truncate to %d, below its high watermark %d", name(i), to, n.hw)
	}
	n.memory.truncate(to)
	n.flushed = min(n.flushed, to)
	return nil
}

// restart crashes and restarts a broker. It loses unflushed appends, truncations and the high watermark that depends
// on them, or everything if wiped.
func (w *world) restart(i uint8, wiped bool) {
	n := &w.nodes[i]
	if wiped {
		n.disk, w.wiped = log{}, true
	}
	hw := min(n.hw, n.disk.end())
	for w.omitted != hwAfterRecords && !n.disk.sharesPrefix(&n.memory, hw) {
		hw--
	}
	*n = node{memory: n.disk, disk: n.disk, flushed: n.disk.end(), hw: hw, incarnation: n.incarnation + 1, at: n.at}
	if w.leads(i) {
		n.start = n.memory.end()
	}
}

// propagateHW gives followers the high watermark immediately. With all rules in place, that affects no decision and
// strengthens the checks.
func (w *world) propagateHW() {
	if w.omitted == epochStart || w.omitted == truncateByEpoch {
		return // these counterexamples need a stale high watermark
	}
	for i := range uint8(replicas) {
		n, a := &w.nodes[i], w.view(i)
		if a.leader == i || a.leader == noReplica || !w.leads(a.leader) || w.view(a.leader).epoch != a.epoch {
			continue
		}
		if l := &w.nodes[a.leader]; l.memory.sharesPrefix(&n.memory, n.memory.end()) {
			n.hw = max(n.hw, min(l.hw, n.memory.end()))
		}
	}
}
