package metrics

import (
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// A broker keeps TrafficSamples samples for the console's charts, one for each TrafficInterval.
const (
	TrafficInterval = 5 * time.Second
	TrafficSamples  = 240
)

// Traffic is the work of one broker, or of several, in one interval.
type Traffic struct {
	Time    int64  // the end of the interval in Unix milliseconds, a multiple of TrafficInterval
	In, Out uint64 // bytes per second that leaders have appended, and that clients have fetched

	produce total // the latencies of Produce requests, without their sum
}

// Add adds the work of another broker to t.
func (t *Traffic) Add(other *Traffic) {
	t.In += other.In
	t.Out += other.Out
	for i, n := range other.produce.buckets {
		t.produce.buckets[i] += n
	}
}

// ProduceSeconds estimates a quantile, in (0, 1], of the latency of the Produce requests. It interpolates within a
// bucket, and returns nil if there were no requests.
func (t *Traffic) ProduceSeconds(quantile float64) *float64 {
	rank, low := quantile*float64(t.produce.count()), 0.0
	if rank == 0 {
		return nil
	}
	for i, bound := range bounds {
		n := float64(t.produce.buckets[i])
		if rank <= n {
			return new(low + (seconds(bound)-low)*rank/n)
		}
		rank, low = rank-n, seconds(bound)
	}
	return &low
}

// trafficHistory holds a broker's latest samples, and the totals from which the next one is computed.
type trafficHistory struct {
	mu      sync.Mutex
	samples []Traffic

	at                time.Time
	appended, fetched uint64
	produce           total
}

// RecordTraffic takes samples until done is closed. All brokers take theirs at the same multiples of TrafficInterval,
// so that they can be added.
func (b *Broker) RecordTraffic(done <-chan struct{}) {
	for {
		now := time.Now()
		b.sampleTraffic(now)
		b.Topics.sample(now, b.Workers[0].Read().Image)
		select {
		case <-done:
			return
		case <-time.After(now.Truncate(TrafficInterval).Add(TrafficInterval).Sub(now)):
		}
	}
}

// sampleTraffic adds a sample for the time since the previous call, if there was one.
func (b *Broker) sampleTraffic(now time.Time) {
	var appended, fetched uint64
	var produce total
	for i := range b.stripes {
		fetched += b.stripes[i].fetched.Load()
		produce.add(&b.stripes[i].requests[apiIndex(kafka.KeyProduce)])
	}
	for _, w := range b.Workers {
		appended += w.Read().Shard.Bytes
	}

	h := &b.traffic
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.at.IsZero() {
		elapsed := now.Sub(h.at)
		if elapsed < TrafficInterval/10 { // the rate of so short a time would be a spike
			return
		}
		t := Traffic{
			Time: now.Round(TrafficInterval).UnixMilli(),
			In:   uint64(float64(appended-h.appended) / elapsed.Seconds()),
			Out:  uint64(float64(fetched-h.fetched) / elapsed.Seconds()),
		}
		for i, n := range produce.buckets {
			t.produce.buckets[i] = n - h.produce.buckets[i]
		}
		h.samples = append(h.samples[max(0, len(h.samples)+1-TrafficSamples):], t)
	}
	h.at, h.appended, h.fetched, h.produce = now, appended, fetched, produce
}

// EncodeTraffic returns the broker's samples, oldest first. A release that changes the buckets must use another
// diagnostics.Subject.
//
//	(unix_ms:int64 in:varlong out:varlong requests_in_bucket:varlong...)...
func (b *Broker) EncodeTraffic() []byte {
	b.traffic.mu.Lock()
	defer b.traffic.mu.Unlock()
	w := wire.NewWriter(nil)
	for _, t := range b.traffic.samples {
		w.Int64(t.Time)
		w.Varlong(int64(t.In))
		w.Varlong(int64(t.Out))
		for _, n := range t.produce.buckets {
			w.Varlong(int64(n))
		}
	}
	return w.Bytes()
}

// DecodeTraffic reverses EncodeTraffic, up to the first malformed sample.
func DecodeTraffic(data []byte) (samples []Traffic) {
	for r := wire.NewReader(data); r.Len() > 0 && len(samples) < TrafficSamples; {
		t := Traffic{Time: r.Int64(), In: uint64(r.Varlong()), Out: uint64(r.Varlong())}
		for i := range t.produce.buckets {
			t.produce.buckets[i] = uint64(r.Varlong())
		}
		if r.Err() != nil {
			break
		}
		samples = append(samples, t)
	}
	return samples
}
