package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Reassignment describes a partition reassignment in progress.
type Reassignment struct {
	Assignment
	Adding   []int32 `json:"adding"`
	Removing []int32 `json:"removing"`
}

// ListReassignments returns the reassignments in progress.
func ListReassignments(ctx context.Context, cl kmsg.Requestor) ([]Reassignment, error) {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, cl)
	if err == nil {
		err = ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("list reassignments: %w", err)
	}
	list := []Reassignment{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			list = append(list,
				Reassignment{Assignment{t.Topic, p.Partition, p.Replicas}, p.AddingReplicas, p.RemovingReplicas})
		}
	}
	return list, nil
}

// ReassignmentPlan lists target assignments in the JSON format of kafka-reassign-partitions.
type ReassignmentPlan struct {
	Version    int          `json:"version"`
	Partitions []Assignment `json:"partitions"`
}

// Reassign starts partition reassignments (KIP-455) without waiting for them to complete. An assignment with nil
// Replicas cancels the partition's reassignment. Per-partition failures are reported in the results.
func Reassign(
	ctx context.Context, cl Client, timeout time.Duration, moves []Assignment,
) ([]PartitionResult, error) {
	results := []PartitionResult{}
	if len(moves) == 0 {
		return results, nil
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = int32(timeout.Milliseconds())
	for _, m := range moves {
		n := len(req.Topics) - 1
		if n < 0 || req.Topics[n].Topic != m.Topic {
			t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
			t.Topic = m.Topic
			req.Topics = append(req.Topics, t)
			n++
		}
		part := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		part.Partition, part.Replicas = m.Partition, m.Replicas
		req.Topics[n].Partitions = append(req.Topics[n].Partitions, part)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("reassign partitions: %w", err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			v := PartitionResult{Topic: t.Topic, Partition: p.Partition}
			v.setError(p.ErrorCode, p.ErrorMessage)
			results = append(results, v)
		}
	}
	return results, nil
}

// Move is a request to place the selected partitions on the given brokers.
type Move struct {
	Selector
	Replicas []int32 // preferred leader first
}

// Expand returns the target assignment for each partition in all that m selects. For a whole topic it rotates the
// replica list per partition to spread leadership. It fails if m selects nothing or has no replicas.
func (m Move) Expand(all []Assignment) ([]Assignment, error) {
	if len(m.Replicas) == 0 {
		return nil, fmt.Errorf("%w: no replicas given for topic %q", ErrInvalidArgument, m.Topic)
	}
	targets, err := selectPartitions(all, []Selector{m.Selector})
	for i := range targets {
		first := 0
		if m.Partition < 0 {
			first = int(targets[i].Partition) % len(m.Replicas)
		}
		targets[i].Replicas = slices.Concat(m.Replicas[first:], m.Replicas[:first])
	}
	return targets, err
}

// PlanMoves expands moves against the cluster's partitions into assignments for Reassign.
func PlanMoves(ctx context.Context, cl Client, moves []Move) ([]Assignment, error) {
	all, err := ListAssignments(ctx, cl)
	if err != nil {
		return nil, err
	}
	var targets []Assignment
	for _, m := range moves {
		expanded, err := m.Expand(all)
		if err != nil {
			return nil, err
		}
		targets = append(targets, expanded...)
	}
	return targets, nil
}

// PlanCancel returns the assignments that make Reassign cancel the selected reassignments, or all of them if list is
// empty.
func PlanCancel(ctx context.Context, cl Client, list []Selector) ([]Assignment, error) {
	moving, err := ListReassignments(ctx, cl)
	if err != nil {
		return nil, err
	}
	var targets []Assignment
	for _, r := range moving {
		if len(list) == 0 || slices.ContainsFunc(list, func(s Selector) bool { return s.matches(&r.Assignment) }) {
			targets = append(targets, Assignment{Topic: r.Topic, Partition: r.Partition})
		}
	}
	return targets, nil
}

// ListPending returns the reassignments that are still in progress for the partitions in targets.
func ListPending(ctx context.Context, cl kmsg.Requestor, targets []Assignment) ([]Reassignment, error) {
	moving, err := ListReassignments(ctx, cl)
	return slices.DeleteFunc(moving, func(r Reassignment) bool {
		return !slices.ContainsFunc(targets, func(a Assignment) bool { return a.String() == r.String() })
	}), err
}

// ListLagging returns, in order, the brokers that are outside the ISR of a partition that a reassignment in moving
// leaves on them. It omits the topics that the caller may not describe. cl should be pinned to the broker that has
// listed moving, because a client may otherwise choose one of those that lag, and get no response.
func ListLagging(ctx context.Context, cl kmsg.Requestor, moving []Reassignment) (brokers []int32, err error) {
	byPartition, topics := map[Selector]Reassignment{}, map[string]bool{}
	req := kmsg.NewPtrMetadataRequest()
	for _, r := range moving {
		if !topics[r.Topic] {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(r.Topic)})
		}
		topics[r.Topic] = true
		byPartition[Selector{r.Topic, r.Partition}] = r
	}
	if len(moving) == 0 {
		return nil, nil
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("describe the partitions that are being reassigned: %w", err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			r := byPartition[Selector{*t.Topic, p.Partition}]
			for _, n := range r.Replicas {
				if !slices.Contains(r.Removing, n) && !slices.Contains(p.ISR, n) {
					brokers = append(brokers, n)
				}
			}
		}
	}
	slices.Sort(brokers)
	return slices.Compact(brokers), nil
}
