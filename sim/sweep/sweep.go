package sweep

import (
	"sync"
	"sync/atomic"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/probe"
	"github.com/highwater-log/highwater/sim/world"
)

// Run executes one plan with its checkers. It is called concurrently.
type Run func(*fault.Plan) *world.Result

// Config configures a sweep.
type Config struct {
	Seeds   List
	Shard   Shard // the share of Seeds to run; the zero value means all
	Jobs    int   // concurrent runs
	Profile string
	// Run returns nil if it cannot run a plan. The sweep then stops, and reports only the earlier seeds.
	Run Run
	// Skip, if not nil, reports whether to skip a plan.
	Skip func(*fault.Plan) bool
	// Continue, if not nil, is called before each seed. Returning false stops the sweep.
	Continue func() bool
	// OnResult, if not nil, is called serially with every result, in seed order.
	OnResult func(*fault.Plan, *world.Result)
}

// Stats holds the totals of a sweep.
type Stats struct {
	Seeds     int
	Acked     int
	Crashes   int
	Faults    int
	Loaded    int // the faults that fired after fault.LoadedAcks acknowledged batches
	Stale     int
	Detect    int // runs labeled fault.LabelDetect
	Halted    int // those of them that ended early because a broker halted
	Events    uint64
	Simulated event.Time
	Checks    probe.Checks
	Costs     []int          // highest step cost, by event kind
	Peaks     world.Peaks    // see world.Result
	Probes    map[string]int // runs that reached each probe
	Labels    map[string]int // runs by label
	Pairs     map[string]int // runs with replicated topics, by pair of features; see probe.Pairs
	Injected  map[string]int // faults that fired, by action
	Excused   map[string]int // tolerated failures, by kind
}

// Seeds runs the seeds of a shard. If stopped early, it has run a prefix of them. It returns an error
// if the profile is unknown.
func Seeds(c Config) (Stats, error) {
	if _, err := world.Generate(1, c.Profile); err != nil {
		return Stats{}, err
	}
	stats := Stats{
		Probes: map[string]int{}, Labels: map[string]int{}, Injected: map[string]int{}, Excused: map[string]int{},
		Pairs: map[string]int{}, Checks: probe.Checks{},
	}
	var (
		next  atomic.Uint64
		order = newSequencer(func(d finishedRun) {
			if d.result == nil {
				return // skipped
			}
			stats.add(d.result)
			if d.plan.Header.Replicated() {
				for _, pair := range probe.Pairs(d.result.Probes) {
					stats.Pairs[pair]++
				}
			}
			if c.OnResult != nil {
				c.OnResult(d.plan, d.result)
			}
		})
		workers sync.WaitGroup
		aborted atomic.Bool
	)
	for range max(1, c.Jobs) {
		workers.Go(func() {
			for !aborted.Load() && (c.Continue == nil || c.Continue()) {
				index := next.Add(1) - 1
				seed, ok := c.Seeds.At(c.Shard, index)
				if !ok {
					return
				}
				plan, err := world.Generate(seed, c.Profile)
				if err != nil {
					return // unreachable: the profile was validated above
				}
				if c.Skip != nil && c.Skip(plan) {
					order.put(index, finishedRun{})
					continue
				}
				result := c.Run(plan)
				if result == nil {
					aborted.Store(true)
					return
				}
				order.put(index, finishedRun{plan, result})
			}
		})
	}
	workers.Wait()
	return stats, nil
}

func (s *Stats) add(r *world.Result) {
	s.Seeds++
	s.Acked += r.Acked
	s.Crashes += r.Crashes
	s.Faults += r.Faults
	s.Loaded += r.LoadedFaults
	s.Stale += len(r.Stale)
	for name, c := range r.Checks {
		if c.Violated {
			s.Checks.Add(name, probe.Violated, 1)
		} else if c.Cases > 0 {
			s.Checks.Add(name, probe.Held, 1)
		}
		for _, reason := range c.Exemptions {
			s.Checks.Add(name, reason, 1)
		}
	}
	if r.Checker != "" && !r.Checks[r.Checker].Violated { // The run has ended without a result of its own.
		s.Checks.Add(r.Checker, probe.Violated, 1)
	}
	s.Events += r.Events
	s.Simulated += r.Simulated
	if r.Label == fault.LabelDetect {
		s.Detect++
		if r.HaltReason != "" {
			s.Halted++
		}
	}
	for kind, cost := range r.Costs {
		if kind == len(s.Costs) {
			s.Costs = append(s.Costs, 0)
		}
		s.Costs[kind] = max(s.Costs[kind], cost)
	}
	s.Peaks.Merge(r.Peaks)
	for _, p := range r.Probes {
		s.Probes[p]++
	}
	s.Labels[r.Label]++
	AddCounts(s.Injected, r.Injected)
	AddCounts(s.Excused, r.Excused)
}

// AddCounts adds the counts in more to those in sum.
func AddCounts(sum, more map[string]int) {
	for name, n := range more {
		sum[name] += n
	}
}

// finishedRun is a plan and its result. Both are nil for a skipped seed.
type finishedRun struct {
	plan   *fault.Plan
	result *world.Result
}

// sequencer accepts results in any order and delivers them in seed order.
type sequencer struct {
	mu      sync.Mutex
	next    uint64
	pending map[uint64]finishedRun
	deliver func(finishedRun)
}

func newSequencer(deliver func(finishedRun)) *sequencer {
	return &sequencer{pending: make(map[uint64]finishedRun), deliver: deliver}
}

func (s *sequencer) put(index uint64, d finishedRun) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending[index] = d
	for {
		d, ok := s.pending[s.next]
		if !ok {
			return
		}
		delete(s.pending, s.next)
		s.next++
		s.deliver(d)
	}
}
