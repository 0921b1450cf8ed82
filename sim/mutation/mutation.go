package mutation

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario/operator"
	"github.com/highwater-log/highwater/sim/sweep"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// producerStateMutants are also killed by property.ProducerState. A client sees wrong producer state only if that
// replica becomes leader before the producer's next five batches, and producers that can expire do not retry.
var producerStateMutants = []mutant.ID{
	mutant.ActiveProducerExpires, mutant.SnapshotUntruncated, mutant.SnapshotNotReplayed,
}

// canKill reports whether a failure of the checker counts as a kill of mutant c.
func canKill(checker property.Name, c mutant.ID) bool {
	return checker.Describe().KillsMutants ||
		checker == property.ProducerState && slices.Contains(producerStateMutants, c)
}

// cannotTrigger reports whether plan p lacks the faults that mutant c needs. Some mutants need disk damage (one
// default seed in 10), one needs a missing journal file (one in 130), and one needs a corrupt partition that loses
// replicas (one seed of its profile in 20). Skipped seeds could not have killed the mutant, so they do not count
// against the budget.
func cannotTrigger(c mutant.ID, p *fault.Plan) bool {
	switch c {
	case mutant.CopyIgnored:
		return !slices.ContainsFunc(p.Faults, func(f fault.Fault) bool {
			return f.Where == fault.InJournal && f.DestroysData()
		})
	case mutant.LeaderUnthrottled:
		return p.Header.LeaderRate == 0
	case mutant.FollowerUnthrottled:
		return p.Header.FollowerRate == 0
	case mutant.DiscardBelowDurable:
		return p.Header.Label != fault.LabelDetect
	case mutant.ActiveProducerExpires:
		return p.Header.ProducerExpiryMs == 0
	case mutant.ChunkUnregistered:
		return !slices.ContainsFunc(p.Faults, func(f fault.Fault) bool {
			return f.Do == fault.DoDeleteFile && f.Where == fault.InJournal && !f.Metadata
		})
	case mutant.RemovalUnverified:
		return !slices.ContainsFunc(p.Faults, func(f fault.Fault) bool {
			return f.Family == fault.ReplicaDamage && f.Do == fault.DoBitFlip && lowersReplicas(p, &f.On)
		})
	}
	return false
}

// lowersReplicas reports whether p lowers the replication factor of the partition that a trigger names.
func lowersReplicas(p *fault.Plan, on *fault.Trigger) bool {
	return slices.ContainsFunc(p.Ops, func(op fault.Op) bool {
		return op.Do == workload.DoReassign && op.Topic == on.Topic && op.Partition == on.Partition &&
			op.Replicas > 0 && op.Replicas < p.Header.Topics[op.Topic].Replicas
	})
}

// clusterCostFactor is the approximate cost of a cluster seed relative to a single-broker seed. Variants always use
// their whole budget, so it is divided by this factor.
const clusterCostFactor = 5

// savedVariations is how many variations of a saved plan are tried.
const savedVariations = 200

// Config configures the test of a mutant.
type Config struct {
	From    uint64 // the first seed
	Seeds   int    // budget: a mutant that passes this many seeds survives
	Jobs    int    // concurrent runs
	Profile string // "" selects a suitable profile for each mutant
	Run     sweep.Run
	Enable  func(mutant.ID)
	// Saved, if not nil, is a plan that once killed the mutant. It and its variations are tried before any seed.
	Saved *fault.Plan
	// Replay runs Saved and its variations, with or without the expensive checkers. It is required with Saved.
	Replay func(p *fault.Plan, expensive bool) *world.Result
	// Continue, if not nil, is called before each seed. Returning false stops the test.
	Continue func() bool
}

// Outcome is the result of testing one mutant.
type Outcome struct {
	Mutant           mutant.ID
	Killer           *fault.Plan   // includes the verdict; nil if the mutant survived
	Seeds            int           // seeds run with the mutant, including the one that killed it
	Variations       int           // variations of the saved plan that were run; the first is the plan itself
	Internal         property.Name // first core assertion or white-box checker to fail before the kill
	BaselineFailures []*fault.Plan // plans that also fail without the mutant
}

// Run tests one mutant and disables it before returning. A variant (a correct alternative implementation) must
// survive, so for variants a failure of any checker counts.
func Run(bug mutant.ID, c Config) (Outcome, error) {
	out := Outcome{Mutant: bug}
	if c.Profile == "" {
		c.Profile = bug.Describe().Profile
		if c.Profile != "" && bug.IsVariant() {
			// The count is rounded up, because a variant that runs no seed cannot fail.
			c.Seeds = (c.Seeds + clusterCostFactor - 1) / clusterCostFactor
		}
	}
	if c.Saved != nil && out.trySaved(&c) {
		return out, nil
	}
	for next := c.From; out.Seeds < c.Seeds; {
		c.Enable(bug)
		found, err := out.sweep(&c, next)
		c.Enable(mutant.None)
		if err != nil || found == nil {
			return out, err
		}
		if out.confirm(c.Run, found) {
			return out, nil
		}
		next = found.Header.Seed + 1
	}
	return out, nil
}

// confirm reruns a failing plan without the mutant, and reports whether the mutant caused the failure.
func (o *Outcome) confirm(run sweep.Run, p *fault.Plan) bool {
	if r := run(p); r.Verdict != world.VerdictOK {
		o.BaselineFailures = append(o.BaselineFailures, r.PlanWithVerdict(p))
		return false
	}
	o.Killer = p
	return true
}

// trySaved reports whether the saved plan or one of its variations kills the mutant. The expensive checkers can be
// needed for a kill, or can end the run before it, so each plan is tried both without and with them.
func (o *Outcome) trySaved(c *Config) bool {
	for o.Variations < savedVariations && (c.Continue == nil || c.Continue()) {
		p := c.Saved.Nearby(o.Variations)
		o.Variations++
		for _, expensive := range []bool{false, true} {
			run := func(p *fault.Plan) *world.Result { return c.Replay(p, expensive) }
			c.Enable(o.Mutant)
			r := run(p)
			c.Enable(mutant.None)
			if canKill(r.Checker, o.Mutant) {
				return o.confirm(run, r.PlanWithVerdict(p))
			}
		}
	}
	return false
}

// sweep runs seeds starting at next and returns the first plan that kills the mutant, or nil.
func (o *Outcome) sweep(c *Config, next uint64) (found *fault.Plan, err error) {
	var done atomic.Bool
	err = sweep.Seeds(sweep.Config{
		Seeds: sweep.List{{From: next, To: math.MaxUint64}}, Jobs: c.Jobs, Profile: c.Profile, Run: c.Run,
		Skip:     func(p *fault.Plan) bool { return cannotTrigger(o.Mutant, p) },
		Continue: func() bool { return !done.Load() && (c.Continue == nil || c.Continue()) },
		OnResult: func(p *fault.Plan, r *world.Result) {
			if done.Load() {
				return // started before the sweep was stopped
			}
			o.Seeds++
			if o.Seeds == c.Seeds {
				done.Store(true)
			}
			switch {
			case r.Verdict == world.VerdictOK:
			case o.Mutant.IsVariant() || canKill(r.Checker, o.Mutant):
				found = r.PlanWithVerdict(p)
				done.Store(true)
			case o.Internal == "":
				o.Internal = r.Checker
			}
		},
	})
	return found, err
}

// String formats the outcome as one line of the report.
func (o *Outcome) String() string {
	s := fmt.Sprintf("%-26s SURVIVED       seeds=%d", o.Mutant, o.Seeds)
	switch {
	case o.Mutant.IsVariant() && o.Killer == nil:
		return fmt.Sprintf("%-26s variant passed seeds=%d", o.Mutant, o.Seeds)
	case o.Mutant.IsVariant():
		return fmt.Sprintf("%-26s FALSE ALARM from %s seed=%d: %s",
			o.Mutant, o.Killer.Verdict.Checker, o.Killer.Header.Seed, o.Killer.Verdict.Text)
	case o.Killer != nil && o.Seeds == 0:
		return fmt.Sprintf("%-26s killed by %s saved plan, runs=%d", o.Mutant, o.Killer.Verdict.Checker, o.Variations)
	case o.Killer != nil:
		s = fmt.Sprintf("%-26s killed by %s seeds=%d seed=%d",
			o.Mutant, o.Killer.Verdict.Checker, o.Seeds, o.Killer.Header.Seed)
	}
	if o.Variations > 0 {
		s += " (saved plan is stale: run make regress-refresh)"
	}
	if o.Internal != "" {
		s += " first detected internally by " + string(o.Internal)
	}
	return s
}

// Sampled is a Config.Run that collects probes, and has the options of check.SampledOptions.
func Sampled(p *fault.Plan) *world.Result { return runWith(p, check.SampledOptions(p.Header.Seed)) }

// Replay is Sampled with all or none of the expensive checkers, whatever the seed.
func Replay(p *fault.Plan, expensive bool) *world.Result {
	return runWith(p, check.Options{NoSearch: !expensive, NoRecovery: !expensive})
}

func runWith(p *fault.Plan, checks check.Options) *world.Result {
	return world.Run(p, world.Options{Probes: true, Checks: checks, Scenarios: operator.For(p)})
}
