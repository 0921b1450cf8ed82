package coordinators

import (
	"fmt"
	"regexp"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/coordinator/txn"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/pretty"
)

// checker is the state of one run. Its maps are never iterated.
type checker struct {
	cluster.NopObserver
	cl     *cluster.Cluster
	header *fault.Header
	nodes  []*process

	groupLogs map[event.TP]*storedViews[group.View]
	txnLogs   map[event.TP]*storedViews[txn.View]
	grantedIn map[int64]int32 // by producer ID: the first coordinator epoch that had it
	snapshots map[snapshotKey][]segment
	delays    map[snapshotKey]*savedDelays
	patterns  map[string]*regexp.Regexp

	// The step in progress.
	node    int
	worker  uint8
	process *process
	now     event.Time
	wall    int64
	// Package check compares these with the true time.
	date, reached, lower int64
	// ticked is the time of the worker's last tick, by which all earlier timers have fired.
	ticked event.Time
}

// process is what the checker knows of one incarnation of a broker.
type process struct {
	ticked   map[uint8]event.Time // by worker
	open     []openCalls          // by worker
	awaited  map[callKey]func(reply event.Body)
	groups   map[workerPartition]*groupPartition
	txns     map[workerPartition]*txnPartition
	managers map[uint8]*shareManager // by worker
	shadows  map[workerPartition]*shadow
	feeds    map[callKey]*shadow // by the read that has no response yet
}

// workerPartition is a partition on one worker. When it moves to another disk, the coordinator on its old worker
// briefly runs beside the new one.
type workerPartition struct {
	worker uint8
	tp     event.TP
}

func (c *checker) onWorker(tp event.TP) workerPartition { return workerPartition{c.worker, tp} }

// callKey identifies a CoordinatorCall.
type callKey struct {
	to    event.Machine
	id    event.RequestID
	index int
}

// Hooks returns the hooks that attach the checker to one run with header h.
func Hooks(h *fault.Header) cluster.Hooks {
	c := &checker{
		header: h, nodes: make([]*process, h.NodeCount()), groupLogs: map[event.TP]*storedViews[group.View]{},
		txnLogs: map[event.TP]*storedViews[txn.View]{}, snapshots: map[snapshotKey][]segment{},
		delays: map[snapshotKey]*savedDelays{}, patterns: map[string]*regexp.Regexp{}, grantedIn: map[int64]int32{},
	}
	return cluster.Hooks{
		Observer: c,
		OnBoot:   c.onBoot,
		OnEvent: func(cl *cluster.Cluster, node int, _ *event.Event) {
			c.cl, c.node, c.process = cl, node, c.nodes[node]
		},
	}
}

func (c *checker) onBoot(_ *cluster.Cluster, node int) {
	c.nodes[node] = &process{
		ticked: map[uint8]event.Time{}, awaited: map[callKey]func(event.Body){},
		groups: map[workerPartition]*groupPartition{}, txns: map[workerPartition]*txnPartition{},
		managers: map[uint8]*shareManager{}, shadows: map[workerPartition]*shadow{}, feeds: map[callKey]*shadow{},
	}
}

// Stepped implements event.Observer.
func (c *checker) Stepped(ev *event.Event, effects []event.Effect) {
	switch ev.To.Role {
	case event.RoleRouter:
		if ev.Kind == event.KindTick {
			c.checkResponses(c.process.openCalls(ev.To.Index), ev.Now-c.process.ticked[ev.To.Index])
			c.process.ticked[ev.To.Index] = ev.Now
		}
		return
	case event.RoleGroups, event.RoleTransactions, event.RoleShare:
	default:
		return
	}

	c.worker = ev.To.Index
	c.process.openCalls(ev.To.Index).track(ev, effects)
	c.now, c.wall, c.ticked = ev.Now, ev.Wall, c.process.ticked[ev.To.Index]
	c.date, c.reached, c.lower = ev.Date(), ev.Reached(), ev.Doubt.Lower(ev.Wall)
	groups, txns, shares := c.cl.Broker(c.node).Coordinators(int(ev.To.Index))
	switch ev.To.Role {
	case event.RoleGroups:
		c.checkCallsHeld(ev.To, groups)
		c.feedShadows(groups, ev, effects)
		for p := range groups.Loaded() {
			c.groupsStepped(p, ev)
			replayWrites(c, p, effects, c.groupLogs[p.TP()])
		}
	case event.RoleTransactions:
		c.checkCallsHeld(ev.To, txns)
		c.feedShadows(txns, ev, effects)
		for p := range txns.Loaded() {
			c.txnsStepped(p, ev)
			replayWrites(c, p, effects, c.txnLogs[p.TP()])
			c.checkMarkersSent(p, effects)
		}
	default:
		c.sharesStepped(shares, ev, effects)
	}

	for i := range effects {
		if result, ok := effects[i].Body.(*event.CoordinatorResult); ok {
			key := callKey{ev.To, effects[i].RequestID, result.Index}
			if check := c.process.awaited[key]; check != nil {
				delete(c.process.awaited, key)
				check(result.Reply)
			}
		}
	}
}

// await makes check receive the response to the CoordinatorCall in ev.
func (c *checker) await(ev *event.Event, check func(reply event.Body)) {
	c.process.awaited[callKey{ev.To, ev.RequestID, ev.Body.(*event.CoordinatorCall).Index}] = check
}

// requestFor returns the request that ev brings to the coordinator of a partition, or nil.
func requestFor(ev *event.Event, tp event.TP) event.Rejectable {
	if call, ok := ev.Body.(*event.CoordinatorCall); ok && call.Partition == tp.Partition {
		return call.Request
	}
	return nil
}

func (c *checker) failf(name property.Name, format string, args ...any) {
	c.cl.Fail(name, fmt.Sprintf("broker %d: ", c.node)+pretty.Sprintf(format, args...))
}

// firstError returns the first error in a response, or CodeNone.
func firstError(reply event.Body) event.Code {
	switch r := reply.(type) {
	case *event.TxnResult:
		return r.Code
	case *event.ShareResult:
		return r.Code
	}
	return cluster.FirstError(reply)
}

// undecided reports whether code leaves open what the coordinator did with a request.
func undecided(code event.Code) bool {
	return code == event.CodeNotCoordinator || code == event.CodeCoordinatorNotAvailable ||
		code == event.CodeCoordinatorLoadInProgress || code == event.CodeConcurrentTransactions
}

// isFencing reports whether code tells the sender that it is outdated, or that the state forbids its request.
func isFencing(code event.Code) bool {
	switch code {
	case event.CodeUnknownMemberID, event.CodeIllegalGeneration, event.CodeFencedInstanceID,
		event.CodeFencedMemberEpoch, event.CodeStaleMemberEpoch, event.CodeUnreleasedInstanceID,
		event.CodeNonEmptyGroup, event.CodeGroupSubscribedToTopic, event.CodeFencedStateEpoch,
		event.CodeProducerFenced, event.CodeInvalidProducerIDMapping, event.CodeInvalidTxnState,
		event.CodeTransactionAbortable:
		return true
	}
	return false
}

// agrees reports whether got is a valid result of a request that the rules reject with want, or let pass if that is
// CodeNone. A request may also be malformed or exceed a limit, which the rules do not describe.
func agrees(got, want event.Code) bool {
	switch {
	case undecided(got) || got == event.CodeInvalidRequest:
		return true
	case want == event.CodeNone:
		return !isFencing(got)
	}
	return got == want
}

func millis[T int32 | int64](ms T) event.Time { return event.Time(ms) * event.Millisecond }
