package group

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// regexCompileCost is the work that a scan counts for compiling one expression.
const regexCompileCost = coordinator.RegexStep / 4

// regexMatcher finds the topics that match the expressions of a group's members, in steps of bounded work.
type regexMatcher struct {
	results map[string]regexResult // by expression; an entry stays in use until a later scan replaces it
	changed bool                   // a scan has ended since the group cleared this field
	timer   coordinator.Timer      // continues the scan in progress
}

type regexResult struct {
	topics    []string
	namesHash uint64 // of all topic names at the time; 0 before the first scan
}

// regexScan is the progress of matching some expressions against all topic names.
type regexScan struct {
	exprs     []string // those that remain
	names     []string
	namesHash uint64

	// The progress of exprs[0].
	matches func(string) bool // nil if a stored expression exceeds the limits; it then matches nothing
	size    int               // of the compiled expression
	next    int               // index in names
	matched []string
}

// update starts a scan if the expressions of members or the topic names have changed, unless one is in progress. It
// reports whether every expression has a result.
func (r *regexMatcher) update(runtime *coordinator.Partition, members []*consumerMember) bool {
	// Only the results for expressions that are still in use are kept.
	var exprs []string
	used := map[string]regexResult{}
	for _, m := range members {
		if _, seen := used[m.regex]; !seen && m.regex != "" {
			used[m.regex] = r.results[m.regex]
			exprs = append(exprs, m.regex)
		}
	}
	r.results = used

	if len(exprs) > 0 && !runtime.Scheduled(&r.timer) {
		r.continueScan(runtime, r.newScan(runtime.Image(), exprs))
	}
	return !slices.ContainsFunc(exprs, func(expr string) bool { return r.results[expr].namesHash == 0 })
}

// newScan returns a scan of those of exprs whose results are out of date.
func (r *regexMatcher) newScan(image *metadata.Image, exprs []string) *regexScan {
	// There is at least one name, that of __consumer_offsets, so the hash is never 0.
	scan := &regexScan{}
	for topic := range image.Topics() {
		scan.names = append(scan.names, topic.Name)
		scan.namesHash = rand.Mix2(scan.namesHash, rand.Label(topic.Name)) | 1
	}

	for _, expr := range exprs {
		if r.results[expr].namesHash != scan.namesHash {
			scan.exprs = append(scan.exprs, expr)
		}
	}
	return scan
}

// continueScan does one step of work, and schedules the next if the scan is not finished.
func (r *regexMatcher) continueScan(runtime *coordinator.Partition, scan *regexScan) {
	work := 0
	for len(scan.exprs) > 0 {
		if work >= coordinator.RegexStep {
			runtime.Schedule(&r.timer, coordinator.RegexPause, func() { r.continueScan(runtime, scan) })
			return
		}
		if scan.next == 0 {
			scan.matches, scan.size, _ = coordinator.CompileRegex(scan.exprs[0]) // an error leaves matches nil
			work += regexCompileCost
		}

		name := scan.names[scan.next]
		if scan.matches != nil && scan.matches(name) {
			scan.matched = append(scan.matched, name)
		}
		work += scan.size * len(name)
		scan.next++

		if scan.next == len(scan.names) {
			r.results[scan.exprs[0]] = regexResult{topics: scan.matched, namesHash: scan.namesHash}
			scan.exprs = scan.exprs[1:]
			scan.next = 0
			scan.matched = nil
		}
	}
	r.changed = true
}
