package planner

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// hotCluster has partitions of similar sizes that are spread evenly. Those whose leader is broker 0 are busy.
func hotCluster(seed uint64, brokers, factor int, busy event.Traffic) *Cluster {
	c, r := &Cluster{}, rand.New(seed)
	for i := range brokers {
		c.Brokers = append(c.Brokers, Broker{Node: event.NodeID(i)})
	}
	for i := range 60 * brokers {
		p := Partition{Bytes: 1<<30 + int64(r.Uint64()%(1<<28)), Rank: r.Uint64()}
		for k := range factor {
			p.Replicas = append(p.Replicas, event.NodeID((i+k)%brokers))
		}
		if p.Replicas[0] == 0 {
			p.Traffic = busy
		}
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

func (c *Cluster) adopt(pl *Planner) (changed int) {
	for i := range c.Partitions {
		if to := pl.Replicas(i); !slices.Equal(to, c.Partitions[i].Replicas) {
			c.Partitions[i].Replicas = to
			changed++
		}
	}
	return changed
}

func TestBalance_Traffic(t *testing.T) {
	for i := range 24 {
		brokers, factor := 3+i%4, 1+i/4%3
		c := hotCluster(uint64(i), brokers, factor, event.Traffic{WriteRate: 1 << 20, ReadRate: int64(i/12) * 3 << 20})
		pl := New(c)
		if !pl.Balance(Goal{Tolerance: 1000}) {
			t.Error("the bytes are no longer balanced")
		}
		var total int64
		for _, b := range c.Brokers {
			total += pl.Usage(b.Node).Traffic
		}
		for _, b := range c.Brokers {
			if u := pl.Usage(b.Node); u.Traffic > total/int64(brokers)*13/10 || u.Leaders < 54 || u.Leaders > 66 {
				t.Errorf("broker %d has %+v, and the mean traffic is %d", b.Node, u, total/int64(brokers))
			}
		}
		c.adopt(pl)
		again := New(c)
		again.Balance(Goal{Tolerance: 1000})
		if changed := c.adopt(again); changed > 0 {
			t.Errorf("a second plan changes %d partitions", changed)
		}
	}
}

func TestBalance_IgnoresLittleTraffic(t *testing.T) {
	c := hotCluster(1, 4, 2, event.Traffic{WriteRate: 100})
	pl := New(c)
	pl.Balance(Goal{Tolerance: 1000})
	if changed := c.adopt(pl); changed > 0 {
		t.Errorf("%d partitions change", changed)
	}
}

func TestBalance_Limits(t *testing.T) {
	c := hotCluster(1, 3, 2, event.Traffic{})
	c.Brokers = append(c.Brokers, Broker{Node: 3, Closed: true}, Broker{Node: 4}, Broker{Node: 5})
	for i, room := range []int64{0, 0, 0, 1 << 40, 1 << 40, 3 << 30} {
		c.Brokers[i].Room = []int64{room}
	}
	c.DiskOf = func(int, event.NodeID) int { return 0 }
	for i := range 100 {
		c.Partitions[i].Fixed = true
	}
	pl := New(c)
	pl.Balance(Goal{Tolerance: 1000, MaxMoves: 10})
	if closed, roomy, small := pl.Usage(3), pl.Usage(4), pl.Usage(5); closed.Replicas != 0 || roomy.Replicas != 8 ||
		small.Replicas != 2 {
		t.Errorf("the new brokers have %+v, %+v and %+v", closed, roomy, small)
	}
	for i := range 100 {
		if !slices.Equal(pl.Replicas(i), c.Partitions[i].Replicas) {
			t.Fatalf("the fixed partition %d moves", i)
		}
	}
}

// BenchmarkBalance_Round measures one round of continuous balancing, which runs on the controller's thread.
func BenchmarkBalance_Round(b *testing.B) {
	c := hotCluster(1, 30, 3, event.Traffic{WriteRate: 1 << 20})
	c.Partitions = slices.Repeat(c.Partitions, 56) // about 100,000
	for b.Loop() {
		New(c).Balance(Goal{Tolerance: 2000, MaxMoves: 16, MaxSteps: 200_000})
	}
}
