package console

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// Limits on one reassignment. The commands have none.
const (
	maxMovedPartitions = 1000
	maxMovedReplicas   = 32
)

// movingPartition is a reassignment with its progress. The sizes are nil if they are unknown.
type movingPartition struct {
	admin.Reassignment
	Bytes  *int64 `json:"bytes"`        // of the largest replica
	Copied *int64 `json:"copied_bytes"` // of the smallest new replica
}

func listReassignments(r *gateway.Request) (any, error) {
	if err := requireOnCluster(r, event.ACLDescribe, "see its reassignments"); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	all, err := admin.ListReassignments(ctx, r.Kafka())
	if err != nil {
		return nil, err
	}
	found := filterRows(r, all, maxRows, func(m admin.Reassignment) string { return m.String() })
	return listing[movingPartition]{measureMoves(r, found.Rows), found.Total}, nil
}

func measureMoves(r *gateway.Request, moves []admin.Reassignment) []movingPartition {
	rows := make([]movingPartition, len(moves))
	if len(moves) == 0 { // an empty request would describe every partition
		return rows
	}
	var partitions kadm.TopicsSet
	for _, m := range moves {
		partitions.Add(m.Topic, m.Partition)
	}
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout/2)
	defer cancel()
	dirs, _ := kadm.NewClient(r.Kafka()).DescribeAllLogDirs(ctx, partitions) // a broker that fails has no sizes
	for i, m := range moves {
		var all, added []int64
		for _, node := range m.Replicas {
			size := int64(-1)
			if p, ok := dirs[node].LookupPartition(m.Topic, m.Partition); ok {
				size = p.Size
			}
			all = append(all, size)
			if slices.Contains(m.Adding, node) {
				added = append(added, size)
			}
		}
		rows[i].Reassignment = m
		if len(added) > 0 {
			rows[i].Bytes, rows[i].Copied = sum(slices.Max(all)), sum(slices.Min(added))
		}
	}
	return rows
}

// planReassignment returns what moving a topic, or one of its partitions, to some brokers would do.
func planReassignment(r *gateway.Request) (any, error) {
	var body struct {
		Topic     string  `json:"topic"`
		Partition *int32  `json:"partition"` // nil for all
		Replicas  []int32 `json:"replicas"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	t, err := r.LookupTopic(body.Topic)
	switch {
	case err != nil:
	case len(body.Replicas) == 0 || len(body.Replicas) > maxMovedReplicas:
		err = gateway.Invalidf("name 1 to %d brokers, not %d", maxMovedReplicas, len(body.Replicas))
	case body.Partition != nil:
		err = t.Check(*body.Partition)
	case len(t.Partitions) > maxMovedPartitions:
		err = gateway.Invalidf("the console moves up to %d partitions at once, and topic %q has %d: use highwater "+
			"cluster reassign", maxMovedPartitions, t.Name, len(t.Partitions))
	}
	if err != nil {
		return nil, err
	}
	selector := admin.Selector{Topic: t.Name, Partition: *cmp.Or(body.Partition, new(int32(-1)))}
	moves, err := admin.PlanMoves(r.Context(), r.Kafka(), []admin.Move{{Selector: selector, Replicas: body.Replicas}})
	if err != nil {
		return nil, asRefusal(err)
	}
	previews, err := admin.PreviewReassign(r.Context(), r.Kafka(), moves)
	return previews, asRefusal(err)
}

// reassign submits assignments. One without replicas cancels the partition's reassignment.
func reassign(r *gateway.Request) (any, error) {
	var moves []admin.Assignment
	if err := r.ReadJSON(&moves); err != nil {
		return nil, err
	}
	if len(moves) > maxMovedPartitions {
		return nil, gateway.Invalidf("move at most %d partitions at once, not %d", maxMovedPartitions, len(moves))
	}
	for _, m := range moves {
		if err := gateway.CheckID("topic", m.Topic); err != nil {
			return nil, err
		}
	}
	results, err := admin.Reassign(r.Context(), r.Kafka(), pageTimeout, moves)
	if err != nil {
		return nil, err
	}
	return struct{}{}, asRefusal(admin.ResultsError(results, "could not be reassigned"))
}
