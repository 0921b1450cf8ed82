package shrink

import (
	"errors"
	"slices"
	"sync"

	"github.com/highwater-log/highwater/sim/fault"
)

// Run executes a plan and returns its verdict. It must not modify the plan.
type Run func(*fault.Plan) fault.Verdict

// Config configures Shrink.
type Config struct {
	Run  Run
	Jobs int // concurrent calls of Run; 0 means 1
	// Pin, if not nil, runs a plan and returns world.Result.Pinned.
	Pin func(*fault.Plan) *fault.Plan
	// Continue, if not nil, is called before each candidate. Once it returns false, Shrink returns the smallest plan
	// so far.
	Continue func() bool
}

// Stats reports the number of runs and the size of the plan before and after shrinking.
type Stats struct {
	Runs         int `json:"runs"`
	OpsBefore    int `json:"operations_before"`
	OpsAfter     int `json:"operations_after"`
	FaultsBefore int `json:"faults_before"`
	FaultsAfter  int `json:"faults_after"`
	// Unfinished is set if Config.Continue ended the search, so that a smaller plan may exist.
	Unfinished bool `json:"unfinished,omitempty"`
}

// Shrink returns ErrPasses if the plan does not fail, and ErrUnstable if two runs of it differ. It returns ErrLimit
// instead if a limit on CPU time or memory explains the difference.
var (
	ErrPasses   = errors.New("the plan passes: there is nothing to shrink")
	ErrUnstable = errors.New("two runs of the plan gave different results: fix the nondeterminism before shrinking")
	ErrLimit    = errors.New("the plan exceeds a limit but is not stuck in one step: replay it with a higher limit")
)

// maxIdleRounds is the number of consecutive rounds without a deletion after which a plan counts as minimal.
const maxIdleRounds = 6

// Shrink returns a smaller plan that fails the same way as p, with its verdict.
func Shrink(p *fault.Plan, c Config) (*fault.Plan, Stats, error) {
	s := &shrinker{Config: c, best: clone(p), verdict: c.Run(p)}
	s.stats = Stats{Runs: 2, OpsBefore: len(p.Ops), FaultsBefore: len(p.Faults)}
	switch second := c.Run(p); {
	case s.verdict.Checker == "":
		return nil, s.stats, ErrPasses
	case second.Text != s.verdict.Text || second.Event != s.verdict.Event || second.Digest != s.verdict.Digest:
		if s.verdict.Checker.IsLimit() || second.Checker.IsLimit() {
			return nil, s.stats, ErrLimit
		}
		return nil, s.stats, ErrUnstable
	}
	for idle := 0; idle < maxIdleRounds && s.more(); idle++ {
		before := s.size()
		if idle == 0 && s.Pin != nil {
			s.try(s.Pin(s.best))
		}
		s.vary = idle > 0
		s.deleteLines()
		s.vary = false
		if s.size() < before {
			idle = -1
		}
	}
	s.simplify()
	s.best.Verdict = &s.verdict
	s.stats.OpsAfter, s.stats.FaultsAfter = len(s.best.Ops), len(s.best.Faults)
	return s.best, s.stats, nil
}

type shrinker struct {
	Config
	best    *fault.Plan
	verdict fault.Verdict // of best
	vary    bool          // run each candidate under a different schedule
	stats   Stats
}

func (s *shrinker) more() bool {
	if s.Continue != nil && !s.Continue() {
		s.stats.Unfinished = true
	}
	return !s.stats.Unfinished
}

func (s *shrinker) size() int { return len(s.best.Ops) + len(s.best.Faults) }

// try runs the candidates concurrently and keeps the first one that fails the same way. It returns its index, or -1.
func (s *shrinker) try(candidates ...*fault.Plan) int {
	if !s.more() {
		return -1
	}
	verdicts := make([]fault.Verdict, len(candidates))
	var runs sync.WaitGroup
	for i := range candidates {
		s.stats.Runs++
		if s.vary {
			candidates[i] = candidates[i].Nearby(s.stats.Runs)
		}
		runs.Go(func() { verdicts[i] = s.Run(candidates[i]) })
	}
	runs.Wait()
	for i, v := range verdicts {
		if v.Checker != "" && v.Signature() == s.verdict.Signature() {
			s.best, s.verdict = candidates[i], v
			return i
		}
	}
	return -1
}

func ops(p *fault.Plan) *[]fault.Op       { return &p.Ops }
func faults(p *fault.Plan) *[]fault.Fault { return &p.Faults }

func (s *shrinker) deleteLines() {
	deleteGroups(s, faults, func(f fault.Fault) fault.Family { return f.Family })
	deleteGroups(s, ops, func(op fault.Op) string { return op.Do })
	deleteGroups(s, ops, func(op fault.Op) int { return op.Client })
	deleteGroups(s, ops, func(op fault.Op) [2]int { return [2]int{op.Topic, int(op.Partition)} })
	deleteRanges(s, faults)
	deleteRanges(s, ops)
}

// deleteGroups tries to delete all lines of a list that have the same key, for each key.
func deleteGroups[T any, K comparable](s *shrinker, list func(*fault.Plan) *[]T, key func(T) K) {
	tried := map[K]bool{}
	for _, line := range *list(s.best) {
		k := key(line)
		if tried[k] {
			continue
		}
		tried[k] = true
		c := clone(s.best)
		*list(c) = slices.DeleteFunc(*list(c), func(other T) bool { return key(other) == k })
		if len(*list(s.best))-len(*list(c)) > 1 { // single lines are left to deleteRanges
			s.try(c)
		}
	}
}

// deleteRanges tries to delete halves of a list, then quarters, down to single lines.
func deleteRanges[T any](s *shrinker, list func(*fault.Plan) *[]T) {
	for width := max(1, len(*list(s.best))/2); width > 0; width /= 2 {
		for at := 0; at < len(*list(s.best)) && s.more(); {
			var candidates []*fault.Plan
			for from, n := at, len(*list(s.best)); from < n && len(candidates) < max(1, s.Jobs); from += width {
				c := clone(s.best)
				*list(c) = slices.Delete(*list(c), from, min(from+width, n))
				candidates = append(candidates, c)
			}
			if kept := s.try(candidates...); kept >= 0 {
				at += kept * width
			} else {
				at += len(candidates) * width
			}
		}
	}
}

// simplify tries to reduce each operation to one record of one byte for one partition, and to remove the sources of
// variation from the header.
func (s *shrinker) simplify() {
	for i := range s.best.Ops {
		for _, change := range []func(*fault.Op){
			func(op *fault.Op) { op.Records = min(op.Records, 1) },
			func(op *fault.Op) { op.Bytes = min(op.Bytes, 1) },
			func(op *fault.Op) { op.Extra = 0 },
			func(op *fault.Op) { op.Pause = 0 },
		} {
			c := clone(s.best)
			change(&c.Ops[i])
			if c.Ops[i] != s.best.Ops[i] {
				s.try(c)
			}
		}
	}
	for _, change := range []func(*fault.Header){
		func(h *fault.Header) { h.Outage = nil },
		func(h *fault.Header) { h.Healing = nil },
		func(h *fault.Header) { h.Budgets = nil },
		func(h *fault.Header) { h.Capacity = nil },
		func(h *fault.Header) { h.ValidationTimeouts = 0 },
		func(h *fault.Header) { h.Turn = 1 },
		func(h *fault.Header) { h.Store.InFlight = 1 },
		func(h *fault.Header) { h.Net.Split = 0 },
		func(h *fault.Header) { h.Net.Tail = 0 },
		func(h *fault.Header) { h.Disk.TailRatio = 0 },
	} {
		c := clone(s.best)
		change(&c.Header)
		s.try(c)
	}
}

func clone(p *fault.Plan) *fault.Plan {
	return &fault.Plan{Header: p.Header, Ops: slices.Clone(p.Ops), Faults: slices.Clone(p.Faults)}
}
