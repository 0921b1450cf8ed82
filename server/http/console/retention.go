package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// retentionWarning is the fraction of a retention limit at which lag causes a warning.
const retentionWarning = 0.75

// retention holds a topic's limits. They are not positive if there are none, or the caller may not see them.
type retention struct {
	ms, bytes float64
	sizes     []int64 // by partition, if bytes is positive
}

// retentionWarnings returns, for each group, a warning per topic in which retention may delete unread records.
func retentionWarnings(r *gateway.Request, described []groups.Description) [][]string {
	var topics kadm.TopicsSet
	for i := range described {
		for _, p := range described[i].Partitions {
			if p.Offsets != nil && *p.Offsets > 0 {
				topics.Add(p.Topic)
			}
		}
	}
	limits, warnings := readRetention(r, topics.Topics()), make([][]string, len(described))
	for i := range described {
		worst, texts := map[string]float64{}, map[string]string{}
		for _, p := range described[i].Partitions {
			if used, text := limits[p.Topic].check(&p); used >= max(retentionWarning, worst[p.Topic]) {
				worst[p.Topic], texts[p.Topic] = used, fmt.Sprintf("%s: %s.", p.TopicPartition, text)
			}
		}
		warnings[i] = slices.Sorted(maps.Values(texts))
	}
	return warnings
}

func readRetention(r *gateway.Request, topics []string) map[string]retention {
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout/2)
	defer cancel()
	limits := map[string]retention{}
	described, _ := kadm.NewClient(r.Kafka()).DescribeTopicConfigs(ctx, topics...) // lag is useful without them
	for _, topic := range described {
		values, l := map[string]string{}, retention{}
		for _, c := range topic.Configs {
			values[c.Key] = c.MaybeValue()
		}
		if !strings.Contains(values["cleanup.policy"], "delete") {
			continue
		}
		l.ms, _ = strconv.ParseFloat(values["retention.ms"], 64)
		l.bytes, _ = strconv.ParseFloat(values["retention.bytes"], 64)
		if l.bytes > 0 {
			if t, err := r.LookupTopic(topic.Name); err == nil {
				l.sizes = logs.Sizes(ctx, r.Kafka(), t)[t.Name]
			}
		}
		limits[topic.Name] = l
	}
	return limits
}

// check returns the largest fraction of a limit that the lag in p has reached, and its description.
func (l retention) check(p *groups.Partition) (used float64, text string) {
	if p.Offsets == nil {
		return 0, ""
	}
	if *p.Committed < *p.Start {
		return 1, fmt.Sprintf("%d offsets were deleted before the group read them", *p.Start-*p.Committed)
	}
	if l.ms > 0 && p.Seconds != nil {
		used = *p.Seconds * 1000 / l.ms
		text = fmt.Sprintf("the oldest unread record has reached %.0f%% of retention.ms", 100*used)
	}
	if int(p.Partition) < len(l.sizes) {
		unread := float64(l.sizes[p.Partition]) * float64(*p.Offsets) / float64(cmp.Or(*p.End-*p.Start, 1))
		if bySize := unread / l.bytes; bySize > used {
			return bySize, fmt.Sprintf("unread records take about %.0f%% of retention.bytes", 100*bySize)
		}
	}
	return used, text
}
