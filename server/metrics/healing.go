package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
)

// collectHealing reports nothing except on the active controller.
func collectHealing(to chan<- prometheus.Metric, s *broker.Stats) {
	h := s.Healing
	if h == nil {
		return
	}
	gauge(to, healingMoves, int(h.Moves))
	gauge(to, healingMoveBytes, h.MoveBytes)
	counter(to, healingActions, s.HealingActions)
	if h.Paused.Kind != "" {
		gauge(to, healingPaused, 1, h.Paused.Kind)
	}
	waiting := map[string]int{}
	for _, w := range h.Waits {
		waiting[w.Kind] += max(1, int(w.Count))
		if event.IsDegraded(w.Kind) {
			gauge(to, brokerDegraded, 1, strconv.Itoa(int(w.Broker)), w.Kind)
		}
	}
	for kind, n := range waiting {
		gauge(to, healingWaiting, n, kind)
	}
}
