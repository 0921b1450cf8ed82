package shrink

import (
	"errors"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/sim/fault"
)

// Run executes a plan and returns its verdict. It must not modify the plan.
type Run func(*fault.Plan) fault.Verdict

// Stats reports the number of runs and the size of the plan before and after shrinking.
type Stats struct {
	Runs         int
	OpsBefore    int
	OpsAfter     int
	FaultsBefore int
	FaultsAfter  int
}

// Shrink returns ErrPasses if the plan does not fail, and ErrUnstable if two runs of it differ.
var (
	ErrPasses   = errors.New("the plan passes: there is nothing to shrink")
	ErrUnstable = errors.New("two runs of the plan gave different results: fix the nondeterminism before shrinking")
)

// Shrink returns a smaller plan that fails the same way as p, with its verdict. keepGoing, if not nil, is called
// before each candidate. Once it returns false, Shrink returns the smallest plan so far.
func Shrink(p *fault.Plan, run Run, keepGoing func() bool) (*fault.Plan, Stats, error) {
	s := &shrinker{run: run, keepGoing: keepGoing, best: clone(p)}
	s.stats = Stats{OpsBefore: len(p.Ops), FaultsBefore: len(p.Faults)}
	first, second := s.runPlan(p), s.runPlan(p)
	switch {
	case first.Checker == "":
		return nil, s.stats, ErrPasses
	case !equal(first, second):
		return nil, s.stats, ErrUnstable
	}
	s.want, s.verdict = signature(first), first
	for again := true; again && s.more(); {
		before := s.size()
		s.shrinkFaults()
		s.shrinkOps()
		s.shrinkSizes()
		s.simplifyHeader()
		again = s.size() < before
	}
	s.best.Verdict = &s.verdict
	s.stats.OpsAfter, s.stats.FaultsAfter = len(s.best.Ops), len(s.best.Faults)
	return s.best, s.stats, nil
}

type shrinker struct {
	run       Run
	keepGoing func() bool
	best      *fault.Plan
	want      string
	verdict   fault.Verdict
	stats     Stats
}

func (s *shrinker) more() bool { return s.keepGoing == nil || s.keepGoing() }

func (s *shrinker) runPlan(p *fault.Plan) fault.Verdict {
	s.stats.Runs++
	return s.run(p)
}

// tryCandidate runs candidate and makes it the best plan if it fails the same way.
func (s *shrinker) tryCandidate(candidate *fault.Plan) bool {
	if !s.more() {
		return false
	}
	v := s.runPlan(candidate)
	if v.Checker == "" || signature(v) != s.want {
		return false
	}
	s.best, s.verdict = candidate, v
	return true
}

// size is the measure being minimized: mainly the number of lines, then the number of records.
func (s *shrinker) size() int {
	n := 1000 * (len(s.best.Ops) + len(s.best.Faults))
	for i := range s.best.Ops {
		n += s.best.Ops[i].Records
	}
	return n
}

func (s *shrinker) shrinkFaults() {
	for _, family := range families(s.best.Faults) {
		c := clone(s.best)
		c.Faults = slices.DeleteFunc(c.Faults, func(f fault.Fault) bool { return f.Family == family })
		s.tryCandidate(c)
	}
	reduce(s, func(p *fault.Plan) *[]fault.Fault { return &p.Faults })
}

func (s *shrinker) shrinkOps() { reduce(s, func(p *fault.Plan) *[]fault.Op { return &p.Ops }) }

// reduce deletes ranges from one list of the plan: halves, then quarters, down to single lines.
func reduce[T any](s *shrinker, list func(*fault.Plan) *[]T) {
	for part := max(1, len(*list(s.best))/2); ; part /= 2 {
		for at := 0; at < len(*list(s.best)); {
			c := clone(s.best)
			l := list(c)
			*l = slices.Delete(*l, at, min(at+part, len(*l)))
			if !s.tryCandidate(c) {
				at += part
			}
			if !s.more() {
				return
			}
		}
		if part <= 1 {
			return
		}
	}
}

// shrinkSizes tries to reduce operations to one record, one byte and no pause.
func (s *shrinker) shrinkSizes() {
	s.edit(func(op *fault.Op) { op.Records, op.Bytes, op.Pause = min(op.Records, 1), min(op.Bytes, 1), 0 }, -1)
	for i := range s.best.Ops {
		s.edit(func(op *fault.Op) { op.Records = min(op.Records, 1) }, i)
		s.edit(func(op *fault.Op) { op.Bytes = min(op.Bytes, 1) }, i)
		s.edit(func(op *fault.Op) { op.Pause = 0 }, i)
	}
}

// edit applies change to operation i, or to all for -1, and keeps it if the plan still fails the same way.
func (s *shrinker) edit(change func(*fault.Op), i int) {
	c := clone(s.best)
	for j := range c.Ops {
		if i < 0 || i == j {
			change(&c.Ops[j])
		}
	}
	if !slices.Equal(c.Ops, s.best.Ops) {
		s.tryCandidate(c)
	}
}

// simplifyHeader tries one event per turn, one journal frame in flight, no splitting of network writes, and no tail
// latency on the network or disk.
func (s *shrinker) simplifyHeader() {
	for _, change := range []func(*fault.Header){
		func(h *fault.Header) { h.Turn = 1 },
		func(h *fault.Header) { h.Store.InFlight = 1 },
		func(h *fault.Header) { h.Net.Split = 0 },
		func(h *fault.Header) { h.Net.Tail = 0 },
		func(h *fault.Header) { h.Disk.TailRatio = 0 },
	} {
		c := clone(s.best)
		change(&c.Header)
		s.tryCandidate(c)
	}
}

func families(faults []fault.Fault) []fault.Family {
	var out []fault.Family
	for i := range faults {
		if !slices.Contains(out, faults[i].Family) {
			out = append(out, faults[i].Family)
		}
	}
	return out
}

func clone(p *fault.Plan) *fault.Plan {
	c := *p
	c.Header.Topics, c.Header.Clients = slices.Clone(p.Header.Topics), slices.Clone(p.Header.Clients)
	c.Ops, c.Faults, c.Verdict = slices.Clone(p.Ops), slices.Clone(p.Faults), nil
	return &c
}

func equal(a, b fault.Verdict) bool {
	return a.Verdict == b.Verdict && a.Checker == b.Checker && a.Text == b.Text && a.Event == b.Event &&
		a.Digest == b.Digest
}

// signature returns the checker and message of v, with each number replaced by '#'.
func signature(v fault.Verdict) string {
	var b strings.Builder
	b.WriteString(v.Checker)
	b.WriteByte(' ')
	for i := range len(v.Text) {
		switch c := v.Text[i]; {
		case c >= '0' && c <= '9':
			if n := b.Len(); b.String()[n-1] != '#' {
				b.WriteByte('#')
			}
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}
