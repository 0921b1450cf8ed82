package mirror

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
	// Partition, Reason and State belong to the first stopped partition, or else the first failing one.
	Partition     int32
	Reason, State string
}

// Stats returns the last sample, or nil if no mirror is active.
func (m *Manager) Stats() *Stats { return m.stats }

func (m *Manager) measure() *Stats {
	s := &Stats{}
	for _, l := range m.links {
		s.Mirrors = append(s.Mirrors, LinkStats{
			Name: l.Name, Bytes: l.copied, Skipped: l.skipped, Problems: l.rounds.problems,
		})
		for i, p := range l.partitions {
			if i == 0 || p.topic != l.partitions[i-1].topic {
				s.Topics = append(s.Topics, TopicStats{Mirror: l.Name, Topic: p.topic})
			}
			t, c := &s.Topics[len(s.Topics)-1], p.checkpoint()
			t.LagRecords, t.LagMs = t.LagRecords+max(c.LagRecords(), 0), max(t.LagMs, c.LagMs(m.wall))
			switch c.State {
			case Failing:
				t.Failing++
			case Stopped:
				t.Stopped++
			default:
				continue
			}
			if t.State != Stopped && t.State != c.State {
				t.Partition, t.Reason, t.State = p.tp.Partition, c.Reason, c.State
			}
		}
	}
	return s
}
