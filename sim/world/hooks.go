package world

import "github.com/highwater-log/highwater/core/event"

// Hooks let checkers observe a run. Any hook may be nil. Hooks must not modify or retain their arguments, because
// events, effects and bodies are reused. A hook fails the run by calling World.Fail.
type Hooks struct {
	// OnEvent is called before node applies ev.
	OnEvent func(w *World, node int, ev *event.Event)
	// OnEffect is called after node emits e and before e is executed.
	OnEffect func(w *World, node int, e *event.Effect)
	// OnStepped is called after node applies an event and before any of its effects is executed.
	OnStepped func(w *World, node int)
	// OnComplete is called after a disk operation completes and before node receives the completion ev.
	OnComplete func(w *World, node int, ev *event.Event)
	// OnReply is called before a response is sent to a client, with the decoded request and response.
	OnReply func(w *World, node int, t event.RequestID, request, reply event.Body)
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
