package world

import (
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/trace"
)

// Values of Result.Verdict.
const (
	VerdictOK   = "ok"
	VerdictFail = "FAIL"
)

// Result is the outcome of a run.
//
// Stable API: only Acked, AddFault, Checker, Crashes, Digest, Event, Events, Excused, Faults, HaltReason, History,
// Injected, Label, Line, LoadedFaults, Peaks, Pinned, PlanWithVerdict, Probes, Reads, SearchedReads, Seed, Simulated,
// Stale, Text, Verdict, Waived and Warnings. The rest may change in any release.
type Result struct {
	Seed      uint64
	Label     string
	Digest    uint64
	Points    []trace.Checkpoint // intermediate digests
	Events    uint64
	Simulated event.Time
	PowerCuts int // on copies of the stores; set by package check

	Verdict string
	Checker property.Name // the violated property or assertion; "" if none
	Text    string
	Event   uint64 // event number of the failure

	Warnings []Warning // at most one per property; see Options.Lenient

	History      []*history.Op   // ordered by client, then by operation number
	Acked        int             // produce operations acknowledged with acks other than 0, and commits
	Crashes      int             // injected kills and power losses
	Faults       int             // number of faults that fired
	LoadedFaults int             // those of them that fired after fault.LoadedAcks acknowledged batches
	Stale        []int           // IDs of the faults that never fired: not triggered, or not applicable then
	Injected     map[string]int  // faults that fired, by action
	Excused      map[string]int  // waived violations by waiver.Kind, tolerated halts by Excuse constant, skipped goals
	Waived       []property.Name // the properties with a waived violation
	HaltReason   string          // set if the run ended early with a halt that the plan's label allows

	Reads, SearchedReads int // successful reads of end offsets, and those of them that a linearization had to explain

	Costs  []int    // highest step cost, by event kind; see event.Buf.Cost
	Peaks  Peaks    // nil unless the run checks the bounds for large clusters
	Probes []string // probes reached, in order of first hit

	// Pinned is the plan with each fault and operation tied to the simulated time at which it happened, and without
	// those that did not happen. Deleting one of its lines hardly moves the others. It is nil without Options.Pin.
	Pinned *fault.Plan
}

// An excuse is a halt that a fault explains, and after which the simulated operator acts.
const (
	ExcuseOnlyCopy     = "only-copy"     // a damaged shard had a partition without another leader, and was given up
	ExcuseFull         = "full"          // a full disk prevented a clean shutdown and the broker was restarted
	ExcuseStaleRestore = "stale-restore" // a broker rejected stale files and the current ones were restored
	ExcuseReplaced     = "replaced"      // a broker halted on its bad disk and got an empty one; no loss is allowed
)

// AddFault counts a fault that has fired outside the world, which had acknowledged the given number of batches.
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

func (r *Result) countInjected(do string) { count(&r.Injected, do, 1) }

func (r *Result) excuse(kind string) { count(&r.Excused, kind, 1) }

func count(m *map[string]int, name string, n int) {
	if *m == nil {
		*m = map[string]int{}
	}
	(*m)[name] += n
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
