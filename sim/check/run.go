package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// Options enables the checkers that cost more than the run itself. All others always run.
type Options struct {
	SearchWindows bool // search windows of the history for a linearization (O2-search)
	Recovery      bool // recover disk copies at every boot and compare restarts (O10, O22)
}

// Run is world.Run with the checkers attached. The hooks in opt run after the checkers, except OnStepped, OnHealed
// and OnStopped, which are ignored.
func Run(p *fault.Plan, opt world.Options, checkOpt Options) *world.Result {
	opt.Hooks = chainHooks(New(p, checkOpt).Hooks(), opt.Hooks)
	return world.Run(p, opt)
}

// Sampled is Run for sweeps. It collects probes and enables the expensive checkers for a fixed fraction of seeds.
func Sampled(p *fault.Plan) *world.Result {
	seed := p.Header.Seed
	return Run(p, world.Options{Probes: true}, Options{SearchWindows: seed%16 == 0, Recovery: seed%4 == 0})
}

// chainHooks returns hooks that call the checkers first and then other.
func chainHooks(checkers, other world.Hooks) world.Hooks {
	all := other // OnStepped, OnHealed and OnStopped are reserved for the checkers
	all.OnStepped, all.OnHealed, all.OnStopped = checkers.OnStepped, checkers.OnHealed, checkers.OnStopped
	all.OnEvent = func(w *world.World, node int, ev *event.Event) {
		checkers.OnEvent(w, node, ev)
		if other.OnEvent != nil {
			other.OnEvent(w, node, ev)
		}
	}
	all.OnReply = func(w *world.World, node int, t event.RequestID, request, reply event.Body) {
		checkers.OnReply(w, node, t, request, reply)
		if other.OnReply != nil {
			other.OnReply(w, node, t, request, reply)
		}
	}
	all.OnBoot = func(w *world.World, node int) {
		checkers.OnBoot(w, node)
		if other.OnBoot != nil {
			other.OnBoot(w, node)
		}
	}
	all.OnRecovered = func(w *world.World, node int) {
		checkers.OnRecovered(w, node)
		if other.OnRecovered != nil {
			other.OnRecovered(w, node)
		}
	}
	all.OnEnd = func(w *world.World, r *world.Result) {
		checkers.OnEnd(w, r)
		if other.OnEnd != nil {
			other.OnEnd(w, r)
		}
	}
	return all
}
