package check

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/coordinators"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/reference"
	"github.com/highwater-log/highwater/sim/waiver"
	"github.com/highwater-log/highwater/sim/world"
)

// checkers lists every checker. Their hooks run in this order, which decides the verdict if one step violates several
// properties.
var checkers = []struct {
	applies func(h *fault.Header) bool
	attach  func(r *run) world.Hooks // creates the checker's state for one run
}{
	{always, attachResources},
	{always, attachTimeouts},
	{always, attachDeadlines},
	{func(h *fault.Header) bool { return h.Groups }, attachGroups},
	{always, attachConfigs},
	{always, attachTopics},
	{always, attachIdempotence},
	{func(h *fault.Header) bool { return h.NodeCount() > 1 }, attachQuorum},
	{(*fault.Header).Replicated, attachReplicas},
	{(*fault.Header).Replicated, func(r *run) world.Hooks { return r.planned.Attach(&r.plan.Header) }},
	{always, attachFetchSize},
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
	{always, func(r *run) world.Hooks { return reference.New(r.plan.Header.NodeCount()).Hooks() }},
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
	{(*fault.Header).UsesCoordinators, func(r *run) world.Hooks { return coordinators.Hooks(&r.plan.Header) }},
}

func always(*fault.Header) bool { return true }

// run is what the checkers of one run share.
type run struct {
	plan *fault.Plan
	opt  Options

	// The check of the history needs the findings of these.
	terms       leaderTerms
	planned     world.PlannedChanges
	quorum      quorumChecker
	convergence convergenceChecker
	compaction  *compactionChecker
}

// attachCheckers returns the hooks of all checkers that apply to p. They serve one run.
func attachCheckers(p *fault.Plan, opt Options) world.Hooks {
	r := &run{plan: p, opt: opt, compaction: newCompactionChecker(p)}
	var all []world.Hooks
	for _, c := range checkers {
		if c.applies(&p.Header) {
			all = append(all, c.attach(r))
		}
	}
	return world.Combine(all...)
}

// violation is the name of a property and a description of how it was violated. The zero value means no violation.
type violation struct {
	invariant property.Name
	text      string
}

func violated(name property.Name, format string, args ...any) violation {
	return violation{name, fmt.Sprintf(format, args...)}
}

// report reports f, if it is a violation, with the scopes in which a loss would explain it. It returns whether f was
// waived.
func report(w *world.World, f violation, scopes ...waiver.Scope) (waived bool) {
	return f != (violation{}) && w.Report(f.invariant, f.text, scopes...)
}

// reporter is report for one world. Checkers take it so that they can be tested without one.
type reporter func(f violation, scopes ...waiver.Scope) (waived bool)

func reporterOf(w *world.World) reporter {
	return func(f violation, scopes ...waiver.Scope) bool { return report(w, f, scopes...) }
}

// lossIn returns the scope of a loss in each partition of the named topics, from event number since until now.
func lossIn(w *world.World, loss waiver.Loss, since uint64, topics ...string) (scopes []waiver.Scope) {
	for _, p := range w.Ledger().Partitions() {
		if slices.Contains(topics, p.Name) {
			scopes = append(scopes, waiver.Of(loss).In(p.TP).During(since, w.Event()))
		}
	}
	return scopes
}

// onTouched returns an OnStepped hook that calls check for each replica that the step has changed.
func onTouched(check func(w *world.World, r *ledger.Replica, held *shard.ReplicaView)) func(*world.World, int) {
	var held shard.ReplicaView
	return func(w *world.World, _ int) {
		for _, r := range w.Ledger().Touched() {
			held, _ = w.Replica(r.Node, r.Partition.TP)
			check(w, r, &held)
		}
	}
}
