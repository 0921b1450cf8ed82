package records

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/groups"
)

func (c *consumer) parseRange(now time.Time) (from, until groups.Target, err error) {
	from, fromErr := cli.ParsePosition("from", c.from, now)
	until, err = cli.ParsePosition("until", c.until, now)
	if err := cmp.Or(fromErr, err); err != nil {
		return from, until, err
	}
	if from.Time != nil && until.Time != nil && from.Time.After(*until.Time) ||
		from.Time == nil && until.Time == nil && (from.Offset < 0) == (until.Offset < 0) && from.Offset > until.Offset {
		err = cli.Usagef("--from %s is later than --until %s: swap them", c.from, c.until)
	}
	return from, until, err
}

// resolveOffsets determines the offset range to read in each partition.
func (c *consumer) resolveOffsets(ctx context.Context, adm *kadm.Client, from, until groups.Target) (err error) {
	list := func(found kadm.ListedOffsets, failure error) map[int32]int64 {
		err = cmp.Or(err, failure, found.Error())
		offsets := map[int32]int64{}
		found.Each(func(o kadm.ListedOffset) { offsets[o.Partition] = o.Offset })
		return offsets
	}
	byTime := func(t groups.Target) map[int32]int64 {
		if t.Time == nil || err != nil {
			return nil
		}
		return list(adm.ListOffsetsAfterMilli(ctx, max(t.Time.UnixMilli(), 0), c.topic))
	}
	c.start = list(adm.ListStartOffsets(ctx, c.topic))
	if err != nil {
		return c.ExplainTopic(err, c.topic)
	}
	highWatermarks := list(adm.ListEndOffsets(ctx, c.topic))
	ends := highWatermarks
	if c.isolation == readCommitted {
		ends = list(adm.ListCommittedOffsets(ctx, c.topic))
	}
	fromTime, untilTime := byTime(from), byTime(until)
	if err != nil {
		return c.ExplainTopic(err, c.topic)
	}
	partitions := c.partitions
	if len(partitions) == 0 {
		partitions = slices.Sorted(maps.Keys(c.start))
	}
	c.next, c.end = map[int32]int64{}, map[int32]int64{}
	for _, p := range partitions {
		if _, ok := c.start[p]; !ok {
			return fmt.Errorf("topic %q has no partition %d", c.topic, p)
		}
		next, fromErr := c.locate("from", from, p, ends[p], highWatermarks[p], fromTime[p])
		stop, untilErr := c.locate("until", until, p, ends[p], highWatermarks[p], untilTime[p])
		if err := cmp.Or(fromErr, untilErr); err != nil {
			return err
		}
		c.next[p], c.end[p] = next, min(stop, ends[p])
		if c.notesOpen && stop >= ends[p] && ends[p] < highWatermarks[p] {
			cli.Linef(c.stderr, "highwater: partition %d has an open transaction at offset %d, and is read only up to "+
				"there: see --isolation", p, ends[p])
		}
	}
	return nil
}

// locate returns the offset that a flag selects in partition p. end is where reading ends at the isolation level.
func (c *consumer) locate(flag string, t groups.Target, p int32, end, highWatermark, byTime int64) (int64, error) {
	if t.Offset >= 0 && t.Offset != groups.End { // It may lie within an open transaction.
		end = max(end, highWatermark)
	}
	offset, outside, err := t.Locate(c.start[p], end, byTime)
	if err != nil {
		return 0, fmt.Errorf("--%s: partition %d: %w", flag, p, err)
	}
	if outside {
		cli.Linef(c.stderr, "highwater: --%s %d is outside the log of partition %d, whose nearer end is %d",
			flag, t.Offset, p, offset)
	}
	return offset, nil
}
