package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// spot is a partition, and who has replicas of it: as it is, or as it shall be. The first replica leads it, if it can.
type spot struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
}

func (s *spot) String() string { return fmt.Sprintf("%s-%d", s.Topic, s.Partition) }

// wanted is what an argument names: TOPIC for all of its partitions, or TOPIC:PARTITION.
type wanted struct {
	topic     string
	partition int32 // -1 for all
}

func parseWanted(arg string) (wanted, error) {
	topic, number, one := strings.Cut(arg, ":")
	if !one {
		number = "-1"
	}
	n, err := strconv.ParseInt(number, 10, 32)
	if topic == "" || err != nil || one && n < 0 {
		return wanted{}, usage("%q is neither TOPIC nor TOPIC:PARTITION", arg)
	}
	return wanted{topic, int32(n)}, nil
}

func parseAllWanted(args []string) (list []wanted, err error) {
	for _, arg := range args {
		w, err := parseWanted(arg)
		if err != nil {
			return nil, err
		}
		list = append(list, w)
	}
	return list, nil
}

// names reports whether w is about a partition.
func (w wanted) names(s *spot) bool {
	return w.topic == s.Topic && (w.partition < 0 || w.partition == s.Partition)
}

// whereabouts are all partitions, each with the replicas that it has when nothing is on its way any more, and those that still are.
func whereabouts(ctx context.Context, cl *kgo.Client) (all []spot, moving []movingFacts, err error) {
	if moving, err = listMoving(ctx, cl); err != nil {
		return nil, nil, err
	}
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("which topics there are: %w", err)
	}
	for _, t := range topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			s := spot{p.Topic, p.Partition, p.Replicas}
			for i := range moving {
				if m := &moving[i]; m.Topic == s.Topic && m.Partition == s.Partition {
					s.Replicas = slices.DeleteFunc(slices.Clone(m.Replicas), func(n int32) bool { return slices.Contains(m.Removing, n) })
				}
			}
			all = append(all, s)
		}
	}
	return all, moving, nil
}

// choose are the partitions that are wanted; one that does not exist is an error.
func choose(all []spot, list []wanted) (chosen []spot, err error) {
	for _, w := range list {
		found := false
		for i := range all {
			if s := &all[i]; w.names(s) {
				found = true
				chosen = append(chosen, *s)
			}
		}
		switch {
		case !found && w.partition < 0:
			return nil, fmt.Errorf("topic %q does not exist", w.topic)
		case !found:
			return nil, fmt.Errorf("topic %q has no partition %d", w.topic, w.partition)
		}
	}
	return chosen, nil
}

// movingFacts describe a partition on its way.
type movingFacts struct {
	spot
	Adding   []int32 `json:"adding"`
	Removing []int32 `json:"removing"`
}

func listMoving(ctx context.Context, cl *kgo.Client) ([]movingFacts, error) {
	resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, cl)
	if err == nil {
		err = refusal(resp.ErrorCode, resp.ErrorMessage)
	}
	if err != nil {
		return nil, fmt.Errorf("which partitions are on their way: %w", err)
	}
	list := []movingFacts{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			list = append(list, movingFacts{spot{t.Topic, p.Partition, p.Replicas}, p.AddingReplicas, p.RemovingReplicas})
		}
	}
	return list, nil
}

// verdict is what became of one partition of a request.
type verdict struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Error     string `json:"error,omitempty"`
}

func (v *verdict) take(code int16, reason *string) {
	if err := refusal(code, reason); err != nil {
		v.Error = err.Error()
	}
}

// failed is an error that names everything that was refused; nil for nothing.
func failed(verdicts []verdict, what string) error {
	var lines []string
	for _, v := range verdicts {
		if v.Error != "" {
			lines = append(lines, fmt.Sprintf("  %s-%d: %s", v.Topic, v.Partition, v.Error))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d partition(s) %s:\n%s", len(lines), len(verdicts), what, strings.Join(lines, "\n"))
}
