package model

import "fmt"

// leads reports whether i believes that it is the leader.
func (w *world) leads(i uint8) bool {
	a := w.view(i)
	return a.leader == i && (a.incarnation == w.nodes[i].incarnation || w.omitted == grant)
}

func (w *world) applyNextAssignment(i uint8) error {
	was := *w.view(i)
	w.nodes[i].at++
	a := w.view(i)
	switch {
	case a.epoch != was.epoch || a.incarnation != was.incarnation:
		return w.enterEpoch(i)
	case !w.leads(i):
		return nil
	case !a.config:
		w.nodes[i].proposed = 0 // any earlier proposal is now accepted or stale
	}
	return w.advanceHW(i)
}

// enterEpoch resets i's state for a new leader epoch.
func (w *world) enterEpoch(i uint8) error {
	n := &w.nodes[i]
	n.start, n.proposed = 0, 0
	if w.omitted != epochOfProgress {
		n.reported, n.incarnations = [replicas]uint8{}, [replicas]uint8{}
	}
	if !w.leads(i) {
		if w.omitted == truncateByEpoch {
			n.memory.truncate(n.hw)
			n.flushed = min(n.flushed, n.hw)
		}
		return nil
	}
	n.start = n.memory.end()
	return w.advanceHW(i)
}

// append adds a record at a leader.
func (w *world) append(i uint8) {
	w.left.appends--
	n := &w.nodes[i]
	n.memory[n.memory.end()] = record{w.view(i).epoch, n.incarnation}
}

// flush makes i's log durable.
func (w *world) flush(i uint8) error {
	n := &w.nodes[i]
	n.disk, n.flushed = n.memory, n.memory.end()
	if w.leads(i) {
		return w.advanceHW(i)
	}
	return nil
}

// advanceHW moves the leader's high watermark to the minimum flushed offset in the committed and proposed ISR, and
// records the newly committed records.
func (w *world) advanceHW(i uint8) error {
	n, a := &w.nodes[i], w.view(i)
	if a.isr.size() < a.min && w.omitted != minimum {
		return nil
	}
	members := a.isr | n.proposed
	switch {
	case w.omitted == joining:
		members = a.isr
	case w.omitted == leaving && n.proposed != 0:
		members = n.proposed
	}
	hw := n.flushed
	if w.omitted == leaderFlushes {
		hw = n.memory.end()
	}
	for j := range uint8(replicas) {
		if j == i || !members.has(j) {
			continue
		}
		if n.reported[j] == 0 {
			return nil
		}
		hw = min(hw, n.reported[j]-1)
	}
	n.hw = max(n.hw, hw)
	for at := w.committed.end(); at < n.hw; at++ {
		w.committed[at] = n.memory[at]
	}
	if !n.memory.sharesPrefix(&w.committed, n.hw) {
		return fmt.Errorf("%s commits %s up to %d, but the committed log is %s", name(i), &n.memory, n.hw, &w.committed)
	}
	return nil
}

// handleFetch turns f into a response with either the point of divergence or the next records. In the latter case it
// records the follower's progress.
func (w *world) handleFetch(f *fetch, from uint8) error {
	l := &w.nodes[f.to]
	if !w.leads(f.to) || w.view(f.to).epoch != f.epoch || f.incarnation < l.incarnations[from] {
		*f = fetch{}
		return nil
	}
	flushed, incarnation := f.flushed, f.incarnation
	f.stage, f.flushed, f.incarnation = responded, 0, 0
	epoch, epochEnd := l.memory.endOffsetFor(f.lastEpoch)
	if f.lastEpoch == f.epoch { // the leader's own epoch has begun before its first record
		epoch, epochEnd = f.epoch, l.memory.end()
	}
	if f.end > 0 && (epoch < f.lastEpoch || epochEnd < f.end) {
		f.diverging, f.divergingEpoch, f.divergingEnd = true, epoch, epochEnd
		if w.omitted != matching {
			return nil
		}
	}
	if incarnation > l.incarnations[from] {
		l.incarnations[from] = incarnation
		if w.omitted != incarnationOfProgress {
			l.reported[from] = 0
		}
	}
	l.reported[from] = max(l.reported[from], flushed+1)
	err := w.advanceHW(f.to)
	if !f.diverging {
		copy(f.records[:], l.memory[f.end:])
		f.hw = l.hw
	}
	return err
}

// mayPropose reports whether leader i may propose isr. A joining follower must have reached the high watermark and
// the epoch start, because a new leader's high watermark may be stale. Proposals with a stale partition epoch would
// be rejected and are skipped.
func (w *world) mayPropose(i uint8, isr set) bool {
	n, a := &w.nodes[i], w.view(i)
	if isr == a.isr || !isr.has(i) || n.proposed != 0 && w.omitted != oneChange {
		return false
	}
	for k := n.at + 1; k < w.n; k++ {
		if !w.history[k].config {
			return false
		}
	}
	minOffset := max(n.hw, n.start)
	if w.omitted == epochStart {
		minOffset = n.hw
	}
	for j := range uint8(replicas) {
		if isr.has(j) && !a.isr.has(j) && n.reported[j] < minOffset+1 {
			return false
		}
	}
	return true
}

// propose sends an ISR to the controller.
func (w *world) propose(i uint8, isr set) {
	n := &w.nodes[i]
	p := proposal{isr: isr, epoch: w.view(i).epoch}
	for j := range uint8(replicas) {
		if isr.has(j) && !w.view(i).isr.has(j) {
			p.incarnations[j] = n.incarnations[j]
		}
	}
	n.proposed = isr
	w.sent[1], w.sent[0] = w.sent[0], p
}
