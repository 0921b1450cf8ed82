package timeline

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// span is the offsets or event numbers from its first value up to, but not including, its second.
type span struct{ from, to int64 }

// String formats s with an inclusive end, as in "7" and "7-9".
func (s span) String() string {
	if s.to == s.from+1 {
		return fmt.Sprint(s.from)
	}
	return fmt.Sprintf("%d-%d", s.from, s.to-1)
}

func (s span) has(n int64) bool { return s.from <= n && n < s.to }

// focus is what a verdict is about. Checkers report only text, so it is found by patterns. A pattern that does not
// match makes the timeline less selective, and never wrong.
type focus struct {
	verdict    string
	partitions []string // to show in full; the first is the main one
	related    []string // other partitions that hold the state of keys
	keys       []string // groups and transactional IDs
	data       []string // the partitions of topics among those that the verdict names
	offsets    []int64
	events     []span
	ops        []*history.Op
	labels     []string // the keys of the records at offsets
	subject    subject
	stalled    bool  // clients made no progress during an outage
	horizon    int64 // the event number after which nothing can have caused the violation
}

var (
	wordPattern       = regexp.MustCompile(`[\w.-]+`)
	partitionPattern  = regexp.MustCompile(`^([\w.-]+)[-/](\d+)`)
	spelledOutPattern = regexp.MustCompile(`partition (\d+) of topic "?([\w.-]+)`)
	topicPattern      = regexp.MustCompile(`topic "?([\w.-]*\w)`)
	numberPattern     = regexp.MustCompile(`(?i)partition[ :](\d+)`)
	offsetPattern     = regexp.MustCompile(`(?i)(?:offsets? \[?|offset:|tombstone at |record, |consumed \[)(\d+)`)
	eventPattern      = regexp.MustCompile(`(?:events? |Invoke:|Assigned:)(\d+)(?:(?:-| Return:)(\d+))?`)
	keyPattern        = regexp.MustCompile(`([Gg]roup|transactional ID)[ :]"?([\w.-]*\w)`)

	quorumPattern = regexp.MustCompile(`metadata|quorum|vote|controller|Topics`)
	quotedPattern = regexp.MustCompile(`"([\w.-]+)"`)
)

// newFocus interprets a verdict. known lists the partitions of the run, the most recently active first. partition is
// the user's choice, or "".
func (r *Recorder) newFocus(run *Run, known []string, partition string) *focus {
	f := &focus{horizon: math.MaxInt64}
	if run.Checker != "" {
		f.verdict = run.Text
	}
	// The cause of a stall lies in leadership and replication, whichever operation it delays.
	f.stalled = run.Checker == property.BoundedStall
	if !f.stalled {
		f.subject = subjectOf(run.Checker.Describe().Statement + " " + f.verdict)
	}
	claim, _, _ := strings.Cut(f.verdict, "; it ") // the rest lists all that a step has changed
	for _, m := range offsetPattern.FindAllStringSubmatch(f.verdict, -1) {
		f.offsets = append(f.offsets, parseNumber(m[1]))
	}
	for _, m := range eventPattern.FindAllStringSubmatch(f.verdict, -1) {
		if from := parseNumber(m[1]); from > 0 {
			f.events = append(f.events, span{from, max(from, parseNumber(m[2])) + 1})
		}
	}
	for _, op := range run.History {
		if namesOp(f.verdict, op) {
			f.ops = append(f.ops, op)
			f.events = append(f.events, span{int64(op.Invoke), int64(max(op.Invoke, op.Return)) + 1})
		}
	}
	if len(f.ops) > 0 {
		f.horizon = slices.MaxFunc(f.events, func(a, b span) int { return cmp.Compare(a.to, b.to) }).to
	}
	// A final read finds what went wrong earlier.
	f.events = slices.DeleteFunc(f.events, func(s span) bool {
		return slices.ContainsFunc(f.ops, func(op *history.Op) bool { return op.Final && int64(op.Invoke) == s.from })
	})
	if partition != "" {
		f.partitions = []string{partition}
	} else {
		f.partitions = namedPartitions(claim, known)
	}
	f.data = slices.DeleteFunc(slices.Clone(f.partitions), isInternal)
	f.findKeys(r)
	if len(f.partitions) == 0 {
		f.partitions = []string{f.guessPartition(known)}
		f.addRecentKeys(r)
	}
	f.findLabels(r)
	f.related = slices.DeleteFunc(f.related, func(name string) bool { return slices.Contains(f.partitions, name) })
	return f
}

func parseNumber(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64) // 0 for an optional group that did not match
	return n
}

func namesOp(verdict string, op *history.Op) bool {
	if op.Kind == history.Transaction {
		name := fmt.Sprintf("transaction %d of client %d", op.N, op.Client)
		if strings.Contains(verdict, name) && regexp.MustCompile(name+`\b`).MatchString(verdict) {
			return true
		}
	}
	return strings.Contains(verdict, op.String())
}

// namedPartitions returns the known partitions that the verdict names, also as a part of a file's path.
func namedPartitions(verdict string, known []string) (names []string) {
	verdict = spelledOutPattern.ReplaceAllString(verdict, "$2-$1")
	for _, word := range wordPattern.FindAllStringIndex(verdict, -1) {
		names = appendNew(names, leadingPartition(verdict[word[0]:], known))
	}
	return names
}

// leadingPartition returns the longest known partition with which text begins, as "t-0" or "t/0", or "". The longest
// match of the pattern may be too long: "t-0/29.log" does not name partition 29 of topic "t-0".
func leadingPartition(text string, known []string) string {
	for m := partitionPattern.FindStringSubmatch(text); m != nil; m = partitionPattern.FindStringSubmatch(m[1]) {
		if name := m[1] + "-" + m[2]; slices.Contains(known, name) {
			return name
		}
	}
	return ""
}

func appendNew(list []string, name string) []string {
	if name == "" || slices.Contains(list, name) {
		return list
	}
	return append(list, name)
}

// findKeys selects the groups and transactional IDs that the verdict names. If it is about groups or transactions but
// names none, it selects those that use its partitions.
func (f *focus) findKeys(r *Recorder) {
	for _, m := range keyPattern.FindAllStringSubmatch(f.verdict, -1) {
		key := groupPrefix + m[2]
		if !strings.HasPrefix(strings.ToLower(m[1]), "group") {
			key = transactionPrefix + m[2]
		}
		if r.coordinators.homes[key] != "" {
			f.keys = appendNew(f.keys, key)
		}
	}
	for _, m := range quotedPattern.FindAllStringSubmatch(f.verdict, 1) {
		for _, key := range []string{groupPrefix + m[1], transactionPrefix + m[1]} {
			if len(f.keys) == 0 && slices.Contains(f.partitions, r.coordinators.homes[key]) {
				f.keys = []string{key}
			}
		}
	}
	if len(f.keys) == 0 && f.subject&(groups|shares|transactions) == transactions {
		f.addWriters(r, func(e *Entry) bool { return slices.Contains(f.data, e.Partition) && f.touches(e) })
	}
	named := len(f.keys) > 0
	number := numberPattern.FindStringSubmatch(f.verdict)
	byNumber := len(f.data) == 0 && number != nil
	for i := range r.entries {
		e := &r.entries[i]
		if e.Key == "" || !named && !f.subject.includes(e) || named && !slices.Contains(f.keys, e.Key) {
			continue
		}
		for _, name := range e.about {
			// A verdict about a group may give a partition's number without its topic.
			if byNumber && strings.HasSuffix(name, "-"+number[1]) {
				f.data = appendNew(f.data, name)
			}
			if !slices.Contains(f.data, name) {
				continue
			}
			f.keys = appendNew(f.keys, e.Key)
			if e.Partition == name { // the leader of the partition holds the state of a share group
				f.partitions = appendNew(f.partitions, name)
			}
		}
	}
	if f.subject&transactions != 0 {
		f.addWriters(r, func(e *Entry) bool { return slices.Contains(f.keys, e.Key) && f.concerns(e) })
	}
	for _, key := range f.keys {
		f.related = appendNew(f.related, r.coordinators.homes[key])
	}
}

// addWriters selects the transactional IDs that wrote the matching entries.
func (f *focus) addWriters(r *Recorder, matches func(*Entry) bool) {
	for i := range r.entries {
		if e := &r.entries[i]; matches(e) {
			f.keys = appendNew(f.keys, e.writer)
		}
	}
}

// findLabels notes the keys of the records that the verdict names by offset. Compaction removes a record because of
// another with its key.
func (f *focus) findLabels(r *Recorder) {
	for _, e := range r.entries {
		for _, k := range e.records {
			if slices.Contains(f.data, e.Partition) && slices.Contains(f.offsets, k.offset) && k.label != "marker" {
				f.labels = appendNew(f.labels, k.label)
			}
		}
	}
}

// addRecentKeys selects the groups and transactional IDs that were active just before a verdict that names nothing,
// such as a crash.
func (f *focus) addRecentKeys(r *Recorder) {
	if len(f.keys) > 0 || f.verdict == "" {
		return
	}
	for _, e := range r.entries[max(0, len(r.entries)-contextEntries):] {
		f.keys = appendNew(f.keys, e.Key)
		f.related = appendNew(f.related, r.coordinators.homes[e.Key])
	}
}

// guessPartition returns the partition to show for a verdict that names none: that of a group or transaction, the
// metadata log for a verdict about the quorum, and otherwise the one that was active last.
func (f *focus) guessPartition(known []string) string {
	last := slices.IndexFunc(known, func(name string) bool { return name != MetadataLog })
	topic := topicPattern.FindStringSubmatch(f.verdict)
	ofTopic := slices.IndexFunc(known, func(name string) bool { return topic != nil && topicOf(name) == topic[1] })
	switch {
	case len(f.related) > 0:
		return f.related[0]
	case ofTopic >= 0 && f.subject&acls == 0:
		return known[ofTopic]
	case last < 0 || f.subject&acls != 0 || quorumPattern.MatchString(f.verdict):
		return MetadataLog
	}
	return known[last]
}

// concerns reports whether e is about no partition in particular, or about one that the verdict names.
func (f *focus) concerns(e *Entry) bool {
	return len(e.about) == 0 || len(f.data) == 0 || isTransactionLog(e.Partition) && e.Kind == KindRecord ||
		slices.ContainsFunc(e.about, func(name string) bool { return slices.Contains(f.data, name) })
}

// shows reports whether e belongs in the timeline.
func (f *focus) shows(e *Entry) bool {
	switch {
	case e.Key != "" && len(f.keys) > 0:
		return slices.Contains(f.keys, e.Key) && f.concerns(e)
	case slices.Contains(f.related, e.Partition):
		return e.Kind != KindProgress
	}
	return e.Partition == "" && e.Key == "" || slices.Contains(f.partitions, e.Partition)
}

// namesRecord reports whether the verdict names the offset or the key of k.
func (f *focus) namesRecord(k keyedRecord) bool {
	return slices.Contains(f.offsets, k.offset) || slices.Contains(f.labels, k.label) ||
		strings.Contains(f.verdict, "key "+k.label)
}

// touches reports whether e is about an offset or a record key that the verdict names.
func (f *focus) touches(e *Entry) bool {
	if isInternal(e.Partition) && e.Key == "" && len(f.data) > 0 {
		return false // its offsets are those of another log
	}
	return slices.ContainsFunc(e.records, f.namesRecord) || slices.ContainsFunc(e.offsets, func(s span) bool {
		return slices.ContainsFunc(f.offsets, s.has)
	})
}

// listedRecords is the number of records that the text of an entry lists.
const listedRecords = 5

// listRecords formats some records of a compacted topic, preferring those that the verdict names.
func (f *focus) listRecords(records []keyedRecord) string {
	var shown []keyedRecord
	for _, matches := range []func(keyedRecord) bool{
		func(k keyedRecord) bool { return slices.Contains(f.offsets, k.offset) },
		f.namesRecord,
		func(keyedRecord) bool { return !slices.ContainsFunc(records, f.namesRecord) },
	} {
		for _, k := range records {
			if len(shown) < listedRecords && matches(k) && !slices.Contains(shown, k) {
				shown = append(shown, k)
			}
		}
	}
	slices.SortFunc(shown, func(a, b keyedRecord) int { return cmp.Compare(a.offset, b.offset) })
	text := strings.Trim(fmt.Sprint(shown), "[]")
	if len(shown) < len(records) {
		text += " ..."
	}
	return text
}
