package console

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/metrics"
)

func TestTrafficHistory(t *testing.T) {
	var h trafficHistory
	want := func(when string, in ...uint64) {
		t.Helper()
		var got []uint64
		for _, p := range points(h.samples.total()) {
			got = append(got, p.In)
		}
		if !slices.Equal(got, in) {
			t.Errorf("%s: the chart has %v, want %v", when, got, in)
		}
	}
	first := []metrics.Traffic{{Time: 5000, In: 1}, {Time: 10_000, In: 2}}
	h.merge(map[int32][]metrics.Traffic{1: first, 2: {{Time: 5000, In: 10}}}, time.UnixMilli(9500))
	want("before all brokers have the second sample", 11)
	h.merge(map[int32][]metrics.Traffic{1: first}, time.UnixMilli(10_000))
	want("after broker 2 has stopped", 11, 2)
	h.merge(nil, time.UnixMilli(5000).Add(metrics.TrafficSamples*metrics.TrafficInterval))
	want("when the first sample is too old", 2)
	if len(h.samples) != 1 {
		t.Errorf("%d brokers are remembered, want 1", len(h.samples))
	}
}

func TestTrafficHistory_ChartsTheBusiestBrokers(t *testing.T) {
	b := brokerTraffic{}
	for node := range int32(8) {
		b[node] = map[int64]metrics.Traffic{0: {In: uint64(node)}}
	}
	charted := b.highest(func(t *metrics.Traffic) float64 { return float64(t.In) })
	if got, want := slices.Sorted(maps.Keys(charted)), []int32{3, 4, 5, 6, 7}; !slices.Equal(got, want) {
		t.Errorf("the chart has the brokers %v, want %v", got, want)
	}
}
