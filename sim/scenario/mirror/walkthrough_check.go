package mirror

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/sim/pretty"
)

// currentState returns the state of the mirror, or "" if it does not exist.
func (s *walkthrough) currentState() string {
	m, _ := s.target.Ledger().Image().Mirror(walkthroughName)
	return m.State
}

// reportsProblem reports whether the mirror's status has a problem that names a topic.
func (s *walkthrough) reportsProblem(topic string) bool {
	problems := s.target.mirror(walkthroughName).Status.Problems
	return slices.ContainsFunc(problems, func(problem string) bool { return strings.Contains(problem, topic) })
}

// checkpoint returns the status of a partition of the topic that now has the name, or the zero value.
func (s *walkthrough) checkpoint(at place) mirror.Checkpoint {
	stored := s.offsets(s.target, metadata.MirrorGroupPrefix+walkthroughName)
	if t := s.target.topic(at.topic); t != nil {
		return parseCheckpoint(t, stored[at])
	}
	return mirror.Checkpoint{}
}

// compareTopic returns how the copy of t differs from it, or "".
func (s *walkthrough) compareTopic(t *scriptedTopic) string {
	copied := s.configs(s.target, event.ResourceTopic, t.name)
	for _, c := range t.configs {
		has := slices.Contains(copied, event.ConfigEntry{Key: c.Key, Value: c.Value})
		if want := c.Key != metadata.DeletionProtection; has != want {
			return fmt.Sprintf("topic %s: config %s=%s is copied: %t", t.name, c.Key, c.Value, has)
		}
	}
	for i, l := range t.partitions {
		var want []entry
		for _, b := range l.batches {
			want = append(want, entries(b, l.start)...)
		}
		at := place{t.name, int32(i)}
		got := s.read(s.target, at)
		if got == nil || got.start != l.start || got.end != l.end || !slices.Equal(got.records, want) {
			return pretty.Sprintf("%s has %+v, but the source has %+v in [%d, %d)", at, got, want, l.start, l.end)
		}
	}
	return ""
}

// compareGroups returns how the target's group offsets differ from the selected ones of the source, or "".
func (s *walkthrough) compareGroups() string {
	got := s.offsets(s.target, s.group.ID)[place{s.orders.name, 0}].Offset
	if want := s.group.offsets[0].Partitions[0].Offset; got != want {
		return fmt.Sprintf("group %s has offset %d, but %d at the source", s.group.ID, got, want)
	}
	if copied := s.offsets(s.target, excludedGroup); len(copied) > 0 {
		return fmt.Sprintf("the excluded group has the offsets %v", copied)
	}
	return ""
}

// compareStatus returns "" if every partition of t reports the given state, and its true end and lag.
func (s *walkthrough) compareStatus(t *scriptedTopic, state string) string {
	for i, l := range t.partitions {
		at := place{t.name, int32(i)}
		c := s.checkpoint(at)
		end := s.target.highWatermark(at)
		if c.State != state || (c.Remedy() == "") != (c.Reason == "") || !isAccurate(&c, end, l.end, s.wallMs()) {
			return pretty.Sprintf("%s should be %s at offset %d of %d, but reports %+v", at, state, end, l.end, c)
		}
	}
	return ""
}

// isAccurate reports whether c describes a copy with the given end offsets, at the wall time nowMs.
func isAccurate(c *mirror.Checkpoint, end, sourceEnd, nowMs int64) bool {
	if c.State == mirror.Failing || c.State == mirror.Stopped { // Such a copy cannot know where the source ends.
		return c.End == end && c.Reason != "" && c.LagMs(nowMs) > 0
	}
	return c.End == end && c.LagRecords() == sourceEnd-end && (c.LagMs(nowMs) > 0) == (end < sourceEnd)
}

// compareStoppedMetric returns "" if the metrics of all brokers count want stopped partitions of the mirror.
func (s *walkthrough) compareStoppedMetric(want int) string {
	got := 0
	for node := range s.target.brokers {
		if !s.target.Up(node) || s.target.Broker(node) == nil {
			continue
		}
		if stats := s.target.Broker(node).Workers()[0].Stats().Mirrors; stats != nil {
			for _, t := range stats.Topics {
				if t.Mirror == walkthroughName {
					got += t.Stopped
				}
			}
		}
	}
	if got != want {
		return fmt.Sprintf("the metrics count %d stopped partitions instead of %d", got, want)
	}
	return ""
}
