package world

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/workload"
)

// phase is a stage of a run; see the package documentation.
type phase uint8

const (
	phaseChaos phase = iota
	phaseHeal
	phaseStop
	phaseRead
	phaseEnd
	phaseRejoin   // clusters only, between stop and read: the restarted nodes converge
	phaseLiveness // interrupts the heal phase; see outageFeature
)

func (p phase) String() string {
	return [...]string{"chaos", "heal", "stop", "read", "end", "rejoin", "liveness"}[p]
}

// Phase returns the name of the current phase: chaos, heal, liveness, stop, rejoin, read or end.
func (w *World) Phase() string { return w.phase.String() }

// advancePhase enters the next phase if the current one is complete, and fails the run if it takes too long.
func (w *World) advancePhase() {
	for _, f := range w.watchers {
		f.afterEvent(w)
	}
	if w.phase != phaseChaos {
		for _, n := range w.nodes {
			n.giveUpOnlyCopies()
		}
	}
	switch w.phase {
	case phaseChaos:
		mayEnd := w.now >= w.plan.Header.FaultsUntil || w.queue.len() == 0
		if mayEnd && w.clientsDone() || w.chaosLimitsPassed() {
			w.healedAt = w.now
			w.enterPhase(phaseHeal)
			w.heal()
		}
	case phaseHeal:
		w.checkElection()
		if w.clientsDone() && w.checkConverged() && !w.startUncleanElections() && w.featuresConverged() &&
			w.store.failuresForgotten(w) {
			if w.hooks.OnHealed != nil && len(w.nodes) > 1 {
				w.hooks.OnHealed(w)
			}
			if w.plan.Header.NoFinalRestart {
				w.enterReadPhase()
				break
			}
			w.enterPhase(phaseStop)
			for _, n := range w.nodes {
				n.pushAll(event.Event{Kind: event.KindStop})
			}
		}
	case phaseStop:
		if w.allNodes(func(n *node) bool { return n.halted == event.HaltClean }) {
			if w.hooks.OnStopped != nil {
				w.hooks.OnStopped(w)
			}
			w.powerCycle()
		}
	case phaseRejoin:
		w.checkElection()
		if w.clientsDone() && w.checkConverged() && !w.startUncleanElections() {
			w.enterReadPhase()
		}
	case phaseRead:
		// A session that lapsed during the faults may expire only now. The broker must then be unfenced again.
		// Likewise, a disk operation may fail only now, and its broker must restart.
		if w.clientsDone() && w.metadataConverged() && (len(w.nodes) == 1 || w.allWritable()) {
			w.enterPhase(phaseEnd)
		}
	}
	if w.now < w.pausesEnd { // the limits count from the end of the last pause
		w.restartPhaseLimits()
	}
	if w.work() > w.phaseWork+w.settleLimit() && w.clientProgress() > w.phaseProgress {
		// The event limit detects a livelock. Clients that get on with their finite plans are not in one, however much
		// background work the brokers do meanwhile.
		w.restartEventLimit()
	}
	if w.phase != phaseChaos && w.phase != phaseEnd && (w.isOverdue(w.phaseAt+settleTime) || w.exceedsEventLimit()) {
		w.Fail(property.Liveness,
			"phase "+w.phase.String()+" did not finish within its time and event limits: "+w.describePending())
	}
}

// isOverdue reports whether deadline has passed by more than the replication throttles can delay the copies.
func (w *World) isOverdue(deadline event.Time) bool {
	return w.now > deadline && w.now > deadline+w.throttledTime()
}

// exceedsEventLimit reports whether the phase has had too many events. The brokers' background work continues while
// the throttles delay the copies, so the limit grows with that time.
func (w *World) exceedsEventLimit() bool {
	limit := w.settleLimit()
	end := w.phaseWork + limit
	return w.work() > end && w.work() > end+limit*uint64(w.throttledTime()/event.Second)/uint64(settleTime/event.Second)
}

// throttledTime returns how long the throttles take to copy each throttled partition to all its followers, if one
// broker leads them all. A topic is throttled by its config, and any partition by a move of self-healing.
func (w *World) throttledTime() event.Time {
	h := &w.plan.Header
	var sending, fetching event.Time
	for _, p := range w.ledger.Partitions() {
		_, meta := w.ledger.Image().StoredPartition(p.TP)
		if meta == nil || !h.TopicNamed(p.Name).Throttled && (h.Healing == nil || !p.Reassigned) {
			continue
		}
		size := int64(0)
		for _, id := range meta.Replicas {
			size = max(size, w.logBytes(int(id), p.TP))
		}
		copyTime := func(rate int64) event.Time {
			if h.Healing != nil { // A move lowers the rate of its brokers for all their throttled partitions.
				rate = min(cmp.Or(rate, h.Healing.Rate), h.Healing.Rate)
			}
			if rate == 0 {
				return 0
			}
			return event.Time(size) * event.Second / event.Time(rate)
		}
		sending += event.Time(len(meta.Replicas)-1) * copyTime(h.LeaderRate)
		fetching += copyTime(h.FollowerRate)
	}
	return max(sending, fetching)
}

// work returns the number of events so far, without the arrivals of bytes. A network that splits messages and has a
// small window needs up to one arrival for each byte, however well the brokers behave.
func (w *World) work() uint64 { return w.event - w.arrivals }

// restartPhaseLimits makes the time and event limits of the current phase count from now.
func (w *World) restartPhaseLimits() {
	w.phaseAt = w.now
	w.restartEventLimit()
}

func (w *World) restartEventLimit() { w.phaseWork, w.phaseProgress = w.work(), w.clientProgress() }

// clientProgress returns the number of planned operations that the clients have begun.
func (w *World) clientProgress() (ops int) {
	for _, c := range w.clients {
		ops += c.Progress()
	}
	return ops
}

func (w *World) enterPhase(p phase) {
	w.phase, w.healthySince, w.leaderSeen, w.quietSince = p, 0, false, 0
	w.restartPhaseLimits()
	w.trace.Note(w.event, w.now, w.nodes[0].id, w.nodes[0].incarnation, "phase", uint64(p), 0, p.String)
}

func (w *World) allNodes(holds func(*node) bool) bool {
	for _, n := range w.nodes {
		if !holds(n) {
			return false
		}
	}
	return true
}

// allWritable reports whether every node is ready and accepts writes.
func (w *World) allWritable() bool {
	return w.allNodes(func(n *node) bool { return n.up && n.ready && !n.readOnly })
}

// heal stops injecting faults, ends disk and network faults, and boots crashed nodes. Pauses run to their end. A slow
// disk returns to normal speed, even for operations in flight.
func (w *World) heal() {
	w.faults.Stop()
	for _, n := range w.nodes {
		n.delays.slowUntil, n.deadUntil, n.fullUntil = 0, 0, 0
		n.dirs.failed, n.delays.stall = nil, stall{}
		n.restoreCapacity()
		w.pausesEnd = max(w.pausesEnd, n.pausedUntil)
		for _, c := range n.workers {
			w.pausesEnd = max(w.pausesEnd, c.pausedUntil)
		}
		w.queue.expedite(dueIO, w.now+n.maxIOLatency())
		n.disk.ClearReadErrors()
	}
	if len(w.nodes) > 1 {
		w.healNetwork()
	}
	for _, n := range w.nodes {
		if !n.up {
			n.boot()
		}
	}
}

// powerCycle restarts the stopped nodes with only their durable data.
func (w *World) powerCycle() {
	if len(w.nodes) > 1 {
		w.enterPhase(phaseRejoin)
	} else {
		w.enterPhase(phaseRead)
	}
	for _, n := range w.nodes {
		n.terminate(disk.Crash{}, true)
	}
	for _, n := range w.nodes {
		n.boot()
	}
	if len(w.nodes) == 1 {
		w.startFinalClients()
	}
}

// enterReadPhase starts the final reads once the cluster has converged.
func (w *World) enterReadPhase() {
	w.enterPhase(phaseRead)
	w.startFinalClients()
}

// startFinalClients adds the client that reads every log, and those of the features.
func (w *World) startFinalClients() {
	if w.IsExternal() {
		return
	}
	if h := &w.plan.Header; h.HasPlainTopic() {
		w.startClient(workload.NewReader(len(w.clients), h))
	}
	for _, f := range w.features {
		f.startFinalClients(w)
	}
}

// startClient adds a client to the running world. The ID of c must be len(w.clients).
func (w *World) startClient(c *workload.Client) {
	id := len(w.clients)
	w.addClient(c, id)
	w.tickClient(id)
}

// describePending describes what the run is waiting for.
func (w *World) describePending() string {
	var out []string
	for _, n := range w.nodes {
		if !n.up {
			out = append(out, fmt.Sprintf("node %d is down", n.id))
		} else if !n.ready {
			out = append(out, fmt.Sprintf("node %d is not ready", n.id))
		} else if n.readOnly {
			out = append(out, fmt.Sprintf("node %d has a store that accepts no writes", n.id))
		}
	}
	for id, c := range w.clients {
		if !c.Done() {
			out = append(out, fmt.Sprintf("client %d is unfinished after %d operations", id, len(c.History())))
		}
	}
	out = append(out, w.featurePending)
	if len(w.nodes) > 1 {
		out = append(out, w.describeMetadataLag(), w.describeReplicaLag().String())
	}
	return strings.Join(slices.DeleteFunc(out, func(s string) bool { return s == "" }), ", ")
}
