package metrics

import "github.com/highwater-log/highwater/net/kafka"

// Traffic is a reading of the counters that the console charts.
type Traffic struct {
	AppendedBytes, FetchedBytes uint64

	produce total
}

// Traffic returns the totals since the broker started.
func (b *Broker) Traffic() (t Traffic) {
	for i := range b.stripes {
		t.FetchedBytes += b.stripes[i].fetched.Load()
		t.produce.add(&b.stripes[i].requests[apiIndex(kafka.KeyProduce)])
	}
	for _, w := range b.Workers {
		t.AppendedBytes += w.Read().Shard.Bytes
	}
	return t
}

// ProduceSeconds estimates a quantile, in (0, 1], of the latency of the Produce requests since an earlier reading. It
// interpolates within a bucket, and returns nil if there were no requests.
func (t *Traffic) ProduceSeconds(since *Traffic, quantile float64) *float64 {
	rank, low := quantile*float64(t.produce.count()-since.produce.count()), 0.0
	if rank == 0 {
		return nil
	}
	for i, bound := range bounds {
		n := float64(t.produce.buckets[i] - since.produce.buckets[i])
		if rank <= n {
			return new(low + (seconds(bound)-low)*rank/n)
		}
		rank, low = rank-n, seconds(bound)
	}
	return &low
}
