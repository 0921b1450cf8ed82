package console

import (
	"context"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// examinedGroups limits the search for a topic's consumers. Kafka has no request for them, so each group is described.
const examinedGroups = 2000

// listConsumers lists the groups that read a topic, with their lag in it. The filter applies to their names.
func listConsumers(r *gateway.Request) (any, error) {
	type row struct {
		groups.Listing
		groups.Lag
		Members    int      `json:"members"` // that own a partition of the topic
		Partitions int      `json:"partitions"`
		Committed  int      `json:"committed"` // partitions
		Warnings   []string `json:"warnings"`
		Unread     int64    `json:"unread"`
	}
	topic, err := r.Topic()
	if err != nil {
		return nil, err
	}
	listCtx, cancel := context.WithTimeout(r.Context(), pageTimeout/2)
	defer cancel()
	list, listErr := groups.List(listCtx, r.Kafka(), groups.Pattern{})
	// DESCRIBE on the cluster lists all groups. A denial for each of them would be written to the audit log.
	names := groups.Names(groups.ActiveFirst(list))
	listed := len(names)
	names = slices.DeleteFunc(names,
		func(name string) bool { return !r.Allowed(event.ACLGroup, name, event.ACLDescribe) })
	// Without that permission the flag is always set, so that it does not tell whether a hidden group exists.
	restricted := len(names) < listed || !r.Allowed(event.ACLCluster, event.ACLClusterName, event.ACLDescribe)
	examined := filterRows(r, names, examinedGroups, func(name string) string { return name })

	findCtx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	found, failed := groups.FindConsumers(findCtx, r.Kafka(), topic.Name, examined.Rows)
	shown := found[:min(len(found), listedGroups)]

	measureCtx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	groups.Measure(measureCtx, r.Kafka(), shown, lagReadBytes)
	rows, warnings := make([]row, len(shown)), retentionWarnings(r, shown)
	for i, d := range shown {
		rows[i] = row{d.Listing, d.Lag, len(d.Members), len(topic.Partitions), 0, warnings[i], d.Unread}
		for _, p := range d.Partitions {
			if p.Committed != nil {
				rows[i].Committed++
			}
		}
	}
	return map[string]any{
		"rows": rows, "total": len(found), "incomplete": listErr != nil || failed > 0,
		"unexamined": examined.Total - len(examined.Rows), "restricted": restricted,
	}, nil
}
