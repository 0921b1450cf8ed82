package metrics

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

func TestTraffic_QuantilesCoverOneInterval(t *testing.T) {
	b := New(1)
	serve := func(n int, took event.Time) Traffic {
		for i := range n {
			b.Stripe(event.ConnID(i)).Served(kafka.KeyProduce, took, nil)
		}
		return b.Traffic()
	}
	before, _, after := serve(100, event.Second), serve(95, 2*event.Millisecond), serve(5, 70*event.Millisecond)
	p50, p99 := *after.ProduceSeconds(&before, 0.5), *after.ProduceSeconds(&before, 0.99)
	if p50 < 0.001 || p50 > 0.0025 || p99 < 0.05 || p99 > 0.1 || after.ProduceSeconds(&after, 0.5) != nil {
		t.Errorf("p50 %v and p99 %v, want the buckets of 2 ms and 70 ms, and nil without requests", p50, p99)
	}
}
