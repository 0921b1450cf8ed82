package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/process"
)

// debuggingReplicaID makes ListOffsets query the local replica, whether or not it is the leader.
const debuggingReplicaID = -2

// askBrokers calls ask for all nodes at once, so that its duration does not grow with the cluster. It returns every
// result by node, including those of failed calls, and the error of the first node that has one.
func askBrokers[T any](ctx context.Context, nodes []int32, ask func(node int32) (T, error)) (map[int32]T, error) {
	results := make([]T, len(nodes))
	failures := make([]error, len(nodes))
	requests := process.NewGroup(ctx)
	for i, node := range nodes {
		requests.Go(func() { results[i], failures[i] = ask(node) })
	}
	requests.Wait()

	byNode := make(map[int32]T, len(nodes))
	for i, node := range nodes {
		byNode[node] = results[i]
	}
	return byNode, cmp.Or(failures...)
}

// nodesWhere returns the IDs of the brokers that match.
func (c *Cluster) nodesWhere(match func(*Broker) bool) (nodes []int32) {
	for i := range c.Brokers {
		if match(&c.Brokers[i]) {
			nodes = append(nodes, c.Brokers[i].Node)
		}
	}
	return nodes
}

// probeBrokers asks every unfenced broker, at its advertised address, whether the partitions that it leads accept
// writes. The metadata shows neither a wrong address nor a full or failed disk.
func (c *Cluster) probeBrokers(ctx context.Context, cl Client, topics []Topic) {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	unwritable := make([][]string, len(c.Brokers))
	probes := process.NewGroup(ctx)
	for i := range c.Brokers {
		b := &c.Brokers[i]
		if b.Fenced {
			continue
		}
		probes.Go(func() {
			if err := b.readConditions(ctx, cl); err != nil {
				b.Error = ErrorText(err)
				return
			}
			resp, err := probeRequest(b.Node, topics, event.TimestampWritable).RequestWith(ctx, To(cl, b.Node))
			if err != nil {
				b.Error = ErrorText(err)
				return
			}
			unwritable[i] = c.unwritablePartitions(b.Node, resp)
		})
	}
	probes.Wait()
	c.Unwritable = append(c.Unwritable, slices.Concat(unwritable...)...)
}

// leadersOf returns the leaders of topics in ascending order, including -1 if a partition has none.
func leadersOf(topics []Topic) []int32 {
	leaders := map[int32]bool{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			leaders[p.Leader] = true
		}
	}
	return slices.Sorted(maps.Keys(leaders))
}

func probeRequest(leader int32, topics []Topic, timestamp int64) *kmsg.ListOffsetsRequest {
	return probeMatching(topics, func(p *Partition) bool { return p.Leader == leader }, timestamp)
}

func probeMatching(topics []Topic, match func(*Partition) bool, timestamp int64) *kmsg.ListOffsetsRequest {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = debuggingReplicaID
	for _, t := range topics {
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.Name}
		for i := range t.Partitions {
			if p := &t.Partitions[i]; match(p) {
				part := kmsg.NewListOffsetsRequestTopicPartition()
				part.Partition, part.Timestamp = p.Partition, timestamp
				topic.Partitions = append(topic.Partitions, part)
			}
		}
		if len(topic.Partitions) > 0 {
			req.Topics = append(req.Topics, topic)
		}
	}
	return req
}

// unwritablePartitions describes the errors in a probe's response that no other finding covers.
func (c *Cluster) unwritablePartitions(leader int32, resp *kmsg.ListOffsetsResponse) (found []string) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			name := fmt.Sprintf("%s-%d", t.Topic, p.Partition)
			switch code := event.Code(p.ErrorCode); {
			case code == event.CodeNone:
			case code == event.CodeUnsupportedVersion: // another product, which lacks this probe
			case code == event.CodeNotEnoughReplicas && slices.Contains(c.UnderMinISR, name):
			default:
				reason := kerr.TypedErrorForCode(p.ErrorCode).Message
				found = append(found, fmt.Sprintf("%s (%s from broker %d)", name, reason, leader))
			}
		}
	}
	return found
}
