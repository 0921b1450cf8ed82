package planner

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

// shardedCluster has one topic with four partitions per shard. Brokers and shards both take them in turn, so the two
// patterns coincide whenever their numbers share a factor.
type shardedCluster struct {
	Cluster
	shards int
}

func newShardedCluster(brokers, shards, racks, factor int) *shardedCluster {
	c, r := &shardedCluster{shards: shards}, rand.New(1)
	for i := range brokers {
		c.Brokers = append(c.Brokers, Broker{Node: event.NodeID(i), Rack: fmt.Sprint(i % racks)})
	}
	for i := range 4 * brokers * shards {
		p := Partition{Bytes: 1<<30 + int64(r.Uint64()%(1<<24)), Rank: r.Uint64(), Shard: i % shards}
		p.WriteRate = 1<<20 + int64(r.Uint64()%(1<<14))
		for k := range factor {
			p.Replicas = append(p.Replicas, event.NodeID((i+k)%brokers))
		}
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

func drawShardedCluster(t *rapid.T, spare int) *shardedCluster {
	racks, shards := rapid.IntRange(1, 3).Draw(t, "racks"), rapid.IntRange(1, 16).Draw(t, "shards")
	brokers := racks * rapid.IntRange(1+spare, 30/racks).Draw(t, "brokers per rack")
	return newShardedCluster(brokers, shards, racks, rapid.IntRange(1, min(3, brokers-spare)).Draw(t, "replicas"))
}

// checkShares fails if a shard leads, or stores if that is set, more than 1.3 times its share.
func (c *shardedCluster) checkShares(t rapid.TB, stores bool) {
	type shard struct {
		node    event.NodeID
		number  int
		leaders bool
	}
	counts, totals := map[shard]int{}, map[bool]int{}
	for _, p := range c.Partitions {
		counts[shard{p.Replicas[0], p.Shard, true}]++
		totals[true]++
		for _, node := range p.Replicas {
			counts[shard{node, p.Shard, false}]++
			totals[false]++
		}
	}
	for s, n := range counts {
		// Where the share is small, one partition more than it may be the least that is possible.
		if shards := len(c.Brokers) * c.shards; (s.leaders || stores) && 10*n*shards > 13*totals[s.leaders] &&
			n > totals[s.leaders]/shards+1 {
			t.Fatalf("%+v has %d of %d on %d shards", s, n, totals[s.leaders], shards)
		}
	}
}

func (c *shardedCluster) balance(t rapid.TB) {
	pl := New(&c.Cluster)
	if !pl.Balance(Goal{Tolerance: 1000}) {
		t.Fatal("the bytes are not balanced")
	}
	c.adopt(pl)
	c.checkShares(t, true)
	again := New(&c.Cluster)
	again.Balance(Goal{Tolerance: 1000})
	if changed := c.adopt(again); changed > 0 {
		t.Fatalf("a second plan changes %d partitions", changed)
	}
	if skews := New(&c.Cluster).FindSkews(1); len(skews) > 0 {
		t.Fatalf("%+v remains", skews[0])
	}
}

func TestBalance_EvensOutShards(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) { drawShardedCluster(t, 0).balance(t) })
}

func TestBalance_KeepsShardsEvenOnNewBrokers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks, shards := rapid.IntRange(1, 3).Draw(t, "racks"), rapid.IntRange(1, 8).Draw(t, "shards")
		c := newShardedCluster(3*rapid.IntRange(1, 3).Draw(t, "size")*racks, shards, racks, 3)
		for rack := range racks {
			c.Brokers = append(c.Brokers, Broker{Node: event.NodeID(len(c.Brokers)), Rack: fmt.Sprint(rack)})
		}
		c.balance(t)
	})
}

func (c *shardedCluster) replaceFirstBroker(t rapid.TB) {
	c.balance(t)
	lost := c.Brokers[0]
	c.Brokers = c.Brokers[1:]
	pl := New(&c.Cluster)
	for i, p := range c.Partitions {
		if slices.Contains(p.Replicas, lost.Node) {
			pl.Replace(i, lost.Node)
		}
	}
	c.adopt(pl)
	// With racks, the others in the lost broker's rack may have to store all its replicas.
	c.checkShares(t, !slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Rack != lost.Rack }))
}

// The rest of the lost broker's rack exceeds its share of replicas, which must not hide which broker leads less.
func TestReplace_KeepsLeadersEvenInACrowdedRack(t *testing.T) {
	newShardedCluster(9, 6, 3, 3).replaceFirstBroker(t)
}

func TestReplace_KeepsShardsEven(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) { drawShardedCluster(t, 1).replaceFirstBroker(t) })
}

// The random tests above draw from these shapes.
func TestShards_AreEvenInEveryShape(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "plans 2,500 clusters")
	for racks := 1; racks <= 3; racks++ {
		for brokers := racks; brokers <= 30; brokers += racks {
			for shards := 1; shards <= 16; shards++ {
				for factor := 1; factor <= min(3, brokers); factor++ {
					name := fmt.Sprintf("%dx%d,%d-racks,%d-replicas", brokers, shards, racks, factor)
					t.Run(name, func(t *testing.T) {
						c := newShardedCluster(brokers, shards, racks, factor)
						if brokers > max(racks, factor) {
							c.replaceFirstBroker(t)
						} else {
							c.balance(t)
						}
					})
				}
			}
		}
	}
}

func TestBalance_SpreadsSecondReplicas(t *testing.T) {
	c := newShardedCluster(3, 12, 1, 3)
	pl := New(&c.Cluster)
	pl.Balance(Goal{Tolerance: 1000})
	successors := map[event.NodeID]int{}
	for i := range c.Partitions {
		if replicas := pl.Replicas(i); replicas[0] == 0 {
			successors[replicas[1]]++
		}
	}
	if gap := successors[1] - successors[2]; max(gap, -gap) > 5 {
		t.Errorf("the partitions of broker 0 would go to %v", successors)
	}
}

func TestFindSkews(t *testing.T) {
	skews := New(&newShardedCluster(6, 6, 1, 3).Cluster).FindSkews(2)
	if len(skews) != 2 || !skews[0].Leaders || skews[0].Has != 24 || skews[0].Share != 4 || skews[0].SmallTopics {
		t.Errorf("got %+v, want two shards that lead 24 partitions instead of 4", skews)
	}
	// The only broker of a rack has a replica of every partition, and no plan can change that.
	c := newShardedCluster(5, 6, 1, 2)
	c.Brokers = append(c.Brokers, Broker{Node: 5, Rack: "other"})
	for i := range c.Partitions {
		c.Partitions[i].Replicas[1] = 5
	}
	if skews := New(&c.Cluster).FindSkews(2); len(skews) > 0 {
		t.Errorf("got %+v, want none", skews)
	}
}
