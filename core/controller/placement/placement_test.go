package placement

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// cluster is an image whose topics a Placer has placed.
type cluster struct {
	im      *metadata.Image
	brokers []*metadata.Broker
	rand    *rand.Source
	counter Counter
}

func newCluster(seed uint64, racks []string, shards func(broker int) int) *cluster {
	c := &cluster{im: metadata.New(event.UUID{1}), rand: rand.New(seed)}
	for i, rack := range racks {
		c.brokers = append(c.brokers,
			&metadata.Broker{Node: event.NodeID(i), Rack: rack, Directories: make([]event.UUID, 1+shards(i))})
	}
	return c
}

func newEqualCluster(seed uint64, brokers, shards, racks int) *cluster {
	names := make([]string, brokers)
	for i := range names {
		names[i] = fmt.Sprint(i % racks)
	}
	return newCluster(seed, names, func(int) int { return shards })
}

func (c *cluster) apply(records ...metadata.Record) {
	e := c.im.Edit()
	for i, r := range records {
		if err := e.Apply(c.im.Offset()+1+int64(i), 0, r); err != nil {
			panic(err)
		}
	}
	c.im = e.Image()
}

// add adds partitions to a topic, which it creates if necessary.
func (c *cluster) add(name string, partitions, replicas int) {
	pl := c.counter.NewPlacer(c.im, c.brokers, c.rand.Uint64())
	if c.im.TopicNamed(name) == nil {
		c.apply(&metadata.TopicRecord{Name: name, ID: pl.ChooseID(partitions, func() (id event.UUID) {
			for i := range id {
				id[i] = byte(c.rand.Uint64())
			}
			return id
		})})
	}
	t := c.im.TopicNamed(name)
	var records []metadata.Record
	for i, nodes := range pl.Place(t, partitions, replicas) {
		records = append(records, &metadata.PartitionRecord{
			Topic: t.ID, Partition: t.Count() + int32(i), Replicas: nodes, ISR: nodes, Leader: nodes[0],
		})
	}
	c.apply(records...)
}

// addTopics creates topics of random sizes with three replicas and the given number of partitions in all.
func (c *cluster) addTopics(partitions int) {
	for partitions > 0 {
		n := min(partitions, 16+c.rand.IntN(200))
		c.add(fmt.Sprint("t", partitions), n, 3)
		partitions -= n
	}
}

// loads counts the partitions that each shard and each broker leads and stores while one broker, or none, is down.
type loads struct{ shardLeads, shardStores, leads, stores []int }

func (c *cluster) loads(down event.NodeID) loads {
	n, shards := len(c.brokers), c.brokers[0].ShardCount()
	l := loads{make([]int, n*shards), make([]int, n*shards), make([]int, n), make([]int, n)}
	for t := range c.im.Topics() {
		for p := range t.Partitions() {
			shard := int(metadata.HashShard(t.TP(p.Number), shards))
			up := slices.DeleteFunc(slices.Clone(p.Replicas), func(n event.NodeID) bool { return n == down })
			for i, node := range up {
				l.stores[node]++
				l.shardStores[int(node)*shards+shard]++
				if i == 0 {
					l.leads[node]++
					l.shardLeads[int(node)*shards+shard]++
				}
			}
		}
	}
	return l
}

// checkShares fails if a shard has more than 1.3 times its share, with all brokers or after the failure of one.
func (c *cluster) checkShares(t *rapid.T, replicas int) {
	check := func(what string, counts []int, brokers int) {
		total := 0
		for _, n := range counts {
			total += n
		}
		if shards := brokers * c.brokers[0].ShardCount(); 10*slices.Max(counts)*shards > 13*total {
			t.Fatalf("%s, by broker and shard: %v", what, counts)
		}
	}
	l := c.loads(event.NoNode)
	check("leaders", l.shardLeads, len(c.brokers))
	check("replicas", l.shardStores, len(c.brokers))
	if replicas > 1 {
		down := rapid.IntRange(0, len(c.brokers)-1).Draw(t, "down")
		check("leaders after a failure", c.loads(event.NodeID(down)).shardLeads, len(c.brokers)-1)
	}
}

func drawEqualCluster(t *rapid.T) (c *cluster, partitions, replicas int) {
	racks, shards := rapid.IntRange(1, 3).Draw(t, "racks"), rapid.IntRange(1, 16).Draw(t, "shards")
	brokers := racks * rapid.IntRange(1, 30/racks).Draw(t, "brokers per rack")
	c = newEqualCluster(rapid.Uint64().Draw(t, "seed"), brokers, shards, racks)
	return c, 4 * brokers * shards, rapid.IntRange(1, min(3, brokers)).Draw(t, "replicas")
}

func TestPlace_EveryShardGetsItsShare(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, partitions, replicas := drawEqualCluster(t)
		c.add("t", partitions, replicas)
		c.checkShares(t, replicas)
	})
}

func TestPlace_AddedPartitionsKeepTheShares(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, partitions, replicas := drawEqualCluster(t)
		for range 4 {
			n := rapid.IntRange(1, max(1, partitions/4)).Draw(t, "partitions")
			c.add("t", n, replicas)
			partitions -= n
			if partitions == 0 {
				break
			}
		}
		c.add("t", partitions, replicas)
		c.checkShares(t, replicas)
	})
}

func TestPlace_SmallTopicsAreEvenTogether(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		brokers, shards := 3*rapid.IntRange(1, 2).Draw(t, "brokers per rack"), rapid.IntRange(1, 6).Draw(t, "shards")
		c := newEqualCluster(rapid.Uint64().Draw(t, "seed"), brokers, shards, 3)
		for i := range 4 * brokers * shards {
			c.add(fmt.Sprint("t", i), 1, 3)
		}
		c.checkShares(t, 1)
	})
}

// If each topic were even only by itself, many could fail over to the same shard.
func TestPlace_ManyTopicsFailOverEvenly(t *testing.T) {
	const brokers, shards, share = 12, 12, 8
	for seed := range uint64(10) {
		c := newEqualCluster(seed, brokers, shards, 3)
		c.addTopics(share * brokers * shards)
		for down := range event.NodeID(brokers) {
			if got, want := slices.Max(c.loads(down).shardLeads), 13*share*brokers/10/(brokers-1); got > want {
				t.Errorf("seed %d, broker %d down: a shard leads %d partitions, want at most %d", seed, down, got, want)
			}
		}
	}
}

// No older topic fails over to a broker that has just been added, but a new topic must not make up for that.
func TestPlace_AddedBrokersDoNotAttractAllSuccessors(t *testing.T) {
	const brokers, shards, want = 12, 16, 4 // A broker's 16 partitions can fail over to 8 brokers in other racks.
	for seed := range uint64(10) {
		c := newEqualCluster(seed, brokers, shards, 3)
		all := c.brokers
		c.brokers = all[:9]
		c.addTopics(1000)
		c.brokers = all
		c.add("new", brokers*shards, 3)
		inherited := map[[2]event.NodeID]int{}
		for p := range c.im.TopicNamed("new").Partitions() {
			inherited[[2]event.NodeID(p.Replicas)]++
		}
		if got := slices.Max(slices.Collect(maps.Values(inherited))); got > want {
			t.Errorf("seed %d: %d partitions fail over from one broker to another, want at most %d", seed, got, want)
		}
	}
}

// C-11: for any racks and shard counts, each partition spans as many racks as possible, and brokers get equal shares.
func TestPlace_AnyRacks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		names := rapid.SliceOfN(rapid.SampledFrom([]string{"", "a", "b", "c", "d"}), 1, 12).Draw(t, "racks")
		shards := rapid.SliceOfN(rapid.IntRange(1, 6), 1, 2).Draw(t, "shards")
		c := newCluster(rapid.Uint64().Draw(t, "seed"), names, func(i int) int { return shards[i%len(shards)] })
		replicas := rapid.IntRange(1, min(5, len(names))).Draw(t, "replicas")
		c.add("t", rapid.IntRange(1, 50).Draw(t, "partitions"), replicas)
		racks := len(slices.Compact(slices.Sorted(slices.Values(names))))
		for p := range c.im.TopicNamed("t").Partitions() {
			in := map[string]bool{}
			for _, n := range p.Replicas {
				in[names[n]] = true
			}
			distinct, wantRacks := slices.Compact(slices.Sorted(slices.Values(p.Replicas))), min(replicas, racks)
			if len(distinct) != replicas || len(in) != wantRacks {
				t.Fatalf("got %v in racks %v, want %d brokers in %d racks", p.Replicas, in, replicas, wantRacks)
			}
		}
		l := c.loads(event.NoNode)
		if slices.Max(l.leads)-slices.Min(l.leads) > 1 {
			t.Fatalf("leaders by broker: %v", l.leads)
		}
		// Brokers in small racks get more replicas, so compare within a rack.
		for i := range names {
			for j := range names {
				if names[i] == names[j] && l.stores[i]-l.stores[j] > 2 {
					t.Fatalf("replicas by broker: %v, in racks %q", l.stores, names)
				}
			}
		}
	})
}

// With racks of equal size, replicas are balanced across all brokers.
func TestPlace_EqualRacks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		racks := rapid.IntRange(2, 5).Draw(t, "racks")
		brokers := racks * rapid.IntRange(1, 4).Draw(t, "brokers per rack")
		c := newEqualCluster(rapid.Uint64().Draw(t, "seed"), brokers, rapid.IntRange(1, 6).Draw(t, "shards"), racks)
		c.add("t", rapid.IntRange(1, 50).Draw(t, "partitions"), rapid.IntRange(1, min(5, brokers)).Draw(t, "replicas"))
		if stores := c.loads(event.NoNode).stores; slices.Max(stores)-slices.Min(stores) > 2 {
			t.Fatalf("replicas by broker: %v", stores)
		}
	})
}

func TestCounter_PlacesAsAfterCountingAllTopics(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newCluster(rapid.Uint64().Draw(t, "seed"), make([]string, 5), func(broker int) int { return 1 + broker%3 })
		images := []*metadata.Image{c.im}
		for range 30 {
			name := fmt.Sprint(c.rand.IntN(8))
			switch topic := c.im.TopicNamed(name); {
			case c.rand.IntN(10) == 0: // A draft is discarded.
				c.im = images[c.rand.IntN(len(images))]
			case topic != nil && c.rand.IntN(2) == 0:
				c.apply(&metadata.RemoveTopicRecord{Topic: topic.ID})
			default:
				c.add(name, 1+c.rand.IntN(5), 3)
			}
			images = append(images, c.im)
			brokers, random := c.brokers[c.rand.IntN(6)/5:], c.rand.Uint64()
			kept, counted := c.counter.NewPlacer(c.im, brokers, random), newEmpty(brokers, random)
			for topic := range c.im.Topics() {
				counted.count(&counted.cluster, topic, 1)
			}
			got, want := kept.Place(&metadata.Topic{}, 4, 3), counted.Place(&metadata.Topic{}, 4, 3)
			if !slices.EqualFunc(got, want, slices.Equal) {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	})
}

// BenchmarkPlace measures the largest request on a large cluster, which is one step of the controller.
func BenchmarkPlace(b *testing.B) {
	c := newEqualCluster(1, 30, 12, 3)
	for b.Loop() {
		c.counter.NewPlacer(c.im, c.brokers, 0).Place(&metadata.Topic{}, 10_000, 3)
	}
}
