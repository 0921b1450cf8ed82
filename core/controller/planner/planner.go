package planner

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Cluster is the input of a Planner, which does not modify it.
type Cluster struct {
	// Brokers may keep their replicas. A replica on any other broker is excluded: it must leave, and does not count for
	// its rack.
	Brokers    []Broker
	Partitions []Partition
	// DiskOf returns the index in Broker.Room of the disk on which a broker would put Partitions[i], or -1 if the
	// broker cannot take that partition. If DiskOf is nil, space is not considered.
	DiskOf func(i int, node event.NodeID) int
}

// Broker is a broker that may keep its replicas.
type Broker struct {
	Node   event.NodeID
	Rack   string
	Closed bool    // it receives no replica, and takes no part in balancing
	Room   []int64 // by disk: the bytes that it may receive
}

// Partition is a partition's assignment once its current reassignment, if any, has completed.
type Partition struct {
	Replicas []event.NodeID // the preferred leader first
	Bytes    int64          // of one replica
	event.Traffic
	// Rank breaks ties. It should be unrelated to names, so that a broker does not receive all partitions of one topic.
	Rank uint64
	// Topic numbers the topics from 0. Shard is the number of the shard that holds the partition on a typical broker.
	Topic, Shard int
	Fixed        bool // Balance leaves it alone
}

// Usage is what a broker holds.
type Usage struct {
	Bytes    int64
	Replicas int
	Leaders  int // replicas that are the preferred leader
	// Traffic is the bytes per second written to its replicas, and read from those that are the preferred leader.
	Traffic int64
}

// Refusal is why a replica cannot move.
type Refusal uint8

// Refusals. The zero value means that the replica has moved.
const (
	NoBroker Refusal = iota + 1 // no other broker may take it
	NoSpace                     // those that may have no room
)

// Planner is an assignment that changes one replica at a time.
type Planner struct {
	partitions []partition
	hosts      []*host // those that may receive replicas, by node ID
	byNode     map[event.NodeID]*host
	diskOf     func(int, event.NodeID) int
	groups     []group // nil until makeGroups
}

type partition struct {
	*Partition
	index  int
	hosts  []*host // the preferred leader first
	weight int64   // Bytes, or 0 if moving the partition is no use for the balance of bytes
	group  *group  // nil until Planner.makeGroups
}

type host struct {
	Broker
	index    int // numbers all hosts from 0
	excluded bool
	usage    Usage

	// These exist only during Balance.
	replicas []*partition // sorted by compareWeights
	weight   int64
	traffic  int64 // the sum of replicaTraffic
}

// New returns a Planner that starts from the assignment in c.
func New(c *Cluster) *Planner {
	pl := &Planner{partitions: make([]partition, len(c.Partitions)), byNode: map[event.NodeID]*host{}, diskOf: c.DiskOf}
	for _, b := range c.Brokers {
		b.Room = slices.Clone(b.Room)
		pl.byNode[b.Node] = &host{Broker: b, index: len(pl.byNode)}
		if !b.Closed {
			pl.hosts = append(pl.hosts, pl.byNode[b.Node])
		}
	}
	slices.SortFunc(pl.hosts, func(a, b *host) int { return cmp.Compare(a.Node, b.Node) })
	for i := range c.Partitions {
		p := &pl.partitions[i]
		*p = partition{Partition: &c.Partitions[i], index: i, hosts: make([]*host, len(c.Partitions[i].Replicas))}
		for k, node := range p.Replicas {
			if pl.byNode[node] == nil {
				pl.byNode[node] = &host{Broker: Broker{Node: node}, index: len(pl.byNode), excluded: true}
			}
			p.hosts[k] = pl.byNode[node]
		}
		p.count(1)
	}
	return pl
}

// count adds p to the usage of its brokers if sign is 1, and subtracts it if sign is -1.
func (p *partition) count(sign int) {
	for _, h := range p.hosts {
		h.usage.Replicas += sign
		h.usage.Bytes += int64(sign) * p.Bytes
		h.usage.Traffic += int64(sign) * p.WriteRate
	}
	p.hosts[0].usage.Leaders += sign
	p.hosts[0].usage.Traffic += int64(sign) * p.ReadRate
	p.group.count(p, sign)
}

// Replicas returns the planned replicas of partition i, with the preferred leader first.
func (pl *Planner) Replicas(i int) []event.NodeID {
	nodes := make([]event.NodeID, len(pl.partitions[i].hosts))
	for k, h := range pl.partitions[i].hosts {
		nodes[k] = h.Node
	}
	return nodes
}

// Usage returns what a broker holds in the planned assignment.
func (pl *Planner) Usage(node event.NodeID) Usage {
	if h := pl.byNode[node]; h != nil {
		return h.usage
	}
	return Usage{}
}

// Replace moves partition i off broker from, which must have a replica, and returns the broker that takes its place. It
// prefers the rack with the fewest other replicas, then a broker whose shard does not have too much, and then the least
// loaded broker. If that would lead too much, another replica becomes the preferred leader.
func (pl *Planner) Replace(i int, from event.NodeID) (event.NodeID, Refusal) {
	p := &pl.partitions[i]
	to, refusal := pl.moveToBest(p, pl.byNode[from], len(p.Replicas))
	if refusal != 0 || p.hosts[0].Node != to {
		return to, refusal
	}
	if !pl.leadsAtMost(p, p.hosts[0], 0) {
		g := pl.groupOf(p)
		open := slices.DeleteFunc(slices.Clone(p.hosts), func(h *host) bool { return h.Closed || h.excluded })
		p.prefer(slices.MinFunc(open, func(x, y *host) int { return g.leaders[x.index] - g.leaders[y.index] }))
	}
	return to, 0
}

// Relieve is Replace for a replica that still works. It does not make the partition depend more on one rack.
func (pl *Planner) Relieve(i int, from event.NodeID) (event.NodeID, Refusal) {
	p, h := &pl.partitions[i], pl.byNode[from]
	return pl.moveToBest(p, h, p.inRack(h.Rack, h))
}

// Spread moves one replica of partition i from the rack that has the most, and there from the broker with the most
// replicas, to a rack that has at least two fewer.
func (pl *Planner) Spread(i int) (from, to event.NodeID, refusal Refusal) {
	p := &pl.partitions[i]
	h := slices.MaxFunc(p.hosts, func(x, y *host) int {
		return cmp.Or(p.inRack(x.Rack, x)-p.inRack(y.Rack, y), x.usage.Replicas-y.usage.Replicas)
	})
	to, refusal = pl.moveToBest(p, h, p.inRack(h.Rack, h)-1)
	return h.Node, to, refusal
}

// moveToBest moves the replica on from to a rack that has at most maxInRack others.
func (pl *Planner) moveToBest(p *partition, from *host, maxInRack int) (event.NodeID, Refusal) {
	var to *host
	refusal := NoBroker
	for _, h := range pl.hosts {
		if refusal == NoSpace && h.lacksRoom(p) || p.inRack(h.Rack, from) > maxInRack {
			continue // before canTake, which costs far more
		}
		switch eligible, fits := pl.canTake(p, h); {
		case !eligible:
		case !fits:
			refusal = NoSpace
		case to == nil || pl.compareTargets(p, from, h, to) < 0:
			to = h
		}
	}
	if to == nil {
		return event.NoNode, refusal
	}
	pl.move(p, from, to)
	return to.Node, 0
}

// compareTargets orders two brokers by how well they would replace from.
func (pl *Planner) compareTargets(p *partition, from, a, b *host) int {
	racks := p.inRack(a.Rack, from) - p.inRack(b.Rack, from)
	if mutant.Enabled(mutant.HealIgnoresRacks) {
		racks = 0
	}
	bytes, leaders := 0, 0
	if mean := (a.usage.Bytes + b.usage.Bytes) / int64(max(1, a.usage.Replicas+b.usage.Replicas)); p.Bytes > mean/64 {
		bytes = cmp.Compare(a.usage.Bytes, b.usage.Bytes) // the emptiest broker would otherwise get all tiny partitions
	}
	if p.hosts[0] == from {
		leaders = a.usage.Leaders - b.usage.Leaders
	}
	shards := pl.crowding(p, from, a) - pl.crowding(p, from, b)
	return cmp.Or(racks, shards, bytes, leaders, a.usage.Replicas-b.usage.Replicas)
}

// crowding rates how far the shard of h would exceed its share if it took from's replica of p. 0 is not at all.
func (pl *Planner) crowding(p *partition, from, h *host) (rating int) {
	if !pl.hasReplicaSlot(p, h) {
		rating += 2
	}
	if p.hosts[0] != from {
		return rating
	}
	if !pl.hasLeaderSlot(p, h) {
		rating++
	}
	mayLead := func(x *host) bool { return x != from && !x.Closed && !x.excluded && pl.leadsAtMost(p, x, -1) }
	if !mayLead(h) && !slices.ContainsFunc(p.hosts, mayLead) { // Replace could not pass the leadership on.
		rating += 4
	}
	return rating
}

// leadsAtMost reports whether h leads no more of the group of p than its limit plus margin. A group with fewer
// partitions than there are brokers has no limit.
func (pl *Planner) leadsAtMost(p *partition, h *host, margin int) bool {
	g := pl.groupOf(p)
	n := len(g.partitions)
	return n < len(pl.hosts) || g.leaders[h.index] <= pl.limit(n, groupTolerance)+margin
}

// canTake reports whether h could hold a new replica of p, and whether it also has the room.
func (pl *Planner) canTake(p *partition, h *host) (eligible, fits bool) {
	if slices.Contains(p.hosts, h) {
		return false, false
	}
	if pl.diskOf == nil {
		return true, true
	}
	disk := pl.diskOf(p.index, h.Node)
	if mutant.Enabled(mutant.HealIgnoresSpace) {
		return disk >= 0, disk >= 0
	}
	return disk >= 0, disk >= 0 && p.Bytes <= h.Room[disk]
}

// lacksRoom reports whether p fits on none of the disks of h.
func (h *host) lacksRoom(p *partition) bool {
	return !slices.ContainsFunc(h.Room, func(room int64) bool { return p.Bytes <= room })
}

// move replaces from with to among the replicas of p. from gains no room, because its copy stays until the move ends.
func (pl *Planner) move(p *partition, from, to *host) {
	p.count(-1)
	p.hosts[slices.Index(p.hosts, from)] = to
	p.count(1)
	if pl.diskOf != nil {
		to.Room[pl.diskOf(p.index, to.Node)] -= p.Bytes
	}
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

// keepsSpread reports whether to can take over from's replica without making p depend more on one rack.
func (p *partition) keepsSpread(from, to *host) bool {
	return p.inRack(to.Rack, from) <= p.inRack(from.Rack, from)
}
