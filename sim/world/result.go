package world

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
)

// Values of Result.Verdict.
const (
	VerdictOK   = "ok"
	VerdictFail = "FAIL"
)

// Result is the outcome of a run.
//
// Stable API: only Acked, AddFault, Checker, Crashes, Digest, Event, Events, Excused, Faults, HaltReason, History,
// Injected, Label, Line, LoadedFaults, Peaks, Pinned, PlanWithVerdict, Probes, Seed, Simulated, Stale, Text, Verdict
// and Warnings. The rest may change in any release.
type Result struct {
	Seed      uint64
	Label     string
	Digest    uint64
	Events    uint64
	Simulated event.Time
	PowerCuts int // on copies of the stores

	Verdict string
	Checker property.Name // the violated property or assertion; "" if none
	Text    string
	Event   uint64 // event number of the failure

	Warnings []Warning // at most one per property; see Options.Lenient

	History      []*history.Op  // ordered by client, then by operation number
	Acked        int            // produce operations acknowledged with acks other than 0, and commits
	Crashes      int            // injected kills and power losses
	Faults       int            // number of faults that fired
	LoadedFaults int            // those of them that fired after fault.LoadedAcks acknowledged batches
	Stale        []int          // IDs of the faults that never fired: not triggered, or not applicable then
	Injected     map[string]int // faults that fired, by action
	Excused      map[string]int // waived violations by waiver.Kind, and interventions
	HaltReason   string         // set if the run ended early with a halt that the plan's label allows

	Checks map[property.Name]cluster.Check // of all clusters; a missing property was not applicable

	Costs  []int    // highest step cost, by event kind; see event.Buf.Cost
	Peaks  Peaks    // nil unless the run checks the bounds for large clusters
	Probes []string // probes reached, in order of first hit

	// Pinned is the plan with each fault and operation tied to the simulated time at which it happened, and without
	// those that did not happen. Deleting one of its lines hardly moves the others. It is nil without Options.Pin.
	Pinned *fault.Plan
}

// Warning is the first violation of a prediction in a lenient run. A strict run fails at its first warning.
type Warning struct {
	Checker property.Name `json:"checker"`
	Text    string        `json:"text"`
	Event   uint64        `json:"event"`
}

// addClients adds the operations of the clients.
func (r *Result) addClients(cl *cluster.Cluster, ops []*history.Op) {
	r.History = ops
	for _, op := range ops {
		committed := op.Commit != 0 && op.Outcome == history.OK
		if op.Acked() || committed {
			r.Acked++
		}
		switch {
		case committed:
			cl.Hit("world/transaction-committed")
		case op.Kind == history.Fetch && !op.Final && len(op.Records) > 0:
			cl.Hit("world/records-fetched")
		}
	}
}

// addCluster closes the plan's cluster, and adds its verdict.
func (r *Result) addCluster(cl *cluster.Cluster) {
	o := cl.Close()
	if cl.Failed() {
		r.Verdict = VerdictFail
	}
	r.Checker, r.Text, r.Event = o.Failure.Checker, o.Failure.Text, o.Failure.Event
	r.Excused, r.HaltReason = o.Excused, o.HaltReason
	r.Digest, r.Events, r.Simulated = o.Digest, cl.Event(), cl.Now()
	r.addCoverage(&o)
}

// addSummary closes the clusters of a scenario, and adds them and their faults.
func (r *Result) addSummary(s scenario.Summary) {
	for _, cl := range s.Clusters {
		o := cl.Close()
		r.Digest = rand.Mix2(r.Digest, o.Digest)
		r.Events += cl.Event()
		r.addCoverage(&o)
	}
	for _, fired := range s.Fired {
		r.AddFault(fired.Fault, fired.Acks)
	}
	r.Stale = append(r.Stale, s.Stale...)
}

// addCoverage adds the step costs, checks, warnings and probes of a cluster.
func (r *Result) addCoverage(o *cluster.Outcome) {
	for kind, cost := range o.Costs {
		if kind == len(r.Costs) {
			r.Costs = append(r.Costs, 0)
		}
		r.Costs[kind] = max(r.Costs[kind], cost)
	}
	for name, check := range o.Checks {
		sum := r.Checks[name]
		sum.Add(*check)
		r.Checks[name] = sum
	}
	for _, warning := range o.Warnings {
		if !slices.ContainsFunc(r.Warnings, func(old Warning) bool { return old.Checker == warning.Checker }) {
			r.Warnings = append(r.Warnings, Warning(warning))
		}
	}
	known := len(r.Probes)
	for _, name := range o.Probes {
		if !slices.Contains(r.Probes[:known], name) {
			r.Probes = append(r.Probes, name)
		}
	}
}

// AddFault counts a fault that has fired outside the plan's cluster, which had acknowledged the given number of
// batches.
func (r *Result) AddFault(f *fault.Fault, acks int) {
	r.Faults++
	if acks >= fault.LoadedAcks {
		r.LoadedFaults++
	}
	r.countInjected(f.Do)
	if f.Do == fault.DoKill || f.Do == fault.DoPowerLoss {
		r.Crashes++
	}
}

func (r *Result) countInjected(do string) {
	if r.Injected == nil {
		r.Injected = map[string]int{}
	}
	r.Injected[do]++
}

// Line returns the one-line summary that the sim command prints, without the wall time.
func (r *Result) Line() string {
	s := fmt.Sprintf("seed=%d digest=%016x events=%d simulated=%d.%03d verdict=%s", r.Seed, r.Digest, r.Events,
		r.Simulated/event.Second, r.Simulated%event.Second/event.Millisecond, r.Verdict)
	if r.Checker != "" {
		s += " checker=" + string(r.Checker)
	}
	return s
}

// PlanWithVerdict returns a shallow copy of p with the verdict of r.
func (r *Result) PlanWithVerdict(p *fault.Plan) *fault.Plan {
	q := *p
	q.Verdict = &fault.Verdict{
		Verdict: r.Verdict, Checker: r.Checker, Text: r.Text, Event: r.Event, Digest: fmt.Sprintf("%016x", r.Digest),
		Stale: r.Stale,
	}
	return &q
}

// CostText formats the highest step cost of each event kind, as in "start=12 tick=40 io-done=93".
func CostText(costs []int) string {
	var out []string
	for kind, cost := range costs {
		if cost > 0 {
			out = append(out, fmt.Sprintf("%s=%d", event.Kind(kind), cost))
		}
	}
	return strings.Join(out, " ")
}

// SortHistory sorts operations by invocation, the order used in history files.
func SortHistory(ops []*history.Op) {
	slices.SortStableFunc(ops, func(a, b *history.Op) int {
		return cmp.Or(cmp.Compare(a.Invoke, b.Invoke), cmp.Compare(a.Client, b.Client))
	})
}
