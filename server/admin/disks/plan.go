package disks

import (
	"cmp"
	"fmt"
	"path"
	"slices"
)

// Shard is a shard that is online, with its replicas.
type Shard struct {
	Path     string // DIR/shard-N
	Cordoned bool
	Replicas []Replica
}

// Replica is a broker's copy of a partition.
type Replica struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     int64  `json:"bytes"`
	Fixed     bool   `json:"-"` // it cannot move, because it is the only replica or its topic is deleted
}

// String returns the name of the partition.
func (r Replica) String() string { return fmt.Sprintf("%s-%d", r.Topic, r.Partition) }

// weight adds a nominal size, so that empty partitions spread too.
func (r Replica) weight() int64 { return r.Bytes + 1<<20 }

// Move takes a replica to another shard of its broker.
type Move struct {
	Broker int32 `json:"broker"`
	Replica
	From string `json:"from"`
	To   string `json:"to"`
}

// bin is a shard while a plan is made.
type bin struct {
	path    string
	excess  int64     // weight above its share
	movable []Replica // those that the plan has not moved
}

// Plan returns the moves for the shards of one broker. It moves no replica twice.
func Plan(broker int32, shards []Shard) (moves []Move) {
	open, cordoned, tolerance := newBins(shards)
	if len(open) == 0 {
		return nil
	}
	byExcess := func(a, b *bin) int { return cmp.Compare(a.excess, b.excess) }
	move := func(from, to *bin, r Replica) {
		from.excess, to.excess = from.excess-r.weight(), to.excess+r.weight()
		moves = append(moves, Move{Broker: broker, Replica: r, From: from.path, To: to.path})
	}
	for _, from := range cordoned {
		for _, r := range from.movable {
			move(from, slices.MinFunc(open, byExcess), r)
		}
	}
	for sources := slices.Clone(open); len(sources) > 0; {
		from, to := slices.MaxFunc(sources, byExcess), slices.MinFunc(open, byExcess)
		gap := from.excess - to.excess
		// A replica of up to two thirds of the gap leaves at most a third of it in the other direction.
		i := slices.IndexFunc(from.movable, func(r Replica) bool { return r.weight() <= gap/3*2 })
		if i < 0 || gap <= tolerance {
			sources = slices.DeleteFunc(sources, func(b *bin) bool { return b == from })
			continue
		}
		move(from, to, from.movable[i])
		from.movable = slices.Delete(from.movable, i, i+1)
	}
	return moves
}

// newBins returns the shards with their largest replicas first, and the gap between two that is not worth a move.
func newBins(shards []Shard) (open, cordoned []*bin, tolerance int64) {
	total, inDir := int64(0), map[string]int64{}
	for _, s := range shards {
		b := &bin{path: s.Path, movable: slices.DeleteFunc(slices.Clone(s.Replicas), func(r Replica) bool {
			return r.Fixed
		})}
		slices.SortStableFunc(b.movable, func(x, y Replica) int { return cmp.Compare(y.Bytes, x.Bytes) })
		for _, r := range s.Replicas {
			b.excess += r.weight()
		}
		total += b.excess
		if s.Cordoned {
			cordoned = append(cordoned, b)
		} else {
			open = append(open, b)
			inDir[path.Dir(s.Path)]++
		}
	}
	for _, b := range open {
		b.excess -= total / int64(len(inDir)) / inDir[path.Dir(b.path)]
	}
	return open, cordoned, total / int64(max(1, len(open))) / 10
}
