package check_test

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/world"
)

func TestLarge_Passes(t *testing.T) {
	for probe, faults := range map[string][]fault.Fault{
		"check/large-rack-failed-over":       {kill(fault.Trigger{Node: 1}), kill(fault.Trigger{Node: 4})},
		"check/large-controller-failed-over": {kill(fault.Trigger{Leads: true})},
	} {
		r := world.Run(check.ShortLargePlan(check.SmallLarge, faults...), world.Options{Probes: true})
		if r.Verdict != world.VerdictOK {
			t.Errorf("%s: %s", r.Line(), r.Text)
		}
		for _, want := range []string{probe, "check/large-broker-failed-over", "check/large-idle-measured"} {
			if !slices.Contains(r.Probes, want) {
				t.Errorf("the run for %s did not reach %s", probe, want)
			}
		}
	}
}

func TestLarge_SizesIncludeTheLargest(t *testing.T) {
	largest := 0
	for seed := range uint64(50) {
		size := fault.DrawLargeSize(1001 + seed)
		p := world.GenerateLarge(1001+seed, size)
		if err := world.Validate(p); err != nil {
			t.Fatalf("seed %d: %v", 1001+seed, err)
		}
		partitions := p.Header.Topics[0].Partitions + p.Header.Topics[1].Partitions
		for _, op := range p.Ops {
			if op.Do == "create-topic" {
				partitions += op.Partition
			}
		}
		if p.Header.Nodes == 30 && p.Header.Shards == 12 && partitions == 30_000 {
			largest++
		}
	}
	if largest < 2 {
		t.Errorf("%d of 50 seeds have the largest size, want at least 2", largest)
	}
}

func TestLarge_SlowFailoverFails(t *testing.T) {
	faults := []fault.Fault{kill(fault.Trigger{Node: 5})}
	for voter := range 3 { // Each commit of the metadata log takes more than a second.
		faults = append(faults,
			fault.Fault{Do: fault.DoSlow, Factor: 1200, For: 5 * event.Second, On: fault.Trigger{Node: voter}})
	}
	p := check.ShortLargePlan(check.SmallLarge, faults...)
	p.Header.Disk.Flush = event.Millisecond
	p.Faults[0].On.NotBefore += 200 * event.Millisecond
	if r := world.Run(p, world.Options{}); r.Checker != property.FailoverTime {
		t.Errorf("got %s: %s; want a violation of %s", r.Line(), r.Text, property.FailoverTime)
	}
}

func kill(on fault.Trigger) fault.Fault {
	return fault.Fault{Do: fault.DoKill, For: 10 * event.Second, On: on}
}
