package rebalance

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
)

// placement is an assignment that the planner changes one replica at a time.
type placement struct {
	partitions []*partition
	hosts      []*host // by node ID
	excluded   []*host
	tolerance  float64
}

type partition struct {
	*Partition
	hosts  []*host // the preferred leader first
	weight int64   // Bytes, or 0 if moving the partition is no use for the balance of bytes
	// rank breaks ties in an order unrelated to names, so that a broker does not receive all partitions of one topic.
	rank uint64
}

type host struct {
	Broker
	excluded bool
	before   Usage
	replicas []*partition // sorted by compareWeights
	bytes    int64
	weight   int64
}

// The quantities that the planner balances.
func hostBytes(h *host) int64    { return h.bytes }
func hostWeight(h *host) int64   { return h.weight }
func hostReplicas(h *host) int64 { return int64(len(h.replicas)) }

func compareWeights(a, b *partition) int {
	return cmp.Or(cmp.Compare(a.weight, b.weight), cmp.Compare(a.rank, b.rank))
}

func newPlacement(c *Cluster, tolerance float64) *placement {
	pl, byNode := &placement{tolerance: tolerance}, map[int32]*host{}
	for _, b := range c.Brokers {
		byNode[b.Node] = &host{Broker: b}
		pl.hosts = append(pl.hosts, byNode[b.Node])
	}
	slices.SortFunc(pl.hosts, func(a, b *host) int { return cmp.Compare(a.Node, b.Node) })
	var bytes, replicas float64
	for _, p := range c.Partitions {
		bytes, replicas = bytes+float64(p.Bytes)*float64(len(p.Replicas)), replicas+float64(len(p.Replicas))
	}
	negligible := bytes / replicas * tolerance / 8 // a broker's share of these is at most an eighth of the tolerance
	for i := range c.Partitions {
		hash := sha256.Sum256([]byte(c.Partitions[i].String()))
		p := &partition{Partition: &c.Partitions[i], rank: binary.BigEndian.Uint64(hash[:])}
		if float64(p.Bytes) > negligible {
			p.weight = p.Bytes
		}
		for _, node := range p.Replicas {
			h := byNode[node]
			if h == nil {
				h = &host{Broker: Broker{Node: node, Free: -1}, excluded: true}
				byNode[node], pl.excluded = h, append(pl.excluded, h)
			}
			p.hosts, h.replicas = append(p.hosts, h), append(h.replicas, p)
			h.bytes, h.weight = h.bytes+p.Bytes, h.weight+p.weight
		}
		pl.partitions = append(pl.partitions, p)
	}
	for _, h := range byNode {
		slices.SortFunc(h.replicas, compareWeights)
		h.before = h.usage()
	}
	return pl
}

func (h *host) usage() Usage {
	u := Usage{Bytes: h.bytes, Replicas: len(h.replicas)}
	for _, p := range h.replicas {
		if p.hosts[0] == h {
			u.Leaders++
		}
	}
	return u
}

// move replaces from with to among the replicas of p.
func (p *partition) move(from, to *host) {
	p.hosts[slices.Index(p.hosts, from)] = to
	i, _ := slices.BinarySearchFunc(from.replicas, p, compareWeights)
	i += slices.Index(from.replicas[i:], p)
	from.replicas, from.bytes, from.weight = slices.Delete(from.replicas, i, i+1), from.bytes-p.Bytes,
		from.weight-p.weight
	i, _ = slices.BinarySearchFunc(to.replicas, p, compareWeights)
	to.replicas, to.bytes, to.weight = slices.Insert(to.replicas, i, p), to.bytes+p.Bytes, to.weight+p.weight
}

// inRack counts the replicas of p in a rack, apart from that on skip and those that must leave.
func (p *partition) inRack(rack string, skip *host) (n int) {
	for _, h := range p.hosts {
		if h != skip && !h.excluded && h.Rack == rack {
			n++
		}
	}
	return n
}

// canMove reports whether to can take over from's replica without making p depend more on one rack.
func (p *partition) canMove(from, to *host) bool {
	return !slices.Contains(p.hosts, to) && p.inRack(to.Rack, from) <= p.inRack(from.Rack, from)
}

// spreadOverRacks moves the replicas that are on an excluded broker, or that share a rack needlessly.
func (pl *placement) spreadOverRacks() {
	largestFirst := slices.SortedFunc(slices.Values(pl.partitions), func(a, b *partition) int {
		return compareWeights(b, a)
	})
	for _, p := range largestFirst {
		for pl.spreadOne(p) {
		}
	}
}

// spreadOne moves one such replica of p, and reports whether there was any.
func (pl *placement) spreadOne(p *partition) bool {
	load := hostWeight
	if p.weight == 0 {
		load = hostReplicas
	}
	var to *host
	for _, h := range pl.hosts {
		if !slices.Contains(p.hosts, h) && (to == nil ||
			cmp.Or(p.inRack(h.Rack, nil)-p.inRack(to.Rack, nil), cmp.Compare(load(h), load(to))) < 0) {
			to = h
		}
	}
	crowding := func(h *host) int {
		if h.excluded {
			return len(p.hosts) + 1
		}
		return p.inRack(h.Rack, h)
	}
	from := slices.MaxFunc(p.hosts, func(a, b *host) int {
		return cmp.Or(crowding(a)-crowding(b), cmp.Compare(load(a), load(b)))
	})
	if to == nil || crowding(from) <= p.inRack(to.Rack, nil) {
		return false
	}
	p.move(from, to)
	return true
}

func (pl *placement) mean(load func(*host) int64) (mean float64) {
	for _, h := range pl.hosts {
		mean += float64(load(h))
	}
	return mean / float64(len(pl.hosts))
}

// within reports whether every load is within the tolerance of the mean, or at most slack away from it.
func (pl *placement) within(load func(*host) int64, slack float64) bool {
	mean := pl.mean(load)
	return !slices.ContainsFunc(pl.hosts, func(h *host) bool {
		return math.Abs(float64(load(h))-mean) > max(mean*pl.tolerance, slack)
	})
}

// goal returns the range at which the planner aims. It is half the tolerance, to leave room for partitions to grow.
func (pl *placement) goal(load func(*host) int64) (lower, upper float64) {
	mean := pl.mean(load)
	return mean * (1 - pl.tolerance/2), mean * (1 + pl.tolerance/2)
}

// level calls shift on pairs of a heavier and a lighter broker, the most unequal first, until it fails for all pairs
// that miss the goal. It reports whether any call succeeded.
func (pl *placement) level(load func(*host) int64, shift func(from, to *host) bool) (changed bool) {
	lower, upper := pl.goal(load)
	hosts, failed := slices.Clone(pl.hosts), map[[2]*host]bool{}
	shiftOne := func() bool {
		slices.SortStableFunc(hosts, func(a, b *host) int { return cmp.Compare(load(b), load(a)) })
		for _, from := range hosts {
			for _, to := range slices.Backward(hosts) {
				high, low := float64(load(from)), float64(load(to))
				if high-low <= (upper-lower)/2 || high <= upper && low >= lower {
					break
				}
				if pair := [2]*host{from, to}; !failed[pair] {
					if shift(from, to) {
						return true
					}
					failed[pair] = true // a failure scans all replicas, so the pair waits for the next round
				}
			}
		}
		return false
	}
	for ; shiftOne(); clear(failed) {
		for changed = true; shiftOne(); {
		}
	}
	return changed
}

// balanceBytes levels the brokers' bytes, if they are outside the tolerance. It reports whether it moved a replica.
func (pl *placement) balanceBytes() bool {
	return !pl.within(hostBytes, 0) &&
		pl.level(hostWeight, func(from, to *host) bool { return moveBytes(from, to) || swapBytes(from, to) })
}

// moveBytes narrows the gap between two brokers by moving one replica. It prefers the size with which their replica
// counts would meet at the same time.
func moveBytes(from, to *host) bool {
	gap := from.weight - to.weight
	ideal := gap / max(2, hostReplicas(from)-hostReplicas(to))
	p := nearest(from.replicas, 0, ideal, gap, func(p *partition) bool { return p.canMove(from, to) })
	if p != nil {
		p.move(from, to)
	}
	return p != nil
}

// swapBytes exchanges two replicas, if that narrows the gap by at least a quarter.
func swapBytes(from, to *host) bool {
	gap := from.weight - to.weight
	returnable := slices.DeleteFunc(slices.Clone(to.replicas), func(p *partition) bool { return !p.canMove(to, from) })
	for _, p := range from.replicas {
		if !p.canMove(from, to) {
			continue
		}
		w := p.weight
		if q := nearest(returnable, w-gap+gap/8, w-gap/2, w-gap/8, func(*partition) bool { return true }); q != nil {
			p.move(from, to)
			q.move(to, from)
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
func (pl *placement) balanceReplicas() bool {
	lower, upper := pl.goal(hostWeight)
	return pl.level(hostReplicas, func(from, to *host) bool {
		if len(from.replicas)-len(to.replicas) < 2 {
			return false
		}
		room := max(0, from.weight-to.weight, int64(min(float64(from.weight)-lower, upper-float64(to.weight))))
		p := nearest(from.replicas, -1, 0, room+1, func(p *partition) bool { return p.canMove(from, to) })
		if p != nil {
			p.move(from, to)
		}
		return p != nil
	})
}
