package diskfull

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// An open transaction hides all later records from read_committed consumers, so it must be able to end on a full disk.
func TestDiskFull_TransactionsEnd(t *testing.T) {
	testsize.Require(t, testsize.CI, "fills a real file system")
	f := startFilling(t,
		shape{fs: "ext4", diskMiB: 300, brokers: 1, shards: 2, partitions: 4, batch: 100_000, kill: true})
	ctx := target.Deadline(t, 2*time.Minute)
	begin := func(id string) *kgo.Client {
		producer := f.cluster.Client(t, kgo.TransactionalID(id), kgo.TransactionTimeout(5*time.Minute),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
		target.Must(t, producer.BeginTransaction())
		target.Must(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "other", Value: []byte(id)}).FirstErr())
		return producer
	}
	aborted := begin("aborted")
	begin("fenced")
	committed := begin("committed")
	f.fillForGood(t)
	target.Must(t, aborted.EndTransaction(ctx, kgo.TryAbort))
	f.restart(t)
	f.fillForGood(t)
	_, _, err := f.cluster.Client(t, kgo.TransactionalID("fenced")).ProducerID(ctx)
	target.Must(t, err)
	target.Must(t, committed.EndTransaction(ctx, kgo.TryCommit))

	consumer := f.cluster.Client(t, kgo.ConsumeTopics("other"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	fetches := consumer.PollFetches(ctx)
	target.Must(t, fetches.Err())
	if got := fetches.Records(); len(got) != 1 || string(got[0].Value) != "committed" {
		t.Errorf("got the records %v, want only that of the committed transaction", got)
	}
}
