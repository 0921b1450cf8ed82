package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/core/mirror"
)

// maxMirrorTopics limits the topics with their own series. The others are summed under the topic name "".
const maxMirrorTopics = 1000

func collectMirrors(to chan<- prometheus.Metric, s *mirror.Stats) {
	if s == nil {
		return
	}
	others := map[string]mirror.TopicStats{}
	for i, t := range s.Topics {
		if i < maxMirrorTopics {
			collectMirrorTopic(to, t)
			continue
		}
		sum := others[t.Mirror]
		others[t.Mirror] = mirror.TopicStats{
			Mirror: t.Mirror, LagRecords: sum.LagRecords + t.LagRecords, LagMs: max(sum.LagMs, t.LagMs),
			Failing: sum.Failing + t.Failing, Stopped: sum.Stopped + t.Stopped,
		}
	}
	for _, t := range others {
		collectMirrorTopic(to, t)
	}
	for _, m := range s.Mirrors {
		to <- prometheus.MustNewConstMetric(mirrorBytes, prometheus.CounterValue, float64(m.Bytes), m.Name)
		to <- prometheus.MustNewConstMetric(mirrorSkipped, prometheus.CounterValue, float64(m.Skipped), m.Name)
		gauge(to, mirrorProblems, len(m.Problems), m.Name)
	}
}

func collectMirrorTopic(to chan<- prometheus.Metric, t mirror.TopicStats) {
	gauge(to, mirrorLagRecords, t.LagRecords, t.Mirror, t.Topic)
	to <- prometheus.MustNewConstMetric(mirrorLagSeconds, prometheus.GaugeValue, float64(t.LagMs)/1000,
		t.Mirror, t.Topic)
	gauge(to, mirrorFailing, t.Failing, t.Mirror, t.Topic)
	gauge(to, mirrorStopped, t.Stopped, t.Mirror, t.Topic)
}
