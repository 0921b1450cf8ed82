package timeline

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

// Timeline is the history of one partition in a finished run.
type Timeline struct {
	Profile    string   `json:"profile"`
	Brokers    int      `json:"brokers"`
	Operations int      `json:"operations"`        // in the plan
	Faults     int      `json:"faults"`            // in the plan
	NotFired   []int    `json:"faults_not_fired"`  // IDs
	Checker    *Checker `json:"checker,omitempty"` // nil if the run passed
	Verdict    string   `json:"verdict,omitempty"`
	Partition  string   `json:"partition"`
	Entries    []Entry  `json:"entries"`
}

// Checker describes the property that a run violated.
type Checker struct {
	ID       string        `json:"id"` // see property.Name.ID
	Name     property.Name `json:"name"`
	Property string        `json:"property"` // what a correct run satisfies
}

// Empty returns a timeline without entries, which has only the size of a plan and the verdict of its run.
func Empty(plan *fault.Plan, result *world.Result) *Timeline {
	t := &Timeline{
		Profile: plan.Header.Profile, Brokers: plan.Header.NodeCount(), Operations: len(plan.Ops),
		Faults: len(plan.Faults), NotFired: result.Stale,
	}
	if result.Verdict != world.VerdictOK {
		name := result.Checker
		t.Checker = &Checker{ID: name.ID(), Name: name, Property: name.Describe().Statement}
		t.Verdict = result.Text
	}
	return t
}

// Timeline returns the timeline of a partition, such as "orders-0", in the run that gave result. An empty name
// selects the partition that the verdict names. It is an error if no broker had the partition.
func (r *Recorder) Timeline(result *world.Result, partition string) (*Timeline, error) {
	if r.w == nil {
		return nil, fmt.Errorf("no broker was started: %s", result.Text)
	}
	for node := range len(r.nodes) {
		r.sample(node) // a failed assertion ends a step before OnStepped
	}
	t := Empty(r.w.Plan(), result)
	t.Partition = partition
	known := r.partitions()
	if partition == "" {
		t.Partition = subject(t.Verdict, known)
	} else if !slices.Contains(known, partition) {
		return nil, fmt.Errorf("the run has no partition %q: use one of %s", partition, strings.Join(known, ", "))
	}
	for _, e := range r.entries {
		if e.Partition == "" || e.Partition == t.Partition {
			t.Entries = append(t.Entries, e)
		}
	}
	for _, op := range result.History {
		if strings.Contains(t.Verdict, op.String()) {
			t.insertInvolved(op)
		}
	}
	t.Entries = condense(t.Entries)
	return t, nil
}

// partitions returns the names of all partitions, the most recently changed first.
func (r *Recorder) partitions() (names []string) {
	for _, e := range slices.Backward(r.entries) {
		if e.State != nil && !slices.Contains(names, e.Partition) {
			names = append(names, e.Partition)
		}
	}
	return names
}

var (
	partitionPattern  = regexp.MustCompile(`[\w.-]+[-/]\d+`)
	spelledOutPattern = regexp.MustCompile(`partition (\d+) of topic "?([\w.-]+)`)
	quorumPattern     = regexp.MustCompile(`metadata|quorum|vote|controller|Topics`)
)

// subject returns the partition that a verdict names. Failing that, it returns the metadata log for a verdict about
// the quorum, and otherwise the partition that changed last.
func subject(verdict string, known []string) string {
	verdict = spelledOutPattern.ReplaceAllString(verdict, "$2-$1")
	for _, name := range partitionPattern.FindAllString(verdict, -1) {
		name = strings.Replace(name, "/", "-", 1)
		if slices.Contains(known, name) {
			return name
		}
	}
	last := slices.IndexFunc(known, func(name string) bool { return name != MetadataLog })
	if last < 0 || quorumPattern.MatchString(verdict) {
		return MetadataLog
	}
	return known[last]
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
		e.Time = t.Entries[at-1].Time
	}
	t.Entries = slices.Insert(t.Entries, at, e)
}

// detailed is the number of final entries that are never merged, because their exact order may be the bug.
const detailed = 8

// condense merges each broker's progress entries between two other entries, and drops immediate repetitions.
func condense(entries []Entry) (out []Entry) {
	run := 0                   // start in out of the current run of progress entries
	before := map[int]*State{} // each broker's state before that run
	for i, e := range entries {
		if e.Kind != KindProgress || i >= len(entries)-detailed {
			if n := len(out) - 1; n < 0 || e.Kind != KindClient || out[n].Broker != e.Broker || out[n].Text != e.Text {
				out = append(out, e)
			}
			for _, done := range out[run:] {
				before[done.Broker] = cmp.Or(done.State, before[done.Broker])
			}
			run = len(out)
			continue
		}
		if at := slices.IndexFunc(out[run:], func(old Entry) bool { return old.Broker == e.Broker }); at >= 0 {
			out = slices.Delete(out, run+at, run+at+1)
			e.Text = describeProgress(before[e.Broker], e.State)
		}
		out = append(out, e)
	}
	return out
}

// importance ranks entries for brief.
func (e *Entry) importance() int {
	switch {
	case e.Involved, e.Kind == KindFault:
		return 4
	case e.Kind == KindChange && (e.State == nil || !strings.HasPrefix(e.Text, "follows")):
		return 3
	case e.Kind == KindClient && e.Partition == "":
		return 0
	case e.Kind == KindClient, e.Kind == KindProgress:
		return 1
	}
	return 2
}

// brief returns at most limit entries: the last ones, those that led up to an involved operation, and the most
// important of the rest.
func (t *Timeline) brief(limit int) []Entry {
	n := len(t.Entries)
	order, rank := make([]int, n), make([]int, n)
	context := limit / 3
	for i := n - 1; i >= 0; i-- {
		if t.Entries[i].Involved {
			context = max(context, detailed)
		}
		order[n-1-i], rank[i] = i, t.Entries[i].importance()
		context--
		if context >= 0 {
			rank[i] = 5
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return rank[b] - rank[a] })
	var kept []Entry
	for _, i := range slices.Sorted(slices.Values(order[:min(n, limit)])) {
		kept = append(kept, t.Entries[i])
	}
	return kept
}

// Seconds formats the time of e.
func (e *Entry) Seconds() string { return fmt.Sprintf("%.4f", float64(e.Time)/1e9) }

// Heading identifies the run and the partition in one line.
func (t *Timeline) Heading() string {
	text := fmt.Sprintf("partition %s; profile=%s brokers=%d operations=%d faults=%d",
		t.Partition, t.Profile, t.Brokers, t.Operations, t.Faults)
	if len(t.NotFired) > 0 {
		text += fmt.Sprintf("; faults %v did not fire", t.NotFired)
	}
	return text
}

// Text renders at most limit entries, followed by the verdict. Faults are marked with "!", and operations that the
// verdict names with ">".
func (t *Timeline) Text(limit int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s\n\n  seconds  event\n", t.Heading())
	entries := t.brief(limit)
	for _, e := range entries {
		mark, actor, text := ' ', "cluster ", e.Text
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
