package compare

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/api/authztest"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// flood produces values of the given size until the test ends or stop is called, and counts those acknowledged.
func flood(t *testing.T, cl *kgo.Client, topic string, size int) (acked *atomic.Int64, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	acked, value := new(atomic.Int64), make([]byte, size)
	var wg sync.WaitGroup
	wg.Go(func() {
		for ctx.Err() == nil {
			cl.Produce(t.Context(), &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) {
				if err == nil {
					acked.Add(1)
				}
			})
		}
	})
	return acked, func() { cancel(); wg.Wait(); cl.Flush(t.Context()) }
}

func tenantClient(t *testing.T, c *target.Cluster, name string, opts ...kgo.Opt) *kgo.Client {
	cl := c.Client(t, append(opts, kgo.ClientID(name), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: name}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return cl
}

// TestACLCost alternates between a broker without an authorizer and one with 10,000 ACLs. Each request has one small
// record, which is the worst case.
func TestACLCost(t *testing.T) {
	const topic, rounds = "team-5001.orders", 60
	clusters := []*target.Cluster{target.Highwater(t, highwater, 1), target.Highwater(t, highwater, 1,
		"authorizer.class.name="+acl.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")}
	acls := make([]admin.ACL, 10_000)
	for i := range acls {
		acls[i] = authztest.Allow("127.0.0.0/8", event.ACLAll, event.ACLTopic, fmt.Sprintf("team-%d.", i))
		acls[i].Pattern += kmsg.ACLResourcePatternType(i % 2) // literal or prefixed
	}
	for part := range slices.Chunk(acls, 1000) {
		if _, err := admin.CreateACLs(t.Context(), clusters[1].Client(t), part...); err != nil {
			t.Fatal(err)
		}
	}
	var clients [2]*kgo.Client
	for i, c := range clusters {
		clients[i] = tenantClient(t, c, topic, kgo.ProducerBatchMaxBytes(512), kgo.DisableIdempotentWrite(),
			kgo.MaxProduceRequestsInflightPerBroker(100), kgo.MaxBufferedRecords(200))
	}
	var requests, seconds, cpu [2]float64
	for round := range rounds {
		i := (round + 1) / 2 % 2
		began, before := time.Now(), cpuTime(t, clusters[i].Nodes[0].PID())
		acked, stop := flood(t, clients[i], topic, 300)
		time.Sleep(500 * time.Millisecond)
		stop()
		requests[i], seconds[i] = requests[i]+float64(acked.Load()), seconds[i]+time.Since(began).Seconds()
		cpu[i] += (cpuTime(t, clusters[i].Nodes[0].PID()) - before).Seconds()
	}
	report := func(name string, with, without float64) {
		fmt.Printf("compare: %s: 10,000 ACLs %.2f, no authorizer %.2f, ratio %.3f\n", name, with, without, with/without)
	}
	report("produce requests/s", requests[1]/seconds[1], requests[0]/seconds[0])
	report("broker CPU per request, µs", 1e6*cpu[1]/requests[1], 1e6*cpu[0]/requests[0])
}

// TestQuotaIsolation measures one tenant's produce latency with and without another that floods on four connections.
// The flood is measured once it has used up its initial burst.
func TestQuotaIsolation(t *testing.T) {
	const rate, size, period = 5e6, 1000, 15 * time.Second
	both(t, setup{nodes: 1}, func(t *testing.T, c *target.Cluster) []figure {
		quiet := tenantClient(t, c, "quiet")
		if err := admin.AlterQuota(t.Context(), quiet, admin.Quota{
			Entity: admin.QuotaEntity{"client-id": new("noisy")}, Values: map[string]float64{event.QuotaProduce: rate},
		}); err != nil {
			t.Fatal(err)
		}
		p99 := func(d time.Duration) float64 {
			var ms []float64
			for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
				began := time.Now()
				if err := quiet.ProduceSync(t.Context(), &kgo.Record{Topic: "quiet"}).FirstErr(); err != nil {
					t.Fatal(err)
				}
				ms = append(ms, 1000*time.Since(began).Seconds())
			}
			slices.Sort(ms)
			return ms[len(ms)*99/100]
		}
		p99(period / 3)
		alone := p99(period)
		var counters []*atomic.Int64
		for range 4 {
			acked, _ := flood(t, tenantClient(t, c, "noisy"), "noisy", size)
			counters = append(counters, acked)
		}
		take := func() (bytes float64) {
			for _, acked := range counters {
				bytes += float64(size * acked.Swap(0))
			}
			return bytes
		}
		p99(period / 3)
		take()
		flooded := p99(period)
		return []figure{
			{"flooding tenant's rate / its quota", take() / period.Seconds() / rate},
			{"other tenant's p99 alone, ms", alone}, {"other tenant's p99 during the flood, ms", flooded},
			{"other tenant's p99, flooded / alone", flooded / alone},
		}
	})
}
