package cluster

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const quotaRate, largeBatch = 100_000, 900_000

// quotaMeter records what the clients of one quota have received.
type quotaMeter struct{ bytes, longestThrottle atomic.Int64 }

func (m *quotaMeter) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	for old := m.longestThrottle.Load(); int64(d) > old && !m.longestThrottle.CompareAndSwap(old, int64(d)); {
		old = m.longestThrottle.Load()
	}
}

// check compares the bytes since began with the quota and its savings of 10 s.
func (m *quotaMeter) check(t *testing.T, began time.Time) {
	t.Helper()
	got := m.bytes.Load()
	if limit := int64((time.Since(began).Seconds() + 10) * quotaRate); got > limit {
		t.Errorf("the clients have received %d bytes, want at most %d", got, limit)
	}
	// sarama 1.62.0 sends no heartbeat during a throttle time, and its sessions last 10 s.
	if d := time.Duration(m.longestThrottle.Load()); d > time.Second {
		t.Errorf("the longest throttle time is %v, want at most 1s", d)
	}
}

func startWithQuota(t *testing.T) *target.Cluster {
	c := target.Highwater(t, highwater, 1, "num.shards=2", "offsets.topic.num.partitions=2")
	c.CreateTopic(t, "t", 1)
	c.Run(t, 0, fmt.Sprint("quota set --client-id limited consumer_byte_rate=", quotaRate))
	return c
}

func produceValues(t *testing.T, c *target.Cluster, count, size int) {
	cl := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	for range count {
		target.Must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, size)}).FirstErr())
	}
}

// Kafka 4.4.0 sends the batch to one of twelve waiting fetches. The report is
// https://github.com/Blizzard/node-rdkafka/issues/401.
func TestQuota_WaitingFetches(t *testing.T) {
	t.Parallel()
	c, m := startWithQuota(t), &quotaMeter{}
	topics := target.Value(c.Admin(t).ListTopics(t.Context(), "t"))
	var fetches sync.WaitGroup
	for range 12 {
		cl := c.Client(t, kgo.ClientID("limited"), kgo.WithHooks(m))
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		req.MaxWaitMillis, req.MinBytes, p.PartitionMaxBytes = 60_000, 1, 1<<20
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}},
		}
		fetches.Go(func() {
			resp, err := req.RequestWith(t.Context(), cl.SeedBrokers()[0])
			if err != nil {
				t.Error(err)
			} else if len(resp.Topics) > 0 {
				m.bytes.Add(int64(len(resp.Topics[0].Partitions[0].RecordBatches)))
			}
		})
	}
	time.Sleep(2 * time.Second) // A fetch that arrives later makes the test easier, not wrong.
	began := time.Now()
	produceValues(t, c, 1, largeBatch)
	fetches.Wait()
	m.check(t, began)
	if m.bytes.Load() < largeBatch {
		t.Errorf("the fetches have returned %d bytes, want the batch", m.bytes.Load())
	}
}

// Each share group gets the record in turn, and the wait costs it no delivery.
func TestQuota_WaitingShareFetches(t *testing.T) {
	t.Parallel()
	c, m := startWithQuota(t), &quotaMeter{}
	const groups, size = 4, 400_000
	ctx := target.Deadline(t, 2*time.Minute)
	var ready, done sync.WaitGroup
	var began atomic.Pointer[time.Time]
	for group := range groups {
		cl := c.Client(t, kgo.ClientID("limited"), kgo.WithHooks(m), kgo.ShareGroup(fmt.Sprint("g", group)),
			kgo.ConsumeTopics("t"))
		ready.Add(1)
		done.Go(func() {
			markReady := sync.OnceFunc(ready.Done)
			defer markReady()
			for ctx.Err() == nil {
				for r := range cl.PollFetches(ctx).RecordsAll() {
					markReady()
					if len(r.Value) == size {
						m.bytes.Add(size)
						m.check(t, *began.Load())
						if r.DeliveryCount() != 1 {
							t.Errorf("group %d got delivery %d of the record, want the first", group, r.DeliveryCount())
						}
						return
					}
				}
			}
			t.Errorf("group %d did not get the record", group)
		})
	}
	var joined atomic.Bool
	go func() {
		ready.Wait()
		joined.Store(true)
	}()
	for !joined.Load() {
		produceValues(t, c, 1, 1)
		time.Sleep(500 * time.Millisecond)
	}
	began.Store(new(time.Now()))
	produceValues(t, c, 1, size)
	done.Wait()
}

// A consumer with a backlog gets its rate in steps of a second.
func TestQuota_BacklogIsThrottledBriefly(t *testing.T) {
	t.Parallel()
	c, m := startWithQuota(t), &quotaMeter{}
	const records, size = 150, 10_000
	produceValues(t, c, records, size)
	ctx, began := target.Deadline(t, 2*time.Minute), time.Now()
	cl := c.Client(t, kgo.ClientID("limited"), kgo.WithHooks(m), kgo.ConsumeTopics("t"))
	for next := int64(0); next < records; {
		fetches := cl.PollFetches(ctx)
		target.Must(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if r.Offset != next {
				t.Fatalf("got offset %d, want %d", r.Offset, next)
			}
			next++
			m.bytes.Add(size)
		}
	}
	m.check(t, began)
}
