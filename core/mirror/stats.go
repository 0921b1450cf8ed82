package mirror

import "cmp"

// Stats describes the mirrored partitions that a broker leads. It is sampled once per second, and immutable.
type Stats struct {
	Mirrors []LinkStats
	Topics  []TopicStats
}

// LinkStats describes a broker's part of one mirror.
type LinkStats struct {
	Name    string
	Bytes   uint64 // copied since the broker started
	Skipped uint64 // deleted offsets that were skipped since then
	// Problems lists what the last round could not mirror. It is empty except on the mirror's coordinator.
	Problems []string
}

// TopicStats describes the led partitions of one mirrored topic.
type TopicStats struct {
	Mirror, Topic    string
	LagRecords       int64 // the sum of the known values
	LagMs            int64 // the largest known value
	Failing, Stopped int   // partitions in these states
	// Partition, Reason and Cause belong to the first stopped partition, or else the first failing one.
	Partition int32
	Reason    string
	Cause     string // an event.StopCause or event.FailureCause
}

// Stats returns the last sample, or nil if no mirror is active.
func (m *Manager) Stats() *Stats { return m.stats }

func (m *Manager) measure() *Stats {
	stats := &Stats{}
	for _, l := range m.links {
		stats.Mirrors = append(stats.Mirrors, LinkStats{
			Name: l.def.Name, Bytes: l.copied, Skipped: l.skipped, Problems: l.rounds.problems,
		})
		for i, p := range l.partitions {
			if i == 0 || p.topic != l.partitions[i-1].topic {
				stats.Topics = append(stats.Topics, TopicStats{Mirror: l.def.Name, Topic: p.topic})
			}
			checkpoint := p.checkpoint()
			stats.Topics[len(stats.Topics)-1].add(p.tp.Partition, &checkpoint, m.wall)
		}
	}
	return stats
}

// add includes the next partition of the topic, as of the wall time nowMs.
func (t *TopicStats) add(partition int32, c *Checkpoint, nowMs int64) {
	t.LagRecords += max(c.LagRecords(), 0)
	t.LagMs = max(t.LagMs, c.LagMs(nowMs))

	var worstSoFar bool
	switch c.State {
	case Failing:
		t.Failing++
		worstSoFar = t.Failing == 1 && t.Stopped == 0
	case Stopped:
		t.Stopped++
		worstSoFar = t.Stopped == 1
	}
	if worstSoFar {
		t.Partition = partition
		t.Reason = c.Reason
		t.Cause = cmp.Or(string(c.Cause), string(c.Failure))
	}
}
