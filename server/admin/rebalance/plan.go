package rebalance

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/server/admin"
)

// Cluster is the input of a plan.
type Cluster struct {
	Brokers    []Broker // those that may keep and receive replicas
	Partitions []Partition
}

// Broker is a running broker.
type Broker struct {
	Node int32
	Rack string // set on all brokers or on none
	Free int64  // bytes of disk space; -1 if unknown
}

// Partition is a partition's assignment once its current reassignment, if any, has completed.
type Partition struct {
	admin.Assignment
	Bytes int64 // of one replica
}

// Plan lists reassignments and their effect. Its JSON form is also valid input for kafka-reassign-partitions.
type Plan struct {
	Version int    `json:"version"` // 1
	Moves   []Move `json:"partitions"`
	Brokers []Load `json:"brokers"`
	// Balanced reports whether every remaining broker ends within the tolerance of the mean in bytes.
	Balanced bool `json:"balanced"`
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
	Before   Usage  `json:"before"`
	After    Usage  `json:"after"`
}

// Usage counts a broker's replicas. Leaders counts those that are the preferred leader.
type Usage struct {
	Bytes    int64 `json:"bytes"`
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"`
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
	pl := newPlacement(c, tolerance)
	pl.spreadOverRacks()
	for moved := pl.balanceBytes(); (moved || !pl.within(hostReplicas, 1)) && pl.balanceReplicas(); {
		pl.balanceBytes()
	}
	pl.balanceLeaders()

	plan := &Plan{Version: 1, Moves: []Move{}, Balanced: pl.within(hostBytes, 0)}
	for _, p := range pl.partitions {
		to := make([]int32, len(p.hosts))
		for i, h := range p.hosts {
			to[i] = h.Node
		}
		if !slices.Equal(to, p.Replicas) {
			plan.Moves = append(plan.Moves, Move{
				Assignment: admin.Assignment{Topic: p.Topic, Partition: p.Partition.Partition, Replicas: to},
				From:       p.Replicas, Bytes: p.Bytes * int64(len(except(to, p.Replicas))),
			})
		}
	}
	for _, h := range slices.Concat(pl.hosts, pl.excluded) {
		after := h.usage()
		if growth := after.Bytes - h.before.Bytes; h.Free >= 0 && growth > h.Free {
			return nil, fmt.Errorf("broker %d would receive %d bytes, but has only %d free. Add disk space, or "+
				"exclude it", h.Node, growth, h.Free)
		}
		plan.Brokers = append(plan.Brokers, Load{h.Node, h.Rack, h.excluded, h.before, after})
	}
	slices.SortFunc(plan.Brokers, func(a, b Load) int { return cmp.Compare(a.Node, b.Node) })
	return plan, nil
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
		if !b.Excluded {
			total, n = total+float64(b.After.Bytes), n+1
		}
	}
	for _, b := range p.Brokers {
		if mean := total / n; !b.Excluded && total > 0 {
			before = max(before, math.Abs(float64(b.Before.Bytes)/mean-1))
			after = max(after, math.Abs(float64(b.After.Bytes)/mean-1))
		}
	}
	return before, after
}

// except returns the elements of list that are not in other.
func except(list, other []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(list), func(n int32) bool { return slices.Contains(other, n) })
}
