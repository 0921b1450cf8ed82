package check

import (
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/reference"
	"github.com/highwater-log/highwater/sim/world"
)

// Options enables the checkers that cost more than the run itself. All others always run.
type Options struct {
	SearchWindows bool // search windows of the history for a linearization (O2-search)
	Recovery      bool // recover disk copies at every boot and compare restarts (O10, O22)
}

// Run is world.Run with the checkers attached. The hooks in opt run after the checkers.
func Run(p *fault.Plan, opt world.Options, checkOpt Options) *world.Result {
	checkOpt.Recovery = checkOpt.Recovery && p.Header.Tier == nil // a copy of a disk has no object store
	c := New(p, checkOpt)
	journal := newJournalChecker(p)
	opt.Hooks = c.Hooks().Then(journal.hooks()).Then(reference.New(p).Hooks()).Then(opt.Hooks)
	opt.Hooks.Observer = internalWrites{opt.Hooks.Observer, &c.restarts, &c.resources}
	opt.Hooks.Observer = appendRecorder{opt.Hooks.Observer, &journal.appends}
	if p.Header.Share != nil {
		opt.Hooks = attachShareChecker(opt.Hooks)
	}
	if p.Header.Tier != nil {
		opt.Hooks = attachTierChecker(opt.Hooks)
	}
	return world.Run(p, opt)
}

// Sampled is Run for sweeps. It collects probes and enables the expensive checkers for a fixed fraction of seeds.
func Sampled(p *fault.Plan) *world.Result {
	seed := p.Header.Seed
	return Run(p, world.Options{Probes: true}, Options{SearchWindows: seed%16 == 0, Recovery: seed%4 == 0})
}
