package selfcheck

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

const (
	// retryInterval limits the pause after a run that has found a problem, so that a repair shows soon.
	retryInterval = 5 * time.Second
	// hungAfter is how long a run may take before that is a problem.
	hungAfter = 30 * time.Second
	// minPause is the least time between two runs that Refresh starts, which bounds the work that callers can cause.
	minPause = 100 * time.Millisecond
)

// Problem is a condition that a check has found.
type Problem struct {
	Kind            *finding.Kind
	Subject, Detail string
}

// Check is one test of a broker's surroundings.
type Check struct {
	// Kind and Subject describe the check while it has no result.
	Kind    *finding.Kind
	Subject string
	// Interval is the pause between two runs that find no problem.
	Interval time.Duration
	// Costly marks a check that uses the network, or visits many files.
	Costly bool
	// Passed means that the broker's start has just made the same test, so that the first run can wait.
	Passed bool
	// Run returns the current problems. It may block, and is not called concurrently.
	Run func() []Problem
}

// Runner runs checks, and keeps their problems in a table. It is safe for concurrent use.
type Runner struct {
	table  *condition.Table
	checks []*scheduled
}

// scheduled is a check with its latest result.
type scheduled struct {
	Check
	call blocking.Call[struct{}]

	mu       sync.Mutex
	ended    time.Time // It is zero until the first run has ended.
	problems []Problem
}

// NewRunner returns a Runner that has run no check yet.
func NewRunner(table *condition.Table, checks []Check) *Runner {
	r := &Runner{table: table}
	for _, c := range checks {
		s := &scheduled{Check: c}
		if c.Passed {
			s.ended = time.Now()
		}
		r.checks = append(r.checks, s)
	}
	return r
}

// Poll starts the checks that are due, and renews the conditions. It does not wait. The caller must call it several
// times in each condition.Lifetime.
func (r *Runner) Poll() {
	for _, s := range r.checks {
		if s.isOlderThan(s.pause()) {
			r.run(context.Background(), s, 0)
		}
		s.renew(r.table)
	}
}

// Refresh repeats the checks that can block a restart, the costly ones only if all is set, and waits until each has
// run for limit. It returns a problem for each of them that has no result in time. A costly check that is not
// repeated needs only some result.
func (r *Runner) Refresh(ctx context.Context, all bool, limit time.Duration) (unfinished []Problem) {
	late := make([]bool, len(r.checks))
	var runs sync.WaitGroup
	for i, s := range r.checks {
		// The check before a restart must see the latest change of a file, so it reuses no result.
		isRepeated := all || !s.hasResult() || !s.Costly && s.isOlderThan(minPause)
		if s.Kind.Blocks == finding.BlocksRestart && isRepeated {
			runs.Go(func() {
				if !s.isOlderThan(minPause) {
					time.Sleep(minPause)
				}
				late[i] = !r.run(ctx, s, limit)
			})
		}
	}
	runs.Wait()
	for i, s := range r.checks {
		if late[i] {
			unfinished = append(unfinished, Problem{s.Kind, s.Subject, "the check has not finished yet"})
		}
	}
	return unfinished
}

// run starts s unless it is running, and reports whether it has finished within limit.
func (r *Runner) run(ctx context.Context, s *scheduled, limit time.Duration) bool {
	_, finished := s.call.Do(ctx, limit, func() struct{} {
		s.record(r.table, s.Run())
		return struct{}{}
	})
	return finished
}

func (s *scheduled) pause() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.problems) > 0 {
		return min(s.Interval, retryInterval)
	}
	return s.Interval
}

func (s *scheduled) hasResult() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.ended.IsZero()
}

func (s *scheduled) isOlderThan(age time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.ended) >= age
}

// record replaces the result of the previous run.
func (s *scheduled) record(table *condition.Table, problems []Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, old := range s.problems {
		if !slices.ContainsFunc(problems, old.isSameCondition) {
			table.Clear(old.Kind, old.Subject)
		}
	}
	s.problems = problems
	s.ended = time.Now()
	s.report(table)
}

// renew reports the latest result again, together with a run that hangs.
func (s *scheduled) renew(table *condition.Table) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if run := s.call.State(); run.Running && run.Age >= hungAfter && time.Since(s.ended) > run.Age {
		hung := Problem{s.Kind, s.Subject, fmt.Sprintf("no response for %s", run.Age.Round(time.Second))}
		s.problems = append(slices.DeleteFunc(s.problems, hung.isSameCondition), hung)
	}
	s.report(table)
}

func (s *scheduled) report(table *condition.Table) {
	for _, p := range s.problems {
		table.Report(p.Kind, p.Subject, p.Detail)
	}
}

func (p Problem) isSameCondition(other Problem) bool {
	return p.Kind == other.Kind && p.Subject == other.Subject
}
