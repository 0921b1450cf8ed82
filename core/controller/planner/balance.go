package planner

import (
	"cmp"
	"slices"
)

// Goal says how far Balance goes.
type Goal struct {
	// Tolerance is the accepted distance of a broker from the mean, in hundredths of a percent.
	Tolerance int64
	// MaxMoves and MaxSteps, unless 0, end the search after about that many moved replicas or examined candidates.
	MaxMoves, MaxSteps int
}

// balancer is the state of Balance.
type balancer struct {
	*Planner
	Goal
	moves, steps int
	byWeight     []*partition // sorted by compareWeights
}

// maxRounds limits how often Balance starts over because levelling the traffic or the shards has opened up other moves.
const maxRounds = 8

// Balance empties the excluded brokers, spreads each partition over the racks, and then levels the brokers' bytes,
// replicas, traffic, shards, preferred leaders and second replicas. It reports whether all brokers end within the
// tolerance in bytes.
func (pl *Planner) Balance(goal Goal) (balanced bool) {
	if len(pl.hosts) == 0 {
		return false
	}
	b := &balancer{Planner: pl, Goal: goal}
	b.weigh()
	b.spreadOverRacks()
	for range maxRounds {
		for moved := b.balanceBytes(); (moved || !b.within(hostReplicas, 1)) && b.balanceReplicas(); {
			b.balanceBytes()
		}
		swapped := b.balanceTraffic()
		exchanged := b.eachGroup(b.levelGroupReplicas)
		b.eachGroup(b.levelGroupLeaders)
		b.balanceLeaders()
		if handedOver := b.balanceLeaderTraffic(); !swapped && !exchanged && !handedOver {
			break
		}
	}
	b.balanceSuccessors()
	return b.within(hostBytes, 0)
}

// The quantities that Balance levels.
func hostBytes(h *host) int64    { return h.usage.Bytes }
func hostWeight(h *host) int64   { return h.weight }
func hostReplicas(h *host) int64 { return int64(h.usage.Replicas) }
func hostLeaders(h *host) int64  { return int64(h.usage.Leaders) }
func hostTraffic(h *host) int64  { return h.traffic }

func compareWeights(a, b *partition) int {
	if a.weight != b.weight {
		return cmp.Compare(a.weight, b.weight)
	}
	return compareRanks(a, b)
}

// tolerated returns the tolerance's share of n, rounded down.
func (b *balancer) tolerated(n int64) int64 {
	return n/10_000*b.Tolerance + n%10_000*b.Tolerance/10_000
}

func (b *balancer) exhausted() bool {
	return b.MaxMoves > 0 && b.moves >= b.MaxMoves || b.MaxSteps > 0 && b.steps >= b.MaxSteps
}

// weigh sets the weights of the partitions, and lists the replicas of each broker.
func (b *balancer) weigh() {
	var bytes, replicas int64
	for i := range b.partitions {
		p := &b.partitions[i]
		bytes += p.Bytes * int64(len(p.hosts))
		replicas += int64(len(p.hosts))
		for _, h := range p.hosts {
			h.replicas, h.weight, h.traffic = nil, 0, 0
		}
	}
	negligible := b.tolerated(bytes/max(replicas, 1)) / 8 // a broker's share of these is an eighth of the tolerance
	for i := range b.partitions {
		p := &b.partitions[i]
		p.weight = 0
		if p.Bytes > negligible {
			p.weight = p.Bytes
		}
	}
	b.byWeight = b.sorted(compareWeights)
	for _, p := range b.byWeight {
		for _, h := range p.hosts {
			h.replicas = append(h.replicas, p)
			h.weight += p.weight
			h.traffic += p.replicaTraffic()
		}
	}
}

func (b *balancer) sorted(compare func(p, q *partition) int) []*partition {
	list := make([]*partition, len(b.partitions))
	for i := range list {
		list[i] = &b.partitions[i]
	}
	slices.SortFunc(list, compare)
	return list
}

// shift is Planner.move, and keeps the lists and sums of weigh up to date.
func (b *balancer) shift(p *partition, from, to *host) {
	b.move(p, from, to)
	b.moves++
	i, _ := slices.BinarySearchFunc(from.replicas, p, compareWeights)
	from.replicas = slices.Delete(from.replicas, i, i+1)
	from.weight -= p.weight
	from.traffic -= p.replicaTraffic()
	i, _ = slices.BinarySearchFunc(to.replicas, p, compareWeights)
	to.replicas = slices.Insert(to.replicas, i, p)
	to.weight += p.weight
	to.traffic += p.replicaTraffic()
}

// canShift reports whether to can take over from's replica of p.
func (b *balancer) canShift(p *partition, from, to *host) bool {
	b.steps++
	_, fits := b.canTake(p, to)
	return fits && !p.Fixed && p.keepsSpread(from, to)
}

// spreadOverRacks moves the replicas that are on an excluded broker, or that share a rack needlessly.
func (b *balancer) spreadOverRacks() {
	for _, p := range slices.Backward(b.byWeight) {
		for !p.Fixed && !b.exhausted() && b.spreadOne(p) {
		}
	}
}

// spreadOne moves one such replica of p, and reports whether there was any.
func (b *balancer) spreadOne(p *partition) bool {
	load := hostWeight
	if p.weight == 0 {
		load = hostReplicas
	}
	crowding := func(h *host) int {
		if h.excluded {
			return len(p.hosts) + 1
		}
		return p.inRack(h.Rack, h)
	}
	from := slices.MaxFunc(p.hosts, func(x, y *host) int {
		return cmp.Or(crowding(x)-crowding(y), cmp.Compare(load(x), load(y)))
	})
	if crowding(from) == 0 {
		return false
	}
	var to *host
	for _, h := range b.hosts {
		if p.inRack(h.Rack, nil) >= crowding(from) {
			continue
		}
		if _, fits := b.canTake(p, h); fits && (to == nil ||
			cmp.Or(p.inRack(h.Rack, nil)-p.inRack(to.Rack, nil), cmp.Compare(load(h), load(to))) < 0) {
			to = h
		}
	}
	if to != nil {
		b.shift(p, from, to)
	}
	return to != nil
}

func (b *balancer) total(load func(*host) int64) (sum int64) {
	for _, h := range b.hosts {
		sum += load(h)
	}
	return sum
}

// within reports whether every load is within the tolerance of the mean, or at most slack away from it.
func (b *balancer) within(load func(*host) int64, slack int64) bool {
	total, n := b.total(load), int64(len(b.hosts))
	return !slices.ContainsFunc(b.hosts, func(h *host) bool {
		distance := load(h)*n - total
		return max(distance, -distance) > max(b.tolerated(total), slack*n)
	})
}

// goal returns the range at which Balance aims. It is half the tolerance, to leave room for partitions to grow.
func (b *balancer) goal(load func(*host) int64) (lower, upper int64) {
	total, n := b.total(load), int64(len(b.hosts))
	margin := b.tolerated(total) / 2
	return (total - margin + n - 1) / n, (total + margin) / n
}

// level calls narrow on pairs of a heavier and a lighter broker, the most unequal first, until it fails for all pairs
// that miss the goal. It reports whether any call succeeded.
func (b *balancer) level(load func(*host) int64, narrow func(from, to *host) bool) (changed bool) {
	lower, upper := b.goal(load)
	hosts, failed := slices.Clone(b.hosts), map[[2]*host]bool{}
	narrowOne := func() bool {
		slices.SortStableFunc(hosts, func(x, y *host) int { return cmp.Compare(load(y), load(x)) })
		for _, from := range hosts {
			for _, to := range slices.Backward(hosts) {
				high, low := load(from), load(to)
				if high-low <= max(upper-lower, 0)/2 || high <= upper && low >= lower || b.exhausted() {
					break
				}
				if pair := [2]*host{from, to}; !failed[pair] {
					if narrow(from, to) {
						return true
					}
					failed[pair] = true // a failure scans all replicas, so the pair waits for the next round
				}
			}
		}
		return false
	}
	for ; narrowOne(); clear(failed) {
		for changed = true; narrowOne(); {
		}
	}
	return changed
}

// balanceBytes levels the brokers' bytes, if they are outside the tolerance. It reports whether it moved a replica.
func (b *balancer) balanceBytes() bool {
	return !b.within(hostBytes, 0) &&
		b.level(hostWeight, func(from, to *host) bool { return b.moveBytes(from, to) || b.swapBytes(from, to) })
}

// moveBytes narrows the gap between two brokers by moving one replica. It prefers the size with which their replica
// counts would meet at the same time.
func (b *balancer) moveBytes(from, to *host) bool {
	gap := from.weight - to.weight
	ideal := gap / max(2, hostReplicas(from)-hostReplicas(to))
	return b.shiftNearest(from, to, 0, ideal, gap)
}

// shiftNearest moves the replica that nearest selects, and reports whether there was one. It prefers a group that from
// has more of, which levelGroupReplicas would otherwise have to correct with further moves.
func (b *balancer) shiftNearest(from, to *host, low, ideal, high int64) bool {
	p := nearest(from.replicas, low, ideal, high, func(p *partition) bool {
		g := b.groupOf(p)
		return g.replicas[from.index] > g.replicas[to.index]+1 && b.canShift(p, from, to)
	})
	if p == nil {
		p = nearest(from.replicas, low, ideal, high, func(p *partition) bool { return b.canShift(p, from, to) })
	}
	if p != nil {
		b.shift(p, from, to)
	}
	return p != nil
}

// swapBytes exchanges two replicas, if that narrows the gap by at least a quarter.
func (b *balancer) swapBytes(from, to *host) bool {
	gap := from.weight - to.weight
	returnable := slices.DeleteFunc(slices.Clone(to.replicas), func(p *partition) bool {
		return !b.canShift(p, to, from)
	})
	for _, p := range from.replicas {
		if !b.canShift(p, from, to) {
			continue
		}
		w := p.weight
		if q := nearest(returnable, w-gap+gap/8, w-gap/2, w-gap/8, func(*partition) bool { return true }); q != nil {
			b.shift(p, from, to)
			b.shift(q, to, from)
			return true
		}
	}
	return false
}

// nearest returns the accepted partition whose weight is closest to ideal and strictly between low and high, or nil.
// list is sorted by weight.
func nearest(list []*partition, low, ideal, high int64, accept func(*partition) bool) (best *partition) {
	at, _ := slices.BinarySearchFunc(list, max(ideal, low+1), func(p *partition, weight int64) int {
		return cmp.Compare(p.weight, weight)
	})
	for i := at; i < len(list) && list[i].weight < high && best == nil; i++ {
		if accept(list[i]) {
			best = list[i]
		}
	}
	for _, p := range slices.Backward(list[:at]) {
		if p.weight <= low || best != nil && ideal-p.weight >= best.weight-ideal {
			break
		}
		if accept(p) {
			return p
		}
	}
	return best
}

// balanceReplicas levels the replica counts with the smallest replicas, as far as the balance of bytes allows. A broker
// needs its share of replicas to get its share of leaders. It reports whether it moved any.
func (b *balancer) balanceReplicas() bool {
	lower, upper := b.goal(hostWeight)
	return b.level(hostReplicas, func(from, to *host) bool {
		if len(from.replicas)-len(to.replicas) < 2 {
			return false
		}
		room := max(0, from.weight-to.weight, min(from.weight-lower, upper-to.weight))
		return b.shiftNearest(from, to, -1, 0, room+1)
	})
}
