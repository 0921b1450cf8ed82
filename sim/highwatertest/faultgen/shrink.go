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
	// removalSeeds is the number of other seeds with which shrinking tries a case without one of its faults. Even a
	// needless fault shifts the clock, from which a client may seed its choice of brokers and its backoff.
	removalSeeds = 3
)

// shrink returns the outcome of the simplest case that it finds to fail in the same place. All faults of its
// case have fired.
func (s *search) shrink(failure *outcome) *outcome {
	runs, tried := 0, map[string]bool{}
	candidates := s.candidates(failure, false)
	for len(candidates) > 0 && runs+confirmations <= maxShrinkRuns {
		// The candidates of a round run at once.
		var round []testCase
		size := min(max(1, s.concurrency/confirmations), (maxShrinkRuns-runs)/confirmations)
		for ; len(candidates) > 0 && len(round) < size; candidates = candidates[1:] {
			if c := candidates[0]; !tried[c.String()] {
				tried[c.String()] = true
				round = append(round, c)
			}
		}
		outcomes := s.runUntil(len(round)*confirmations,
			func(i int) testCase { return round[i/confirmations] },
			func(o *outcome) bool { return len(round) == 1 && o.place != failure.place })
		runs += len(outcomes)
		for repeats := range slices.Chunk(outcomes, confirmations) {
			if !slices.ContainsFunc(repeats, func(o *outcome) bool { return o.place != failure.place }) {
				failure = repeats[0]
				candidates = s.candidates(failure, true)
				break
			}
		}
	}
	if s.isOutOfTime() {
		failure.log += "The case may have needless faults, because shrinking reached the -timeout of go test.\n"
	}
	failure.testCase = failure.firedCase()
	return failure
}

// candidates returns the cases that may replace a failure, in the order in which to try them. confirmed says whether
// its case has failed repeatedly. If not, or if it loses faults that did not fire, it is itself the first candidate.
func (s *search) candidates(failure *outcome, confirmed bool) (cases []testCase) {
	c := failure.firedCase()
	if c.realTime { // No seed repeats the timing.
		return append(c.simplifications(), s.withSmallerInputs(c)...)
	}
	if !confirmed || len(c.faults) < len(failure.testCase.faults) {
		for i := range maxRepeats {
			cases = append(cases, c.withSeedOffset(i))
		}
	}
	simpler := c.simplifications()
	cases = slices.Concat(cases, simpler, s.withSmallerInputs(c))
	for i := range removalSeeds {
		for _, other := range simpler {
			if len(other.faults) == len(c.faults)-1 {
				cases = append(cases, other.withSeedOffset(i+1))
			}
		}
	}
	return cases
}

// withSmallerInputs returns c with some of the sample inputs that are smaller than its own, the smallest first.
func (s *search) withSmallerInputs(c testCase) (cases []testCase) {
	own := c.input
	for i := 0; i < len(s.samples) && len(s.formatInput(s.samples[i])) < len(s.formatInput(own)); i += 1 + i/2 {
		c.input = s.samples[i]
		cases = append(cases, c)
	}
	return cases
}

// simplifications returns the valid cases that are one step simpler than c, the largest steps first.
func (c testCase) simplifications() (cases []testCase) {
	add := func(faults []ht.Fault) {
		if ht.ValidateChains(faults...) == nil {
			simpler := c
			simpler.faults = withoutUnusedNames(faults)
			cases = append(cases, simpler)
		}
	}
	n := len(c.faults)
	if c.realTime { // Each step can take minutes, so try to reach a single fault or chain in the first.
		for size := range min(3, n) {
			for start := range n - size + 1 {
				add(slices.Clone(c.faults[start : start+size]))
			}
		}
	}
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
