package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// undatedShard shows an observer a second shard that dates data by its own clock, for one second from fromMs.
type undatedShard struct {
	event.Observer
	fromMs int64
}

func (o undatedShard) Stepped(ev *event.Event, effects []event.Effect) {
	changed := *ev
	if ev.To == (event.Machine{Role: event.RoleShard, Index: 1}) && o.fromMs <= ev.Wall && ev.Wall < o.fromMs+1000 {
		changed.Doubt.BehindMs = 0
	}
	o.Observer.Stepped(&changed, effects)
}

// After a step forward, the broker goes by its monotonic clock, and so does not stand still with the wall clock.
func TestClocks_AFreezeAfterAStepIsNoViolation(t *testing.T) {
	p := fault.Cluster(1)
	for range 60 {
		p.Ops = append(p.Ops, fault.Op{Do: workload.DoProduce, Acks: -1, Records: 1, Pause: 200 * event.Millisecond})
	}
	at := func(at event.Time) fault.Trigger { return fault.Trigger{Point: fault.AtEvent, Nth: 1, NotBefore: at} }
	p.AddFaults(fault.Fault{Do: fault.DoClockJump, StepMs: 300_000, On: at(event.Second)},
		fault.Fault{Do: fault.DoClockFreeze, For: 8 * event.Second, On: at(2 * event.Second)})
	expectViolation(t, p, attachClocks(runOf(&p.Header)), "")
}

// The clock of broker 2 is an hour behind. Its second worker learns that from the first, which takes time.
func TestClocks_EveryWorkerMustCorrectAClockThatIsBehind(t *testing.T) {
	for name, c := range map[string]struct {
		undated, startsLate bool
		want                property.Name
	}{
		"a correct worker":                   {false, false, ""},
		"a correct worker that starts late":  {false, true, ""},
		"an undated worker":                  {true, false, property.WrongClock},
		"an undated worker that starts late": {true, true, property.WrongClock},
	} {
		t.Run(name, func(t *testing.T) {
			p := fault.Cluster(3)
			p.Header.Shards, p.Header.MessageDelay, p.Header.Topics[0].Partitions = 2, 2*event.Millisecond, 4
			p.Header.Skews = []int64{0, 0, -3_600_000}
			for n := range int32(40) {
				p.Ops = append(p.Ops, fault.Op{
					Do: workload.DoProduce, Partition: n % 4, Acks: -1, Records: 1, Pause: 200 * event.Millisecond,
				})
			}
			p.AddFaults(fault.Fault{ // The rule applies to a process that knows its peers from the start.
				Do: fault.DoKill, For: event.Millisecond,
				On: fault.Trigger{Node: 2, Point: fault.AtEvent, Nth: 1, NotBefore: 2 * event.Second},
			})
			if c.startsLate {
				p.AddFaults(fault.Fault{
					Do: fault.DoPause, Worker: 2, For: event.Second,
					On: fault.Trigger{Node: 2, Point: fault.AtBoot, Nth: 1, NotBefore: 2 * event.Second},
				})
			}
			hooks := attachClocks(runOf(&p.Header))
			if c.undated {
				hooks.Observer = undatedShard{hooks.Observer, p.Header.WallMs + p.Header.Skews[2] + 6000}
			}
			expectViolation(t, p, hooks, c.want)
		})
	}
}
