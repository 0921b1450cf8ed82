package rebalance

import (
	"cmp"
	"slices"
)

// leadership finds partitions whose leader can hand over to a given follower.
type leadership struct {
	count map[*host]int64
	// byPair lists the partitions for each leader and follower. Those that have since got another leader are removed
	// when they are found.
	byPair map[[2]*host][]*partition
}

// balanceLeaders makes the numbers of preferred leaders as equal as the replicas allow, if they are outside the
// tolerance. It only reorders replicas, which copies nothing.
func (pl *placement) balanceLeaders() {
	l := leadership{map[*host]int64{}, map[[2]*host][]*partition{}}
	for _, p := range slices.SortedFunc(slices.Values(pl.partitions), func(a, b *partition) int {
		return cmp.Compare(a.rank, b.rank)
	}) {
		l.add(p)
	}
	if pl.within(func(h *host) int64 { return l.count[h] }, 1) {
		return
	}
	for hosts := slices.Clone(pl.hosts); ; {
		slices.SortStableFunc(hosts, func(a, b *host) int { return cmp.Compare(l.count[a], l.count[b]) })
		if !slices.ContainsFunc(hosts, func(h *host) bool { return l.gainOne(h, hosts) }) {
			return
		}
	}
}

func (l *leadership) add(p *partition) {
	l.count[p.hosts[0]]++
	for _, follower := range p.hosts[1:] {
		pair := [2]*host{p.hosts[0], follower}
		l.byPair[pair] = append(l.byPair[pair], p)
	}
}

// find returns a partition with this leader and follower, or nil.
func (l *leadership) find(leader, follower *host) *partition {
	pair := [2]*host{leader, follower}
	for list := l.byPair[pair]; len(list) > 0; list = list[1:] {
		if list[0].hosts[0] == leader {
			l.byPair[pair] = list
			return list[0]
		}
	}
	delete(l.byPair, pair)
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
			if l.count[from] < l.count[to]+2 {
				continue
			}
			for ; from != to; from = next[from] {
				p := l.find(from, next[from])
				i := slices.Index(p.hosts, next[from])
				p.hosts[0], p.hosts[i] = p.hosts[i], p.hosts[0]
				l.count[from]--
				l.add(p)
			}
			return true
		}
	}
	return false
}
