package console

import (
	"context"
	"slices"

	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/http/gateway"
)

const (
	listedGroups = 100
	lagReadBytes = 8 << 20 // of the records that one request reads for their timestamps
)

// listGroups measures the first groups whose names contain the filter.
func listGroups(r *gateway.Request) (any, error) {
	type row struct {
		groups.Listing
		groups.Lag
		groups.Failure
		Members  int      `json:"members"`
		Topics   []string `json:"topics"`
		Warnings []string `json:"warnings"`
		Unread   int64    `json:"unread"`
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout/2)
	defer cancel()
	list, err := groups.List(ctx, r.Kafka(), groups.Pattern{})
	found := filterRows(r, groups.ActiveFirst(list), listedGroups, func(l groups.Listing) string { return l.Group })
	described, warnings := measureGroups(r, groups.Names(found.Rows)...)
	rows := make([]row, len(described))
	for i, d := range described {
		topics := []string{}
		for _, p := range d.Partitions {
			topics = append(topics, p.Topic)
		}
		rows[i] = row{found.Rows[i], d.Lag, d.Failure, len(d.Members), slices.Compact(topics), warnings[i], d.Unread}
	}
	return map[string]any{"rows": rows, "total": found.Total, "incomplete": err != nil}, nil
}

func measureGroups(r *gateway.Request, names ...string) (described []groups.Description, warnings [][]string) {
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	described = groups.DescribeWithin(ctx, r.Kafka(), names, lagReadBytes)
	return described, retentionWarnings(r, described)
}

func (c *console) describeGroup(r *gateway.Request) (any, error) {
	described, warnings := measureGroups(r, r.PathValue("group"))
	return struct {
		groups.Description
		Warnings []string               `json:"warnings"`
		History  map[string][]lagSample `json:"history"`
	}{described[0], warnings[0], c.lag.of(r, described[0].Group)}, described[0].Err
}

func deleteGroup(r *gateway.Request) (any, error) {
	result := groups.Delete(r.Context(), r.Kafka(), []string{r.PathValue("group")}, false)[0]
	return result, result.Err
}
