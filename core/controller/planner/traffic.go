package planner

import (
	"cmp"
	"slices"
)

// minTraffic is the mean bytes per second of a broker below which traffic is not worth a move.
const minTraffic = 64 << 10

// replicaTraffic returns the traffic that one replica of p accounts for while its leader is not chosen yet.
func (p *partition) replicaTraffic() int64 { return p.WriteRate + p.ReadRate/int64(len(p.hosts)) }

// leaderTraffic returns the bytes per second that clients exchange with the leader of p.
func (p *partition) leaderTraffic() int64 { return p.WriteRate + p.ReadRate }

// needsLevelling reports whether a kind of traffic is significant and outside the tolerance. step is the least
// difference for which two partitions are exchanged.
func (b *balancer) needsLevelling(load func(*host) int64) (step int64, yes bool) {
	mean := b.total(load) / int64(len(b.hosts))
	return max(1, b.tolerated(mean)/64), mean >= minTraffic && !b.within(load, 0)
}

// balanceTraffic exchanges busy replicas for quiet ones of a similar size, which keeps the balance of bytes and of
// replicas. It reports whether it moved any.
func (b *balancer) balanceTraffic() bool {
	step, needed := b.needsLevelling(hostTraffic)
	if !needed {
		return false
	}
	return b.level(hostTraffic, func(from, to *host) bool {
		gap := from.traffic - to.traffic
		fewestBytes, mostBytes := b.transferable(hostWeight, from, to)
		busy := slices.DeleteFunc(slices.Clone(from.replicas), func(p *partition) bool {
			return p.replicaTraffic() < step || !b.canShift(p, from, to)
		})
		slices.SortStableFunc(busy, func(p, q *partition) int {
			return cmp.Compare(q.replicaTraffic(), p.replicaTraffic())
		})
		for _, p := range busy {
			q := nearest(to.replicas, p.weight-mostBytes-1, p.weight, p.weight-fewestBytes+1,
				func(q *partition) bool {
					b.steps++
					return narrows(p.replicaTraffic()-q.replicaTraffic(), gap, step) && b.canShift(q, to, from)
				})
			if q != nil {
				b.shift(p, from, to)
				b.shift(q, to, from)
				return true
			}
			if b.exhausted() {
				break
			}
		}
		return false
	})
}

// narrows reports whether passing an amount from one broker to another narrows their gap by at least twice the step.
func narrows(amount, gap, step int64) bool { return amount >= step && amount <= gap-step }

// balanceLeaderTraffic hands over the leadership of busy partitions, and restores the numbers of leaders with quiet
// ones. It copies nothing, and reports whether it changed any leader.
func (b *balancer) balanceLeaderTraffic() (changed bool) {
	led := map[*host]int64{}
	load := func(h *host) int64 { return led[h] }
	for round := range maxRounds {
		clear(led)
		for i := range b.partitions {
			led[b.partitions[i].hosts[0]] += b.partitions[i].leaderTraffic()
		}
		step, needed := b.needsLevelling(load)
		handOver := func(from, to *host) bool {
			amount := b.handOver(from, to, led[from]-led[to], step)
			led[from] -= amount
			led[to] += amount
			return amount > 0
		}
		if round == 0 && !needed || !b.level(load, handOver) {
			break
		}
		changed = true
		b.levelLeaders(func(p *partition) bool { return p.leaderTraffic() < step })
	}
	return changed
}

// handOver makes to the preferred leader of a busy partition of from, and returns the traffic that this passes on, or
// 0. If the numbers of leaders would leave the tolerance, from gets a quieter partition in exchange.
func (b *balancer) handOver(from, to *host, gap, step int64) int64 {
	lower, upper := b.goal(hostLeaders)
	free, quiet := hostLeaders(from) > lower && hostLeaders(to) < upper, b.ledBy(to, from)
	for _, p := range slices.Backward(b.ledBy(from, to)) {
		if free && narrows(p.leaderTraffic(), gap, step) {
			p.prefer(to)
			return p.leaderTraffic()
		}
		// Take the quietest partition whose exchange does not overshoot.
		at, _ := slices.BinarySearchFunc(quiet, p.leaderTraffic()-gap+step, func(q *partition, least int64) int {
			return cmp.Compare(q.leaderTraffic(), least)
		})
		if at < len(quiet) && narrows(p.leaderTraffic()-quiet[at].leaderTraffic(), gap, step) {
			p.prefer(to)
			quiet[at].prefer(from)
			return p.leaderTraffic() - quiet[at].leaderTraffic()
		}
	}
	return 0
}

// ledBy returns the partitions with this preferred leader that this follower may lead, the quietest first.
func (b *balancer) ledBy(leader, follower *host) (list []*partition) {
	b.steps += len(leader.replicas)
	for _, p := range leader.replicas {
		if p.hosts[0] == leader && slices.Contains(p.hosts, follower) && !p.Fixed && b.hasLeaderSlot(p, follower) {
			list = append(list, p)
		}
	}
	slices.SortStableFunc(list, func(p, q *partition) int { return cmp.Compare(p.leaderTraffic(), q.leaderTraffic()) })
	return list
}
