package model

// commit makes a the current assignment. Each one has a new partition epoch, unless only min changed.
func (w *world) commit(a assignment) {
	if w.n == backlog {
		panic("assignment backlog is full")
	}
	w.history[w.n] = a
	w.n++
	for k := range w.sent {
		if !a.config && (w.omitted != partitionEpoch || w.sent[k].epoch != a.epoch) {
			w.sent[k] = proposal{} // its partition epoch is now stale
		}
	}
}

// setISR changes the ISR. While it is below min nothing is committed, so removed members stay eligible in the ELR.
func (w *world) setISR(a *assignment, isr, lost set) {
	elr := (a.isr | a.elr) &^ isr &^ lost
	if isr.size() >= a.min {
		elr = 0
		if w.omitted == emptyELR {
			elr = a.elr &^ isr &^ lost
		}
	}
	a.isr, a.elr, a.config = isr, elr, false
}

// elect grants the next epoch to i if it is electable. An ELR member is only elected when the whole ISR is down,
// which in this model can be at any time.
func (w *world) elect(a assignment, i uint8) bool {
	if !(a.isr|a.elr).has(i) && w.omitted != onlyMembers || a.epoch == w.left.epochs {
		return false
	}
	a.leader, a.incarnation, a.config = i, w.nodes[i].incarnation, false
	a.epoch++
	if !a.isr.has(i) {
		w.setISR(&a, one(i), 0)
	}
	w.commit(a)
	return true
}

// fence removes i from the ISR, unless it is the last member. If i was the leader, next is elected.
func (w *world) fence(i, next uint8) bool {
	a := *w.current()
	if !a.isr.has(i) || a.isr == one(i) && w.omitted != lastStays || (a.leader == i) != (next != i) {
		return false
	}
	w.setISR(&a, a.isr&^one(i), 0)
	if a.leader == i {
		return w.elect(a, next)
	}
	w.commit(a)
	return true
}

// register handles a restart of i, which stays in the ISR or ELR unless it was wiped. If it was the leader, next is
// elected in a new epoch.
func (w *world) register(i, next uint8, wiped bool) bool {
	a := *w.current()
	if wiped && w.omitted != wipedLeaves {
		w.setISR(&a, a.isr&^one(i), one(i))
	}
	switch {
	case a.isr|a.elr == 0:
		a.leader = noReplica
		a.epoch++
	case a.leader == i && next == i && !wiped && w.omitted == newEpoch:
		a.incarnation, a.config = w.nodes[i].incarnation, false
	case a.leader == i || a.isr == 0:
		return w.elect(a, next)
	}
	if a != *w.current() {
		w.commit(a)
	}
	return next == i
}

// accept commits a proposal if each joining replica is still the incarnation that the leader saw.
func (w *world) accept(p proposal) bool {
	a := *w.current()
	for i := range uint8(replicas) {
		if p.isr.has(i) && !a.isr.has(i) && w.nodes[i].incarnation != p.incarnations[i] &&
			w.omitted != memberIncarnation {
			return false
		}
	}
	w.setISR(&a, p.isr, 0)
	if w.omitted == order { // the leader sees this change before the earlier config change
		for at := w.nodes[a.leader].at; at+1 < w.n; at++ {
			w.history[at+1].isr, w.history[at+1].min, w.history[at+1].config = a.isr, w.history[at].min, false
		}
	}
	w.commit(a)
	return true
}

// reject rejects a proposal whose joining replica is down or has restarted. It commits a new partition epoch, so that
// no duplicate can be accepted later.
func (w *world) reject(p proposal) bool {
	a := *w.current()
	if p.isr&^a.isr == 0 {
		return false
	}
	if w.omitted == rejection { // the leader acts on the response alone
		if w.view(a.leader).epoch == a.epoch {
			w.nodes[a.leader].proposed = 0
		}
		return true
	}
	a.config = false
	w.commit(a)
	return true
}

// configure sets min.insync.replicas.
func (w *world) configure(minISR uint8) {
	w.left.configs--
	a := *w.current()
	elr := a.elr
	a.min = minISR
	if w.omitted != configELR {
		w.setISR(&a, a.isr, 0)
	}
	a.config = a.elr == elr
	w.commit(a)
}
