package rebalance

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/server/admin"
)

// newCluster returns brokers 1 to n, taking turns among the given number of racks.
func newCluster(n, racks int) *Cluster {
	c := &Cluster{}
	for i := range n {
		b := Broker{Node: int32(i + 1), Free: -1}
		if racks > 0 {
			b.Rack = fmt.Sprint("rack-", i%racks)
		}
		c.Brokers = append(c.Brokers, b)
	}
	return c
}

// add adds a topic whose partitions are placed at random on brokers 1 to on.
func (c *Cluster) add(r *rand.Rand, topic string, partitions, factor, on int, size func() int64) {
	for n := range int32(partitions) {
		p := Partition{Assignment: admin.Assignment{Topic: topic, Partition: n}, Bytes: size()}
		for _, i := range r.Perm(on)[:factor] {
			p.Replicas = append(p.Replicas, int32(i+1))
		}
		c.Partitions = append(c.Partitions, p)
	}
}

// apply returns the cluster after plan.
func (c *Cluster) apply(plan *Plan) *Cluster {
	after := &Cluster{Brokers: c.Brokers, Partitions: slices.Clone(c.Partitions), Shards: c.Shards}
	to := map[string][]int32{}
	for _, m := range plan.Moves {
		to[m.String()] = m.Replicas
	}
	for i := range after.Partitions {
		if p := &after.Partitions[i]; to[p.String()] != nil {
			p.Replicas = to[p.String()]
		}
	}
	return after
}

func (c *Cluster) usage() map[int32]Usage {
	all := map[int32]Usage{}
	for _, p := range c.Partitions {
		for i, node := range p.Replicas {
			u := all[node]
			u.Bytes, u.Replicas = u.Bytes+p.Bytes, u.Replicas+1
			if i == 0 {
				u.Leaders++
			}
			all[node] = u
		}
	}
	return all
}

func mustPlan(t rapid.TB, c *Cluster, tolerance float64) *Plan {
	plan, err := NewPlan(c, tolerance)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func drawRand(t *rapid.T) *rand.Rand { return rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0)) }

func TestNewPlan_AnyCluster(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n, r := rapid.IntRange(1, 8).Draw(t, "brokers"), drawRand(t)
		c := newCluster(n, rapid.IntRange(0, 4).Draw(t, "racks"))
		for i := range rapid.IntRange(0, 5).Draw(t, "topics") {
			factor := rapid.IntRange(1, min(n, 5)).Draw(t, "factor")
			on := rapid.IntRange(factor, n+2).Draw(t, "on") // brokers above n are excluded
			limit := int64(1) << rapid.IntRange(0, 44).Draw(t, "size")
			c.add(r, fmt.Sprint("t", i), rapid.IntRange(1, 30).Draw(t, "partitions"), factor, on,
				func() int64 { return r.Int64N(limit) })
		}
		tolerance := rapid.SampledFrom([]float64{0.01, 0.1, 0.5}).Draw(t, "tolerance")
		plan := mustPlan(t, c, tolerance)
		after := c.apply(plan)
		for i := range after.Partitions {
			checkReplicas(t, c, &after.Partitions[i], len(c.Partitions[i].Replicas))
		}
		for _, b := range plan.Brokers {
			if b.Before != c.usage()[b.Node] || b.After != after.usage()[b.Node] || b.Excluded != (int(b.Node) > n) {
				t.Fatalf("got %+v, want %+v and %+v", b, c.usage()[b.Node], after.usage()[b.Node])
			}
		}
		if _, worst := plan.Deviation(); math.Abs(worst-tolerance) > 1e-9 && plan.Balanced != (worst < tolerance) {
			t.Fatalf("got balanced=%t at a deviation of %f", plan.Balanced, worst)
		}
		if !reflect.DeepEqual(plan, mustPlan(t, c, tolerance)) {
			t.Fatal("two plans for one cluster differ")
		}
		if again := mustPlan(t, after, tolerance); len(again.Moves) > 0 {
			t.Fatalf("a second plan has moves: %+v", again.Moves)
		}
	})
}

// checkReplicas checks that p has factor distinct brokers of c, and that no rack with a spare broker has two replicas
// fewer than another.
func checkReplicas(t *rapid.T, c *Cluster, p *Partition, factor int) {
	used, hosts := map[string]int{}, 0
	for _, b := range c.Brokers {
		if slices.Contains(p.Replicas, b.Node) {
			used[b.Rack]++
			hosts++
		}
	}
	if hosts != factor || len(p.Replicas) != factor {
		t.Fatalf("%s has replicas %v, want %d remaining brokers", p, p.Replicas, factor)
	}
	for _, spare := range c.Brokers {
		for rack, n := range used {
			if !slices.Contains(p.Replicas, spare.Node) && n > used[spare.Rack]+1 {
				t.Fatalf("%s has replicas %v, %d of them in %s, and none on %+v", p, p.Replicas, n, rack, spare)
			}
		}
	}
}

// With equal racks and many partitions, the plan reaches the tolerance and copies little more than it must.
func TestNewPlan_NewBrokers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks, r := rapid.SampledFrom([]int{1, 3}).Draw(t, "racks"), drawRand(t)
		old := racks * rapid.IntRange(3/racks, 6/racks).Draw(t, "old")
		n := old + racks*rapid.IntRange(1, 6/racks).Draw(t, "new")
		c := newCluster(old, racks)
		c.add(r, "data", 40*n, 3, old, func() int64 { return 1<<20 + r.Int64N(1<<30) })
		c.add(r, "idle", rapid.IntRange(0, 200).Draw(t, "idle"), 3, old, func() int64 { return r.Int64N(1000) })
		c = c.apply(mustPlan(t, c, 0.1))
		c.Brokers = newCluster(n, racks).Brokers

		plan := mustPlan(t, c, 0.1)
		var gained int64
		for _, b := range plan.Brokers {
			gained += max(0, b.After.Bytes-b.Before.Bytes)
			// This uses integers, because a count can be exactly at the tolerance.
			if excess := b.After.Leaders*n - len(c.Partitions); 10*max(excess, -excess) > len(c.Partitions) {
				t.Errorf("got %+v, want about %d leaders", b, len(c.Partitions)/n)
			}
		}
		if _, worst := plan.Deviation(); worst > 0.07 || plan.Bytes() > gained*11/10 {
			t.Errorf("got a deviation of %f after copying %d bytes for a net %d", worst, plan.Bytes(), gained)
		}
	})
}

// The replicas of an emptied broker must not leave the others at the edge of the tolerance.
func TestNewPlan_EmptyingLeavesRoomToGrow(t *testing.T) {
	for seed := range uint64(50) {
		r, c := rand.New(rand.NewPCG(seed, 0)), newCluster(5, 5)
		c.add(r, "data", 50, 3, 5, func() int64 { return 1<<20 + r.Int64N(1<<20) })
		c.add(r, "idle", 61, 3, 5, func() int64 { return 0 })
		c = c.apply(mustPlan(t, c, 0.1))
		c.Brokers = c.Brokers[:4]

		plan := mustPlan(t, c, 0.1)
		_, worst := plan.Deviation()
		for _, u := range c.apply(plan).usage() {
			worst = max(worst, math.Abs(float64(4*u.Leaders)/float64(len(c.Partitions))-1))
		}
		if worst > 0.05 {
			t.Errorf("seed %d: a broker's bytes or leaders are %.1f%% from the mean, want 5%% at most", seed, 100*worst)
		}
	}
}

func TestNewPlan_Examples(t *testing.T) {
	type replica struct {
		bytes int64
		on    []int32
	}
	for name, tc := range map[string]struct {
		brokers    int
		partitions []replica
		want       string // bytes and leaders of each broker
		copied     int64
	}{
		"only a swap helps": {2, []replica{{60, []int32{1}}, {60, []int32{1}}, {40, []int32{2}}, {40, []int32{2}}},
			"100/2 100/2", 100},
		"within the tolerance": {2, []replica{{100, []int32{1}}, {8, []int32{1}}, {92, []int32{2}}}, "108/2 92/1", 0},
		"empty partitions":     {3, slices.Repeat([]replica{{0, []int32{1}}}, 6), "0/2 0/2 0/2", 0},
		"only leaders":         {3, slices.Repeat([]replica{{1, []int32{1, 2, 3}}}, 6), "6/2 6/2 6/2", 0},
		"one large partition": {2, []replica{{1e6, []int32{1}}, {1, []int32{1}}, {1, []int32{2}}, {1, []int32{2}}},
			"1000001/2 2/2", 0},
		"leaders pass through a third broker": {3, slices.Concat(slices.Repeat([]replica{{0, []int32{1, 2}}}, 4),
			slices.Repeat([]replica{{0, []int32{2, 3}}}, 2)), "0/2 0/2 0/2", 0},
	} {
		c := newCluster(tc.brokers, 0)
		for i, p := range tc.partitions {
			c.Partitions = append(c.Partitions, Partition{
				Assignment: admin.Assignment{Topic: "t", Partition: int32(i), Replicas: p.on}, Bytes: p.bytes,
			})
		}
		plan, got := mustPlan(t, c, 0.1), []string{}
		for _, b := range plan.Brokers {
			got = append(got, fmt.Sprintf("%d/%d", b.After.Bytes, b.After.Leaders))
		}
		if strings.Join(got, " ") != tc.want || plan.Bytes() != tc.copied {
			t.Errorf("%s: got %v after copying %d bytes, want %s after %d", name, got, plan.Bytes(), tc.want, tc.copied)
		}
	}
}

func TestNewPlan_Errors(t *testing.T) {
	for want, change := range map[string]func(c *Cluster){
		"every broker is excluded":     func(c *Cluster) { c.Brokers = nil },
		"only 1 broker(s) would":       func(c *Cluster) { c.Brokers = c.Brokers[:1] },
		"Set broker.rack on all":       func(c *Cluster) { c.Brokers[1].Rack = "a" },
		"could only go to cordoned":    func(c *Cluster) { c.Brokers, c.Brokers[2].Cordoned = c.Brokers[1:], true },
		"400 bytes, but has only 399 ": func(c *Cluster) { c.Brokers[2].Free = 399 },
	} {
		c := newCluster(3, 0)
		c.add(rand.New(rand.NewPCG(1, 1)), "t", 6, 2, 2, func() int64 { return 100 })
		change(c)
		if _, err := NewPlan(c, 0.1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func BenchmarkNewPlan(b *testing.B) {
	c, r := newCluster(30, 3), rand.New(rand.NewPCG(1, 1))
	c.add(r, "t", 100_000, 3, 21, func() int64 { return r.Int64N(1 << 30) })
	for b.Loop() {
		mustPlan(b, c, 0.1)
	}
}
