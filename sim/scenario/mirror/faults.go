package mirror

import (
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
)

// injector injects the faults of the target and the link. Its maps are by fault ID, and never iterated.
type injector struct {
	run      *run
	fired    map[int]bool // in either cluster
	acks     map[int]int  // the source's acknowledged batches when the fault was due
	stopped  bool
	underway int // brokers that are yet to be restarted
}

func newInjector(r *run) *injector {
	return &injector{run: r, fired: map[int]bool{}, acks: map[int]int{}}
}

func (in *injector) onSourceFault(_ *cluster.Cluster, _ int, f *fault.Fault) { in.fired[f.ID] = true }

func (in *injector) start() {
	for i := range in.run.plan.Faults {
		f := &in.run.plan.Faults[i]
		in.run.spawn(func(a *client) {
			a.await(func() bool {
				return in.stopped || a.now >= f.On.NotBefore && a.acks() >= f.On.AfterAcks &&
					(f.On.After == 0 || in.fired[f.On.After])
			})
			in.acks[f.ID] = a.acks()
			if f.On.Txn {
				a.awaitOpenTransaction(a.target)
			}
			if !in.stopped {
				in.inject(a, f)
			}
		})
	}
}

func (in *injector) inject(a *client, f *fault.Fault) {
	switch target := a.target; f.Do {
	case fault.DoOutage:
		a.outageUntil = max(a.outageUntil, a.now+f.For)
	case fault.DoPause:
		if !target.Up(f.On.Node) {
			return
		}
		target.Inject(fault.NewPause(f.For), cluster.On(f.On.Node))
	case fault.DoPartition:
		target.Inject(fault.NewIsolation(f.For), cluster.On(f.On.Node))
	default:
		in.crash(a, f)
		return
	}
	in.fired[f.ID] = true
}

// crash ends one broker or all, and returns when they run again.
func (in *injector) crash(a *client, f *fault.Fault) {
	var down []int
	for node := range a.target.brokers {
		if (f.All || node == f.On.Node) && a.target.Up(node) {
			a.target.Inject(fault.NewCrash(f.Do == fault.DoPowerLoss, f.Seed), cluster.On(node))
			down = append(down, node)
			in.fired[f.ID] = true
		}
	}
	in.underway++
	until := a.now + f.For
	a.await(func() bool { return in.stopped || a.now >= until })
	for _, node := range down {
		a.target.Boot(node)
	}
	in.underway--
}

// stop injects no more faults, ends an outage, and waits until all brokers of the target have been restarted.
func (in *injector) stop(a *client) {
	in.stopped = true
	a.outageUntil = 0
	a.await(func() bool { return in.underway == 0 })
}

// summary says which faults have fired.
func (in *injector) summary() (s scenario.Summary) {
	for i := range in.run.plan.Faults {
		f := &in.run.plan.Faults[i]
		if in.fired[f.ID] {
			s.Fired = append(s.Fired, scenario.FiredFault{Fault: f, Acks: in.acks[f.ID]})
		} else {
			s.Stale = append(s.Stale, f.ID)
		}
	}
	return s
}
