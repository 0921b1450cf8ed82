package check

import (
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// Options enables the checkers that cost more than the run itself. All others always run.
type Options struct {
	SearchWindows bool // search windows of the history for a linearization
	Recovery      bool // recover disk copies at every boot and compare restarts (no-resurrection, repeatable-recovery)
}

// Run is world.Run with the checkers attached. The hooks in opt run after the checkers.
func Run(p *fault.Plan, opt world.Options, checkOpt Options) *world.Result {
	opt.Hooks = attachCheckers(p, checkOpt).Then(opt.Hooks)
	return world.Run(p, opt)
}

// Sampled is Run for sweeps. It collects probes and enables the expensive checkers for a fixed fraction of seeds.
func Sampled(p *fault.Plan) *world.Result {
	seed := p.Header.Seed
	return Run(p, world.Options{Probes: true}, Options{SearchWindows: seed%16 == 0, Recovery: seed%4 == 0})
}
