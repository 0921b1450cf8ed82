package check

import (
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// Options leaves out checkers that cost more than the run itself. The zero value leaves out none.
type Options struct {
	NoSearch    bool // omit the search of windows of the history for a linearization
	NoRecovery  bool // omit the recoveries of disk copies at every boot (no-resurrection, repeatable-recovery)
	NoPowerCuts bool // omit power-cut, to measure what it costs and finds
}

// SampledOptions keeps the recoveries for one seed in 4, and the search for one in 16. A hash chooses the seeds.
func SampledOptions(seed uint64) Options {
	n := rand.Mix2(seed, rand.Label("expensive checkers"))
	return Options{NoSearch: n%16 != 0, NoRecovery: n%4 != 0}
}

// Clients is what the clients of a run have seen.
type Clients struct {
	History      []*history.Op // ordered by client, then by operation number
	Groups       []workload.GroupOp
	Backups      []workload.Backup // that have been completed, oldest first
	ShareDrained bool              // a final consumer has drained the share group
}

// Checkers is all checkers of one run.
type Checkers struct{ run *run }

// Attach attaches the checkers that apply to p to its cluster, before the first boot. They pass their
// measurements and the bounds on those to notePeak.
func Attach(cl *cluster.Cluster, p *fault.Plan, opt Options, notePeak func(kind string, value, limit int64)) *Checkers {
	r := newRun(p, opt)
	r.notePeak = notePeak
	cl.Attach(r.hooks())
	return &Checkers{r}
}

// End ends the cluster, checks what its clients have seen unless it has failed, and returns the number of power
// cuts that the checkers have made on copies of the stores.
func (c *Checkers) End(cl *cluster.Cluster, seen Clients) (powerCuts int) {
	c.run.clients = seen
	cl.End()
	return c.run.powerCuts
}
