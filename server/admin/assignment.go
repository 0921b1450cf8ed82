package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Assignment is the current or target replica list of a partition. The first replica is the preferred leader.
type Assignment struct {
	Topic     string  `json:"topic" required:"true"`
	Partition int32   `json:"partition" required:"true"`
	Replicas  []int32 `json:"replicas" required:"true"`
}

// String returns the partition's name as "topic-partition".
func (a *Assignment) String() string { return fmt.Sprintf("%s-%d", a.Topic, a.Partition) }

// Selector selects one partition or all partitions of a topic.
type Selector struct {
	Topic     string
	Partition int32 // -1 for all
}

func (sel Selector) matches(s *Assignment) bool {
	return sel.Topic == s.Topic && (sel.Partition < 0 || sel.Partition == s.Partition)
}

// ListAssignments returns the assignment that every partition will have once ongoing reassignments complete.
func ListAssignments(ctx context.Context, cl Client) (all []Assignment, err error) {
	moving, err := ListReassignments(ctx, cl)
	if err != nil {
		return nil, err
	}
	all, err = ListReplicas(ctx, cl)
	if err != nil {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	targets := map[Selector][]int32{}
	for _, m := range moving {
		targets[Selector{m.Topic, m.Partition}] = Except(m.Replicas, m.Removing)
	}
	for i, a := range all {
		if target, ok := targets[Selector{a.Topic, a.Partition}]; ok {
			all[i].Replicas = target
		}
	}
	return all, nil
}

// ListReplicas returns the present replicas of the partitions of the named topics, or of all topics if none is named,
// in order. Unlike ListTopics, it also works with Apache Kafka before 3.8.
func ListReplicas(ctx context.Context, cl kmsg.Requestor, names ...string) (all []Assignment, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && len(names) > 0 {
			return nil, err
		}
		for _, p := range t.Partitions {
			all = append(all, Assignment{message(t.Topic), p.Partition, p.Replicas})
		}
	}
	slices.SortFunc(all, func(a, b Assignment) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all, nil
}

// selectPartitions returns the assignments that match list. A selector that matches nothing is an error.
func selectPartitions(all []Assignment, list []Selector) (chosen []Assignment, err error) {
	for _, w := range list {
		found := false
		for i := range all {
			if s := &all[i]; w.matches(s) {
				found = true
				chosen = append(chosen, *s)
			}
		}
		switch {
		case !found && w.Partition < 0:
			return nil, fmt.Errorf("topic %q does not exist", w.Topic)
		case !found:
			return nil, fmt.Errorf("topic %q has no partition %d", w.Topic, w.Partition)
		}
	}
	return chosen, nil
}
