package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// Contents is what a topic holds, for the commands that erase or restore it.
type Contents struct {
	Partitions int `json:"partitions"`
	// Offsets is the length of the logs. It counts transaction markers and what compaction has removed as records.
	Offsets     int64 `json:"offsets"`
	LocalBytes  int64 `json:"local_bytes"` // of all replicas on running brokers
	RemoteBytes int64 `json:"remote_bytes"`
	// Unknown lists what the figures leave out, each with the reason.
	Unknown []string `json:"unknown"`
}

// Measure returns the contents of topics, which are live or come from DeletedTopic.Stored, in the same order. It sends
// each broker the same few requests, however many topics there are.
func Measure(ctx context.Context, cl *kgo.Client, topics ...Topic) []Contents {
	starts := listOffsets(ctx, cl, topics, event.TimestampEarliest)
	ends := listOffsets(ctx, cl, topics, event.TimestampLatest)
	sizes, running, unknownSizes := localSizes(ctx, cl, topics)
	remote := map[string][]TieredPartition{}
	for _, p := range DescribeTiering(ctx, cl, topics).Partitions {
		remote[p.Topic] = append(remote[p.Topic], p)
	}

	all := make([]Contents, len(topics))
	for i, t := range topics {
		c := Contents{Partitions: len(t.Partitions), LocalBytes: sizes[t.Name], Unknown: slices.Clone(unknownSizes)}
		for _, p := range t.Partitions {
			start, hasStart := starts[Selector{t.Name, p.Partition}]
			end, hasEnd := ends[Selector{t.Name, p.Partition}]
			if hasStart && hasEnd {
				c.Offsets += end - start
			} else {
				c.Unknown = append(c.Unknown, fmt.Sprintf("partition %d has no leader that responds", p.Partition))
			}
		}
		if down := Except(t.brokers(), running); len(down) > 0 && len(running) > 0 {
			c.Unknown = append(c.Unknown, fmt.Sprintf("the replicas on broker(s) %v are down, and not counted", down))
		}
		for _, p := range remote[t.Name] {
			c.RemoteBytes += max(p.RemoteBytes, 0)
			if p.RemoteBytes < 0 {
				c.Unknown = append(c.Unknown, fmt.Sprintf("the remote size of partition %d is not loaded", p.Partition))
			}
		}
		all[i] = c
	}
	return all
}

// OffsetsBefore returns how many offsets of t precede the first record that is as recent as a time in Unix
// milliseconds. It leaves out the partitions whose leaders do not respond.
func OffsetsBefore(ctx context.Context, cl *kgo.Client, t Topic, timestamp int64) (count int64) {
	topics := []Topic{t}
	starts := listOffsets(ctx, cl, topics, event.TimestampEarliest)
	ends := listOffsets(ctx, cl, topics, event.TimestampLatest)
	for key, first := range listOffsets(ctx, cl, topics, max(timestamp, 0)) {
		if first < 0 { // no record is that recent
			first = ends[key]
		}
		if start, ok := starts[key]; ok {
			count += max(first-start, 0)
		}
	}
	return count
}

// listOffsets asks the leaders of topics for the offsets of a timestamp, and leaves out those that fail. The latest
// offset is the end of the leader's log.
func listOffsets(ctx context.Context, cl *kgo.Client, topics []Topic, timestamp int64) map[Selector]int64 {
	ctx, cancel := context.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	leaders := slices.DeleteFunc(leadersOf(topics), func(node int32) bool { return node == -1 })
	responses, _ := askBrokers(ctx, leaders, func(leader int32) ([]kmsg.ListOffsetsResponseTopic, error) {
		req := probeRequest(leader, topics, timestamp)
		if timestamp != event.TimestampLatest { // only a consumer's request searches the log and remote storage
			req.ReplicaID = -1
		}
		resp, err := req.RequestWith(ctx, cl.Broker(int(leader)))
		if err != nil {
			return nil, err
		}
		return resp.Topics, nil
	})
	offsets := map[Selector]int64{}
	for _, listed := range responses {
		for _, t := range listed {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					offsets[Selector{t.Topic, p.Partition}] = p.Offset
				}
			}
		}
	}
	return offsets
}

// localSizes returns the bytes of the replicas of topics by name, the brokers that it asked, and the reasons of those
// that did not report theirs.
func localSizes(
	ctx context.Context, cl *kgo.Client, topics []Topic,
) (sizes map[string]int64, asked []int32, unknown []string) {
	sizes, unknown = map[string]int64{}, []string{}
	brokers, err := kadm.NewClient(cl).ListBrokers(ctx)
	if err != nil {
		return sizes, nil, append(unknown, fmt.Sprintf("the brokers cannot be listed: %v", err))
	}
	for _, b := range brokers {
		if err := addSizes(ctx, cl.Broker(int(b.NodeID)), topics, sizes); err != nil {
			unknown = append(unknown, fmt.Sprintf("broker %d does not report its sizes: %v", b.NodeID, err))
		}
	}
	return sizes, brokers.NodeIDs(), unknown
}

func addSizes(ctx context.Context, broker *kgo.Broker, topics []Topic, sizes map[string]int64) error {
	ctx, cancel := context.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	req := &kmsg.DescribeLogDirsRequest{Topics: make([]kmsg.DescribeLogDirsRequestTopic, len(topics))}
	for i, t := range topics {
		req.Topics[i].Topic = t.Name
		for _, p := range t.Partitions {
			req.Topics[i].Partitions = append(req.Topics[i].Partitions, p.Partition)
		}
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	for _, dir := range resp.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				if !p.IsFuture {
					sizes[t.Topic] += p.Size
				}
			}
		}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
