package planner

import (
	"cmp"
	"slices"
)

// leadership finds partitions whose leader can hand over to a given follower.
type leadership struct {
	// byPair lists the partitions for each leader and follower. Those that have since got another leader are removed
	// when they are found.
	byPair  map[[2]*host][]*partition
	leads   func(*host) int // the count that is levelled
	mayLead func(*partition, *host) bool
}

// balanceLeaders makes the numbers of preferred leaders as equal as the replicas allow, if they are outside the
// tolerance. It only reorders replicas, which copies nothing.
func (b *balancer) balanceLeaders() {
	if !b.within(hostLeaders, 1) {
		b.levelLeaders(func(*partition) bool { return true })
	}
}

// levelLeaders is balanceLeaders for any imbalance, using only some partitions.
func (b *balancer) levelLeaders(usable func(*partition) bool) {
	if b.exhausted() {
		return
	}
	list := slices.DeleteFunc(b.sorted(compareRanks), func(p *partition) bool { return !usable(p) })
	b.levelLeadership(b.newLeadership(list, func(h *host) int { return h.usage.Leaders }))
}

func (b *balancer) newLeadership(partitions []*partition, leads func(*host) int) *leadership {
	l := &leadership{byPair: map[[2]*host][]*partition{}, leads: leads, mayLead: b.hasLeaderSlot}
	for _, p := range partitions {
		if !p.Fixed {
			l.add(p)
		}
	}
	return l
}

// levelLeadership makes l.leads as equal as it can, and reports whether it changed any leader.
func (b *balancer) levelLeadership(l *leadership) (changed bool) {
	for hosts := slices.Clone(b.hosts); !b.exhausted(); b.steps += len(hosts) {
		slices.SortStableFunc(hosts, func(x, y *host) int {
			return cmp.Or(l.leads(x)-l.leads(y), x.usage.Leaders-y.usage.Leaders)
		})
		if !slices.ContainsFunc(hosts, func(h *host) bool { return l.gainOne(h, hosts) }) {
			break
		}
		changed = true
	}
	return changed
}

// prefer makes h, which has a replica, the preferred leader of p.
func (p *partition) prefer(h *host) {
	p.count(-1)
	i := slices.Index(p.hosts, h)
	p.hosts[0], p.hosts[i] = p.hosts[i], p.hosts[0]
	p.count(1)
}

func (l *leadership) add(p *partition) {
	for _, follower := range p.hosts[1:] {
		pair := [2]*host{p.hosts[0], follower}
		l.byPair[pair] = append(l.byPair[pair], p)
	}
}

// find returns a partition with this leader that this follower may lead, or nil.
func (l *leadership) find(leader, follower *host) *partition {
	pair := [2]*host{leader, follower}
	list := l.byPair[pair]
	for len(list) > 0 && list[0].hosts[0] != leader {
		list = list[1:]
		l.byPair[pair] = list
	}
	for _, p := range list {
		if p.hosts[0] == leader && l.mayLead(p, follower) {
			return p
		}
	}
	return nil
}

// gainOne gives to one more leader at the expense of a broker with at least two more, and reports whether it could. If
// the two share no partition, each broker on the shortest path between them passes one on. hosts is in ascending order
// of leaders.
func (l *leadership) gainOne(to *host, hosts []*host) bool {
	next := map[*host]*host{to: nil}
	for queue := []*host{to}; len(queue) > 0; queue = queue[1:] {
		for _, from := range slices.Backward(hosts) {
			if _, seen := next[from]; seen || l.find(from, queue[0]) == nil {
				continue
			}
			next[from], queue = queue[0], append(queue, from)
			if l.leads(from) < l.leads(to)+2 {
				continue
			}
			for ; from != to; from = next[from] {
				p := l.find(from, next[from])
				p.prefer(next[from])
				l.add(p)
			}
			return true
		}
	}
	return false
}
