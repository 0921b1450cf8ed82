package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// describeTiering asks the leaders of the topics that are tiered, or whose traits are unknown.
func describeTiering(
	ctx context.Context, cl *kgo.Client, topics []*logs.Topic, known map[string]traits,
) *admin.Tiering {
	var asked []admin.Topic
	for _, t := range topics {
		if traits, ok := known[t.Name]; ok && !traits.tiered {
			continue
		}
		partitions := make([]admin.Partition, len(t.Partitions))
		for i, p := range t.Partitions {
			partitions[i] = admin.Partition{Partition: p.Partition, Leader: p.Leader}
		}
		asked = append(asked, admin.Topic{Name: t.Name, Partitions: partitions})
	}
	return admin.DescribeTiering(ctx, cl, asked)
}

// remoteSizes returns the bytes in remote storage, for the tiered topics only.
func remoteSizes(topics []*logs.Topic, known map[string]traits, tiering *admin.Tiering) logs.Values {
	reported := map[string][]admin.TieredPartition{}
	for _, p := range tiering.Partitions {
		reported[p.Topic] = append(reported[p.Topic], p)
	}
	sizes := logs.Values{}
	for _, t := range topics {
		if !known[t.Name].tiered && reported[t.Name] == nil {
			continue
		}
		// A partition that has uploaded nothing is not reported, and neither is one whose leader has failed.
		unreported := int64(0)
		if tiering.Incomplete[t.Name] {
			unreported = -1
		}
		sizes[t.Name] = slices.Repeat([]int64{unreported}, len(t.Partitions))
		for _, p := range reported[t.Name] {
			sizes[t.Name][p.Partition] = p.RemoteBytes
		}
	}
	return sizes
}

// tieredTopic sums up the partitions of a topic.
type tieredTopic struct {
	Name         string `json:"name"`
	Partitions   int    `json:"partitions"`
	Failing      int    `json:"failing"`
	Problem      string `json:"problem"` // of the first failing partition
	Incomplete   bool   `json:"incomplete"`
	LocalBytes   *int64 `json:"local_bytes"`
	RemoteBytes  *int64 `json:"remote_bytes"`
	PendingBytes int64  `json:"pending_bytes"`
}

// summarizeTiering returns those of topics that are tiered, and the state of their partitions.
func summarizeTiering(r *gateway.Request, topics ...*logs.Topic) ([]*tieredTopic, []admin.TieredPartition) {
	known := readTraits(r, topics)
	tiering := describeTiering(r.Context(), r.Kafka(), topics, known)
	remote := remoteSizes(topics, known, tiering)
	topics = slices.DeleteFunc(topics, func(t *logs.Topic) bool { return remote[t.Name] == nil })
	local := logs.Sizes(r.Context(), r.Kafka(), topics...)
	rows, byName := make([]*tieredTopic, len(topics)), map[string]*tieredTopic{}
	for i, t := range topics {
		rows[i] = &tieredTopic{
			Name: t.Name, Partitions: len(t.Partitions), Incomplete: tiering.Incomplete[t.Name],
			LocalBytes: sum(local[t.Name]...), RemoteBytes: sum(remote[t.Name]...),
		}
		byName[t.Name] = rows[i]
	}
	for _, p := range tiering.Partitions {
		t := byName[p.Topic]
		t.PendingBytes += p.PendingBytes
		t.Problem = cmp.Or(t.Problem, p.Problem)
		if p.Problem != "" {
			t.Failing++
		}
	}
	return rows, tiering.Partitions
}

func listTieredTopics(r *gateway.Request) (any, error) {
	topics, err := logs.List(r.Context(), r.Kafka())
	if err != nil {
		return nil, err
	}
	rows, _ := summarizeTiering(r, topics...)
	return filterRows(r, rows, maxRows, func(t *tieredTopic) string { return t.Name }), nil
}

// describeTieredTopic returns a null summary for a topic that is not tiered.
func describeTieredTopic(r *gateway.Request) (any, error) {
	t, err := r.Topic()
	if err != nil {
		return nil, err
	}
	rows, partitions := summarizeTiering(r, t)
	return map[string]any{"summary": cmp.Or(rows...), "partitions": partitions}, nil
}
