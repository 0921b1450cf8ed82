package world

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// Hooks let checkers observe a run. Any hook may be nil. Hooks must not modify or retain their arguments, because
// events, effects and bodies are reused. A hook fails the run by calling World.Fail.
type Hooks struct {
	// Observer sees the inside of the step that OnEvent announced last. Resharding is not observed.
	Observer event.Observer
	// OnEvent is called before node applies ev.
	OnEvent func(w *World, node int, ev *event.Event)
	// OnEffect is called after node emits e and before e is executed.
	OnEffect func(w *World, node int, e *event.Effect)
	// OnChange is called inside a step, when the ledger has recorded a new state of a replica.
	OnChange func(w *World, c ledger.Change)
	// OnAppend is called inside a step, when the ledger has recorded that a replica is about to append a batch.
	OnAppend func(w *World, a ledger.Append)
	// OnStepped is called after node applies an event and before any of its effects is executed. Ledger.Touched lists
	// the replicas that changed.
	OnStepped func(w *World, node int)
	// OnComplete is called after a disk operation completes and before node receives the completion ev.
	OnComplete func(w *World, node int, ev *event.Event)
	// OnReply is called before a response is sent to a client, with the decoded request and response.
	OnReply func(w *World, node int, t event.RequestID, request, reply event.Body)
	// OnObject is called before a request of node takes effect in the object store.
	OnObject func(w *World, node int, r *event.ObjectRequest)
	// OnFault is called when a fault takes effect at node. For a crash, it precedes OnCrash.
	OnFault func(w *World, node int, f *fault.Fault)
	// OnCrash is called after a kill or power loss, with the disk in its post-crash state.
	OnCrash func(w *World, node int, powerLoss bool)
	// OnBoot is called before node starts.
	OnBoot func(w *World, node int)
	// OnRecovered is called when node becomes ready to serve.
	OnRecovered func(w *World, node int)
	// OnHealed is called when a cluster's metadata and replicas have converged, just before shutdown.
	OnHealed func(w *World)
	// OnStopped is called when all nodes have shut down cleanly.
	OnStopped func(w *World)
	// OnEnd is called after the final reads, with the complete history, unless the run has already failed.
	OnEnd func(w *World, r *Result)
}

// Then returns hooks that call those of h and then those of next.
func (h Hooks) Then(next Hooks) Hooks {
	return Hooks{
		Observer:    chainObservers(h.Observer, next.Observer),
		OnEvent:     chain3(h.OnEvent, next.OnEvent),
		OnEffect:    chain3(h.OnEffect, next.OnEffect),
		OnChange:    chain2(h.OnChange, next.OnChange),
		OnAppend:    chain2(h.OnAppend, next.OnAppend),
		OnStepped:   chain2(h.OnStepped, next.OnStepped),
		OnComplete:  chain3(h.OnComplete, next.OnComplete),
		OnObject:    chain3(h.OnObject, next.OnObject),
		OnFault:     chain3(h.OnFault, next.OnFault),
		OnCrash:     chain3(h.OnCrash, next.OnCrash),
		OnBoot:      chain2(h.OnBoot, next.OnBoot),
		OnRecovered: chain2(h.OnRecovered, next.OnRecovered),
		OnHealed:    chain1(h.OnHealed, next.OnHealed),
		OnStopped:   chain1(h.OnStopped, next.OnStopped),
		OnEnd:       chain2(h.OnEnd, next.OnEnd),
		OnReply:     chain5(h.OnReply, next.OnReply),
	}
}

func chain1[A any](f, g func(A)) func(A) {
	if f == nil {
		return g
	} else if g == nil {
		return f
	}
	return func(a A) { f(a); g(a) }
}

func chain2[A, B any](f, g func(A, B)) func(A, B) {
	if f == nil {
		return g
	} else if g == nil {
		return f
	}
	return func(a A, b B) { f(a, b); g(a, b) }
}

func chain3[A, B, C any](f, g func(A, B, C)) func(A, B, C) {
	if f == nil {
		return g
	} else if g == nil {
		return f
	}
	return func(a A, b B, c C) { f(a, b, c); g(a, b, c) }
}

func chain5[A, B, C, D, E any](f, g func(A, B, C, D, E)) func(A, B, C, D, E) {
	if f == nil {
		return g
	} else if g == nil {
		return f
	}
	return func(a A, b B, c C, d D, e E) { f(a, b, c, d, e); g(a, b, c, d, e) }
}
