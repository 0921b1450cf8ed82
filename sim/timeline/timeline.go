package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

// Timeline is the history of one partition in a finished run, with that of related partitions, groups and
// transactions.
type Timeline struct {
	Profile    string   `json:"profile"`
	Cluster    string   `json:"cluster,omitempty"` // of a plan with a mirror: source, target or standby
	Brokers    int      `json:"brokers"`
	Operations int      `json:"operations"`        // in the plan
	Faults     int      `json:"faults"`            // in the plan
	NotFired   []int    `json:"faults_not_fired"`  // IDs
	Checker    *Checker `json:"checker,omitempty"` // nil if the run passed
	Verdict    string   `json:"verdict,omitempty"`
	Partition  string   `json:"partition"`
	Related    []string `json:"related_partitions,omitempty"`
	Keys       []string `json:"keys,omitempty"` // groups and transactional IDs
	Entries    []Entry  `json:"entries"`
	// Essential is the number of entries about the object that the verdict names, which have the lowest Priority. It
	// is 0 unless that is a group, a transaction, a share group's record, a compacted key or an ACL.
	Essential int `json:"essential,omitempty"`
	// Tracks are drawn above the brokers in the chart of the page.
	Tracks []Track `json:"-"`
	// Details is text that the page shows below the verdict, with its line breaks.
	Details string `json:"-"`
}

// Checker describes the property that a run violated.
type Checker struct {
	Name     property.Name `json:"name"`
	Property string        `json:"property"` // what a correct run satisfies
}

// Run is a plan and what running it has shown.
type Run struct {
	Plan    *fault.Plan
	Checker property.Name // the violated property; "" if the run has passed
	Text    string        // of the verdict
	Stale   []int         // the IDs of the faults that never fired
	History []*history.Op
}

// Empty returns a timeline without entries, which has only the size of a plan and the verdict of its run.
func Empty(run *Run) *Timeline {
	plan := run.Plan
	t := &Timeline{
		Profile: plan.Header.Profile, Brokers: plan.Header.NodeCount(), Operations: len(plan.Ops),
		Faults: len(plan.Faults), NotFired: run.Stale,
	}
	if run.Checker != "" {
		name := run.Checker
		t.Checker = &Checker{Name: name, Property: name.Describe().Statement}
		t.Verdict = run.Text
	}
	return t
}

// Timeline returns the timeline of a partition, such as "orders-0", in a run. An empty name
// selects the partition that the verdict names. It is an error if no broker had the partition.
func (r *Recorder) Timeline(run *Run, partition string) (*Timeline, error) {
	if r.cl == nil {
		return nil, fmt.Errorf("no broker was started: %s", run.Text)
	}
	for node := range len(r.nodes) {
		r.sample(node) // a failed assertion ends a step before OnStepped
	}
	t := Empty(run)
	t.Brokers = r.cl.NodeCount()
	known := r.partitions()
	if partition != "" && !slices.Contains(known, partition) {
		return nil, fmt.Errorf("the run has no partition %q: use one of %s", partition, strings.Join(known, ", "))
	}
	f := r.newFocus(run, known, partition)
	t.Partition, t.Related, t.Keys = f.partitions[0], slices.Concat(f.partitions[1:], f.related), f.keys
	for _, e := range r.entries {
		if !f.shows(&e) {
			continue
		}
		if len(e.records) > 0 {
			e.Text += ": " + f.listRecords(e.records)
		}
		if e.saved != nil {
			e.Text += f.describeSaved(e.saved)
		}
		t.Entries = append(t.Entries, e)
	}
	if serving := r.coordinators.serving; serving.Event == r.step && slices.Contains(f.keys, serving.Key) {
		t.Entries = append(t.Entries, serving)
	}
	if f.subject&acls != 0 {
		t.Entries = append(t.Entries, r.aclsInForce(f.verdict)...)
	}
	if t.Checker != nil && configPattern.MatchString(t.Checker.Property+" "+t.Verdict) {
		t.Entries = append(t.Entries, r.configsInForce(t.Partition)...)
	}
	for _, op := range f.ops {
		t.insertInvolved(op)
	}
	t.Entries = condense(t.Entries)
	t.Essential = f.prioritize(t.Entries)
	return t, nil
}

// partitions returns the names of all partitions that had a replica, the most recently active first.
func (r *Recorder) partitions() (names []string) {
	hosted := map[string]bool{}
	for _, e := range r.entries {
		hosted[e.Partition] = hosted[e.Partition] || e.State != nil
	}
	for _, e := range slices.Backward(r.entries) {
		if hosted[e.Partition] {
			names = appendNew(names, e.Partition)
		}
	}
	return names
}

// insertInvolved adds an operation that the verdict names. Histories have no times, so it gets its predecessor's.
func (t *Timeline) insertInvolved(op *history.Op) {
	e := Entry{
		Event: cmp.Or(op.Return, op.Invoke), Broker: allBrokers, Kind: KindClient, Text: describeOp(op), Involved: true,
	}
	if op.Broker != nil {
		e.Broker = *op.Broker
	}
	at := sort.Search(len(t.Entries), func(i int) bool { return t.Entries[i].Event > e.Event })
	if at > 0 {
		e.Time, e.final = t.Entries[at-1].Time, t.Entries[at-1].final
	}
	t.Entries = slices.Insert(t.Entries, at, e)
}

// detailed is the number of final entries that are never merged, because their exact order may be the bug.
const detailed = 8

// condense merges each replica's progress entries between two other entries, and drops immediate repetitions.
func condense(entries []Entry) (out []Entry) {
	run := 0 // start in out of the current run of progress entries
	type replica struct {
		broker    int
		partition string
	}
	before := map[replica]*State{} // each replica's state before that run
	for i, e := range entries {
		if e.Kind != KindProgress || i >= len(entries)-detailed {
			if n := len(out) - 1; n < 0 || e.Kind != KindClient || out[n].Broker != e.Broker || out[n].Text != e.Text {
				out = append(out, e)
			}
			for _, done := range out[run:] {
				at := replica{done.Broker, done.Partition}
				before[at] = cmp.Or(done.State, before[at])
			}
			run = len(out)
			continue
		}
		sameReplica := func(old Entry) bool { return old.Broker == e.Broker && old.Partition == e.Partition }
		if at := slices.IndexFunc(out[run:], sameReplica); at >= 0 {
			e.offsets = slices.Concat(e.offsets, out[run+at].offsets)
			out = slices.Delete(out, run+at, run+at+1)
			e.Text = describeProgress(before[replica{e.Broker, e.Partition}], e.State)
		}
		out = append(out, e)
	}
	return out
}

// Label returns the text of e, after the name of its partition unless that is the main one or the text has a key.
func (t *Timeline) Label(e *Entry) string {
	if e.Partition == "" || e.Partition == t.Partition || e.Kind == KindClient && e.Key != "" {
		return e.Text
	}
	return e.Partition + ": " + e.Text
}

// Seconds formats the time of e.
func (e *Entry) Seconds() string { return fmt.Sprintf("%.4f", float64(e.Time)/1e9) }

// Heading identifies the run and the partition in one line.
func (t *Timeline) Heading() string {
	subject := "partition " + t.Partition
	if t.Cluster != "" {
		subject += " of the " + t.Cluster
	}
	const listed = 5
	others := slices.Concat(t.Related, t.Keys)
	if len(others) > 0 {
		subject += ", with " + strings.Join(others[:min(len(others), listed)], ", ")
	}
	if len(others) > listed {
		subject += fmt.Sprintf(" and %d more", len(others)-listed)
	}
	text := fmt.Sprintf("%s; profile=%s brokers=%d operations=%d faults=%d",
		subject, t.Profile, t.Brokers, t.Operations, t.Faults)
	if len(t.NotFired) > 0 {
		text += fmt.Sprintf("; faults %v did not fire", t.NotFired)
	}
	return text
}

// Summary is Text with the essential entries only, if t has any.
func (t *Timeline) Summary(limit int) string { return t.Text(min(limit, cmp.Or(t.Essential, limit))) }

// Text renders at most limit entries, followed by the verdict. Faults are marked with "!", and operations that the
// verdict names with ">".
func (t *Timeline) Text(limit int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n  seconds  event\n", t.Heading())
	entries := t.brief(limit)
	for _, e := range entries {
		mark, actor, text := ' ', "cluster ", t.Label(&e)
		if e.Kind == KindFault {
			mark = '!'
		} else if e.Involved {
			mark = '>'
		}
		if e.Broker != allBrokers {
			actor = fmt.Sprintf("broker %d", e.Broker)
		}
		if e.State != nil {
			text = fmt.Sprintf("%-46s %s", text, e.State.Offsets())
		}
		fmt.Fprintf(&b, "%c%8s %6d  %s  %s\n", mark, e.Seconds(), e.Event, actor, text)
	}
	if omitted := len(t.Entries) - len(entries); omitted > 0 {
		fmt.Fprintf(&b, "(%d less important entries omitted)\n", omitted)
	}
	if t.Checker == nil {
		return b.String() + "\nThe run passed.\n"
	}
	fmt.Fprintf(&b, "\nFAIL %s: %s\nRequired: %s\n", t.Checker.Name, t.Verdict, t.Checker.Property)
	return b.String()
}
