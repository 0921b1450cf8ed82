package group

import (
	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/rand"
)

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
	exprs, names []string
	namesHash    uint64

	// For exprs[0].
	matches    func(string) bool // nil if a stored expression exceeds the limits; it then matches nothing
	size, next int
	matched    []string
}

// update starts a scan if the expressions of members or the topic names have changed, unless one is in progress. It
// reports whether every expression has a result.
func (r *regexMatcher) update(rt *coordinator.Partition, members []*consumerMember) bool {
	var exprs []string
	used := map[string]regexResult{}
	for _, m := range members {
		if _, seen := used[m.regex]; !seen && m.regex != "" {
			used[m.regex], exprs = r.results[m.regex], append(exprs, m.regex)
		}
	}
	r.results = used
	if len(exprs) > 0 && !rt.Scheduled(&r.timer) {
		r.continueScan(rt, r.newScan(rt, exprs))
	}
	for _, expr := range exprs {
		if r.results[expr].namesHash == 0 {
			return false
		}
	}
	return true
}

// newScan returns a scan of those of exprs whose results are out of date.
func (r *regexMatcher) newScan(rt *coordinator.Partition, exprs []string) *regexScan {
	s := &regexScan{}
	for t := range rt.Image().Topics() { // not empty: it includes __consumer_offsets
		s.names, s.namesHash = append(s.names, t.Name), rand.Mix2(s.namesHash, rand.Label(t.Name))|1
	}
	for _, expr := range exprs {
		if r.results[expr].namesHash != s.namesHash {
			s.exprs = append(s.exprs, expr)
		}
	}
	return s
}

func (r *regexMatcher) continueScan(rt *coordinator.Partition, s *regexScan) {
	for work := 0; len(s.exprs) > 0; {
		if work >= coordinator.RegexStep {
			rt.Schedule(&r.timer, coordinator.RegexPause, func() { r.continueScan(rt, s) })
			return
		}
		if s.next == 0 {
			s.matches, s.size, _ = coordinator.CompileRegex(s.exprs[0])
			work += regexCompileCost
		}
		name := s.names[s.next]
		if s.matches != nil && s.matches(name) {
			s.matched = append(s.matched, name)
		}
		work += s.size * len(name)
		s.next++
		if s.next == len(s.names) {
			r.results[s.exprs[0]] = regexResult{s.matched, s.namesHash}
			s.exprs, s.next, s.matched = s.exprs[1:], 0, nil
		}
	}
	r.changed = true
}
