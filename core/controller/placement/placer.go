package placement

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Placer places the new partitions of one request. Each placement accounts for the earlier ones.
type Placer struct {
	brokers []broker // in the order that breaks ties
	byNode  map[event.NodeID]int
	racks   int
	shards  int // of all brokers
	cluster tally
}

type broker struct {
	*metadata.Broker
	rack       int
	firstShard int // the index of its shard 0 among all shards
}

// maxCounted is the number of partitions above which a Placer ignores the other topics. Counting them would take long,
// and with so many partitions per shard, random choices are even enough.
const maxCounted = 8192

// Counter keeps the counts of the last image, so that a request visits only the topics that have changed since. That
// does not affect any placement. The zero value is ready to use.
type Counter struct {
	im      *metadata.Image
	brokers []*metadata.Broker
	counted *Placer // has the brokers in their given order, and places nothing
}

// NewPlacer returns a Placer for the given brokers of im, of which there must be at least one. random breaks ties.
func (c *Counter) NewPlacer(im *metadata.Image, brokers []*metadata.Broker, random uint64) *Placer {
	pl := newEmpty(brokers, random)
	if im.PartitionCount() > maxCounted {
		*c = Counter{}
		return pl
	}
	if !slices.Equal(c.brokers, brokers) {
		*c = Counter{metadata.New(event.UUID{}), slices.Clone(brokers), newEmpty(brokers, 0)}
	}
	for old, t := range im.ChangedTopics(c.im) {
		c.counted.count(&c.counted.cluster, old, -1)
		c.counted.count(&c.counted.cluster, t, 1)
	}
	c.im = im
	first := c.counted.byNode[pl.brokers[0].Node]
	pl.cluster = c.counted.cluster.rotated(c.counted.shard(first, 0))
	return pl
}

func newEmpty(brokers []*metadata.Broker, random uint64) *Placer {
	pl, racks := &Placer{byNode: map[event.NodeID]int{}}, []string(nil)
	first := int(random % uint64(len(brokers)))
	for i, b := range rotated(brokers, first) {
		if !slices.Contains(racks, b.Rack) { // Brokers without a rack share the rack "".
			racks = append(racks, b.Rack)
		}
		pl.brokers = append(pl.brokers, broker{Broker: b, rack: slices.Index(racks, b.Rack), firstShard: pl.shards})
		pl.byNode[b.Node] = i
		pl.shards += b.ShardCount()
	}
	pl.racks, pl.cluster = len(racks), pl.newTally()
	return pl
}

func (pl *Placer) shard(broker, number int) shard {
	return shard{broker, pl.brokers[broker].firstShard + number, int32(pl.brokers[broker].ShardCount())}
}

func (pl *Placer) newTally() tally {
	return tally{brokers: make([]count, len(pl.brokers)), shards: make([]count, pl.shards)}
}

// count adds the replicas of topic, which may be nil, n times to t, apart from those on brokers that pl lacks.
func (pl *Placer) count(t *tally, topic *metadata.Topic, n int32) {
	if topic == nil {
		return
	}
	for p := range topic.Partitions() {
		leader, hasLeader := shard{}, false
		for r, node := range p.Replicas {
			i, ok := pl.byNode[node]
			if !ok {
				continue
			}
			s := pl.shard(i, int(pl.brokers[i].ShardOf(topic.ID, p)))
			if r == 0 {
				leader, hasLeader = s, true
				t.addLeader(s, n)
				continue
			}
			t.addFollower(s, n)
			if r == 1 && hasLeader {
				t.addSuccessor(leader, s, n)
			}
		}
	}
}

// Brokers returns the number of brokers among which pl chooses.
func (pl *Placer) Brokers() int { return len(pl.brokers) }

// ChooseID calls draw until it returns a topic ID with which the given number of partitions reach the shard numbers
// that lead the fewest. That takes about as many calls as a broker has shards, or fewer.
func (pl *Placer) ChooseID(partitions int, draw func() event.UUID) event.UUID {
	shards := slices.MaxFunc(pl.brokers, func(a, b broker) int { return a.ShardCount() - b.ShardCount() }).ShardCount()
	// A topic whose partition 0 is in shard s adds one more partition to the shards from s on than to the others.
	crowding := make([]int32, shards)
	for _, b := range pl.brokers {
		for s := 0; s < shards && b.ShardCount() == shards; s++ {
			for p := range partitions % shards {
				crowding[s] += pl.cluster.shards[b.firstShard+(s+p)%shards].leaders
			}
		}
	}
	for least := slices.Min(crowding); ; {
		if id := draw(); crowding[metadata.HashShard(event.TP{Topic: id}, shards)] == least {
			return id
		}
	}
}

// Place returns the replicas, leader first, of the next partitions of a topic. A new topic needs only its ID. replicas
// must not exceed Brokers.
func (pl *Placer) Place(topic *metadata.Topic, partitions, replicas int) [][]event.NodeID {
	x := &extension{Placer: pl, topic: pl.newTally(), inRack: make([]int, pl.racks)}
	pl.count(&x.topic, topic, 1)
	for _, b := range pl.brokers {
		x.start = append(x.start, int(metadata.HashShard(topic.TP(topic.Count()), b.ShardCount())))
	}
	leaders := x.chooseLeaders(partitions)
	lists := make([][]shard, partitions)
	for p := range lists {
		lists[p] = x.chooseFollowers(p, leaders[p], replicas)
	}
	for x.levelFollowers(lists) {
	}
	plan := make([][]event.NodeID, partitions)
	for p, list := range lists {
		for _, s := range list {
			plan[p] = append(plan[p], pl.brokers[s.broker].Node)
		}
	}
	return plan
}

// WidestSpread returns the metadata.Image.Spread of a partition that is placed on the given brokers of im.
func WidestSpread(im *metadata.Image, brokers []*metadata.Broker, replicas int) int32 {
	return im.Spread(newEmpty(brokers, 0).Place(&metadata.Topic{}, 1, replicas)[0])
}

// extension is the state of one call of Place. It numbers the new partitions from 0.
type extension struct {
	*Placer
	topic  tally
	start  []int // by broker: the shard number of the first new partition
	inRack []int // the replicas of the present partition
}

// shardOf returns the shard that would hold new partition p on a broker.
func (x *extension) shardOf(p, broker int) shard {
	return x.shard(broker, (x.start[broker]+p)%x.brokers[broker].ShardCount())
}

// best returns the shard for p on the broker, apart from those in taken, that suits the racks, then the topic and then
// the cluster best.
func (x *extension) best(p int, taken []shard, rate func(*tally, shard) score) shard {
	best, bestScore := shard{broker: -1}, score{}
	for i := range x.brokers {
		if hasBroker(taken, i) {
			continue
		}
		s := x.shardOf(p, i)
		topicScore, order := rate(&x.topic, s), -1
		if best.broker >= 0 {
			order = cmp.Or(x.inRack[x.brokers[i].rack]-x.inRack[x.brokers[best.broker].rack],
				slices.Compare(topicScore[:], bestScore[:]))
		}
		if order == 0 {
			a, b := rate(&x.cluster, s), rate(&x.cluster, best)
			order = slices.Compare(a[:], b[:])
		}
		if order < 0 {
			best, bestScore = s, topicScore
		}
	}
	return best
}

func (x *extension) addLeader(s shard, n int32) {
	x.topic.addLeader(s, n)
	x.cluster.addLeader(s, n)
}

// chooseLeaders returns the leader of each new partition.
func (x *extension) chooseLeaders(partitions int) []shard {
	leaders := make([]shard, partitions)
	for p := range leaders {
		leaders[p] = x.best(p, nil, (*tally).scoreLeader)
		x.addLeader(leaders[p], 1)
	}
	for x.levelLeaders(leaders) {
	}
	return leaders
}

// levelLeaders passes one partition to the broker that leads the fewest, from a shard and a broker that lead more, and
// reports whether it could. The choice by shard alone can leave two brokers further apart than one partition.
func (x *extension) levelLeaders(leaders []shard) bool {
	brokers, shards, least := x.topic.brokers, x.topic.shards, 0
	for i := range brokers {
		if brokers[i].leaders < brokers[least].leaders {
			least = i
		}
	}
	for p, from := range slices.Backward(leaders) {
		to := x.shardOf(p, least)
		if brokers[from.broker].leaders > brokers[least].leaders+1 &&
			(shards[from.index].leaders > shards[to.index].leaders || from.of != to.of) {
			x.addLeader(from, -1)
			x.addLeader(to, 1)
			leaders[p] = to
			return true
		}
	}
	return false
}

// chooseFollowers returns all replicas of new partition p.
func (x *extension) chooseFollowers(p int, leader shard, replicas int) []shard {
	list := append(make([]shard, 0, replicas), leader)
	for len(list) < replicas {
		x.inRack[x.brokers[list[len(list)-1].broker].rack]++
		rate := (*tally).scoreFollower
		if len(list) == 1 {
			rate = func(t *tally, s shard) score { return t.scoreSuccessor(leader, s, &x.cluster) }
		}
		list = append(list, x.best(p, list, rate))
		x.addFollower(list, len(list)-1, 1)
	}
	clear(x.inRack)
	return list
}

// addFollower counts replica r of a list n more times.
func (x *extension) addFollower(list []shard, r int, n int32) {
	for _, t := range [2]*tally{&x.topic, &x.cluster} {
		t.addFollower(list[r], n)
		if r == 1 {
			t.addSuccessor(list[0], list[1], n)
		}
	}
}

func hasBroker(list []shard, broker int) bool {
	return slices.ContainsFunc(list, func(s shard) bool { return s.broker == broker })
}

// maxFollowerGap is by how many replicas of a topic two brokers may differ for the sake of even second replicas.
const maxFollowerGap = 2

// levelFollowers passes one follower to a broker with too few replicas, and reports whether it could. That makes
// neither the racks of a partition nor the successors of a shard less even.
func (x *extension) levelFollowers(lists [][]shard) bool {
	brokers := x.topic.brokers
	most := slices.MaxFunc(brokers, func(a, b count) int { return cmp.Compare(a.replicas, b.replicas) }).replicas
	for i := range brokers {
		for p := 0; p < len(lists) && brokers[i].replicas+maxFollowerGap < most; p++ {
			list, to := lists[p], x.shardOf(p, i)
			for r := 1; r < len(list) && !hasBroker(list, i); r++ {
				if brokers[list[r].broker].replicas > brokers[i].replicas+maxFollowerGap && x.canReplace(list, r, to) {
					x.addFollower(list, r, -1)
					list[r] = to
					x.addFollower(list, r, 1)
					return true
				}
			}
		}
	}
	return false
}

func (x *extension) canReplace(list []shard, r int, to shard) bool {
	from, leader := list[r], &x.topic.shards[list[0].index]
	others := func(s shard) (n int) {
		for i, other := range list {
			if i != r && x.brokers[other.broker].rack == x.brokers[s.broker].rack {
				n++
			}
		}
		return n
	}
	return others(to) <= others(from) && (r > 1 || leader.successorsOn(to.broker) < leader.successorsOn(from.broker)) &&
		(x.topic.shards[to.index].replicas <= x.topic.shards[from.index].replicas || from.of != to.of)
}
