package rebalance

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/api"
)

// Read returns the input of a plan that empties the brokers in exclude. It fails if a partition has no leader, or
// another broker is down or has an offline directory, because moves that involve them would not complete.
func Read(ctx context.Context, cl admin.Client, exclude []int32) (*Cluster, error) {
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
	c, loads, nodes := &Cluster{}, map[partitionID]Partition{}, []int32(nil)
	for _, b := range state.Brokers {
		excluded := slices.Contains(exclude, b.Node)
		if excluded && (b.Fenced || b.Error != "") {
			continue
		}
		broker := Broker{Node: b.Node, Rack: b.Rack}
		switch err := readBroker(ctx, cl, &broker, loads); {
		case excluded && errors.Is(err, errOffline):
		case err != nil:
			return nil, fmt.Errorf("read the replica sizes of broker %d: %w", b.Node, err)
		case !excluded:
			c.Brokers = append(c.Brokers, broker)
			nodes = append(nodes, b.Node)
		}
	}
	shards, err := admin.ReadShardMap(ctx, cl, nodes)
	if err != nil {
		return nil, err
	}
	c.Shards = *shards
	all, err := admin.ListAssignments(ctx, cl)
	for _, a := range all {
		p := loads[idOf(&a)]
		p.Assignment = a
		c.Partitions = append(c.Partitions, p)
	}
	return c, err
}

func checkReady(state *admin.Cluster, exclude []int32) error {
	if state.Quorum.Leader < 0 {
		return state.Quorum.NoLeaderError()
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

// readBroker adds the sizes and the traffic of a broker's replicas to loads, and sets its free space.
func readBroker(ctx context.Context, cl admin.Client, b *Broker, loads map[partitionID]Partition) error {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	api.RequestTraffic(req)
	resp, err := req.RequestWith(ctx, admin.To(cl, b.Node))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return err
	}
	b.Free, b.Cordoned = -1, len(resp.Dirs) > 0
	for _, d := range resp.Dirs {
		if d.ErrorCode != 0 {
			err = errOffline
		}
		if d.UsableBytes >= 0 {
			b.Free = max(0, b.Free) + d.UsableBytes
		}
		b.Cordoned = b.Cordoned && d.IsCordoned
		for _, t := range d.Topics {
			for i := range t.Partitions {
				replica := &t.Partitions[i]
				id, traffic := partitionID{t.Topic, replica.Partition}, api.Traffic(replica)
				p := loads[id]
				p.Bytes = max(p.Bytes, replica.Size)
				p.Traffic.WriteRate = max(p.Traffic.WriteRate, traffic.WriteRate)
				p.Traffic.ReadRate += traffic.ReadRate
				loads[id] = p
			}
		}
	}
	return err
}

type partitionID struct {
	topic     string
	partition int32
}

func idOf(a *admin.Assignment) partitionID { return partitionID{a.Topic, a.Partition} }
