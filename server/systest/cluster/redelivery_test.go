package cluster

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// A released record waits for its backoff although its leader is killed, and far more records than the lock limit pass
// it meanwhile. No step depends on the machine's speed: the backoff is an hour until the test lowers it.
func TestShareGroup_BackoffSurvivesTheLeader(t *testing.T) {
	const topic, batch, wait = "jobs", 100, 2 * time.Minute
	c := target.Highwater(t, highwater, 3, "offsets.topic.num.partitions=1")
	c.ClientOptions = []kgo.Opt{kgo.MetadataMinAge(100 * time.Millisecond), kgo.UnknownTopicRetries(-1)}
	c.CreateTopic(t, topic, 1)
	for _, b := range c.Brokers { // so that each has the configs
		c.Run(t, 0, "group config workers share.auto.offset.reset=earliest share.redelivery.backoff.ms=3600000 "+
			"share.partition.max.record.locks="+strconv.Itoa(batch)+" -b "+b.Address)
	}
	ctx, producer := target.Deadline(t, wait), c.Client(t, kgo.DefaultProduceTopic(topic))
	consumer := c.Client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
	poll := func() []*kgo.Record {
		records := consumer.PollFetches(ctx).Records()
		target.Must(t, context.Cause(ctx))
		return records
	}

	// consume writes five times the lock limit, and accepts all of it except offset 0.
	seen, released := map[int64]bool{}, false
	consume := func() {
		end := len(seen) + 5*batch
		for range 5 {
			records := make([]*kgo.Record, batch)
			for i := range records {
				records[i] = kgo.StringRecord("job")
			}
			target.Must(t, producer.ProduceSync(ctx, records...).FirstErr())
		}
		for len(seen) < end {
			for _, r := range poll() {
				seen[r.Offset] = true
				switch {
				case r.Offset > 0:
					r.Ack(kgo.AckAccept)
				case released && r.DeliveryCount() > 1:
					t.Fatalf("offset 0 was delivered again after %d other records", len(seen)-1)
				default:
					released = true
					r.Ack(kgo.AckRelease)
				}
			}
			target.Must(t, consumer.FlushAcks(ctx))
		}
	}
	consume()
	leader := target.Value(c.Admin(t).ListTopics(ctx, topic))[topic].Partitions[0].Leader
	c.Brokers[leader-1].Kill(t)
	consume()

	target.Eventually(t, wait, func() error {
		_, err := c.Try(t, 0, "group config workers share.redelivery.backoff.ms=500")
		return err
	})
	for {
		for _, r := range poll() {
			if r.Offset == 0 && r.DeliveryCount() == 2 {
				return
			}
		}
	}
}
