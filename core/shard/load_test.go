package shard

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func measureLoad(r *harness) *event.ShardLoad {
	return r.s.load.measure(r.s, &event.MeasureLoad{Limit: 10}, &event.Buf{})
}

func TestLoad_ReportsHungDisk(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	r.drainIO()
	r.produce(1, 0, 1, batch(1, 100, -1, 0), 1)
	for range 8 {
		r.wait(event.Second)
		measureLoad(r)
	}
	r.wait(3600 * event.Second) // The process was paused.
	if got := measureLoad(r).Hung; got != 6*event.Second {
		t.Errorf("the disk has hung for %d ns, want 6 s", got)
	}
	r.drainIO()
	if got := measureLoad(r).Hung; got != 0 {
		t.Errorf("the disk responds, but has hung for %d ns", got)
	}
}

func TestLoad_ReportsLaggingAndDivergedFollowers(t *testing.T) {
	c := newIdleCluster(t, 1)
	for _, line := range []string{"stall 2", "1: produce 1/0 -1 1 1", "run 5000", "1: produce 1/1 -1 1 1", "run 100"} {
		c.command(strings.Fields(line))
	}
	load := measureLoad(c.node(1))
	if load.Diverged || !slices.Equal(load.Partitions[0].Lagging, []event.FollowerOffset{{Node: 2, FarBehind: true}}) {
		t.Errorf("got %+v, want follower 2 far behind, at offset 0", load)
	}

	c.lead(2, 1) // It lacks committed records, as after a restore from an old copy.
	c.command([]string{"resume", "2"})
	c.run(5 * event.Second)
	if load := measureLoad(c.node(1)); !load.Diverged {
		t.Errorf("got %+v, want a diverged follower", load)
	}
}
