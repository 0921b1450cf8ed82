package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/mirroring"
	"github.com/highwater-log/highwater/sim/world"
)

// Options enables the checkers that cost more than the run itself. All others always run.
type Options struct {
	SearchWindows bool // search windows of the history for a linearization
	Recovery      bool // recover disk copies at every boot and compare restarts (no-resurrection, repeatable-recovery)
	NoPowerCuts   bool // omit power-cut, to measure what it costs and finds
}

// Run is world.Run with the checkers attached. The hooks in opt run after the checkers. A plan with an operator
// needs operator.Run, which sets opt.Operator.
func Run(p *fault.Plan, opt world.Options, checkOpt Options) *world.Result {
	opt.Hooks = attachCheckers(p, checkOpt).Then(opt.Hooks)
	if p.IsMirror() {
		return mirroring.Run(p, opt, NewExternal(event.Never).Hooks())
	}
	return world.Run(p, opt)
}

// SampledOptions enables Recovery for one seed in 4 and SearchWindows for one in 16. A hash chooses the seeds.
func SampledOptions(seed uint64) Options {
	n := rand.Mix2(seed, rand.Label("expensive checkers"))
	return Options{SearchWindows: n%16 == 0, Recovery: n%4 == 0}
}
