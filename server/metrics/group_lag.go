package metrics

import "github.com/prometheus/client_golang/prometheus"

// GroupLag is one measurement of the consumer groups that a broker coordinates.
type GroupLag struct {
	Series     []GroupTopicLag // the source bounds their number
	Incomplete int             // groups with missing series or values
	Failed     bool            // the groups could not be listed
}

// GroupTopicLag is the lag of a group in a topic. The names must be valid UTF-8. Unknown values are nil.
type GroupTopicLag struct {
	Group, Topic string
	Offsets      *int64
	Seconds      *float64
}

func (l *GroupLag) collect(to chan<- prometheus.Metric) {
	if l == nil {
		return
	}
	gauge(to, groupLagFailed, boolToInt(l.Failed))
	gauge(to, groupLagIncomplete, l.Incomplete)
	for _, s := range l.Series {
		if s.Offsets != nil {
			gauge(to, groupLagOffsets, *s.Offsets, s.Group, s.Topic)
		}
		if s.Seconds != nil {
			to <- prometheus.MustNewConstMetric(groupLagSeconds, prometheus.GaugeValue, *s.Seconds, s.Group, s.Topic)
		}
	}
}
