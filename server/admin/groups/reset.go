package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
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

// Locate returns the offset of t in a log from start to end, and whether t is an offset outside that log. byTime is the
// result of ListOffsets for t.Time. It fails if the offset is plainly a time.
func (t Target) Locate(start, end, byTime int64) (offset int64, outside bool, err error) {
	offset = t.Offset
	switch {
	case t.Time != nil && byTime < 0:
		offset = end
	case t.Time != nil:
		offset = byTime
	case offset < 0:
		offset += end
	case offset != Start && offset != End:
		outside, err = offset < start || offset > end, checkOffset(offset, end)
	}
	return min(max(offset, start), end), outside, err
}

// checkOffset refuses an offset that lies beyond the end of a log and is plainly a time: a Unix time since 2001 in
// seconds or a smaller unit, or a date without hyphens. To move it to the end would skip the records that were meant.
func checkOffset(offset, end int64) error {
	if offset <= end {
		return nil
	}
	remedy := "2006-01-02T15:04:05Z"
	if date, err := time.Parse("20060102", strconv.FormatInt(offset, 10)); err == nil && date.Year()/100 == 20 {
		remedy = date.Format(time.DateOnly)
	} else if offset < 1e9 {
		return nil
	} else if offset >= 1e12 && offset < 1e13 {
		remedy = fmt.Sprint("@", offset)
	}
	return fmt.Errorf("%w: offset %d is beyond the end of the log, %d, and looks like a time. Write a time as %s, or "+
		"the end as end", admin.ErrInvalidArgument, offset, end, remedy)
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
	// Outside is set if the requested offset was outside the log, so that To is the nearer end.
	Outside bool `json:"outside_log,omitempty"`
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
		to, outside, err := r.resolve(tp)
		if err != nil {
			return nil, fmt.Errorf("partition %s: %w", tp, err)
		}
		changes = append(changes, Change{tp, committed[tp], to, outside})
	}
	return changes, nil
}

func (r *resetter) resolve(tp TopicPartition) (offset int64, outside bool, err error) {
	start, end, err := r.bounds(tp)
	if err := cmp.Or(err, r.byTime[tp].err); err != nil {
		return 0, false, err
	}
	return r.To.Locate(start, end, r.byTime[tp].offset)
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
