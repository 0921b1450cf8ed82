package cluster

import (
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// Outcome is what a cluster has recorded about its run.
type Outcome struct {
	Failure  Violation                // the first; zero if there was none
	Warnings []Violation              // the first of each prediction; see Config.Lenient
	Checks   map[property.Name]*Check // without the properties that no checker has mentioned
	// Excused counts waived violations by waiver.Kind, and the Intervention constants.
	Excused    map[string]int
	HaltReason string // set if the run has ended early, with a halt that a waiver allows

	Digest uint64
	Costs  []int    // highest step cost, by event kind; see event.Buf.Cost
	Probes []string // probes reached, in order of first hit
}

// Violation is a violated property or assertion.
type Violation struct {
	Checker property.Name
	Text    string
	Event   uint64 // event number
}

// An intervention is what the simulated operator does after a halt that a fault explains.
const (
	InterventionOnlyCopy     = "only-copy"     // it gives up a damaged shard with a partition that has no other leader
	InterventionFull         = "full"          // it restarts a broker whose full disk has prevented a clean shutdown
	InterventionStaleRestore = "stale-restore" // it restores the current files after a broker has rejected stale ones
	InterventionReplaced     = "replaced"      // it replaces the bad disk of a broker; no loss is allowed
)

func (cl *Cluster) countIntervention(kind string) { cl.outcome.excuse(kind) }

func (o *Outcome) excuse(kind string) {
	if o.Excused == nil {
		o.Excused = map[string]int{}
	}
	o.Excused[kind]++
}

// Close ends the trace and returns the outcome. The caller must not run the cluster afterwards.
func (cl *Cluster) Close() Outcome {
	o := &cl.outcome
	cl.trace.Close()
	o.Digest = cl.trace.Digest()
	return *o
}

// Failed reports whether Fail has recorded a failure.
func (cl *Cluster) Failed() bool { return cl.outcome.Failure.Checker != "" }

// Failure returns the first failure, as passed to Fail, or empty strings. Unless it was a panic, the cluster can keep
// running, so that clients can finish.
func (cl *Cluster) Failure() (checker property.Name, text string) {
	return cl.outcome.Failure.Checker, cl.outcome.Failure.Text
}

// HaltReason returns Outcome.HaltReason.
func (cl *Cluster) HaltReason() string { return cl.outcome.HaltReason }

// Fail records a violation of the named property, which text describes. Only the first failure is kept. In a lenient
// cluster, a violated prediction is a warning instead, so its checker must be able to continue.
func (cl *Cluster) Fail(name property.Name, text string) {
	o := &cl.outcome
	if cl.Failed() || cl.check(name).Violated {
		return
	}
	cl.check(name).Violated = true
	if start, lacksReason := strings.CutSuffix(text, ": "); lacksReason {
		text = start + ", and gave no reason"
	}
	v := Violation{name, cl.nameTopics(text), cl.event}
	if cl.cfg.Lenient && name.Describe().Class == property.Prediction {
		o.Warnings = append(o.Warnings, v)
	} else {
		o.Failure = v
	}
}

// Failf is Fail with a formatted description.
func (cl *Cluster) Failf(name property.Name, format string, args ...any) {
	cl.Fail(name, pretty.Sprintf(format, args...))
}

// FailOnPanic fails the cluster if recovered, a result of recover, is not nil.
func (cl *Cluster) FailOnPanic(recovered any) {
	switch r := recovered.(type) {
	case nil:
	case invariant.Violation:
		number, _, _ := strings.Cut(r.Text, ":")
		cl.Fail(property.Assertion(number), r.Text)
	default:
		cl.Fail(property.Panic, DescribePanic(r))
	}
}

// nameTopics replaces the topic IDs in a message with topic names.
func (cl *Cluster) nameTopics(text string) string {
	for node := range cl.nodes {
		if im := cl.Image(node); im != nil {
			for t := range im.StoredTopics() {
				text = strings.ReplaceAll(text, t.ID.String(), t.Name)
			}
		}
	}
	return text
}

// recordCost tracks the highest step cost for each event kind.
func (cl *Cluster) recordCost(ev *event.Event) {
	o := &cl.outcome
	for len(o.Costs) <= int(ev.Kind) {
		o.Costs = append(o.Costs, 0)
	}
	o.Costs[ev.Kind] = max(o.Costs[ev.Kind], cl.buf.Cost())
}

// collectProbes records the probes that the last step hit.
func (cl *Cluster) collectProbes() {
	for _, name := range cl.buf.Probes() {
		cl.Hit(name)
	}
}

// Hit records a probe of the simulator, as event.Buf.Hit does for the core.
func (cl *Cluster) Hit(name string) {
	if cl.buf.Probing && !cl.probesSeen[name] {
		cl.probesSeen[name] = true
		cl.outcome.Probes = append(cl.outcome.Probes, name)
	}
}
