package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
)

// Hooks let the caller observe a cluster. Any hook may be nil. Hooks must not modify or retain their arguments, because
// events, effects and bodies are reused. A hook reports a violation with Cluster.Report or Cluster.Fail. Only OnPoint
// and OnPeerRequest may change what happens.
type Hooks struct {
	// Observer sees the inside of the step that OnEvent announced last. Resharding is not observed.
	Observer event.Observer
	// OnPoint is called at each injection point of the chaos phase. It may pass p to Inject.
	OnPoint func(cl *Cluster, p *fault.Occurrence)
	// OnPeerRequest is called after node has sent a request to another broker. It may delay or close the connection.
	OnPeerRequest func(cl *Cluster, node int, pc *PeerConn, request event.Body)
	// OnEvent is called before node applies ev.
	OnEvent func(cl *Cluster, node int, ev *event.Event)
	// OnRequest is called after OnEvent if ev is a request from a client or another broker.
	OnRequest func(cl *Cluster, node int, ev *event.Event)
	// OnEffect is called after node emits e and before e is executed.
	OnEffect func(cl *Cluster, node int, e *event.Effect)
	// OnChange is called inside a step, when the ledger has recorded a new state of a replica.
	OnChange func(cl *Cluster, c ledger.Change)
	// OnAppend is called inside a step, when the ledger has recorded that a replica is about to append a batch.
	OnAppend func(cl *Cluster, a ledger.Append)
	// OnStepped is called after node applies an event and before any of its effects is executed. Ledger.Touched lists
	// the replicas that changed.
	OnStepped func(cl *Cluster, node int)
	// OnIdle is called before the clock passes a time d that Cluster.IdleTime already includes.
	OnIdle func(cl *Cluster, d event.Time)
	// OnComplete is called after a disk operation completes and before node receives the completion ev.
	OnComplete func(cl *Cluster, node int, ev *event.Event)
	// OnReply is called before a response is sent to a client, with the decoded request and response.
	OnReply func(cl *Cluster, node int, t event.RequestID, request, reply event.Body)
	// OnAdmit is called when node has decoded a request of a link that has a principal.
	OnAdmit func(cl *Cluster, node int, principal string, r admission.Request)
	// OnCharge is called when the quota of that principal has been applied to a response, which may have emptied it.
	OnCharge func(cl *Cluster, node int, principal string, reply event.Body)
	// OnRead is called when node has read from such a link until it must wait. See Cluster.ClientMemory.
	OnRead func(cl *Cluster, node int)
	// OnObject is called before a request of node takes effect in the object store.
	OnObject func(cl *Cluster, node int, r *event.ObjectRequest)
	// OnFault is called when a fault takes effect at node. For a crash, it precedes OnCrash.
	OnFault func(cl *Cluster, node int, f *fault.Fault)
	// OnInterrupted is called when node stops serving the others, or is asked to.
	OnInterrupted func(cl *Cluster, node int, i Interruption)
	// OnOperator is called when the caller of NoteCommand describes what an operator does.
	OnOperator func(cl *Cluster, text string)
	// OnCrash is called after a kill or power loss, with the disk in its post-crash state.
	OnCrash func(cl *Cluster, node int, powerLoss bool)
	// OnBoot is called before node starts.
	OnBoot func(cl *Cluster, node int)
	// OnRecovered is called when node becomes ready to serve.
	OnRecovered func(cl *Cluster, node int)
	// OnPhase is called when the cluster has entered a phase.
	OnPhase func(cl *Cluster)
	// OnHealed is called when the metadata and replicas of several nodes have converged; see Cluster.NoteHealed.
	OnHealed func(cl *Cluster)
	// OnStopped is called when all nodes have shut down cleanly.
	OnStopped func(cl *Cluster)
	// OnEnd is called by Cluster.End, unless the cluster has failed.
	OnEnd func(cl *Cluster)
}

// NoteCommand passes a description of what an operator does to Hooks.OnOperator.
func (cl *Cluster) NoteCommand(text string) {
	if cl.hooks.OnOperator != nil {
		cl.hooks.OnOperator(cl, text)
	}
}

// Interruption describes a gap in the service of a node as its peers see it.
type Interruption struct {
	Clean   bool       // The process hands over its partitions first.
	Silent  bool       // Its connections stay open, so the peers have to time out.
	Restart bool       // A new process follows, which is ready some time after For.
	Paused  bool       // The process does not run.
	Partial bool       // Some messages to or from its peers still arrive.
	For     event.Time // how long the node is down, paused or cut off

	KeepsController bool // It stays in contact with the active controller, and so is Partial.
}

// interruptionOf returns what f does to the service of its node. It returns false if the node keeps serving.
func interruptionOf(f *fault.Fault) (Interruption, bool) {
	switch s := f.Kind().Service; {
	case s.Restarts():
		return Interruption{Clean: s == fault.Stops, Silent: s == fault.LosesPower, Restart: true, For: f.For}, true
	case s == fault.Suspended && f.Worker == 0, s == fault.Isolated && f.Isolate:
		return Interruption{
			Silent: true, Paused: s == fault.Suspended, Partial: f.KeepController || f.OneWay, For: f.For,
			KeepsController: f.KeepController,
		}, true
	}
	return Interruption{}, false
}

// Then returns hooks that call those of h and then those of next.
func (h Hooks) Then(next Hooks) Hooks { return Combine(h, next) }

// Combine returns hooks that call those of all in order. They are faster than the result of several calls of Then.
func Combine(all ...Hooks) (combined Hooks) {
	var onEvent []func(*Cluster, int, *event.Event)
	var onEffect []func(*Cluster, int, *event.Effect)
	var onStepped []func(*Cluster, int)
	for _, h := range all {
		combined = Hooks{
			Observer:      chainObservers(combined.Observer, h.Observer),
			OnPoint:       chain2(combined.OnPoint, h.OnPoint),
			OnPeerRequest: chain4(combined.OnPeerRequest, h.OnPeerRequest),
			OnAdmit:       chain4(combined.OnAdmit, h.OnAdmit),
			OnCharge:      chain4(combined.OnCharge, h.OnCharge),
			OnRead:        chain2(combined.OnRead, h.OnRead),
			OnPhase:       chain1(combined.OnPhase, h.OnPhase),
			OnRequest:     chain3(combined.OnRequest, h.OnRequest),
			OnChange:      chain2(combined.OnChange, h.OnChange),
			OnAppend:      chain2(combined.OnAppend, h.OnAppend),
			OnIdle:        chain2(combined.OnIdle, h.OnIdle),
			OnComplete:    chain3(combined.OnComplete, h.OnComplete),
			OnReply:       chain5(combined.OnReply, h.OnReply),
			OnObject:      chain3(combined.OnObject, h.OnObject),
			OnFault:       chain3(combined.OnFault, h.OnFault),
			OnInterrupted: chain3(combined.OnInterrupted, h.OnInterrupted),
			OnOperator:    chain2(combined.OnOperator, h.OnOperator),
			OnCrash:       chain3(combined.OnCrash, h.OnCrash),
			OnBoot:        chain2(combined.OnBoot, h.OnBoot),
			OnRecovered:   chain2(combined.OnRecovered, h.OnRecovered),
			OnHealed:      chain1(combined.OnHealed, h.OnHealed),
			OnStopped:     chain1(combined.OnStopped, h.OnStopped),
			OnEnd:         chain1(combined.OnEnd, h.OnEnd),
		}
		if h.OnEvent != nil {
			onEvent = append(onEvent, h.OnEvent)
		}
		if h.OnEffect != nil {
			onEffect = append(onEffect, h.OnEffect)
		}
		if h.OnStepped != nil {
			onStepped = append(onStepped, h.OnStepped)
		}
	}
	combined.OnEvent, combined.OnEffect, combined.OnStepped = each3(onEvent), each3(onEffect), each2(onStepped)
	return combined
}

// each2 and each3 return a function that calls all of list, or nil. They serve the hooks that run at every step, for
// which the nested calls of a chain are too slow.
func each2[A, B any](list []func(A, B)) func(A, B) {
	switch len(list) {
	case 0:
		return nil
	case 1:
		return list[0]
	}
	return func(a A, b B) {
		for _, f := range list {
			f(a, b)
		}
	}
}

func each3[A, B, C any](list []func(A, B, C)) func(A, B, C) {
	switch len(list) {
	case 0:
		return nil
	case 1:
		return list[0]
	}
	return func(a A, b B, c C) {
		for _, f := range list {
			f(a, b, c)
		}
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

func chain4[A, B, C, D any](f, g func(A, B, C, D)) func(A, B, C, D) {
	if f == nil {
		return g
	} else if g == nil {
		return f
	}
	return func(a A, b B, c C, d D) { f(a, b, c, d); g(a, b, c, d) }
}

func chain5[A, B, C, D, E any](f, g func(A, B, C, D, E)) func(A, B, C, D, E) {
	if f == nil {
		return g
	} else if g == nil {
		return f
	}
	return func(a A, b B, c C, d D, e E) { f(a, b, c, d, e); g(a, b, c, d, e) }
}
