package world

import (
	"cmp"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
)

// Limits on the chaos phase, which ends with either even if clients are unfinished.
const (
	chaosEvents = 60_000 // unless the plan has its own
	chaosTime   = 120 * event.Second
)

// world takes a cluster and its scenarios through the phases of a run.
type world struct {
	*scenario.Run
	scenarios []scenario.Scenario
	pending   string // what a scenario last reported as pending
	planned   bool   // It has the clients of a plan, and so gets an operator's elections and final reads.
}

// newWorld returns a world whose brokers have the configuration of h, with the settings of the scenarios.
func newWorld(h *fault.Header, cfg cluster.Config, scenarios []scenario.Scenario) *world {
	base := cfg.Broker
	cfg.Broker = func(start cluster.Start) broker.Config {
		c := &scenario.BrokerConfig{Config: new(base(start)), Start: start, Header: h}
		for _, s := range scenarios {
			s.Configure(c)
		}
		return *c.Config
	}
	return &world{Run: scenario.NewRun(h, cfg), scenarios: scenarios}
}

// attachScenarios attaches the hooks of the scenarios, and then last.
func (w *world) attachScenarios(last cluster.Hooks) {
	var all []cluster.Hooks
	for _, s := range w.scenarios {
		all = append(all, s.Attach(w.Run))
	}
	w.Attach(append(all, last)...)
}

func (w *world) addPlannedClients(planned []fault.Op) {
	w.planned = true
	h := w.Header()
	ops := make([][]fault.Op, len(h.Clients))
	for _, op := range planned {
		if !op.Operator {
			ops[op.Client] = append(ops[op.Client], op)
		}
	}
	for id := range h.Clients {
		w.AddClient(workload.New(id, h, ops[id]))
	}
}

// run executes all phases. A panic, whether a failed assertion or an ordinary bug, becomes a failed verdict.
func (w *world) run() {
	defer func() { w.FailOnPanic(recover()) }()
	for node := range w.NodeCount() {
		w.Boot(node)
	}
	for id := range w.Clients() {
		w.TickClient(id)
	}
	for w.Phase() != cluster.PhaseEnd && !w.Failed() {
		if w.Next() != event.Never {
			if visible := w.Step(); visible {
				w.advance()
			}
			continue
		}
		before := w.Phase()
		w.advance()
		if w.Phase() == before {
			w.Failf(property.Liveness, "deadlock: work is unfinished but no event is scheduled in phase %s: %s",
				w.Phase(), w.describePending())
		}
	}
}

// settle takes a world without planned clients from the end of its faults to the end of its run.
func (w *world) settle() {
	w.CloseConns()
	if w.Failed() {
		return
	}
	w.Heal()
	w.RunUntil("the final restart", func() bool {
		w.advance()
		return w.Phase() == cluster.PhaseEnd
	})
	w.Converge()
}

// advance lets the scenarios act, enters the next phase if the current one is complete, and fails the run if it takes
// too long.
func (w *world) advance() {
	for _, s := range w.scenarios {
		s.Step(w.Run)
	}
	if w.Phase() != cluster.PhaseChaos {
		w.GiveUpOnlyCopies()
	}
	switch w.Phase() {
	case cluster.PhaseChaos:
		if w.isChaosOver() {
			w.dropLateOps()
			w.Heal()
		}
	case cluster.PhaseHeal:
		w.advanceHeal()
	case cluster.PhaseStop:
		if w.HasShutDown() {
			w.PowerCycle()
		}
		if w.Phase() == cluster.PhaseRead {
			w.startFinalClients()
		}
	case cluster.PhaseRejoin:
		if w.hasConverged() {
			w.Enter(cluster.PhaseRead)
			w.startFinalClients()
		}
	case cluster.PhaseRead:
		// A session that lapsed during the faults may expire only now. The broker must then be unfenced again.
		// Likewise, a disk operation may fail only now, and its broker must restart.
		if w.ClientsDone() && w.MetadataConverged() && (w.NodeCount() == 1 || w.Writable()) {
			w.Enter(cluster.PhaseEnd)
		}
	}
	if w.ExceedsLimits() {
		w.Failf(property.Liveness, "phase %s did not finish within its time and event limits: %s", w.Phase(),
			w.describePending())
	}
}

func (w *world) isChaosOver() bool {
	h := w.Header()
	if (w.Now() >= h.FaultsUntil || w.Next() == event.Never) && w.ClientsDone() {
		return true
	}
	if h.Aged != nil {
		return w.Now() > h.FaultsUntil+chaosTime
	}
	return w.Event() > cmp.Or(h.FaultEvents, chaosEvents) || w.Now() > chaosTime
}

// dropLateOps applies Header.DropsLateOps to the planned clients. Those of the scenarios keep their operations.
func (w *world) dropLateOps() {
	h := w.Header()
	for id, c := range w.Clients() {
		if h.DropsLateOps && id < len(h.Clients) {
			c.DropLateOps()
		}
	}
}

func (w *world) advanceHeal() {
	// A final restart makes the brokers forget the failed reads of the object store at once.
	restarts := !w.Header().NoFinalRestart
	if !w.hasConverged() || w.isScenarioPending() || !restarts && w.RemembersFailedReads() {
		return
	}
	w.NoteHealed()
	if restarts {
		w.ShutDown()
		return
	}
	w.Enter(cluster.PhaseRead)
	w.startFinalClients()
}

// hasConverged reports whether the clients have finished, the brokers have converged, and every partition that was lost
// with its disks has got a leader. For that, it starts an operator who forces the elections.
func (w *world) hasConverged() bool {
	w.CheckElection()
	if !w.ClientsDone() || !w.Converged() {
		return false
	}
	if !w.planned {
		return true
	}
	var elections []workload.UncleanElection
	for _, l := range w.ChooseUncleanLeaders() {
		elections = append(elections,
			workload.UncleanElection{Topic: l.Topic, Partition: l.Partition, Leader: int32(l.Leader)})
	}
	if elections == nil {
		return true
	}
	w.Hit("world/unclean-election")
	w.StartClient(workload.NewElector(w.NextClientID(), w.Header(), elections))
	return false
}

func (w *world) isScenarioPending() bool {
	for _, s := range w.scenarios {
		w.pending = s.Pending(w.Run)
		if w.pending != "" {
			return true
		}
	}
	return false
}

// startFinalClients adds the client that reads every log, and those of the scenarios.
func (w *world) startFinalClients() {
	if !w.planned {
		return
	}
	if h := w.Header(); h.HasPlainTopic() {
		w.StartClient(workload.NewReader(w.NextClientID(), h))
	}
	for _, s := range w.scenarios {
		s.StartFinalClients(w.Run)
	}
}

// describePending describes what the run is waiting for.
func (w *world) describePending() string {
	return w.DescribePending(append(w.DescribeClients(), w.pending)...)
}

// closeClients ends the clients, and returns what they have seen.
func (w *world) closeClients() check.Clients {
	seen := check.Clients{History: w.CloseClients()}
	for _, c := range w.Clients() {
		seen.Groups = append(seen.Groups, c.GroupHistory()...)
	}
	for _, s := range w.scenarios {
		switch s := s.(type) {
		case *scenario.Backups:
			seen.Backups = s.Completed()
		case *scenario.ShareGroup:
			seen.ShareDrained = s.Drained()
		}
	}
	return seen
}
