package rebalance

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/controller/planner"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
)

// Cluster is the input of a plan.
type Cluster struct {
	Brokers    []Broker // those that may keep and receive replicas
	Partitions []Partition
	Shards     admin.ShardMap
}

// Broker is a running broker.
type Broker struct {
	Node int32
	Rack string // set on all brokers or on none
	Free int64  // bytes of disk space; -1 if unknown
	// Cordoned is set if all its directories are cordoned. It keeps its replicas, but receives none.
	Cordoned bool
}

// Partition is a partition's assignment once its current reassignment, if any, has completed.
type Partition struct {
	admin.Assignment
	Bytes   int64 // of one replica
	Traffic event.Traffic
}

// Plan lists reassignments and their effect. Its JSON form is also valid input for kafka-reassign-partitions.
type Plan struct {
	Version int    `json:"version"` // 1
	Moves   []Move `json:"partitions"`
	Brokers []Load `json:"brokers"`
	// Balanced reports whether every remaining broker ends within the tolerance of the mean in bytes.
	Balanced bool `json:"balanced"`
	// Exclude lists the brokers that the operator wants empty, including those that are empty already.
	Exclude []int32 `json:"exclude,omitempty"`
}

// Move changes the replicas of a partition, or only its preferred leader.
type Move struct {
	admin.Assignment
	From  []int32 `json:"from,omitempty"` // the replicas that the plan expects; nil for any
	Bytes int64   `json:"bytes"`          // to copy, over all new replicas
}

// Load is what a broker hosts before and after a plan.
type Load struct {
	Node     int32  `json:"node"`
	Rack     string `json:"rack,omitempty"`
	Excluded bool   `json:"excluded,omitempty"`
	Cordoned bool   `json:"cordoned,omitempty"`
	Before   Usage  `json:"before"`
	After    Usage  `json:"after"`
}

// Usage counts a broker's replicas. Leaders counts those that are the preferred leader.
type Usage struct {
	Bytes    int64 `json:"bytes"`
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"`
	// Traffic is the bytes per second written to the replicas, and read from those that are the preferred leader.
	Traffic int64 `json:"traffic"`
}

// Emptied returns the brokers that must have no replicas after the plan, in order.
func (p *Plan) Emptied() []int32 {
	nodes := slices.Clone(p.Exclude)
	for _, b := range p.Brokers {
		if b.Excluded {
			nodes = append(nodes, b.Node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// Bytes returns how much the plan copies.
func (p *Plan) Bytes() (n int64) {
	for i := range p.Moves {
		n += p.Moves[i].Bytes
	}
	return n
}

// NewPlan returns moves that empty the brokers missing from c.Brokers and balance the others. tolerance is the accepted
// deviation from the mean, such as 0.1. The same input always gives the same plan.
func NewPlan(c *Cluster, tolerance float64) (*Plan, error) {
	if err := c.validate(); err != nil {
		return nil, err
	}
	pl := planner.New(c.input())
	plan := &Plan{Version: 1, Moves: []Move{}, Brokers: c.loads(pl)}
	goal := planner.Goal{Tolerance: int64(math.Round(tolerance * 10_000))}
	if c.emptiesBroker() {
		// The emptied broker's replicas could leave another broker just within the tolerance, and a little growth
		// during the moves would take it outside.
		pl.Balance(planner.Goal{Tolerance: goal.Tolerance / 2})
	}
	plan.Balanced = pl.Balance(goal)
	for i := range c.Partitions {
		p := &c.Partitions[i]
		if to := admin.NodeIDs[int32](pl.Replicas(i)); !slices.Equal(to, p.Replicas) {
			plan.Moves = append(plan.Moves, Move{
				Assignment: admin.Assignment{Topic: p.Topic, Partition: p.Partition, Replicas: to},
				From:       p.Replicas, Bytes: p.Bytes * int64(len(admin.Except(to, p.Replicas))),
			})
		}
	}
	for i := range plan.Brokers {
		l := &plan.Brokers[i]
		l.After = Usage(pl.Usage(event.NodeID(l.Node)))
		if err := c.checkLoad(l); err != nil {
			return nil, err
		}
	}
	return plan, nil
}

// emptiesBroker reports whether any replica is on a broker that is missing from c.Brokers.
func (c *Cluster) emptiesBroker() bool {
	remains := map[int32]bool{}
	for _, b := range c.Brokers {
		remains[b.Node] = true
	}
	return slices.ContainsFunc(c.Partitions, func(p Partition) bool {
		return slices.ContainsFunc(p.Replicas, func(node int32) bool { return !remains[node] })
	})
}

func (c *Cluster) input() *planner.Cluster {
	in := &planner.Cluster{}
	for _, b := range c.Brokers {
		in.Brokers = append(in.Brokers, planner.Broker{Node: event.NodeID(b.Node), Rack: b.Rack, Closed: b.Cordoned})
	}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		hash, planned := sha256.Sum256([]byte(p.String())), c.Shards.Partition(&p.Assignment)
		planned.Bytes, planned.Traffic, planned.Rank = p.Bytes, p.Traffic, binary.BigEndian.Uint64(hash[:])
		in.Partitions = append(in.Partitions, planned)
	}
	return in
}

// loads lists all brokers by node ID, including the excluded ones, with what they hold in pl as their Before.
func (c *Cluster) loads(pl *planner.Planner) (loads []Load) {
	listed := map[int32]bool{}
	add := func(l Load) {
		if !listed[l.Node] {
			l.Before = Usage(pl.Usage(event.NodeID(l.Node)))
			listed[l.Node], loads = true, append(loads, l)
		}
	}
	for _, b := range c.Brokers {
		add(Load{Node: b.Node, Rack: b.Rack, Cordoned: b.Cordoned})
	}
	for i := range c.Partitions {
		for _, node := range c.Partitions[i].Replicas {
			add(Load{Node: node, Excluded: true})
		}
	}
	slices.SortFunc(loads, func(a, b Load) int { return cmp.Compare(a.Node, b.Node) })
	return loads
}

// checkLoad fails if a plan leaves replicas on an excluded broker, or overfills another.
func (c *Cluster) checkLoad(l *Load) error {
	if l.Excluded && l.After.Replicas > 0 {
		return fmt.Errorf("%d replica(s) of broker %d could only go to cordoned brokers. Add a broker, or clear "+
			"cordoned.log.dirs on one", l.After.Replicas, l.Node)
	}
	for _, b := range c.Brokers {
		if growth := l.After.Bytes - l.Before.Bytes; b.Node == l.Node && b.Free >= 0 && growth > b.Free {
			return fmt.Errorf("broker %d would receive %d bytes, but has only %d free. Add disk space, or exclude it",
				b.Node, growth, b.Free)
		}
	}
	return nil
}

func (c *Cluster) validate() error {
	if len(c.Brokers) == 0 {
		return errors.New("every broker is excluded")
	}
	for _, b := range c.Brokers {
		if first := c.Brokers[0]; (b.Rack == "") != (first.Rack == "") {
			return fmt.Errorf("only one of brokers %d and %d has a rack. Set broker.rack on all brokers or on none",
				first.Node, b.Node)
		}
	}
	for i := range c.Partitions {
		if p := &c.Partitions[i]; len(p.Replicas) > len(c.Brokers) {
			return fmt.Errorf("partition %s has %d replicas, but only %d broker(s) would remain. Add a broker, or "+
				"lower the replication factor with: highwater cluster reassign", p, len(p.Replicas), len(c.Brokers))
		}
	}
	return nil
}

// Deviation returns the largest distance of a remaining broker's bytes from their mean, as a fraction of the mean.
func (p *Plan) Deviation() (before, after float64) {
	var total, n float64
	for _, b := range p.Brokers {
		if !b.Excluded && !b.Cordoned {
			total, n = total+float64(b.After.Bytes), n+1
		}
	}
	for _, b := range p.Brokers {
		if mean := total / n; !b.Excluded && !b.Cordoned && total > 0 {
			before = max(before, math.Abs(float64(b.Before.Bytes)/mean-1))
			after = max(after, math.Abs(float64(b.After.Bytes)/mean-1))
		}
	}
	return before, after
}
