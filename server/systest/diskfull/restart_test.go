package diskfull

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Recovery on a full disk needs the space of the released reserve, so the preallocation of a segment must not take it.
func TestDiskFull_RestartServesReadsAndDeletions(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills a real file system")
	if reason := device.SkipReason("ext4"); reason != "" {
		t.Skipf("test device unavailable: %s", reason)
	}
	disk := device.New(t, "ext4")
	c := target.Start(t, highwater, target.Options{
		Data:       []string{filepath.Join(disk.Dir, "data")},
		Properties: []string{"num.shards=1", "log.reserve.bytes=8388608"},
	})
	c.CreateTopic(t, "large", 1)
	const partitions = 64
	c.CreateTopic(t, "small", partitions)
	producer := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	write := func(topic string, bytes int) error {
		record := &kgo.Record{Topic: topic, Value: make([]byte, bytes)}
		return producer.ProduceSync(target.Deadline(t, timeout), record).FirstErr()
	}
	for range 20 { // A segment preallocates as much as it holds, which is then more than the reserve.
		target.Must(t, write("large", 500_000))
	}
	// Recovery must copy these from the journal. They fit in the shard's reserve, but not in the metadata store's.
	for range partitions {
		target.Must(t, write("small", 50_000))
	}
	target.Must(t, disk.Exhaust())
	var err error
	for err == nil {
		err = write("large", 500_000)
	}
	if !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatalf("got %v on a full disk, want KAFKA_STORAGE_ERROR", err)
	}
	// A failed preallocation is due again after a second, when anything changes its partition.
	time.Sleep(1100 * time.Millisecond)
	c.Run(t, 0, "topic delete-records large --before 1")

	c.Brokers[0].Kill(t)
	c.Brokers[0].Launch(t)
	fetched := c.Client(t, kgo.ConsumeTopics("small")).PollFetches(target.Deadline(t, 30*time.Second))
	if fetched.NumRecords() == 0 {
		t.Fatalf("got the error %v after the restart, want records", fetched.Err())
	}
	c.Run(t, 0, "topic delete large --purge")
	target.Eventually(t, timeout, func() error { return write("small", 100) })
}

// Without a reserve, recovery waits for space, and /readyz must not claim that anything is served.
func TestDiskFull_ReadyzWhileRecoveryWaits(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills a real file system")
	h := &harness{disk: device.New(t, "ext4"), http: process.FreeAddress(t)}
	c := target.Start(t, highwater, target.Options{
		Data:       []string{filepath.Join(h.disk.Dir, "data")},
		Properties: []string{"num.shards=1", "log.reserve.bytes=0", "http.listener=" + h.http},
	})
	c.CreateTopic(t, "small", 1)
	ctx := target.Deadline(t, 30*time.Second)
	producer := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	target.Must(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "small", Value: make([]byte, 50_000)}).FirstErr())
	c.Brokers[0].Kill(t)
	target.Must(t, h.disk.Exhaust())
	c.Brokers[0].Launch(t)
	target.Must(t, h.awaitReadyz(ctx, "the broker is still starting, and serves no requests"))
	target.Must(t, h.disk.Free())
	target.Must(t, c.Brokers[0].AwaitReady())
}
