package console

import (
	"cmp"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
)

func measure(r *gateway.Request, topics ...*logs.Topic) (starts, ends, sizes logs.Values) {
	ctx, cl := r.Context(), r.Kafka()
	var requests sync.WaitGroup
	requests.Go(func() { starts = logs.Offsets(ctx, cl, logs.Earliest, topics...) })
	requests.Go(func() { ends = logs.Offsets(ctx, cl, logs.Latest, topics...) })
	sizes = logs.Sizes(ctx, cl, topics...)
	requests.Wait()
	return starts, ends, sizes
}

// sum returns nil if a value is unknown.
func sum(values ...int64) *int64 {
	var total int64
	for _, v := range values {
		total += v
		if v < 0 {
			return nil
		}
	}
	return &total
}

// extent is the offsets and the size of a partition, or their sums.
type extent struct {
	Start *int64 `json:"start"`
	End   *int64 `json:"end"`
	Bytes *int64 `json:"bytes"`
}

func listTopics(r *gateway.Request) (any, error) {
	type row struct {
		Name            string `json:"name"`
		Internal        bool   `json:"internal"`
		Partitions      int    `json:"partitions"`
		Replicas        int    `json:"replicas"`
		Offline         int    `json:"offline"`
		UnderReplicated int    `json:"under_replicated"`
		extent
	}
	topics, err := logs.List(r.Context(), r.Kafka())
	if err != nil {
		return nil, err
	}
	starts, ends, sizes := measure(r, topics...)
	rows := make([]row, len(topics))
	for i, t := range topics {
		rows[i] = row{Name: t.Name, Internal: t.Internal, Partitions: len(t.Partitions)}
		rows[i].extent = extent{sum(starts[t.Name]...), sum(ends[t.Name]...), sum(sizes[t.Name]...)}
		for _, p := range t.Partitions {
			rows[i].Replicas = max(rows[i].Replicas, len(p.Replicas))
			if p.Leader < 0 {
				rows[i].Offline++
			} else if len(p.ISR) < len(p.Replicas) {
				rows[i].UnderReplicated++
			}
		}
	}
	return rows, nil
}

func describeTopic(r *gateway.Request) (any, error) {
	type row struct {
		logs.Partition
		extent
	}
	t, err := r.Topic()
	if err != nil {
		return nil, err
	}
	starts, ends, sizes := measure(r, t)
	rows := make([]row, len(t.Partitions))
	for i, p := range t.Partitions {
		rows[i] = row{p, extent{sum(starts[t.Name][i]), sum(ends[t.Name][i]), sum(sizes[t.Name][i])}}
	}
	return rows, nil
}

func createTopic(r *gateway.Request) (any, error) {
	var body struct {
		Name       string `json:"name"`
		Partitions int32  `json:"partitions"`
		Replicas   int16  `json:"replicas"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	if err := gateway.CheckID("name", body.Name); err != nil {
		return nil, err
	}
	_, err := admin.CreateTopic(r.Context(), r.Kafka(), body.Name, cmp.Or(body.Partitions, -1),
		cmp.Or(body.Replicas, -1), nil)
	return body, err
}

func deleteTopic(r *gateway.Request) (any, error) {
	t, err := r.Topic()
	if err != nil {
		return nil, err
	}
	return struct{}{}, admin.DeleteTopic(r.Context(), r.Kafka(), t.Name)
}

type setting struct {
	Name     string  `json:"name"`
	Value    *string `json:"value"` // in a request, nil restores the default
	Override bool    `json:"override"`
}

func describeConfigs(r *gateway.Request) (any, error) {
	described, err := kadm.NewClient(r.Kafka()).DescribeTopicConfigs(r.Context(), r.PathValue("topic"))
	settings := []setting{}
	for _, topic := range described {
		err = cmp.Or(err, topic.Err)
		for _, c := range topic.Configs {
			settings = append(settings, setting{c.Key, c.Value, c.Source == kmsg.ConfigSourceDynamicTopicConfig})
		}
	}
	return settings, err
}

func alterConfig(r *gateway.Request) (any, error) {
	var s setting
	if err := r.ReadJSON(&s); err != nil {
		return nil, err
	}
	if err := gateway.CheckID("name", s.Name); err != nil {
		return nil, err
	}
	if s.Value != nil && len(*s.Value) > math.MaxInt16 {
		return nil, gateway.Invalidf("value must have at most %d bytes", math.MaxInt16)
	}
	change := kadm.AlterConfig{Op: kadm.SetConfig, Name: s.Name, Value: s.Value}
	if s.Value == nil {
		change.Op = kadm.DeleteConfig
	}
	return s, admin.AlterTopic(r.Context(), r.Kafka(), r.PathValue("topic"),
		admin.TopicChange{Configs: []kadm.AlterConfig{change}})
}

func findHot(r *gateway.Request) (any, error) {
	seconds, err := r.QueryInt("seconds", 300, 1, 365*24*3600)
	if err != nil {
		return nil, err
	}
	return logs.FindHot(r.Context(), r.Kafka(), r.PathValue("topic"), time.Duration(seconds)*time.Second)
}
