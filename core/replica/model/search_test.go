package model

import (
	"fmt"
	"hash/maphash"
	"strings"
)

// searchNode identifies a reached state by its predecessor and the step taken from there.
type searchNode struct {
	from int32
	by   step
}

// explore visits all reachable states breadth first. It returns their number, and the first invariant violation with
// the shortest trace to it. check is an additional invariant.
func explore(first world, check func(*world) error) (states int, trace string, err error) {
	seed := maphash.MakeSeed()
	places := []searchNode{{from: -1}}
	seen := map[uint64]struct{}{first.fingerprint(seed): {}}
	var w world // reused to avoid allocations
	at := int32(0)
	for frontier := []world{first}; len(frontier) > 0; {
		var next []world
		for i := range frontier {
			frontier[i].steps(func(s step) {
				if err != nil {
					return
				}
				w = frontier[i]
				ok, violation := w.do(s)
				if !ok && violation == nil {
					return
				}
				if violation == nil {
					w.normalize()
					key := w.fingerprint(seed)
					if _, old := seen[key]; old {
						return
					}
					seen[key] = struct{}{}
					next = append(next, w)
					violation = check(&w)
				}
				places = append(places, searchNode{at, s})
				err = violation
			})
			if err != nil {
				return len(seen), formatTrace(first, places), err
			}
			at++
		}
		frontier = next
	}
	return len(seen), "", nil
}

// formatTrace describes the steps that lead to the last search node.
func formatTrace(w world, places []searchNode) string {
	var steps []step
	for k := len(places) - 1; k > 0; k = int(places[k].from) {
		steps = append(steps, places[k].by)
	}
	var s strings.Builder
	for i := range steps {
		before := w
		w.do(steps[len(steps)-1-i])
		fmt.Fprintf(&s, "%2d. %s\n", i+1, before.describeStep(steps[len(steps)-1-i], &w))
		w.normalize()
	}
	return s.String()
}

// fingerprint hashes the state, treating B and C as interchangeable. A is distinct because it is the first leader.
func (w *world) fingerprint(seed maphash.Seed) uint64 {
	return min(maphash.Comparable(seed, *w), maphash.Comparable(seed, w.swapped()))
}

// swapped returns the world with B and C exchanged.
func (w *world) swapped() world {
	s := *w
	remap := func(i *uint8) {
		if *i == 1 || *i == 2 {
			*i = 3 - *i
		}
	}
	in := func(is *set) { *is = *is&1 | *is>>1&2 | *is<<1&4 }
	each := func(of *[replicas]uint8) { of[1], of[2] = of[2], of[1] }
	for k := range s.n {
		a := &s.history[k]
		remap(&a.leader)
		in(&a.isr)
		in(&a.elr)
	}
	s.nodes[1], s.nodes[2] = s.nodes[2], s.nodes[1]
	for i := range s.nodes {
		n := &s.nodes[i]
		in(&n.proposed)
		each(&n.reported)
		each(&n.incarnations)
		remap(&n.inFlight.to)
	}
	for k := range s.sent {
		in(&s.sent[k].isr)
		each(&s.sent[k].incarnations)
	}
	remap(&s.duplicate.to)
	remap(&s.duplicateTo)
	return s
}

// normalize merges equivalent states. It drops messages that would be ignored, applies assignments whose timing does
// not matter, and prunes unused assignments.
func (w *world) normalize() {
	for changed := true; changed; {
		changed = false
		for i := range uint8(replicas) {
			n := &w.nodes[i]
			if f := &n.inFlight; f.stage != 0 &&
				(f.epoch < w.view(i).epoch || f.stage == requested && !w.mayLead(f.to, f.epoch)) {
				*f, changed = fetch{}, true
			}
			if n.at+1 < w.n && w.canApplyEagerly(i) {
				if err := w.applyNextAssignment(i); err != nil {
					panic(err)
				}
				changed = true
			}
		}
	}
	if f := &w.duplicate; f.stage != 0 && f.epoch < w.view(w.duplicateTo).epoch {
		*f, w.duplicateTo = fetch{}, 0
	}
	for k := uint8(0); k+1 < w.n; {
		if !w.pruneAssignment(k) {
			k++
		}
	}
	w.history[0].config = false
}

// mayLead reports whether i leads the epoch or may do so later.
func (w *world) mayLead(i, epoch uint8) bool {
	a := w.view(i)
	return a.epoch < epoch || a.epoch == epoch && w.leads(i)
}

// canApplyEagerly reports whether applying i's next assignment now excludes no behavior.
func (w *world) canApplyEagerly(i uint8) bool {
	n, a, next := &w.nodes[i], w.view(i), &w.history[w.nodes[i].at+1]
	if w.leads(i) {
		return w.isObsoleteLeader(i)
	}
	if a.epoch == next.epoch && a.incarnation == next.incarnation {
		return true // the change only affects the leader
	}
	waits := n.inFlight.stage != 0 || w.duplicate.stage != 0 && w.duplicateTo == i
	return next.leader != i && !waits && (a.leader == noReplica || !w.mayLead(a.leader, a.epoch))
}

// isObsoleteLeader reports whether leader i was replaced and can commit nothing more: it has no followers left, and a
// member of its maximal ISR has reported nothing above the high watermark.
func (w *world) isObsoleteLeader(i uint8) bool {
	n, a, next := &w.nodes[i], w.view(i), &w.history[w.nodes[i].at+1]
	if w.omitted != none || next.epoch == a.epoch || next.leader == i {
		return false
	}
	lacks := false
	for j := range uint8(replicas) {
		if j != i && (w.view(j).epoch <= a.epoch || w.nodes[j].inFlight.stage == requested) {
			return false
		}
		lacks = lacks || j != i && (a.isr|n.proposed).has(j) && n.reported[j] <= n.hw+1
	}
	return lacks
}

// pruneAssignment removes assignment k, and returns true, if no node is at it and its leader will not reach it.
// Otherwise it clears the fields that will not be read.
func (w *world) pruneAssignment(k uint8) bool {
	a := &w.history[k]
	a.elr = 0
	needed := a.leader != noReplica && w.nodes[a.leader].at <= k &&
		(w.nodes[a.leader].incarnation == a.incarnation || w.omitted == grant)
	if !needed {
		a.isr, a.min = 0, 0
	}
	for i := range w.nodes {
		needed = needed || w.nodes[i].at == k
	}
	if needed {
		return false
	}
	if !a.config {
		w.history[k+1].config = false
	}
	copy(w.history[k:], w.history[k+1:w.n])
	w.n--
	w.history[w.n] = assignment{}
	for i := range w.nodes {
		if w.nodes[i].at > k {
			w.nodes[i].at--
		}
	}
	return true
}
