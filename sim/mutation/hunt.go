package mutation

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/sweep"
	"github.com/highwater-log/highwater/sim/world"
)

// blackBox are the judges that see what clients see, or the moment of an acknowledgement; liveness is clients that wait for ever, or a
// stop that does not end. O18 is what an admin sees in Metadata: a partition that nobody leads, or replicas that never are in sync again.
var blackBox = []string{
	"O1", "O2", "O5", "O9", "O11", "O14", "O15", "O18", "O24", "O25", "O26", "O30", "O31", "O32", "O34", "O38", "halt", "liveness", "protocol",
}

// spares reports whether c cannot show in p. Some bugs show on a damaged disk only, and of the default profile's seeds one in ten damages
// anything; one shows only where a file of a journal is gone, which is one seed in 130. What is left out was no chance to find the bug, and a
// kill is a kill of that profile all the same.
func spares(c mutant.ID, p *fault.Plan) bool {
	switch c {
	case mutant.CutBelowDurable, mutant.CopyIgnored:
		return p.Header.Label != fault.LabelDetect
	case mutant.ChunkUncounted:
		return !slices.ContainsFunc(p.Faults, func(f fault.Fault) bool { return f.Do == fault.DoLose && f.Where == fault.InJournal && !f.Home })
	}
	return false
}

// profileOf is the profile that a bug shows in: "" for the default one. Those that show there once in a thousand seeds have the one in which they do
// soon.
func profileOf(c mutant.ID) string {
	between := func(first, last mutant.ID) bool { return c >= first && c <= last }
	switch {
	case between(mutant.StaleController, mutant.ServeBehind),
		between(mutant.RaftVoteEarly, mutant.RaftSnapshotOffByOne):
		return "quorum"
	case between(mutant.ProducersUncopied, mutant.EpochsOutliveCut),
		between(mutant.ReplicaUnflushed, mutant.StandingStaleProposal),
		between(mutant.VariantLastLeads, mutant.VariantRestartUnseen):
		return "replicas"
	}
	switch c {
	case mutant.DirectRewrites, mutant.DedupWindow:
		return "crash"
	case mutant.CopyIgnored:
		return "disk"
	case mutant.LostAtRoll:
		return "full"
	}
	return ""
}

// clusterCosts is about how much longer a seed of several brokers takes. Variants get so many fewer of them: they have to pass all that they get.
const clusterCosts = 5

// Config is how every bug is hunted.
type Config struct {
	From    uint64 // the first seed
	Seeds   int    // that a bug may live through: then it has survived
	Jobs    int    // worlds at a time
	Profile string // "" for the one that each bug shows in
	Run     sweep.Run
	Plant   func(mutant.ID)
	// GoOn is asked before each seed; nil for always.
	GoOn func() bool
}

// Outcome is how one bug fared.
type Outcome struct {
	Mutant  mutant.ID
	Killer  *fault.Plan   // with its verdict; nil if the bug survived
	Seeds   int           // that were run with the bug, the killing one included
	Inside  string        // the first other judge that noticed before: a law of the core, or one that looks into disks
	Unsound []*fault.Plan // that fail without the bug too
}

// For hunts one bug. No bug is planted when it returns. A variant, which is right, has to survive: every judge counts.
func For(bug mutant.ID, c Config) (Outcome, error) {
	out := Outcome{Mutant: bug}
	if c.Profile == "" {
		if c.Profile = profileOf(bug); c.Profile != "" && bug.Right() {
			c.Seeds /= clusterCosts
		}
	}
	for next := c.From; out.Seeds < c.Seeds; {
		c.Plant(bug)
		found, err := out.sweep(&c, next)
		c.Plant(mutant.None)
		if err != nil || found == nil {
			return out, err
		}
		r := c.Run(found)
		if r.Verdict == world.VerdictOK {
			out.Killer = found
			return out, nil
		}
		out.Unsound = append(out.Unsound, r.Judged(found))
		next = found.Header.Seed + 1
	}
	return out, nil
}

// sweep runs seeds from next on until a black-box judge fails one: that plan, or nil.
func (o *Outcome) sweep(c *Config, next uint64) (found *fault.Plan, err error) {
	var done atomic.Bool
	_, err = sweep.Seeds(sweep.Config{
		From: next, To: math.MaxUint64, Jobs: c.Jobs, Profile: c.Profile, Run: c.Run,
		Skip: func(p *fault.Plan) bool { return spares(o.Mutant, p) },
		GoOn: func() bool { return !done.Load() && (c.GoOn == nil || c.GoOn()) },
		OnResult: func(p *fault.Plan, r *world.Result) {
			if done.Load() {
				return // it was begun before that
			}
			if o.Seeds++; o.Seeds == c.Seeds {
				done.Store(true)
			}
			switch {
			case r.Verdict == world.VerdictOK:
			case o.Mutant.Right() || slices.Contains(blackBox, r.Checker):
				found = r.Judged(p)
				done.Store(true)
			case o.Inside == "":
				o.Inside = r.Checker
			}
		},
	})
	return found, err
}

// String is the line that a hunt prints.
func (o *Outcome) String() string {
	s := fmt.Sprintf("%-26s SURVIVED       seeds=%d", o.Mutant, o.Seeds)
	switch {
	case o.Mutant.Right() && o.Killer == nil:
		return fmt.Sprintf("%-26s is right       seeds=%d", o.Mutant, o.Seeds)
	case o.Mutant.Right():
		return fmt.Sprintf("%-26s FALSE ALARM of %s seed=%d: %s", o.Mutant, o.Killer.Verdict.Checker, o.Killer.Header.Seed, o.Killer.Verdict.Text)
	case o.Killer != nil:
		s = fmt.Sprintf("%-26s killed by %-4s seeds=%d seed=%d", o.Mutant, o.Killer.Verdict.Checker, o.Seeds, o.Killer.Header.Seed)
	}
	if o.Inside != "" {
		s += " noticed inside by " + o.Inside
	}
	return s
}
