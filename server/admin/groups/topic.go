package groups

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// FindConsumers describes those of the named groups that have a committed offset or an assigned partition in a topic,
// with only their partitions of that topic and the members that own one. It measures no lag; see Measure. failed
// counts the groups that could not be examined.
func FindConsumers(
	ctx context.Context, cl *kgo.Client, topic string, names []string,
) (found []Description, failed int) {
	inTopic := func(tp TopicPartition) bool { return tp.Topic == topic }
	for names := range slices.Chunk(names, groupsPerRequest) { // The offsets of other topics are not kept.
		described := describeMembers(ctx, cl, names)
		fetchOffsets(ctx, cl, described)
		for _, d := range described {
			d.Partitions = slices.Clone(slices.DeleteFunc(d.Partitions,
				func(p Partition) bool { return !inTopic(p.TopicPartition) }))
			d.Members = slices.DeleteFunc(d.Members,
				func(m Member) bool { return !slices.ContainsFunc(m.Assignment, inTopic) })
			switch {
			case errors.Is(d.Err, ErrNotFound): // It has been deleted since it was listed.
			case d.Err != nil:
				failed++
			case len(d.Partitions) > 0:
				found = append(found, d)
			}
		}
	}
	return found, failed
}

// Measure adds log offsets and lag to the result of FindConsumers. maxRead is as for DescribeWithin.
func Measure(ctx context.Context, cl *kgo.Client, described []Description, maxRead int64) {
	l := measure(ctx, cl, described, newTimestamps(nil, maxRead))
	for i := range described {
		described[i].addUncommitted(l)
	}
}
