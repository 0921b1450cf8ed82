package sweep

import (
	"sync"
	"sync/atomic"

	"github.com/highwater-log/highwater/sim/fault"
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

// Seeds runs the seeds of a shard. If stopped early, it has run a prefix of them. It returns an error
// if the profile is unknown.
func Seeds(c Config) error {
	if _, err := world.Generate(1, c.Profile); err != nil {
		return err
	}
	var (
		next  atomic.Uint64
		order = newSequencer(func(d finishedRun) {
			if d.result != nil && c.OnResult != nil {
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
	return nil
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
