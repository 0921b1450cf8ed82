package metrics

import (
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

var trafficStart = time.Unix(1_700_000_000, 0)

// serveInterval records one interval in which b serves n Produce requests and 5,000 fetched bytes.
func serveInterval(b *Broker, interval, n int, took event.Time) {
	for i := range n {
		b.Stripe(event.ConnID(i)).Served(kafka.KeyProduce, took, nil)
	}
	b.stripes[0].fetched.Add(5000)
	b.sampleTraffic(trafficStart.Add(time.Duration(interval)*TrafficInterval + time.Millisecond))
}

func TestTraffic_QuantilesCoverOneIntervalOfAllBrokers(t *testing.T) {
	fast, slow := New(1), New(1)
	serveInterval(fast, 0, 100, event.Second)
	serveInterval(fast, 1, 95, 2*event.Millisecond)
	serveInterval(fast, 2, 0, 0)
	serveInterval(slow, 0, 0, 0)
	serveInterval(slow, 1, 5, 70*event.Millisecond)
	samples := DecodeTraffic(fast.EncodeTraffic())
	sum := DecodeTraffic(slow.EncodeTraffic())[0]
	sum.Add(&samples[0])
	p50, p99 := *sum.ProduceSeconds(0.5), *sum.ProduceSeconds(0.99)
	if p50 < 0.001 || p50 > 0.0025 || p99 < 0.05 || p99 > 0.1 || samples[1].ProduceSeconds(0.5) != nil {
		t.Errorf("p50 %v and p99 %v, want the buckets of 2 ms and 70 ms, and nil without requests", p50, p99)
	}
	if want := trafficStart.Add(TrafficInterval).UnixMilli(); sum.Time != want || sum.Out != 2000 {
		t.Errorf("%d bytes per second at %d, want 2000 at %d", sum.Out, sum.Time, want)
	}
}

func TestTraffic_KeepsTheLatestSamples(t *testing.T) {
	b := New(1)
	for i := range TrafficSamples + 11 {
		serveInterval(b, i, 1, event.Millisecond)
	}
	data := b.EncodeTraffic()
	samples, first := DecodeTraffic(data), trafficStart.Add(11*TrafficInterval).UnixMilli()
	if len(samples) != TrafficSamples || samples[0].Time != first {
		t.Errorf("%d samples from %d, want %d from %d", len(samples), samples[0].Time, TrafficSamples, first)
	}
	if n := len(DecodeTraffic(data[:len(data)-1])); n != TrafficSamples-1 {
		t.Errorf("a truncated history has %d samples, want all but the last", n)
	}
}
