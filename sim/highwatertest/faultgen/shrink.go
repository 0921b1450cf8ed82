package faultgen

import (
	"math"
	"slices"
	"strings"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

const (
	// confirmations is how often a smaller case must fail to replace a larger one, so that shrinking does not end at a
	// case that depends on a race.
	confirmations = 3
	// maxShrinkRuns bounds shrinking. A bound on its time would make the result depend on the load of the machine.
	maxShrinkRuns = 200
)

// shrink returns the simplest case that it finds to fail in the same place as c, and its outcome.
func (s *search) shrink(c testCase, failure *outcome) (testCase, *outcome) {
	runs, tried := 0, map[string]bool{}
	fails := func(candidate testCase) bool {
		if tried[candidate.String()] || runs+confirmations > maxShrinkRuns {
			return false
		}
		tried[candidate.String()] = true
		var o *outcome
		for range confirmations {
			runs++
			o = s.run(candidate)
			if o.place != failure.place {
				return false
			}
		}
		failure = o
		return true
	}
	for {
		candidates := c.simplifications()
		i := slices.IndexFunc(candidates, fails)
		if i < 0 {
			return c, failure
		}
		c = candidates[i]
	}
}

// simplifications returns the valid cases that are one step simpler than c, the largest steps first.
func (c testCase) simplifications() (cases []testCase) {
	add := func(faults []ht.Fault) {
		if ht.ValidateChains(faults...) == nil {
			cases = append(cases, testCase{c.seed, withoutUnusedNames(faults)})
		}
	}
	n := len(c.faults)
	for size := n; size > 0; size /= 2 {
		for end := n; end >= size; end -= min(size, 2) {
			add(slices.Concat(c.faults[:end-size], c.faults[end:]))
		}
	}
	for i := 1; i < n; i++ {
		if f, ok := inPlaceOf(c.faults[i], c.faults[i-1]); ok {
			add(slices.Concat(c.faults[:i-1], []ht.Fault{f}, c.faults[i+1:]))
		}
	}
	for i, f := range c.faults {
		if f != f.Nth(0) {
			add(slices.Concat(c.faults[:i], []ht.Fault{f.Nth(0)}, c.faults[i+1:]))
		}
	}
	return cases
}

// withoutUnusedNames removes the names that no fault follows. It changes faults.
func withoutUnusedNames(faults []ht.Fault) []ht.Fault {
	for i, f := range faults {
		faults[i] = f.Named("")
		if ht.ValidateChains(faults...) != nil {
			faults[i] = f
		}
	}
	return faults
}

// inPlaceOf returns f with the timing of the previous fault, if f follows a fault and can have that timing.
func inPlaceOf(f, previous ht.Fault) (_ ht.Fault, ok bool) {
	isTiming := func(word string) bool {
		key, _, isOption := strings.Cut(word, "=")
		return isOption && slices.Contains([]string{"when", "on", "nth", "from", "after"}, key)
	}
	words := slices.DeleteFunc(strings.Fields(f.String()), isTiming)
	for word := range strings.FieldsSeq(previous.String()) {
		if isTiming(word) {
			words = append(words, word)
		}
	}
	moved, err := ht.ParseFault(strings.Join(words, " "), math.MaxInt)
	return moved, err == nil && strings.Contains(f.String(), " when=")
}
