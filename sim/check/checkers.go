package check

import (
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/coordinators"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/check/reference"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// checkers lists every checker. Their hooks run in this order, which decides the verdict if one step violates several
// properties.
var checkers = []struct {
	applies func(h *fault.Header) bool
	attach  func(r *run) cluster.Hooks // creates the checker's state for one run
}{
	{always, attachResources},
	{always, attachTimeouts},
	{always, attachClocks},
	{always, attachDeadlines},
	{func(h *fault.Header) bool { return h.Large == nil && h.Aged == nil }, attachLateness},
	{func(h *fault.Header) bool { return h.Groups }, attachGroups},
	{always, attachConfigs},
	{always, attachTopics},
	{always, attachIdempotence},
	{func(h *fault.Header) bool { return h.NodeCount() > 1 }, attachQuorum},
	{(*fault.Header).Replicated, attachReplicas},
	{(*fault.Header).Replicated, attachPlannedChanges},
	{always, attachFetchSize},
	{func(h *fault.Header) bool { return h.Profile == fault.Dense }, attachReplacedLeaders},
	{always, attachProducerState},
	{always, attachCompaction},
	// A copy of one disk has neither peers nor an object store to recover with.
	{func(h *fault.Header) bool { return h.NodeCount() == 1 && h.Tier == nil }, attachRecovery},
	{(*fault.Header).HasPlainTopic, attachHistory},
	{func(h *fault.Header) bool { return h.Transactions != nil }, attachTransactions},
	{always, attachJournal},
	// These two visit every file of a store.
	{func(h *fault.Header) bool { return h.Large == nil }, attachPowerCuts},
	{func(h *fault.Header) bool { return h.Large == nil }, attachObsoleteFiles},
	{always, func(r *run) cluster.Hooks { return reference.New(r.header).Hooks() }},
	{func(h *fault.Header) bool { return h.Share != nil }, attachShare},
	{func(h *fault.Header) bool { return h.Tier != nil }, attachTier},
	{func(h *fault.Header) bool { return h.Tier != nil }, attachTierOwner},
	{always, attachCompactionPasses},
	{func(h *fault.Header) bool { return h.Trash != nil }, attachTrash},
	{func(h *fault.Header) bool { return h.Backup != nil }, attachBackups},
	{func(h *fault.Header) bool { return h.Healing != nil }, attachHealing},
	{func(h *fault.Header) bool { return h.Healing != nil }, attachVoterWaits},
	{func(h *fault.Header) bool { return h.Large != nil }, attachLarge},
	{func(h *fault.Header) bool { return h.Aged != nil }, attachLifetimes},
	{func(h *fault.Header) bool { return h.Aged != nil }, attachGrowth},
	{(*fault.Header).UsesCoordinators, func(r *run) cluster.Hooks { return coordinators.Hooks(r.header) }},
	{func(h *fault.Header) bool { return h.Budgets != nil }, attachBudgets},
	{always, func(r *run) cluster.Hooks { return external.Durability(r.minISR) }},
}

func always(*fault.Header) bool { return true }

// run is what the checkers of one run share.
type run struct {
	header    *fault.Header
	opt       Options
	minISR    func(topic string) int // see external.Durability
	clients   Clients                // set before the hooks OnEnd
	powerCuts int
	notePeak  func(kind string, value, limit int64)

	// The check of the history needs the findings of these.
	terms       leaderTerms
	planned     cluster.PlannedChanges
	convergence external.Convergence
	compaction  *compactionChecker
}

func newRun(p *fault.Plan, opt Options) *run {
	r := &run{header: &p.Header, opt: opt, minISR: p.LowestMinInsync, compaction: newCompactionChecker(p)}
	if !p.Header.Replicated() { // The run does not wait for the replicas that its clients add.
		r.minISR = func(string) int { return 1 }
	}
	return r
}

// hooks returns the hooks of all checkers that apply.
func (r *run) hooks() cluster.Hooks {
	var all []cluster.Hooks
	for _, c := range checkers {
		if c.applies(r.header) {
			all = append(all, c.attach(r))
		}
	}
	return cluster.Combine(all...)
}

// violation, violated and report are the names under which this package uses those of package external.
type violation = external.Violation

func violated(name property.Name, format string, args ...any) violation {
	return external.Violated(name, format, args...)
}

func report(cl *cluster.Cluster, f violation, scopes ...waiver.Scope) (waived bool) {
	return external.Report(cl, f, scopes...)
}

// reporter is report for one cluster. Checkers take it so that they can be tested without one.
type reporter func(f violation, scopes ...waiver.Scope) (waived bool)

func reporterOf(cl *cluster.Cluster) reporter {
	return func(f violation, scopes ...waiver.Scope) bool { return report(cl, f, scopes...) }
}

// put sets an entry of a map, which it creates if necessary, so that the zero value of a checker is ready for use.
func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}
