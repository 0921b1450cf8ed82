package groups

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Lag is how far a group is behind. A field is nil if it is unknown, or if there is no committed offset.
type Lag struct {
	// Offsets is the distance to the high watermark from the committed offset, or from the log start if that is later.
	Offsets *int64 `json:"lag"`
	// Seconds is the age, by its timestamp, of the next record to consume. It is 0 if there is no such record.
	Seconds *float64 `json:"lag_seconds"`
}

// Partition is a group's position in a partition. Offsets are nil if unknown.
type Partition struct {
	TopicPartition
	Member    string `json:"member,omitempty"` // the owner's member ID
	Committed *int64 `json:"committed"`
	Start     *int64 `json:"start"`
	End       *int64 `json:"end"` // the high watermark
	// Blocked is why a share group cannot write its dead letters.
	Blocked string `json:"dead_letters_blocked,omitempty"`
	Lag
	Failure
}

// Total returns the sum of the offsets and the maximum of the seconds over the partitions with a committed offset.
// A field that is unknown in one of them is unknown in the total, which would otherwise understate the lag.
func Total(partitions []Partition) (total Lag) {
	var (
		committed, withOffsets, withSeconds int
		sum                                 int64
		oldest                              float64
	)
	for i := range partitions {
		p := &partitions[i]
		if p.Committed != nil {
			committed++
		}
		if p.Offsets != nil {
			withOffsets++
			sum += *p.Offsets
		}
		if p.Seconds != nil {
			withSeconds++
			oldest = max(oldest, *p.Seconds)
		}
	}
	if committed > 0 && withOffsets == committed {
		total.Offsets = &sum
	}
	if committed > 0 && withSeconds == committed {
		total.Seconds = &oldest
	}
	return total
}

// measure adds log offsets and lag to groups whose offsets have just been fetched, and returns their logs.
func measure(ctx context.Context, cl *kgo.Client, described []Description, times *timestamps) *logs {
	now := time.Now().UnixMilli()
	var (
		partitions []*Partition
		topics     kadm.TopicsSet
	)
	for i := range described {
		for j := range described[i].Partitions {
			p := &described[i].Partitions[j]
			partitions = append(partitions, p)
			topics.Add(p.Topic)
		}
	}
	l, lookups := describeLogs(ctx, cl, topics), map[*Partition]*lookup{}
	for _, p := range partitions {
		start, end, err := l.bounds(p.TopicPartition)
		p.fail(err)
		if err != nil {
			continue
		}
		p.Start, p.End = &start, &end
		if p.Committed == nil {
			continue
		}
		next := min(max(*p.Committed, start), end)
		if p.Offsets == nil || *p.Offsets > end-next { // a share group reports its own
			p.Offsets = new(end - next)
		}
		if next == end {
			p.Seconds = new(0.0)
			continue
		}
		t := l.topics[p.Topic]
		lookups[p] = times.add(position{p.TopicPartition, t.ID, next}, t.Partitions[p.Partition].Leader)
	}
	times.fetch(ctx, cl)
	for p, next := range lookups {
		switch {
		case next.err != nil:
			p.fail(next.err)
		case !next.found:
			p.Seconds = new(0.0)
		case next.timestamp >= 0:
			p.Seconds = new(float64(max(now-next.timestamp, 0)) / 1000)
		}
	}
	for i := range described {
		described[i].Lag = Total(described[i].Partitions)
	}
	return l
}

func (d *Description) addUncommitted(l *logs) {
	var all kadm.TopicsSet
	committed, owners := map[TopicPartition]bool{}, map[TopicPartition]string{}
	for i := range d.Partitions {
		p := &d.Partitions[i]
		committed[p.TopicPartition], owners[p.TopicPartition] = p.Committed != nil, p.Member
		if all[p.Topic] == nil {
			all.Add(p.Topic, l.topics[p.Topic].Partitions.Numbers()...)
		}
	}
	for _, tp := range sorted(all) {
		if committed[tp] {
			continue
		}
		p := Partition{TopicPartition: tp, Member: owners[tp]}
		start, end, err := l.bounds(tp)
		p.fail(err)
		if err == nil {
			p.Start, p.End, p.Offsets = &start, &end, new(end-start)
			d.Unread += end - start
		}
		d.Uncommitted = append(d.Uncommitted, p)
	}
}
