package rebalance

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
)

// Read returns the input of a plan that empties the brokers in exclude. It fails if a partition has no leader, or
// another broker is down or has an offline directory, because moves that involve them would not complete.
func Read(ctx context.Context, cl *kgo.Client, exclude []int32) (*Cluster, error) {
	state, err := admin.DescribeCluster(ctx, cl)
	if err != nil {
		return nil, err
	}
	if err := checkReady(state, exclude); err != nil {
		return nil, err
	}
	if err := admin.CheckSeesAllTopics(ctx, cl); err != nil {
		return nil, err
	}
	c, sizes := &Cluster{}, map[partitionID]int64{}
	for _, b := range state.Brokers {
		excluded := slices.Contains(exclude, b.Node)
		if excluded && (b.Fenced || b.Error != "") {
			continue
		}
		free, err := readSizes(ctx, cl, b.Node, sizes)
		switch {
		case excluded && errors.Is(err, errOffline):
		case err != nil:
			return nil, fmt.Errorf("read the replica sizes of broker %d: %w", b.Node, err)
		case !excluded:
			c.Brokers = append(c.Brokers, Broker{b.Node, b.Rack, free})
		}
	}
	all, err := admin.ListAssignments(ctx, cl)
	for _, a := range all {
		c.Partitions = append(c.Partitions, Partition{a, sizes[idOf(&a)]})
	}
	return c, err
}

func checkReady(state *admin.Cluster, exclude []int32) error {
	if state.Quorum.Leader < 0 {
		return fmt.Errorf("%w: %s", admin.ErrNoController, state.Quorum.Error)
	}
	for _, node := range exclude {
		if !slices.ContainsFunc(state.Brokers, func(b admin.Broker) bool { return b.Node == node }) {
			return fmt.Errorf("no broker %d is registered\nList brokers with: highwater cluster describe", node)
		}
	}
	for _, b := range state.Brokers {
		if b.Fenced && !slices.Contains(exclude, b.Node) {
			return fmt.Errorf("broker %d is fenced. Start it, or exclude it to replace its replicas", b.Node)
		}
	}
	if len(state.Offline) > 0 {
		return fmt.Errorf("%d partition(s), such as %s, have no leader to copy from\nFor details, run: highwater "+
			"cluster elect", len(state.Offline), state.Offline[0])
	}
	return nil
}

var errOffline = errors.New("a data directory is offline. Replace its disk, or exclude the broker")

// readSizes raises sizes to those of a broker's replicas, and returns its free space or -1.
func readSizes(ctx context.Context, cl *kgo.Client, node int32, sizes map[partitionID]int64) (free int64, err error) {
	dirs, err := kadm.NewClient(cl).DescribeBrokerLogDirs(ctx, node, nil)
	free = -1
	for _, d := range dirs {
		if d.Err != nil {
			err = errOffline
		}
		if d.UsableBytes >= 0 {
			free = max(0, free) + d.UsableBytes
		}
		d.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			id := partitionID{p.Topic, p.Partition}
			sizes[id] = max(sizes[id], p.Size)
		})
	}
	return free, err
}

type partitionID struct {
	topic     string
	partition int32
}

func idOf(a *admin.Assignment) partitionID { return partitionID{a.Topic, a.Partition} }
