package planner

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// group is a set of partitions that are in the same shard on every broker, so a broker with more than its share of them
// has one shard and one disk that work more than the others. Each large topic has its own groups, because it may be the
// only busy one.
type group struct {
	partitions []*partition // by rank
	// These count by host.index. They are nil until Planner.groupOf needs them.
	replicas, leaders []int
	totalReplicas     int
}

// A broker has too much of a group if it exceeds its share by more than this, in percent, and by more than 1.
const groupTolerance = 25

// makeGroups divides the partitions into groups, once.
func (pl *Planner) makeGroups() {
	if pl.groups != nil {
		return
	}
	sizes, shards := []int(nil), 1
	for i := range pl.partitions {
		p := &pl.partitions[i]
		sizes = append(sizes, make([]int, max(0, p.Topic+1-len(sizes)))...)
		sizes[p.Topic]++
		shards = max(shards, p.Shard+1)
	}
	first, groups := make([]int, len(sizes)), shards // The small topics share the first groups.
	for topic, size := range sizes {
		if size >= 2*shards && shards > 1 {
			first[topic] = groups
			groups += shards
		}
	}
	pl.groups = make([]group, groups)
	for i := range pl.partitions {
		p := &pl.partitions[i]
		p.group = &pl.groups[first[p.Topic]+p.Shard]
		p.group.partitions = append(p.group.partitions, p)
	}
}

// groupOf returns the group of p, with its counts.
func (pl *Planner) groupOf(p *partition) *group {
	pl.makeGroups()
	g := p.group
	if g.replicas == nil {
		g.replicas, g.leaders = make([]int, len(pl.byNode)), make([]int, len(pl.byNode))
		slices.SortFunc(g.partitions, compareRanks)
		for _, q := range g.partitions {
			g.count(q, 1)
		}
	}
	return g
}

func compareRanks(p, q *partition) int { return cmp.Or(cmp.Compare(p.Rank, q.Rank), p.index-q.index) }

// count is partition.count for the group of p. g may be nil.
func (g *group) count(p *partition, sign int) {
	if g == nil || g.replicas == nil {
		return
	}
	for _, h := range p.hosts {
		g.replicas[h.index] += sign
		g.totalReplicas += sign
	}
	g.leaders[p.hosts[0].index] += sign
}

// limit returns the most that one broker should have of a total, given a tolerance in percent.
func (pl *Planner) limit(total, tolerance int) int {
	return max(total/len(pl.hosts)+1, total*(100+tolerance)/100/len(pl.hosts))
}

// hasReplicaSlot reports whether h can get a replica of p without having too much of its group.
func (pl *Planner) hasReplicaSlot(p *partition, h *host) bool {
	g := pl.groupOf(p)
	return len(pl.groups) == 1 || g.replicas[h.index] < pl.limit(g.totalReplicas, groupTolerance)
}

// hasLeaderSlot reports whether h can become the preferred leader of p without leading too much of its group.
func (pl *Planner) hasLeaderSlot(p *partition, h *host) bool {
	g := pl.groupOf(p)
	return len(pl.groups) == 1 || g.leaders[h.index] < pl.limit(len(g.partitions), groupTolerance)
}

// eachGroup calls level for the groups with several partitions, and reports whether any call returned true.
func (b *balancer) eachGroup(level func(*group) bool) (changed bool) {
	b.makeGroups()
	for i := 0; len(b.groups) > 1 && i < len(b.groups) && !b.exhausted(); i++ {
		if list := b.groups[i].partitions; len(list) > 1 && level(b.groupOf(list[0])) {
			changed = true
		}
	}
	return changed
}

// most returns the open broker with the highest of counts.
func (b *balancer) most(counts []int) *host {
	return slices.MaxFunc(b.hosts, func(x, y *host) int { return counts[x.index] - counts[y.index] })
}

// levelGroupReplicas evens out the replicas of g if a broker has too many, and reports whether it moved any.
func (b *balancer) levelGroupReplicas(g *group) (moved bool) {
	if g.replicas[b.most(g.replicas).index] <= b.limit(g.totalReplicas, groupTolerance) {
		return false
	}
	load := func(h *host) int64 { return int64(g.replicas[h.index]) }
	return b.level(load, func(from, to *host) bool { return load(from)-load(to) > 1 && b.exchange(g, from, to) })
}

// exchange moves a replica of g between two brokers, and one of a group that the second has more of in the opposite
// direction. The two are so alike that the balance of bytes and traffic stays. It reports whether it found such a pair.
func (b *balancer) exchange(g *group, from, to *host) bool {
	returnable := slices.DeleteFunc(slices.Clone(to.replicas), func(q *partition) bool {
		other := b.groupOf(q)
		return other.replicas[to.index] <= other.replicas[from.index] || !b.canShift(q, to, from)
	})
	fewestBytes, mostBytes := b.transferable(hostWeight, from, to)
	leastTraffic, mostTraffic := b.transferable(hostTraffic, from, to)
	anyTraffic := b.total(hostTraffic)/int64(len(b.hosts)) < minTraffic
	for _, p := range g.partitions {
		if !slices.Contains(p.hosts, from) || !b.canShift(p, from, to) {
			continue
		}
		q := nearest(returnable, p.weight-mostBytes-1, p.weight, p.weight-fewestBytes+1, func(q *partition) bool {
			b.steps++
			traffic := p.replicaTraffic() - q.replicaTraffic()
			return anyTraffic || leastTraffic <= traffic && traffic <= mostTraffic
		})
		if q != nil {
			b.shift(p, from, to)
			b.shift(q, to, from)
			return true
		}
	}
	return false
}

// transferable returns the least and the most of a load that one broker can pass to another while both stay in the
// range at which Balance aims, or come no further from it. The least is not positive, and the most is not negative.
func (b *balancer) transferable(load func(*host) int64, from, to *host) (least, most int64) {
	lower, upper := b.goal(load)
	return -max(0, min(load(to)-lower, upper-load(from))), max(0, min(load(from)-lower, upper-load(to)))
}

// levelGroupLeaders evens out the preferred leaders of g if a broker has too many, and reports whether any changed.
func (b *balancer) levelGroupLeaders(g *group) bool {
	if g.leaders[b.most(g.leaders).index] <= b.limit(len(g.partitions), groupTolerance) {
		return false
	}
	l := b.newLeadership(g.partitions, func(h *host) int { return g.leaders[h.index] })
	l.mayLead = func(*partition, *host) bool { return true }
	return b.levelLeadership(l)
}

// Skew describes a shard that has far more than its share of some partitions.
type Skew struct {
	Partition   int  // the index of one of them
	SmallTopics bool // they are those of all small topics, and not of one topic
	Node        event.NodeID
	Leaders     bool // Has and Share count preferred leaders, and not replicas
	Has         int
	Share       int // rounded up
}

// skewTolerance is groupTolerance for FindSkews. It is higher, so that a balanced cluster stays far from it.
const skewTolerance = 50

// FindSkews returns at most one Skew for each shard number of each topic, and only those that Balance can reduce if
// the sizes of the partitions allow it. It stops after the given number, and leaves an arbitrary assignment behind.
func (pl *Planner) FindSkews(most int) (skews []Skew) {
	if len(pl.hosts) == 0 {
		return nil
	}
	b := &balancer{Planner: pl}
	var suspects []Skew
	b.eachGroup(func(g *group) bool {
		if s, ok := b.skewOf(g); ok {
			suspects = append(suspects, s)
		}
		return false
	})
	if len(suspects) > 0 {
		b.weigh()
	}
	for _, s := range suspects {
		g, h := pl.partitions[s.Partition].group, pl.byNode[s.Node]
		canExchange := func(to *host) bool { return g.replicas[to.index] < s.Share && b.exchange(g, h, to) }
		if len(skews) < most && (s.Leaders && b.levelGroupLeaders(g) || slices.ContainsFunc(b.hosts, canExchange)) {
			skews = append(skews, s)
		}
	}
	return skews
}

func (b *balancer) skewOf(g *group) (_ Skew, ok bool) {
	counts, total, leaders := g.leaders, len(g.partitions), true
	if counts[b.most(counts).index] <= b.limit(total, skewTolerance)+1 {
		counts, total, leaders = g.replicas, g.totalReplicas, false
	}
	h := b.most(counts)
	s := Skew{
		Partition: g.partitions[0].index, SmallTopics: g == &b.groups[g.partitions[0].Shard], Node: h.Node,
		Leaders: leaders, Has: counts[h.index], Share: (total + len(b.hosts) - 1) / len(b.hosts),
	}
	return s, s.Has > b.limit(total, skewTolerance)+1
}
