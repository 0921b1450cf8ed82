package cluster

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// As in Kafka 4.4.0, log.cleaner.backoff.ms is dynamic. The change also ends a pause that has already begun.
func TestCleaner_BackoffChangesAtRunTime(t *testing.T) {
	const topic, wait = "keys", time.Minute
	c := target.Highwater(t, highwater, 1, "log.cleaner.backoff.ms=86400000")
	c.CreateTopic(t, topic, 1, "cleanup.policy=compact", "segment.bytes=4096")
	ctx, producer := target.Deadline(t, wait), c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 10 {
		r := &kgo.Record{Topic: topic, Key: []byte("k"), Value: make([]byte, 2000)}
		target.Must(t, producer.ProduceSync(ctx, r).FirstErr())
	}
	firstOffset := func() int64 {
		consumer := c.Client(t, kgo.ConsumeTopics(topic))
		defer consumer.Close()
		fetches := consumer.PollRecords(ctx, 1)
		target.Must(t, fetches.Err())
		return fetches.Records()[0].Offset
	}
	if offset := firstOffset(); offset != 0 {
		t.Fatalf("the log was compacted up to offset %d during the pause", offset)
	}

	change := []kadm.AlterConfig{{Name: "log.cleaner.backoff.ms", Value: new("50")}}
	target.Must(t, target.Value(c.Admin(t).AlterBrokerConfigs(ctx, change))[0].Err)
	target.Until(t, wait, "compaction", func() bool { return firstOffset() > 0 })
}
