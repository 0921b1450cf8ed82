package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Offsets for a Target at the ends of every log.
const (
	Start = 0
	End   = math.MaxInt64
)

// Target is a position in each partition. A position outside a log means the nearer end of that log.
type Target struct {
	Offset int64      // counted back from the end if negative
	Time   *time.Time // if not nil, replaces Offset: the first record with this timestamp or a later one
}

// ResetOptions describes a change of offsets.
type ResetOptions struct {
	To Target
	// Topics selects partitions; a topic without any means all of them. If Topics is empty, it means all partitions of
	// the topics in which each group has offsets. Otherwise, a group that does not exist is created.
	Topics kadm.TopicsSet
	DryRun bool
}

// ResetResult is the outcome of a reset for one group. A failed result has changes only if the commit was sent, and
// then some of them may have taken effect.
type ResetResult struct {
	Group   string   `json:"group"`
	Changes []Change `json:"changes"`
	Failure
}

// Change is a committed offset before and after a reset.
type Change struct {
	TopicPartition
	From *int64 `json:"from"` // nil if there was none
	To   int64  `json:"to"`
}

// Reset sets the offsets of groups without members, and returns one result per name. It changes a group only if it
// finds the target in all selected partitions.
func Reset(ctx context.Context, cl *kgo.Client, names []string, o ResetOptions) []ResetResult {
	described := describeMembers(ctx, cl, names)
	fetchOffsets(ctx, cl, described)
	var topics kadm.TopicsSet
	for i := range described {
		for topic := range o.selection(&described[i]) {
			topics.Add(topic)
		}
	}
	r := resetter{ResetOptions: o, logs: describeLogs(ctx, cl, topics)}
	if o.To.Time != nil {
		r.byTime = r.listOffsets(ctx, cl, max(o.To.Time.UnixMilli(), 0))
	}
	results := make([]ResetResult, len(described))
	for i := range described {
		changes, err := r.plan(&described[i])
		if err == nil && !o.DryRun && len(changes) > 0 {
			apply := commit
			if described[i].Type == TypeShare {
				apply = alterShareOffsets
			}
			err = apply(ctx, cl, names[i], changes)
		}
		results[i] = ResetResult{Group: names[i], Changes: append([]Change{}, changes...)}
		results[i].fail(err)
	}
	return results
}

func (o *ResetOptions) selection(d *Description) (topics kadm.TopicsSet) {
	if len(o.Topics) > 0 {
		return o.Topics
	}
	for i := range d.Partitions {
		topics.Add(d.Partitions[i].Topic)
	}
	return topics
}

// resetter resolves the target once, so that all groups get the same offsets.
type resetter struct {
	ResetOptions
	*logs
	byTime offsets
}

func (r *resetter) plan(d *Description) (changes []Change, err error) {
	creates := errors.Is(d.Err, ErrNotFound) && len(r.Topics) > 0
	d.requireEmpty()
	if d.Err != nil && !creates {
		return nil, d.Err
	}
	var selected kadm.TopicsSet
	for topic, partitions := range r.selection(d) {
		if err := cmp.Or(r.err, r.topics[topic].Err); err != nil {
			return nil, fmt.Errorf("topic %q: %w", topic, err)
		}
		for p := range partitions {
			selected.Add(topic, p)
		}
		if len(partitions) == 0 {
			selected.Add(topic, r.topics[topic].Partitions.Numbers()...)
		}
	}
	committed := map[TopicPartition]*int64{}
	for i := range d.Partitions {
		committed[d.Partitions[i].TopicPartition] = d.Partitions[i].Committed
	}
	for _, tp := range sorted(selected) {
		to, err := r.resolve(tp)
		if err != nil {
			return nil, fmt.Errorf("partition %s: %w", tp, err)
		}
		changes = append(changes, Change{tp, committed[tp], to})
	}
	return changes, nil
}

func (r *resetter) resolve(tp TopicPartition) (int64, error) {
	start, end, err := r.bounds(tp)
	offset := r.To.Offset
	if r.To.Time != nil {
		offset, err = r.byTime[tp].offset, cmp.Or(err, r.byTime[tp].err)
		if offset < 0 {
			offset = end
		}
	} else if offset < 0 {
		offset += end
	}
	return min(max(offset, start), end), err
}

func commit(ctx context.Context, cl *kgo.Client, group string, changes []Change) error {
	var offsets kadm.Offsets
	for _, c := range changes {
		offsets.AddOffset(c.Topic, c.Partition, c.To, -1)
	}
	err := kadm.NewClient(cl).CommitAllOffsets(ctx, group, offsets)
	if errors.Is(err, kerr.UnknownMemberID) {
		return fmt.Errorf("%w: one joined during the reset", ErrActive)
	}
	return err
}
